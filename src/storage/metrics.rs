//! Counters, gauges and the page that shows them. Only this module and [`crate::histogram`] use the
//! crate `prometheus`. They are in the storage layer because it is the lowest one that measures.
//!
//! Each part of a node creates its counters when it starts, keeps one handle for each series, and
//! adds them to the page on request. No registry is used: a process can run several nodes, and a
//! registry sorts the labels, while scripts find a series by the start of its line.

use std::fmt::Display;
use std::time::Duration;

use prometheus::core::{Atomic, Collector, GenericCounter, GenericGauge};
use prometheus::proto::{self, LabelPair, MetricFamily, MetricType};
pub use prometheus::{Counter as FloatCounter, Gauge as FloatGauge, IntCounter, IntGauge};
use prometheus::{IntCounterVec, Opts, TextEncoder};

use crate::histogram::{BOUNDS_US, Counted};

const WELL_FORMED: &str = "a metric has a help text and valid names";

/// Creates a counter without labels.
pub fn counter<P: Atomic>(name: &str, help: &str) -> GenericCounter<P> {
    GenericCounter::new(name, help).expect(WELL_FORMED)
}

/// Creates a gauge without labels.
pub fn gauge<P: Atomic>(name: &str, help: &str) -> GenericGauge<P> {
    GenericGauge::new(name, help).expect(WELL_FORMED)
}

/// The counters of a metric with `N` labels.
#[derive(Debug)]
pub struct CounterFamily<const N: usize> {
    by_labels: IntCounterVec,
    in_order: Vec<IntCounter>,
}

impl<const N: usize> CounterFamily<N> {
    /// Creates a metric that has no series yet.
    pub fn new(name: &str, help: &str, labels: [&str; N]) -> CounterFamily<N> {
        CounterFamily {
            by_labels: IntCounterVec::new(Opts::new(name, help), &labels).expect(WELL_FORMED),
            in_order: Vec::new(),
        }
    }

    /// Creates the series whose labels have these `values`. The caller does this once and keeps the
    /// counter, so that counting needs no look-up.
    pub fn create(&mut self, values: [&str; N]) -> IntCounter {
        let counter = self.by_labels.with_label_values(&values);
        self.in_order.push(counter.clone());
        counter
    }

    /// Returns all series, in the order of their creation.
    pub fn all(&self) -> impl Iterator<Item = &IntCounter> {
        self.in_order.iter()
    }
}

/// A page of metrics in the text format of Prometheus. A metric has a name, a help text, a type and one or more series, which differ
/// in the values of their labels. A metric without any series is left out.
#[derive(Debug, Default)]
pub struct Metrics(String);

/// The value of a series. Without a value, the series is left out.
pub trait Value {
    /// Returns the value as a decimal number.
    fn text(self) -> Option<String>;
}

