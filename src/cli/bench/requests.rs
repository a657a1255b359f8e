//! The requests of a benchmark. They are written directly as bytes, which takes little CPU time,
//! because the measured nodes may run on the same machine.

use std::io::Write as _;
use std::ops::Range;

use clap::{Args, ValueEnum};
use quorate_machine::BATCH_LEN_MAX;
use serde::Serialize;

use super::ids::{Ids, Serial, digits, scatter};

const JSON: &str = "application/json";
/// The account that gets the fees of all payments.
const FEE_ACCOUNT: &str = "bench:fees";
/// The ledger of all accounts.
pub const LEDGER: &str = "bench";
/// Each key has this prefix and a number.
pub const KEY_PREFIX: &str = "bench/";
/// The smallest amount of a payment. It covers the fixed part of the fee.
const PAYMENT_MIN: u64 = 100;
/// Most payments in a batch. A capture and its fee are two postings.
const PAYMENTS_MAX: u64 = BATCH_LEN_MAX as u64 / 2;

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
    /// Place a hold, and capture it with a fee in a second request. Rates and latencies are those
    /// of whole payments.
    Payment,
    /// Place a batch of holds, and capture them with fees in a second batch.
    PaymentBatch,
}

impl Workload {
    /// Returns whether an operation has two requests: the holds, and then their captures.
    pub fn is_payment(self) -> bool {
        matches!(self, Workload::Payment | Workload::PaymentBatch)
    }

    /// Returns the name of the items that the report counts.
    pub fn item(self) -> &'static str {
        match self {
            Workload::KvPut | Workload::KvGet => "request",
            Workload::Transfer | Workload::TransferBatch => "transfer",
            Workload::Payment | Workload::PaymentBatch => "payment",
        }
    }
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
    /// Number of transfers or payments in a batch. Of payments, it takes at most 4095.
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
    /// measurement, unless --run names a run that has placed them.
    #[arg(long, requires = "ops", conflicts_with_all = ["hold", "seconds", "warmup_seconds"])]
    pub capture: bool,
    /// Capture the holds in random order.
    #[arg(long, requires = "capture", conflicts_with_all = ["hold", "seconds", "warmup_seconds"])]
    pub scattered: bool,
    /// Give the transfers ids without an order, like UUIDs, instead of ascending ones.
    #[arg(long)]
    pub random_ids: bool,
    /// Give each transfer a pair of metadata with a value of its own, such as the number of an order.
    #[arg(long)]
    pub metadata: bool,
    /// Query string of a read, including the question mark.
    #[arg(skip)]
    pub query: String,
    /// Query string of a write: `?ack=all`, or empty.
    #[arg(skip)]
    pub ack: &'static str,
    /// Name of the run, from which all transfer ids are derived.
    #[arg(skip)]
    pub run: String,
    /// Number of holds that the whole run captures with `--capture`.
    #[arg(skip)]
    pub captures: u64,
}

impl Shape {
    /// Returns the number of transfers or payments in a batch, or 1 for all other requests.
    pub fn items(&self) -> u64 {
        match self.workload {
            Workload::TransferBatch => self.batch,
            Workload::PaymentBatch => self.batch.min(PAYMENTS_MAX),
            Workload::KvPut | Workload::KvGet | Workload::Transfer | Workload::Payment => 1,
        }
    }
}

