//! The HTTP API of Quorate. The requests are those of `quorate bench`, which also creates the
//! accounts and keys.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, Write};
use std::ops::Range;

use serde::Deserialize;

use crate::options::{IdOrder, Options, Random, Workload};
use crate::protocol::{Event, Protocol, broken};

const HEADERS_MAX: usize = 64;
/// The smallest amount of a payment. It covers the fixed part of the fee.
const PAYMENT_MIN: u64 = 100;
/// Enough for the summary of a batch, or for the id and the result of a single transfer.
const SUMMARY_BYTES: usize = 160;

/// The requests about money.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    Transfer,
    Hold,
    /// A transaction, because a transfer cannot have a fee.
    Capture,
}

#[derive(Deserialize)]
struct Problem {
    code: String,
}

/// One connection.
#[derive(Debug)]
pub(crate) struct Quorate {
    options: Options,
    /// The headers of every request.
    headers: String,
    client: usize,
    /// Beginning of all ascending ids.
    prefix: String,
    random: Random,
    body: Vec<u8>,
    /// The numbers of the payments whose holds are under way.
    held: Option<Range<u64>>,
}

impl Quorate {
    /// Connection number `client`, to `endpoint`.
    pub(crate) fn new(
        options: &Options,
        endpoint: &str,
        client: usize,
        token: Option<&str>,
    ) -> Quorate {
        let mut headers = format!("host: {endpoint}\r\n");
        if let Some(token) = token {
            headers += &format!("authorization: Bearer {token}\r\n");
        }
        Quorate {
            options: options.clone(),
            headers,
            client,
            prefix: format!("{:08x}-{client:05}", options.run),
            random: Random::new(client),
            body: Vec::new(),
            held: None,
        }
    }

    fn get(&mut self, level: &str, out: &mut Vec<u8>) -> io::Result<()> {
        let (key, headers) = (self.random.below(self.options.keys), &self.headers);
        write!(
            out,
            "GET /v1/kv/bench/{key:08}?consistency={level} HTTP/1.1\r\n{headers}\r\n"
        )
    }

    fn put(&mut self, key: u64, out: &mut Vec<u8>) -> io::Result<()> {
        let letter = b'a' + self.random.below(26) as u8;
        self.body.resize(self.options.value_bytes, letter);
        write!(out, "PUT /v1/kv/bench/{key:08} HTTP/1.1\r\n")?;
        self.end_with_body(out)
    }

