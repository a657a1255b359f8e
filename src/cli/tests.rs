use clap::CommandFactory;

use super::*;

#[test]
fn the_command_line_is_consistent() {
    Cli::command().debug_assert();
}

#[test]
fn every_command_that_does_something_has_an_example() {
    fn leaves(command: &clap::Command, path: &str, without: &mut Vec<String>) {
        let path = format!("{path} {}", command.get_name());
        if command.has_subcommands() {
            for inner in command.get_subcommands() {
                leaves(inner, &path, without);
            }
        } else if command.get_after_help().is_none() {
            without.push(path);
        }
    }
    let mut without = Vec::new();
    leaves(&Cli::command(), "", &mut without);
    // These commands have almost no arguments, or more than an example can show.
    let plain = [" quorate serve", " quorate config"];
    without.retain(|path| !plain.iter().any(|plain| path.starts_with(plain)));
    assert!(without.is_empty(), "{without:?}");
}

#[test]
fn every_alert_names_a_first_step() {
    let rules: Vec<&str> = ALERTS.split("- alert: ").skip(1).collect();
    assert!(rules.len() > 20);
    for rule in rules {
        let action = rule.split_once("\n          action: \"");
        assert!(action.is_some_and(|(_, step)| step.len() > 10), "{rule}");
    }
}

#[test]
fn endpoints_are_separated_by_commas_or_spaces() {
    let named = |text: &str| {
        let args = ["quorate", "--endpoint", text, "--endpoint", "d:4", "status"];
        Cli::try_parse_from(args).unwrap().global.endpoints()
    };
    assert_eq!(named("a:1, b:2  c:3"), ["a:1", "b:2", "c:3", "d:4"]);
    assert_eq!(named(" ,"), ["d:4"]);
}

#[test]
fn the_users_words_for_levels_work() {
    for word in [
        "leader",
        "linearizable",
        "lease",
        "follower",
        "follower-stale",
        "stale",
    ] {
        let cli = Cli::try_parse_from(["quorate", "-c", word, "status"]).unwrap();
        assert!(cli.global.consistency.is_some());
    }
    assert!(Cli::try_parse_from(["quorate", "-c", "weak", "status"]).is_err());
}
