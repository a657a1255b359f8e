//! The processor time that servers use for the requests of a measurement.
//!
//! A load program first creates its data and warms up, and measures at the end of its run. The time of the servers is therefore
//! recorded during the whole run, and only the last seconds count.

use std::collections::VecDeque;
use std::io::{self, Read};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::drive::broken;

/// Interval between two readings of the processor time.
const INTERVAL: Duration = Duration::from_millis(50);
/// Clock ticks a second in `/proc`, on every Linux system.
const TICKS: f64 = 100.0;

/// Reads the report of a load program from standard input and adds `cpu_us`, the processor time of the servers for each item. `args` are
/// the number of measured seconds and the process ids of the servers. Their child processes count, too.
///
/// # Errors
/// If the input is no report.
pub(crate) fn add(args: &[String]) -> io::Result<String> {
    let numbers: Vec<u32> = args
        .iter()
        .map(|arg| arg.parse().map_err(io::Error::other))
        .collect::<io::Result<_>>()?;
    let (&seconds, servers) = numbers
        .split_first()
        .ok_or_else(|| broken("the number of seconds is missing"))?;
    let (done, report) = mpsc::channel();
    std::thread::spawn(move || {
        let mut text = String::new();
        let read = io::stdin().read_to_string(&mut text);
        done.send(read.map(|_| text))
    });
    let window = Duration::from_secs(seconds.into());
    let mut readings = VecDeque::new();
    let text = loop {
        let now = Instant::now();
        let used = servers.iter().map(|&server| ticks(server)).sum::<u64>();
        // A child that ends during a reading is missing in it, until its parent has its time.
        if readings.back().is_none_or(|&(_, before)| used >= before) {
            readings.push_back((now, used));
        }
        // One reading before the window remains.
        while readings.get(1).is_some_and(|(at, _)| now - *at >= window) {
            readings.pop_front();
        }
        match report.recv_timeout(INTERVAL) {
            Err(mpsc::RecvTimeoutError::Timeout) => {}
            ended => break ended.map_err(io::Error::other)??,
        }
    };
    let mut report: Value = serde_json::from_str(&text)?;
    let items = report["items_per_s"]
        .as_f64()
        .filter(|items| *items > 0.0)
        .ok_or_else(|| broken("no request succeeded"))?;
    // A measurement of a number of requests can be shorter than the window.
    let measured = report["seconds"].as_f64().unwrap_or(f64::INFINITY);
    let is_earlier = |(at, _): &(Instant, u64)| at.elapsed().as_secs_f64() >= measured;
    while readings.len() > 2 && is_earlier(&readings[1]) {
        readings.pop_front();
    }
    if let (Some((from, before)), Some((to, after))) = (readings.front(), readings.back()) {
        let used = (after - before) as f64 / TICKS / (*to - *from).as_secs_f64();
        report["cpu_us"] = (used / items * 1e6).into();
    }
    Ok(format!("{report}\n"))
}

/// Returns the processor time of a process and its children in clock ticks, or 0 if it has ended.
fn ticks(process: u32) -> u64 {
    let read = |file: &str| std::fs::read_to_string(format!("/proc/{process}/{file}"));
    let stat = read("stat").unwrap_or_default();
    // The name of the program is in brackets and may contain spaces.
    let fields = stat.rsplit_once(") ").map_or("", |(_, fields)| fields);
    let own = fields.split(' ').skip(11).take(4);
    let own = own
        .filter_map(|field| field.parse::<u64>().ok())
        .sum::<u64>();
    let children = read(&format!("task/{process}/children")).unwrap_or_default();
    let children = children.split_whitespace().filter_map(|id| id.parse().ok());
    own + children.map(ticks).sum::<u64>()
}