/// Generates the requests of one client.
#[derive(Debug)]
pub struct Maker {
    shape: Shape,
    ids: Ids,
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
        let ids = if shape.random_ids {
            Ids::random(&shape.run)
        } else {
            Ids::Ascending(shape.run.clone())
        };
        Maker {
            shape: shape.clone(),
            ids,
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

    /// Replaces the content of `out` with the next request. For payments, it places the holds.
    pub fn next(&mut self, out: &mut Vec<u8>) {
        out.clear();
        match self.shape.workload {
            Workload::KvPut => {
                let key = self.below(self.shape.keys);
                self.put(key, out);
            }
            Workload::KvGet => {
                let key = self.below(self.shape.keys);
                let target = format!("/v1/kv/{KEY_PREFIX}{key:08}{}", self.shape.query);
                write_request(out, &self.headers, "GET", &target, "", b"");
            }
            Workload::Transfer | Workload::Payment => {
                let number = self.take_numbers().start;
                self.body.clear();
                self.transfer(number);
                self.post("/v1/transfers", out);
            }
            Workload::TransferBatch | Workload::PaymentBatch => {
                let numbers = self.take_numbers();
                self.batch(numbers, out);
            }
        }
    }

    /// Returns the numbers of the transfers in the next request.
    fn take_numbers(&mut self) -> Range<u64> {
        let first = self.made;
        self.made += self.shape.items();
        first..self.made
    }

    /// Appends a request to `out` that posts the transfers with these numbers as a batch.
    pub fn batch(&mut self, numbers: Range<u64>, out: &mut Vec<u8>) {
        self.list("transfers", numbers, Maker::transfer);
        self.post("/v1/transfers/batch", out);
    }

    /// Replaces the content of `out` with the request that completes the payments of the last
    /// call of [`Maker::next`]. It is a transaction, because a transfer cannot have a fee.
    pub fn complete_payments(&mut self, out: &mut Vec<u8>) {
        out.clear();
        let numbers = self.made - self.shape.items()..self.made;
        if self.shape.workload == Workload::PaymentBatch {
            self.list("transactions", numbers, Maker::capture_with_fee);
            self.post("/v1/transactions/batch", out);
        } else {
            self.body.clear();
            self.capture_with_fee(numbers.start);
            self.post("/v1/transactions", out);
        }
    }

    /// Appends a request to `out` that writes a value to key number `key`.
    pub fn put(&mut self, key: u64, out: &mut Vec<u8>) {
        let letter = b'a' + u8::try_from(self.below(26)).expect("below 26");
        self.body.clear();
        self.body.resize(self.shape.value_bytes, letter);
        let target = format!("/v1/kv/{KEY_PREFIX}{key:08}{}", self.shape.ack);
        write_request(out, &self.headers, "PUT", &target, "", &self.body);
    }

    /// Appends a request to `out` that reads account number `account`.
    pub fn get_account(&self, account: u64, out: &mut Vec<u8>) {
        let target = format!("/v1/accounts/bench:{account:08}");
        write_request(out, &self.headers, "GET", &target, "", b"");
    }

    /// Appends a request to `out` that creates account number `account`.
    pub fn account(&self, account: u64, out: &mut Vec<u8>) {
        self.create_account(&format!("bench:{account:08}"), out);
    }

    /// Appends a request to `out` that creates the account for fees.
    pub fn fee_account(&self, out: &mut Vec<u8>) {
        self.create_account(FEE_ACCOUNT, out);
    }

    fn create_account(&self, id: &str, out: &mut Vec<u8>) {
        let body = format!("{{\"id\":\"{id}\",\"ledger\":\"{LEDGER}\"}}");
        write_request(
            out,
            &self.headers,
            "POST",
            "/v1/accounts",
            JSON,
            body.as_bytes(),
        );
    }

    /// Appends a request to `out` that posts the body.
    fn post(&self, path: &str, out: &mut Vec<u8>) {
        let target = format!("{path}{}", self.shape.ack);
        write_request(out, &self.headers, "POST", &target, JSON, &self.body);
    }

    /// Replaces the body with an object whose array `field` has an element for each number.
    fn list(&mut self, field: &str, numbers: Range<u64>, element: fn(&mut Maker, u64)) {
        self.body.clear();
        self.text("{\"");
        self.text(field);
        self.text("\":[");
        let first = numbers.start;
        for number in numbers {
            if number > first {
                self.body.push(b',');
            }
            element(self, number);
        }
        self.text("]}");
    }

    fn transfer(&mut self, number: u64) {
        self.text("{\"id\":\"");
        let start = self.body.len();
        if self.shape.capture {
            self.capture_id(number);
        } else {
            self.transfer_id(number);
        }
        let id = start..self.body.len();
        if self.shape.capture {
            self.text("\",\"kind\":\"capture\",\"of\":\"");
            self.transfer_id(self.captured_by(number));
        } else {
            self.accounts_and_amount();
        }
        if self.shape.hold || self.shape.workload.is_payment() {
            self.text("\",\"kind\":\"hold\",\"expires_in\":\"168h");
        }
        self.body.push(b'"');
        if self.shape.metadata {
            self.text(",\"metadata\":{\"order\":\"");
            self.body.extend_from_within(id);
            self.text("\"}");
        }
        self.text(",\"code\":1}");
    }

    /// Returns the number of the hold that the capture with this number takes.
    fn captured_by(&self, capture: u64) -> u64 {
        if self.shape.scattered {
            scatter(capture, self.shape.captures)
        } else {
            capture
        }
    }

    fn accounts_and_amount(&mut self) {
        let debit = self.below(self.shape.accounts);
        let credit = (debit + 1 + self.below(self.shape.accounts - 1)) % self.shape.accounts;
        let least = if self.shape.workload.is_payment() {
            PAYMENT_MIN
        } else {
            1
        };
        let amount = least + self.below(1000);
        self.text("\",\"debit_account\":\"bench:");
        digits(&mut self.body, debit, 8);
        self.text("\",\"credit_account\":\"bench:");
        digits(&mut self.body, credit, 8);
        self.text("\",\"amount\":\"");
        digits(&mut self.body, amount / 100, 2);
        self.text(".");
        digits(&mut self.body, amount % 100, 2);
    }

    fn capture_with_fee(&mut self, number: u64) {
        self.text("{\"id\":\"");
        self.capture_id(number);
        self.text("\",\"postings\":[{\"kind\":\"capture\",\"of\":\"");
        self.transfer_id(number);
        self.text("\",\"code\":1,\"fee\":{\"account\":\"");
        self.text(FEE_ACCOUNT);
        self.text("\",\"share\":\"2.9%\",\"amount\":\"0.30\"}}]}");
    }

    /// Appends the id of a hold or of a plain transfer to the body.
    fn transfer_id(&mut self, number: u64) {
        let serial = Serial {
            client: self.client,
            number,
            is_capture: false,
        };
        self.ids.write(serial, &mut self.body);
    }

    fn capture_id(&mut self, number: u64) {
        let serial = Serial {
            client: self.client,
            number,
            is_capture: true,
        };
        self.ids.write(serial, &mut self.body);
    }

    fn text(&mut self, text: &str) {
        self.body.extend_from_slice(text.as_bytes());
    }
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
