use super::*;
use axum::http::Method;

use crate::core::request::tests::call;

fn is_good(version: Version, hosts: &[&str]) -> bool {
    let headers: Vec<_> = hosts.iter().map(|host| ("host", *host)).collect();
    let call = call(Method::GET, "/", &headers, "");
    check_host(version, &call.headers).is_ok()
}

#[test]
fn a_request_names_one_host() {
    for host in [
        "127.0.0.1:7001",
        "node_1",
        "a.example:",
        "[::1]:7001",
        "A.example",
        "",
    ] {
        assert!(is_good(Version::HTTP_11, &[host]), "{host:?}");
    }
    for host in ["a b", "a/b", "http://a", "user@a", "a, b", "a:1:2"] {
        assert!(!is_good(Version::HTTP_11, &[host]), "{host:?}");
    }
    assert!(!is_good(Version::HTTP_11, &[]));
    assert!(is_good(Version::HTTP_10, &[]));
    assert!(!is_good(Version::HTTP_10, &["a", "a"]));
}

#[test]
fn a_name_of_a_public_site_does_not_stand_for_this_machine() {
    let is_accepted = |host: &str| {
        let call = call(Method::GET, "/", &[("host", host)], "");
        let members = ["https://Node1.example:7001", "http://[fd00::1]:7001"];
        let known = |host: &str| members.iter().any(|url| is_in_url(host, url));
        expect_known(&call.headers, known).is_ok()
    };
    for host in [
        "127.0.0.1:7001",
        "10.0.0.7",
        "[::1]:7001",
        "LocalHost:7001",
        "quorate.localhost",
        "quorate-1:7001",
        "node1.example",
        "NODE1.example.:7001",
        "",
    ] {
        assert!(is_accepted(host), "{host:?}");
    }
    for host in [
        "rebind.example:7001",
        "127.0.0.1.example",
        "localhost.example",
        "x.node1.example",
        "1.2.3",
    ] {
        assert!(!is_accepted(host), "{host:?}");
    }
    assert!(expect_known(&HeaderMap::new(), |_| false).is_ok());
}

#[test]
fn a_site_is_scheme_host_and_port() {
    let same = [
        ("http://127.0.0.1:7001", "http://localhost:7001"),
        ("https://Node1.example", "https://node1.example:443/"),
        ("http://[::1]", "http://[::1]:80"),
    ];
    for (one, other) in same {
        assert!(Site::parse(one).is_some());
        assert_eq!(Site::parse(one), Site::parse(other));
    }
    let other = [
        "https://127.0.0.1:7001",
        "http://127.0.0.1:7002",
        "http://127.0.0.1.example:7001",
        "http://127.0.0.1",
    ];
    for other in other {
        assert_ne!(Site::parse("http://127.0.0.1:7001"), Site::parse(other));
    }
    for wrong in ["null", "", "file://", "127.0.0.1:7001"] {
        assert_eq!(Site::parse(wrong), None, "{wrong}");
    }
}
