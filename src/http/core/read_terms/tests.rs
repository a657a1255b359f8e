use super::*;
use axum::http::Method;

use crate::core::request::tests::call;

fn forwarded(target: &str, headers: &[(&str, &str)]) -> String {
    let call = call(Method::GET, target, headers, "");
    let terms = call.read_terms(&mut call.params(READ_PARAMS));
    terms.forwarded(call.uri.path_and_query().unwrap())
}

#[test]
fn the_leader_gets_only_conditions_that_every_release_knows() {
    for (target, expected) in [
        ("/v1/kv/a", "/v1/kv/a"),
        (
            "/v1/kv?prefix=a%26b&consistency=lease",
            "/v1/kv?prefix=a%26b&consistency=lease",
        ),
        (
            "/v1/kv?consistency=stale&limit=3",
            "/v1/kv?limit=3&consistency=leader",
        ),
        (
            "/v1/kv?max_staleness=1s&prefix=a%26b",
            "/v1/kv?prefix=a%26b&consistency=leader",
        ),
        (
            "/v1/kv/a?min_index=7&consistency=lease",
            "/v1/kv/a?consistency=lease",
        ),
        (
            "/v1/kv/a?m%69n_index=7&on_stale=auto&route=auto",
            "/v1/kv/a?consistency=leader",
        ),
    ] {
        assert_eq!(forwarded(target, &[]), expected);
    }
    let header = [("quorate-consistency", "follower")];
    assert_eq!(
        forwarded("/v1/kv/a", &header),
        "/v1/kv/a?consistency=leader"
    );
}

#[test]
fn an_accepted_age_asks_for_the_data_of_this_node() {
    let level = |target: &str, headers: &[(&str, &str)]| {
        let call = call(Method::GET, target, headers, "");
        call.read_terms(&mut call.params(READ_PARAMS)).level
    };
    assert_eq!(level("/v1/x", &[]), ReadLevel::Leader);
    assert_eq!(level("/v1/x?max_staleness=1s", &[]), ReadLevel::Follower);
    assert_eq!(
        level("/v1/x?max_staleness=1s&consistency=lease", &[]),
        ReadLevel::Lease
    );
    let header = [("quorate-consistency", "leader")];
    assert_eq!(level("/v1/x?max_staleness=1s", &header), ReadLevel::Leader);
}

#[test]
fn a_token_has_the_lineage_and_the_index_of_its_answer() {
    for (cluster, epoch, index) in [(0, 1, 0), (7, 1, 10), (7, 2, u64::MAX), (u32::MAX, 3, 5)] {
        let lineage = Lineage { cluster, epoch };
        let token = session_token(lineage, index);
        let session = Session {
            cluster,
            epoch,
            index,
        };
        assert_eq!(token.to_str().unwrap().parse(), Ok(session));
    }
}
