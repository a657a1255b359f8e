//! Reports of the marketplace. The injected bugs and `tests/machine` test the rules of its model.

use super::history_builder::evidence;
use super::{assert_green, assert_red};

const HISTORY: &str = r#"
    0 > deal {"close":"1971-02-01"}
    0 ok ={"Ok":[]}
    1 > report follower {"before":"1971-02-01"}
    1 ok ={"sums":{},"final_at":1}
    1 > report leader {"before":"1971-02-01"}
    1 ok ={"sums":{}} @1"#;

#[test]
fn closed_figures_that_change_are_found_with_and_without_the_log() {
    let changed = HISTORY.replace("{}} @1", r#"{"ann:eur":[1,0]}} @1"#);
    for (checker, words) in [("closes", "has changed"), ("witness", "the model says {}")] {
        assert_green(checker, &evidence(HISTORY, &["1 o0 []"]));
        assert_red(checker, &evidence(&changed, &["1 o0 []"]), words);
    }
}

#[test]
fn open_days_are_not_final() {
    let early = HISTORY.replacen("1971-02-01", "1971-01-28", 1);
    assert_red("witness", &evidence(&early, &["1 o0 []"]), "has open days");
}

#[test]
fn the_answer_to_a_deal_and_its_result_in_the_log_must_be_those_of_the_model() {
    let refused = HISTORY.replace(r#""Ok":[]"#, r#""Err":"date_closed""#);
    assert_red("witness", &evidence(&refused, &["1 o0 []"]), "was answered");
    assert_red(
        "witness",
        &evidence(HISTORY, &["1 o0 refused"]),
        "the model says",
    );
}
