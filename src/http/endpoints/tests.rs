use super::*;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use axum::http::Method;

use crate::access::{Caller, Grant, Need, scope_names};
use crate::core::Repeat;

const BEGIN: &str = "<!-- permissions: generated from the code -->\n";
const END: &str = "<!-- end of permissions -->\n";

/// Returns the table of permissions for the manual.
fn table() -> String {
    let scopes: Vec<&str> = scope_names().collect();
    let mut text = format!(
        "\n| Request | no token | {} | prefix |\n",
        scopes.join(" | ")
    );
    let _ = writeln!(text, "|{}", " --- |".repeat(scopes.len() + 3));
    for route in routes(&Limits::default()).listed() {
        let need = route.rules.need;
        let mut cells = vec![need == Need::Nothing];
        cells.extend(scopes.iter().map(|scope| {
            let grant = Grant::parse(scope).unwrap();
            let caller = Caller::with_grants("x".into(), Arc::new([grant]));
            caller.check(need).is_ok()
        }));
        cells.push(need.partial().is_some());
        let cells: String = cells
            .iter()
            .map(|yes| if *yes { " yes |" } else { "  |" })
            .collect();
        let path = route.path.replace("{*", "{");
        let _ = writeln!(text, "| `{} {path}` |{cells}", route.method);
    }
    text + "\n"
}

#[test]
fn the_manual_has_the_permissions_of_every_endpoint() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/permissions.md");
    let text = std::fs::read_to_string(&path).unwrap();
    let (before, rest) = text.split_once(BEGIN).expect("the beginning of the table");
    let (shown, after) = rest.split_once(END).expect("the end of the table");
    let table = table();
    if std::env::var_os("QUORATE_RENEW").is_some() {
        std::fs::write(&path, [before, BEGIN, &table, END, after].concat()).unwrap();
        return;
    }
    assert!(
        shown == table,
        "the permissions differ from docs/permissions.md. If that is meant, renew the table and review it:\n  \
             QUORATE_RENEW=1 cargo test -p quorate-server --lib the_manual_has_the_permissions"
    );
}

#[test]
fn every_route_declares_its_load() {
    let routes = routes(&Limits::default());
    for route in routes.listed() {
        let is_write = route.method != Method::GET;
        // A smaller window frees space, so it must be accepted while other writes are refused.
        let is_admin = route.path.starts_with("/v1/cluster") || route.path == "/v1/history";
        // A lease must not end because its renewal was refused.
        let is_kept = is_admin || route.path.starts_with("/v1/leases/");
        assert_eq!(route.rules.is_shed, is_write && !is_kept, "{}", route.path);
    }
    let (router, _) = routes.into_router();
    assert!(router.find(&Method::POST, "/v1/nowhere").is_none());
    assert!(router.find(&Method::POST, "/livez").is_none());
}

#[test]
fn every_route_declares_the_effect_of_a_second_copy() {
    let routes = routes(&Limits::default());
    let declared = |method: Method, path: &str| {
        let mut listed = routes.listed().iter();
        let route = listed.find(|route| route.method == method && route.path == path);
        route.expect("there is such a route").rules.repeat
    };
    let post = |path: &str| declared(Method::POST, path);
    assert_eq!(post("/v1/transfers"), Repeat::ById);
    assert_eq!(post("/v1/transfers/batch"), Repeat::ById);
    assert_eq!(post("/v1/cluster/leader/transfer"), Repeat::Never);
    assert_eq!(post("/v1/cluster/members/{id}/promote"), Repeat::ByState);
    for method in [Method::PUT, Method::DELETE] {
        assert_eq!(declared(method, "/v1/kv/{*key}"), Repeat::ByKey);
    }
    for route in routes.listed() {
        let reads = route.method == Method::GET;
        assert_eq!(route.rules.repeat == Repeat::Read, reads, "{}", route.path);
    }
}
