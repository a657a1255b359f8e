//! The requests of a benchmark. They are written directly as bytes, which takes little CPU time,
//! because the measured nodes may run on the same machine.

use std::io::Write as _;

use clap::{Args, ValueEnum};
use quorate_machine::BATCH_LEN_MAX;
use serde::Serialize;

const JSON: &str = "application/json";

/// The kind of request to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// Write a random key.
    KvPut,
    /// Read a random key, at the level of --consistency.
    KvGet,
    /// Post one transfer per request between random accounts.
    Transfer,
    /// Post as many transfers per request as --batch says.
    TransferBatch,
}

/// The kind of request to send, and the size of the data.
#[derive(Clone, Debug, Args)]
pub struct Shape {
    /// The requests to measure.
    #[arg(value_enum)]
    pub workload: Workload,
    /// Size of a value in bytes.
    #[arg(long, default_value_t = 256)]
    pub value_bytes: usize,
    /// Number of keys.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=99_999_999))]
    pub keys: u64,
    /// Number of accounts.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(2..=99_999_999))]
    pub accounts: u64,
    /// Number of transfers in a batch.
    #[arg(
        long,
        default_value_t = BATCH_LEN_MAX as u64,
        value_parser = clap::value_parser!(u64).range(1..=BATCH_LEN_MAX as u64)
    )]
    pub batch: u64,
    /// Hold the money for a week, instead of moving it.
    #[arg(long)]
    pub hold: bool,
    /// Capture holds, the oldest first. Needs --ops, because the holds are placed before the
    /// measurement.
    #[arg(long, requires = "ops", conflicts_with_all = ["hold", "seconds", "warmup_seconds"])]
    pub capture: bool,
    /// Give each transfer a pair of metadata with a value of its own, such as the number of an order.
    #[arg(long)]
    pub metadata: bool,
    /// Query string of a read, including the question mark.
    #[arg(skip)]
    pub query: String,
    /// Query string of a write: `?ack=all`, or empty.
    #[arg(skip)]
    pub ack: &'static str,
    /// Prefix of all transfer ids, chosen at random for each run.
    #[arg(skip)]
    pub run: String,
}

impl Shape {
    /// Returns the number of transfers in a batch, or 1 for all other requests.
    pub fn items(&self) -> u64 {
        if self.workload == Workload::TransferBatch {
            self.batch
        } else {
            1
        }
    }
}

/// Generates the requests of one client.
#[derive(Debug)]
pub struct Maker {
    shape: Shape,
    client: u64,
    made: u64,
    random: u64,
    headers: String,
    body: Vec<u8>,
}

impl Maker {
    /// Creates the request generator of client number `client`. All requests contain the header lines `headers`.
    pub fn new(shape: &Shape, headers: &str, client: u64) -> Maker {
        // Any large odd number is a good seed.
        let random = (client + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        Maker {
            shape: shape.clone(),
            client,
            made: 0,
            random,
            headers: headers.to_owned(),
            body: Vec::new(),
        }
    }

    /// Returns a pseudorandom number below `bound`. The xorshift algorithm is good enough to spread keys.
    fn below(&mut self, bound: u64) -> u64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random % bound
    }

    /// Gives the next request the ids of request `number` in a sequence that all clients share.
    /// Any client can then capture the holds of any other.
    pub fn seek(&mut self, number: u64) {
        (self.client, self.made) = (0, number * self.shape.items());
    }

    /// Replaces the content of `out` with the next request.
    pub fn next(&mut self, out: &mut Vec<u8>) {
        out.clear();
        match self.shape.workload {
            Workload::KvPut => {
                let key = self.below(self.shape.keys);
                self.put(key, out);
            }
            Workload::KvGet => {
                let key = self.below(self.shape.keys);
                let target = format!("/v1/kv/bench/{key:08}{}", self.shape.query);
                write_request(out, &self.headers, "GET", &target, "", b"");
            }
            Workload::Transfer => {
                self.body.clear();
                self.transfer();
                let target = format!("/v1/transfers{}", self.shape.ack);
                write_request(out, &self.headers, "POST", &target, JSON, &self.body);
            }
            Workload::TransferBatch => {
                self.body.clear();
                self.body.extend_from_slice(b"{\"transfers\":[");
                for place in 0..self.shape.batch {
                    if place > 0 {
                        self.body.push(b',');
                    }
                    self.transfer();
                }
                self.body.extend_from_slice(b"]}");
                let target = format!("/v1/transfers/batch{}", self.shape.ack);
                write_request(out, &self.headers, "POST", &target, JSON, &self.body);
            }
        }
    }

