//! Tests of `check_row` in `scripts/lib/lib.sh`, which judges the figures of benchmarks and of the tests in shell scripts.

use std::process::Command;

use super::source::root;

#[test]
fn a_figure_that_is_no_number_holds_no_bound() {
    let holds = |condition| {
        let script = r#"source scripts/lib/lib.sh; check_row name value "$1"; all_hold"#;
        let mut bash = Command::new("bash");
        bash.current_dir(root())
            .args(["-c", script, "bash", condition]);
        bash.output().unwrap().status.success()
    };
    for condition in ["1", "2 * 1e6 <= 1e+09", r#""a b" == "a b""#] {
        assert!(holds(condition), "{condition}");
    }
    for condition in ["3 < 2", "inf <= 1.2 * inf", "null == 0", " <= 3"] {
        assert!(!holds(condition), "{condition}");
    }
}