    fn post(&mut self, step: Step, numbers: Range<u64>, out: &mut Vec<u8>) -> io::Result<()> {
        let resource = match step {
            Step::Transfer | Step::Hold => "transfers",
            Step::Capture => "transactions",
        };
        if matches!(
            self.options.workload,
            Workload::TransferBatch | Workload::PaymentBatch
        ) {
            write!(self.body, r#"{{"{resource}":["#)?;
            for number in numbers {
                self.item(step, number)?;
                self.body.push(b',');
            }
            self.body.pop();
            self.body.extend_from_slice(b"]}");
            write!(out, "POST /v1/{resource}/batch HTTP/1.1\r\n")?;
        } else {
            self.item(step, numbers.start)?;
            write!(out, "POST /v1/{resource} HTTP/1.1\r\n")?;
        }
        out.extend_from_slice(b"content-type: application/json\r\n");
        self.end_with_body(out)
    }

    fn end_with_body(&mut self, out: &mut Vec<u8>) -> io::Result<()> {
        let (headers, length) = (&self.headers, self.body.len());
        write!(out, "{headers}content-length: {length}\r\n\r\n")?;
        out.append(&mut self.body);
        Ok(())
    }

    fn item(&mut self, step: Step, number: u64) -> io::Result<()> {
        self.body.extend_from_slice(br#"{"id":""#);
        self.id(step, number)?;
        let (least, kind) = match step {
            Step::Transfer => (1, ""),
            Step::Hold => (PAYMENT_MIN, r#","kind":"hold","expires_in":"168h""#),
            Step::Capture => return self.capture(number),
        };
        let (debit, credit) = self.random.accounts(self.options.accounts);
        let amount = least + self.random.below(1000);
        let (whole, cents) = (amount / 100, amount % 100);
        write!(
            self.body,
            r#"","debit_account":"bench:{debit:08}","credit_account":"bench:{credit:08}","amount":"{whole}.{cents:02}"{kind},"code":1}}"#
        )
    }

    fn capture(&mut self, number: u64) -> io::Result<()> {
        self.body
            .write_all(br#"","postings":[{"kind":"capture","of":""#)?;
        self.id(Step::Hold, number)?;
        self.body.write_all(
            br#"","code":1,"fee":{"account":"bench:fees","share":"2.9%","amount":"0.30"}}]}"#,
        )
    }

    fn id(&mut self, step: Step, number: u64) -> io::Result<()> {
        match self.options.ids {
            IdOrder::Ascending => {
                let suffix = if step == Step::Capture { "-c" } else { "" };
                write!(self.body, "{}-{number:010}{suffix}", self.prefix)
            }
            IdOrder::Random => {
                let hasher = BuildHasherDefault::<DefaultHasher>::default();
                let seed = (self.options.run, self.client, step, number);
                let [first, second] = [0u8, 1].map(|half| hasher.hash_one((seed, half)));
                write!(self.body, "{first:016x}{second:016x}")
            }
        }
    }
}

/// Returns why a response does not count. A repeated transfer costs less than a new one, and a batch
/// with a refused row has the status 422.
fn flaw(status: u16, body: &[u8]) -> Option<String> {
    if !matches!(status, 200 | 201) {
        let problem = serde_json::from_slice::<Problem>(body);
        let code = problem.map_or_else(|_| "some refused".to_owned(), |problem| problem.code);
        return Some(format!("{status} {code}"));
    }
    if !body.starts_with(b"{") {
        return None;
    }
    // Parsing all results of a batch would take too long, and its summary comes first.
    let start = String::from_utf8_lossy(&body[..body.len().min(SUMMARY_BYTES)]);
    let is_repeated = match start.split_once(r#""exists":"#) {
        Some((_, count)) => !count.starts_with('0'),
        None => start.contains(r#""result":"exists""#),
    };
    is_repeated.then(|| format!("{status} exists"))
}

impl Protocol for Quorate {
    fn open(&mut self, _: &mut Vec<u8>) {}

    fn request(&mut self, _: usize, number: u64, out: &mut Vec<u8>) -> io::Result<()> {
        let items = self.options.items() as u64;
        let numbers = number * items..(number + 1) * items;
        match self.options.workload {
            Workload::Fill => self.put(number, out),
            Workload::Put => {
                let key = self.random.below(self.options.keys);
                self.put(key, out)
            }
            Workload::Update => Err(broken("only the API of etcd has this workload")),
            Workload::GetLeader => self.get("leader", out),
            Workload::GetLease => self.get("lease", out),
            Workload::GetFollower => self.get("follower", out),
            Workload::Transfer | Workload::TransferBatch => self.post(Step::Transfer, numbers, out),
            Workload::Payment | Workload::PaymentBatch => {
                self.held = Some(numbers.clone());
                self.post(Step::Hold, numbers, out)
            }
        }
    }

    fn take(
        &mut self,
        input: &[u8],
        out: &mut Vec<u8>,
        events: &mut Vec<Event>,
    ) -> io::Result<usize> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut head = httparse::Response::new(&mut headers);
        let httparse::Status::Complete(start) = head.parse(input).map_err(io::Error::other)? else {
            return Ok(0);
        };
        let value = |name: &str| {
            let header = head
                .headers
                .iter()
                .find(|header| header.name.eq_ignore_ascii_case(name))?;
            str::from_utf8(header.value).ok()
        };
        let length = value("content-length").and_then(|length| length.parse::<usize>().ok());
        let end = start + length.ok_or_else(|| broken("an answer without a length"))?;
        let Some(body) = input.get(start..end) else {
            return Ok(0);
        };
        let error = flaw(head.code.unwrap_or_default(), body);
        match self.held.take() {
            Some(numbers) if error.is_none() => self.post(Step::Capture, numbers, out)?,
            _ => events.push(Event::Answer(0, error)),
        }
        if value("connection") == Some("close") {
            events.push(Event::Closed);
        }
        Ok(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_transfers_count() {
        let batch = |exists: u32| format!(r#"{{"summary":{{"created":5,"exists":{exists}}}}}"#);
        assert_eq!(flaw(200, batch(0).as_bytes()), None);
        assert_eq!(flaw(201, br#"{"id":"a","result":"created"}"#), None);
        for (status, body, reason) in [
            (200, &*batch(10), "200 exists"),
            (200, r#"{"id":"a","result":"exists"}"#, "200 exists"),
            (207, &*batch(0), "207 some refused"),
            (429, r#"{"code":"overloaded"}"#, "429 overloaded"),
        ] {
            assert_eq!(flaw(status, body.as_bytes()).as_deref(), Some(reason));
        }
    }
}