    /// Appends a request to `out` that writes a value to key number `key`.
    pub fn put(&mut self, key: u64, out: &mut Vec<u8>) {
        let letter = b'a' + u8::try_from(self.below(26)).expect("below 26");
        self.body.clear();
        self.body.resize(self.shape.value_bytes, letter);
        let target = format!("/v1/kv/bench/{key:08}{}", self.shape.ack);
        write_request(out, &self.headers, "PUT", &target, "", &self.body);
    }

    /// Appends a request to `out` that reads account number `account`.
    pub fn get_account(&self, account: u64, out: &mut Vec<u8>) {
        let target = format!("/v1/accounts/bench:{account:08}");
        write_request(out, &self.headers, "GET", &target, "", b"");
    }

    /// Appends a request to `out` that creates account number `account`.
    pub fn account(&self, account: u64, out: &mut Vec<u8>) {
        let body = format!("{{\"id\":\"bench:{account:08}\",\"ledger\":\"bench\"}}");
        write_request(
            out,
            &self.headers,
            "POST",
            "/v1/accounts",
            JSON,
            body.as_bytes(),
        );
    }

    fn transfer(&mut self) {
        let debit = self.below(self.shape.accounts);
        let credit = (debit + 1 + self.below(self.shape.accounts - 1)) % self.shape.accounts;
        let amount = 1 + self.below(1000);
        let body = &mut self.body;
        body.extend_from_slice(b"{\"id\":\"");
        let start = body.len();
        body.extend_from_slice(self.shape.run.as_bytes());
        body.push(b'-');
        digits(body, self.client, 5);
        body.push(b'-');
        digits(body, self.made, 10);
        let id = start..body.len();
        if self.shape.capture {
            body.extend_from_slice(b"-c\",\"kind\":\"capture\",\"of\":\"");
            body.extend_from_within(id.clone());
        } else {
            body.extend_from_slice(b"\",\"debit_account\":\"bench:");
            digits(body, debit, 8);
            body.extend_from_slice(b"\",\"credit_account\":\"bench:");
            digits(body, credit, 8);
            body.extend_from_slice(b"\",\"amount\":\"");
            digits(body, amount, 4);
        }
        if self.shape.hold {
            body.extend_from_slice(b"\",\"kind\":\"hold\",\"expires_in\":\"168h");
        }
        body.push(b'"');
        if self.shape.metadata {
            body.extend_from_slice(b",\"metadata\":{\"order\":\"");
            body.extend_from_within(id);
            body.extend_from_slice(b"\"}");
        }
        body.extend_from_slice(b",\"code\":1}");
        self.made += 1;
    }
}

/// Appends `number` to `out`, padded with zeros to `width` digits.
fn digits(out: &mut Vec<u8>, mut number: u64, width: usize) {
    let start = out.len();
    out.resize(start + width, b'0');
    for digit in out[start..].iter_mut().rev() {
        *digit = b'0' + u8::try_from(number % 10).expect("one digit");
        number /= 10;
    }
    assert_eq!(number, 0, "the number has more than {width} digits");
}

/// Appends an HTTP request to `out`. `headers` are those of its endpoint.
fn write_request(
    out: &mut Vec<u8>,
    headers: &str,
    method: &str,
    target: &str,
    content_type: &str,
    body: &[u8],
) {
    // Writing to memory does not fail.
    let _ = write!(out, "{method} {target} HTTP/1.1\r\n{headers}");
    if !content_type.is_empty() {
        let _ = write!(out, "content-type: {content_type}\r\n");
    }
    if method != "GET" {
        let _ = write!(out, "content-length: {}\r\n", body.len());
    }
    out.extend_from_slice(b"\r\n");
    out.extend_from_slice(body);
}

#[cfg(test)]
mod tests;
