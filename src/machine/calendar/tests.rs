use super::*;

const NANOS: u64 = 1_000_000_000;

#[test]
fn times_are_rfc3339() {
    for (time, text) in [
        (0, "1970-01-01T00:00:00.000000000Z"),
        (951_782_400_000_000_001, "2000-02-29T00:00:00.000000001Z"),
        (1_769_850_487_123_456_789, "2026-01-31T09:08:07.123456789Z"),
        (4_107_542_400_000_000_000, "2100-03-01T00:00:00.000000000Z"),
        (u64::MAX, "2554-07-21T23:34:33.709551615Z"),
    ] {
        assert_eq!(rfc3339(time), text);
        assert_eq!(parse_time(text), Some(time));
    }
}

#[test]
fn every_day_is_read_as_it_is_written() {
    for day in 0..200_000 {
        let time = day * 24 * 3600 * NANOS;
        assert_eq!(parse_time(&rfc3339(time)[..10]), Some(time));
    }
}

#[test]
fn a_time_may_have_an_offset_or_be_a_date_and_nothing_else() {
    let noon = parse_time("2026-01-31T12:00:00Z").unwrap();
    assert_eq!(parse_time("2026-01-31"), Some(noon - 12 * 3600 * NANOS));
    assert_eq!(parse_time("2026-01-31T13:00:00+01:00"), Some(noon));
    assert_eq!(parse_time("2026-01-31T06:30:00.0-05:30"), Some(noon));
    assert_eq!(parse_time("2026-01-31T12:00:00.5Z"), Some(noon + NANOS / 2));
    for bad in [
        "",
        "2026-1-31",
        "2026-02-29",
        "2026-13-01",
        "2026-01-00",
        "2026-01-31T12:00",
        "2026-01-31T24:00:00Z",
        "2026-01-31T12:00:60Z",
        "2026-01-31T12:00:00",
        "2026-01-31T12:00:00.Z",
        "2026-01-31T12:00:00+01:00x",
        "2026-01-31 12:00:00Z",
        "2026-01-31T12:00:00+01",
        "2026-01-31T12:00:00+24:00",
        "2026-01-31T120000Z",
        "1969-12-31",
        "1970-01-01T00:00:00+01:00",
        "2555-01-01",
        "2026-01-31T12:00:00z",
        "+026-01-31",
        "2026-01-31T12:00:00.1234567890Z",
        "\u{e9}026-01-31",
    ] {
        assert_eq!(parse_time(bad), None, "{bad}");
    }
}
