use super::*;

#[test]
fn metrics_are_written_as_prometheus_reads_them() {
    let mut page = Metrics::default();
    page.value("a_bytes", "Some \"help\".", 3_u64);
    page.series("b_total", "More.", ["kind"], [(["x\"y"], true)]);
    page.value("c", "The value is unknown.", None::<u64>);
    let mut counted = Counted {
        count: 2,
        sum: Duration::from_millis(1500),
        ..Counted::default()
    };
    counted.up_to[15] = 1;
    page.histogram("d_seconds", "Times.", ["route"], [(["/"], counted)]);
    let text = page.text();
    for line in [
        "# HELP a_bytes Some \"help\".",
        "# TYPE a_bytes gauge",
        "a_bytes 3",
        "# TYPE b_total counter",
        "b_total{kind=\"x\\\"y\"} 1",
        "# TYPE d_seconds histogram",
        "d_seconds_bucket{route=\"/\",le=\"0.0001\"} 0",
        "d_seconds_bucket{route=\"/\",le=\"10\"} 1",
        "d_seconds_bucket{route=\"/\",le=\"+Inf\"} 2",
        "d_seconds_sum{route=\"/\"} 1.5",
        "d_seconds_count{route=\"/\"} 2",
    ] {
        assert!(text.lines().any(|known| known == line), "{line}\n{text}");
    }
    assert!(!text.contains(" c "), "{text}");
}

#[test]
fn labels_and_series_keep_the_order_of_their_declaration() {
    let mut family = CounterFamily::new("a_total", "Help.", ["route", "method"]);
    family.create(["/z", "PUT"]).inc_by(3);
    family.create(["/a", "GET"]);
    let mut page = Metrics::default();
    page.add(family.all());
    page.add(CounterFamily::new("b_total", "No series.", ["kind"]).all());
    let expected = "# HELP a_total Help.\n\
                    # TYPE a_total counter\n\
                    a_total{route=\"/z\",method=\"PUT\"} 3\n\
                    a_total{route=\"/a\",method=\"GET\"} 0\n";
    assert_eq!(page.text(), expected);
}

#[test]
fn large_integers_keep_all_their_digits() {
    let mut page = Metrics::default();
    let rows = [([1], Some(u64::MAX)), ([2], None), ([3], Some(10))];
    page.series("a", "At least 0", ["peer"], rows);
    let expected = "# HELP a At least 0\n\
                    # TYPE a gauge\n\
                    a{peer=\"1\"} 18446744073709551615\n\
                    a{peer=\"3\"} 10\n";
    assert_eq!(page.text(), expected);
}
