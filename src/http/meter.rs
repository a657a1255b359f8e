//! Counters of the requests of clients.

use std::time::Duration;

use axum::http::{Method, StatusCode};
use quorate_storage::histogram::Histogram;
use quorate_storage::metrics::{CounterFamily, IntCounter, IntGauge, Metrics, gauge};

/// The settings at whose limits an overloaded node refuses requests.
const LIMITS: [&str; 8] = [
    "connections_max",
    "connections_per_address_max",
    "bodies_bytes_max",
    "lag_max",
    "writes_max",
    "queue_commands_max",
    "queue_bytes_max",
    "queue_wait_max",
];

/// Counters of the requests to one endpoint. HEAD counts as GET, because both have the same route.
#[derive(Debug)]
struct Endpoint {
    method: String,
    route: &'static str,
    informational: IntCounter,
    successful: IntCounter,
    redirected: IntCounter,
    client_errors: IntCounter,
    server_errors: IntCounter,
    times: Histogram,
}

impl Endpoint {
    fn new(requests: &mut CounterFamily<3>, method: &str, route: &'static str) -> Endpoint {
        Endpoint {
            method: method.to_owned(),
            route,
            informational: requests.create([route, method, "1xx"]),
            successful: requests.create([route, method, "2xx"]),
            redirected: requests.create([route, method, "3xx"]),
            client_errors: requests.create([route, method, "4xx"]),
            server_errors: requests.create([route, method, "5xx"]),
            times: Histogram::default(),
        }
    }

    fn count(&self, status: StatusCode, took: Duration) {
        let counter = match status.as_u16() {
            ..200 => &self.informational,
            200..300 => &self.successful,
            300..400 => &self.redirected,
            400..500 => &self.client_errors,
            500.. => &self.server_errors,
        };
        counter.inc();
        self.times.record(took);
    }
}

/// Requests that were refused because of overload.
#[derive(Debug)]
struct Overloads {
    by_setting: [(&'static str, IntCounter); LIMITS.len()],
    timeout: IntCounter,
    family: CounterFamily<1>,
}

impl Overloads {
    fn new() -> Overloads {
        let mut family = CounterFamily::new(
            "quorate_overload_rejections_total",
            "Requests refused because of overload, by the setting that was exceeded; timeout: the request had too little time \
             left.",
            ["setting"],
        );
        Overloads {
            by_setting: LIMITS.map(|setting| (setting, family.create([setting]))),
            timeout: family.create(["timeout"]),
            family,
        }
    }

    fn of(&self, setting: Option<&str>) -> &IntCounter {
        let mut known = self.by_setting.iter();
        let found = known.find(|(name, _)| Some(*name) == setting);
        found.map_or(&self.timeout, |(_, counter)| counter)
    }
}

/// Counters of all requests to this node.
#[derive(Debug)]
pub struct Meter {
    /// In the order of the routes, so that the match of a route also finds its counters.
    endpoints: Vec<Endpoint>,
    /// Counters of the requests that matched no endpoint.
    elsewhere: Endpoint,
    requests: CounterFamily<3>,
    overloads: Overloads,
    in_flight: IntGauge,
}

impl Meter {
    /// Creates counters for each method and path in `routes`, and for all other requests.
    pub fn new<'a>(routes: impl IntoIterator<Item = (&'a Method, &'static str)>) -> Meter {
        let mut requests = CounterFamily::new(
            "quorate_http_requests_total",
            "Answered requests, by route, method and class of the HTTP status.",
            ["route", "method", "status"],
        );
        let endpoints = routes
            .into_iter()
            .map(|(method, route)| Endpoint::new(&mut requests, method.as_str(), route))
            .collect();
        Meter {
            endpoints,
            elsewhere: Endpoint::new(&mut requests, "other", "none"),
            requests,
            overloads: Overloads::new(),
            in_flight: gauge(
                "quorate_http_in_flight",
                "Requests in progress, including this one.",
            ),
        }
    }

    /// Counts a request as in progress until the returned value is dropped.
    pub fn begin(&self) -> InFlight<'_> {
        self.in_flight.inc();
        InFlight(&self.in_flight)
    }

    /// Counts an answered request. `place` is the position of its endpoint, or `None` if the request matched no endpoint.
    pub fn count(&self, place: Option<usize>, status: StatusCode, took: Duration) {
        let endpoint = place.map_or(&self.elsewhere, |place| &self.endpoints[place]);
        endpoint.count(status, took);
    }

    /// Counts a request that was refused because of overload. `setting` is the setting whose limit was reached, or `None` if the
    /// deadline of the request was too close.
    pub fn overloaded(&self, setting: Option<&str>) {
        self.overloads.of(setting).inc();
    }

    /// Adds all counters to `page`, except those of endpoints that received no requests.
    pub fn show(&self, page: &mut Metrics) {
        page.add(self.requests.all().filter(|counter| counter.get() > 0));
        let endpoints = self.endpoints.iter().chain([&self.elsewhere]);
        let times = endpoints.map(|endpoint| {
            (
                [endpoint.route, endpoint.method.as_str()],
                endpoint.times.read(),
            )
        });
        page.histogram(
            "quorate_http_request_seconds",
            "Time from the head of a request to its answer.",
            ["route", "method"],
            times.filter(|(_, counted)| counted.count > 0),
        );
        page.add(self.overloads.family.all());
        page.add([&self.in_flight]);
    }
}

/// Counts one request as in progress until this value is dropped.
#[derive(Debug)]
pub struct InFlight<'a>(&'a IntGauge);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_counted_by_what_was_short() {
        let meter = Meter::new(Vec::new());
        for setting in [
            Some("lag_max"),
            Some("lag_max"),
            Some("queue_bytes_max"),
            None,
        ] {
            meter.overloaded(setting);
        }
        let mut page = Metrics::default();
        meter.show(&mut page);
        let page = page.text();
        for (setting, count) in [
            ("lag_max", 2),
            ("queue_bytes_max", 1),
            ("timeout", 1),
            ("writes_max", 0),
        ] {
            let line =
                format!("quorate_overload_rejections_total{{setting=\"{setting}\"}} {count}");
            assert!(page.lines().any(|shown| shown == line), "{line}\n{page}");
        }
    }
}
