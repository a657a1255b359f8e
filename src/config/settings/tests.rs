use super::*;

#[test]
fn the_table_is_in_order() {
    let mut groups: Vec<_> = SETTINGS.iter().map(|setting| setting.group).collect();
    groups.dedup();
    let count = groups.len();
    groups.sort_unstable();
    groups.dedup();
    assert_eq!(groups.len(), count, "a group stands in one place");
    for (place, setting) in SETTINGS.iter().enumerate() {
        assert_eq!(find(setting.name), Some(place), "{} twice", setting.name);
        assert!(!setting.doc.ends_with('.'), "{}", setting.name);
        assert!(setting.default().is_some() || setting.unset.is_some());
    }
}

#[test]
fn every_default_is_within_its_bounds_and_survives_being_written() {
    for setting in SETTINGS {
        let mut config = Config::unset();
        if let Some(default) = setting.default() {
            setting.assign(&mut config, &default).unwrap();
            assert_eq!(setting.value(&config), Some(default), "{}", setting.name);
        }
    }
}

#[test]
fn the_committed_example_is_the_table() {
    let committed = include_str!("../example.toml");
    assert!(
        committed == example(),
        "src/config/example.toml is not what the table says: write it anew with `quorate config example`"
    );
}

#[test]
fn a_printed_value_reads_back() {
    let (time, bytes) = (Time(0, u64::MAX), Bytes(0, u64::MAX));
    let again = |kind: &Kind, text| u64::read(kind, text).unwrap().show(kind).unwrap();
    for text in ["0ms", "1ms", "1500ms", "2s", "90s", "2m", "3h"] {
        assert_eq!(again(&time, text), text);
    }
    for text in ["0B", "1023B", "1KiB", "1025B", "64MiB", "3GiB", "1TiB"] {
        assert_eq!(again(&bytes, text), text);
    }
}

#[test]
fn a_unit_is_never_guessed() {
    let time = Time(0, u64::MAX);
    for text in ["5", "5 s", "-5s", "5sec", "", "s", "1.5s"] {
        assert!(
            u64::read(&time, text).unwrap_err().contains("unit"),
            "{text}"
        );
    }
    let bytes = Bytes(0, u64::MAX);
    for text in ["5", "5MB", "5k", "-1B", "", "B", "99999999999TiB"] {
        assert!(
            u64::read(&bytes, text).unwrap_err().contains("unit"),
            "{text}"
        );
    }
}

#[test]
fn a_value_out_of_bounds_is_told_the_bounds() {
    let kind = Bytes(4 << 10, 1 << 20);
    assert!(u64::read(&kind, "4KiB").is_ok() && u64::read(&kind, "1MiB").is_ok());
    for text in ["4095B", "1048577B"] {
        let refused = u64::read(&kind, text).unwrap_err();
        assert!(refused.ends_with("is not from 4KiB to 1MiB"), "{refused}");
    }
    let kind = Count("things", 1, u64::MAX);
    assert_eq!(u64::read(&kind, "0").unwrap_err(), "0 is not 1 or more");
    assert!(u64::read(&kind, "+1").is_err());
}

#[test]
fn a_path_has_no_invisible_character() {
    let dir = Text("DIR");
    assert!(PathBuf::read(&dir, "my data/node1").is_ok());
    for text in ["node1\r", "node1 ", "\u{a0}node1", "a\nb", "\u{7f}"] {
        let refused = PathBuf::read(&dir, text).unwrap_err();
        assert!(refused.contains("invisible"), "{refused}");
    }
    assert!(Option::<String>::read(&List("HOST,HOST..."), "db-1, db-2\n").is_ok());
}

#[test]
fn an_address_may_be_a_name() {
    let number = "127.0.0.1:7001".parse().unwrap();
    assert_eq!(SocketAddr::read(&Address, "127.0.0.1:7001"), Ok(number));
    assert!(SocketAddr::read(&Address, "localhost:7001").is_ok());
    let unknown = SocketAddr::read(&Address, "node.invalid:7001").unwrap_err();
    assert!(
        unknown.contains("tests look up only localhost"),
        "{unknown}"
    );
    assert!(SocketAddr::read(&Address, "127.0.0.1").is_err());
}