impl Value for u64 {
    fn text(self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for usize {
    fn text(self) -> Option<String> {
        Some(self.to_string())
    }
}

impl Value for bool {
    fn text(self) -> Option<String> {
        u64::from(self).text()
    }
}

/// A duration in seconds.
impl Value for Duration {
    fn text(self) -> Option<String> {
        Some(self.as_secs_f64().to_string())
    }
}

impl<V: Value> Value for Option<V> {
    fn text(self) -> Option<String> {
        self?.text()
    }
}

impl Metrics {
    /// Adds the counters or gauges in `series`, which all belong to one metric.
    pub fn add<'a, C: Collector + 'a>(&mut self, series: impl IntoIterator<Item = &'a C>) {
        let parts = series.into_iter().flat_map(|series| collect(series));
        let whole = parts.reduce(|mut whole, mut part| {
            whole.mut_metric().append(part.mut_metric());
            whole
        });
        self.0.extend(whole.map(encode));
    }

    /// Adds a metric without labels.
    pub fn value(&mut self, name: &str, help: &str, value: impl Value) {
        self.series(name, help, [], [([""; 0], value)]);
    }

    /// Adds a metric with one series for each element of `rows`, which contains the values of the `labels`. The name of a counter,
    /// which only goes up, ends with `_total`. All other metrics are gauges.
    pub fn series<const N: usize, L: Display, V: Value>(
        &mut self,
        name: &str,
        help: &str,
        labels: [&str; N],
        rows: impl IntoIterator<Item = ([L; N], V)>,
    ) {
        let kind = if name.ends_with("_total") {
            MetricType::COUNTER
        } else {
            MetricType::GAUGE
        };
        let (series, values): (Vec<_>, Vec<_>) = rows
            .into_iter()
            .filter_map(|(values, value)| Some((labelled(labels, values), value.text()?)))
            .unzip();
        self.add_exact(family(name, help, kind, series), &values);
    }

    /// Adds `family`, whose series are all 0, with `values` in place of the zeros. The encoder takes
    /// only floats, so it would round integers above 2^53, such as the size of a network disk.
    fn add_exact(&mut self, family: MetricFamily, values: &[String]) {
        let mut values = values.iter();
        for line in encode(family).split_inclusive('\n') {
            if !line.starts_with('#')
                && let Some(series) = line.strip_suffix("0\n")
                && let Some(value) = values.next()
            {
                self.0.extend([series, value, "\n"]);
            } else {
                self.0.push_str(line);
            }
        }
    }

    /// Adds a histogram of durations with one series for each element of `rows`, which contains the values of the `labels`.
    pub fn histogram<const N: usize, L: Display>(
        &mut self,
        name: &str,
        help: &str,
        labels: [&str; N],
        rows: impl IntoIterator<Item = ([L; N], Counted)>,
    ) {
        let series = rows.into_iter().map(|(values, counted)| {
            let mut series = labelled(labels, values);
            series.set_histogram(in_seconds(&counted));
            series
        });
        let family = family(name, help, MetricType::HISTOGRAM, series.collect());
        self.0.push_str(&encode(family));
    }

    /// Returns the whole page.
    pub fn text(self) -> String {
        self.0
    }
}

/// Returns the current values of `collector`, with the labels in the order of their declaration.
fn collect(collector: &dyn Collector) -> Vec<MetricFamily> {
    let mut families = collector.collect();
    for (family, description) in families.iter_mut().zip(collector.desc()) {
        let declared = &description.variable_labels;
        for series in family.mut_metric() {
            let mut labels = series.take_label();
            labels.sort_by_key(|label| declared.iter().position(|name| name == label.name()));
            series.set_label(labels);
        }
    }
    families
}

fn family(name: &str, help: &str, kind: MetricType, series: Vec<proto::Metric>) -> MetricFamily {
    let mut family = MetricFamily::default();
    family.set_name(name.to_owned());
    family.set_help(help.to_owned());
    family.set_field_type(kind);
    family.set_metric(series);
    family
}

/// Returns a series whose `labels` have these `values`.
fn labelled<const N: usize, L: Display>(labels: [&str; N], values: [L; N]) -> proto::Metric {
    let pairs = labels.into_iter().zip(values).map(|(label, value)| {
        let mut pair = LabelPair::default();
        pair.set_name(label.to_owned());
        pair.set_value(value.to_string());
        pair
    });
    proto::Metric::from_label(pairs.collect())
}

fn in_seconds(counted: &Counted) -> proto::Histogram {
    let bucket = |(bound, count)| {
        let mut bucket = proto::Bucket::default();
        bucket.set_upper_bound(Duration::from_micros(bound).as_secs_f64());
        bucket.set_cumulative_count(count);
        bucket
    };
    let buckets = BOUNDS_US.into_iter().zip(counted.up_to).map(bucket);
    let mut histogram = proto::Histogram::default();
    histogram.set_bucket(buckets.collect());
    histogram.set_sample_count(counted.count);
    histogram.set_sample_sum(counted.sum.as_secs_f64());
    histogram
}

fn encode(family: MetricFamily) -> String {
    // The encoder fails only for a metric without a series or a name, which is left out.
    TextEncoder.encode_to_string(&[family]).unwrap_or_default()
}

#[cfg(test)]
mod tests;
