//! A minimal HTTP/1.1 client, which takes little CPU time because the measured nodes may run on
//! the same machine.

use std::io;
use std::ops::Range;
use std::time::Duration;

use quorate_client::{Error, Problem, Rejection, Unavailable, Unknown, open};
use quorate_net::tls::{Connector, MaybeTls};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Pause of a client after a failed request.
pub const PAUSE: Duration = Duration::from_millis(20);

/// Address of a node, with the means to encrypt connections if the address requires that.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// `host:port`, or `https://host:port`.
    pub address: String,
    /// Encrypts connections.
    pub connector: Option<Connector>,
    /// The header lines that every request to this node has. Each of them ends with a line break.
    pub headers: String,
}

impl Endpoint {
    /// Creates the endpoint for `address`. Its requests contain `token`, if there is one.
    pub fn new(address: String, connector: Option<Connector>, token: Option<&str>) -> Endpoint {
        let host = address.rsplit('/').next().unwrap_or_default();
        let authorization = token.map(|token| format!("authorization: Bearer {token}\r\n"));
        Endpoint {
            headers: format!("host: {host}\r\n{}", authorization.unwrap_or_default()),
            address,
            connector,
        }
    }
}

/// A persistent connection to a node.
#[derive(Debug)]
pub struct Wire {
    stream: MaybeTls,
    buffer: Vec<u8>,
}

/// An HTTP response: its status, and the position of its body in the buffer of the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// HTTP status.
    pub status: u16,
    body: Range<usize>,
    /// Set if the server closes the connection after this response.
    pub is_last: bool,
}

impl Wire {
    /// Connects to `endpoint`.
    pub async fn connect(endpoint: &Endpoint) -> io::Result<Wire> {
        Ok(Wire {
            stream: open(endpoint.connector.as_ref(), None, &endpoint.address).await?,
            buffer: Vec::with_capacity(16 << 10),
        })
    }

    /// Sends a complete request and reads the complete response.
    pub async fn exchange(&mut self, request: &[u8]) -> io::Result<Response> {
        self.stream.write_all(request).await?;
        self.stream.flush().await?;
        self.buffer.clear();
        loop {
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if let Some(response) = parse(&self.buffer)? {
                return Ok(response);
            }
        }
    }

    /// Returns the body of `response`, which must be the last response on this connection.
    pub fn body(&self, response: &Response) -> &[u8] {
        &self.buffer[response.body.clone()]
    }
}

/// Maximum number of headers in a response.
const HEADERS_MAX: usize = 64;

/// Parses the HTTP response in `bytes`. Returns `None` if the response is incomplete.
fn parse(bytes: &[u8]) -> io::Result<Option<Response>> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Response::new(&mut headers);
    let parsed = head.parse(bytes).map_err(io::Error::other)?;
    let httparse::Status::Complete(start) = parsed else {
        return Ok(None);
    };
    let value = |name: &str| {
        let mut headers = head.headers.iter();
        let header = headers.find(|header| header.name.eq_ignore_ascii_case(name))?;
        std::str::from_utf8(header.value).ok()
    };
    let length = value("content-length").and_then(|length| length.parse::<usize>().ok());
    let length = length.ok_or_else(|| io::Error::other("an answer without a length"))?;
    let body = start..start + length;
    Ok((bytes.len() >= body.end).then_some(Response {
        status: head.code.unwrap_or_default(),
        body,
        is_last: value("connection") == Some("close"),
    }))
}

/// The effect of a successful request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Success {
    /// The node has done all the work.
    Executed,
    /// An earlier request had already used at least one of the ids.
    Repeated,
}

/// Sends one request, and connects to `endpoint` first if necessary.
pub async fn attempt(
    wire: &mut Option<Wire>,
    endpoint: &Endpoint,
    request: &[u8],
) -> Result<Success, Error> {
    if wire.is_none() {
        let connected = Wire::connect(endpoint).await;
        let failed = |error: io::Error| unavailable(format!("connecting: {}", error.kind()), None);
        *wire = Some(connected.map_err(failed)?);
    }
    let open = wire.as_mut().expect("connected above");
    let response = match open.exchange(request).await {
        Ok(response) => response,
        Err(error) => {
            *wire = None;
            return Err(doubtful(request, format!("no answer: {}", error.kind())));
        }
    };
    let verdict = judge(request, response.status, open.body(&response));
    if response.is_last {
        *wire = None;
    }
    verdict
}

/// Sends one request like [`attempt`], but takes a repetition for an error. It costs a node less
/// than a new transfer, so it must not be measured.
pub async fn execute(
    wire: &mut Option<Wire>,
    endpoint: &Endpoint,
    request: &[u8],
) -> Result<(), Error> {
    match attempt(wire, endpoint, request).await? {
        Success::Executed => Ok(()),
        Success::Repeated => Err(rejection(Problem {
            status: 200,
            code: "exists".to_owned(),
            detail: "an earlier run has used these ids".to_owned(),
            ..Problem::default()
        })),
    }
}

/// Returns the outcome of `request`. A batch with a refused row is an error.
fn judge(request: &[u8], status: u16, body: &[u8]) -> Result<Success, Error> {
    if status == 200 && request.starts_with(b"POST ") && has_existing(body) {
        return Ok(Success::Repeated);
    }
    if matches!(status, 200 | 201) {
        return Ok(Success::Executed);
    }
    let problem: Problem = serde_json::from_slice(body).unwrap_or_default();
    Err(if !problem.is_not_applied() {
        let code = match &*problem.code {
            "" => "some refused",
            code => code,
        };
        doubtful(request, format!("{status} {code}"))
    } else if problem.retryable {
        unavailable(problem.to_string(), Some(problem))
    } else {
        rejection(problem)
    })
}

/// Returns whether a response says that a transfer existed before. Parsing all results of a batch
/// would take too long, and its summary comes first.
fn has_existing(body: &[u8]) -> bool {
    /// Enough for the summary of a batch, or for the id and the result of a single transfer.
    const START_BYTES: usize = 160;
    let start = String::from_utf8_lossy(&body[..body.len().min(START_BYTES)]);
    match start.split_once("\"exists\":") {
        Some((_, count)) => !count.starts_with('0'),
        None => start.contains("\"result\":\"exists\""),
    }
}

fn rejection(problem: Problem) -> Error {
    Error::Rejection(Box::new(Rejection {
        problem,
        attempts: 1,
    }))
}

fn unavailable(why: String, problem: Option<Problem>) -> Error {
    Error::Unavailable(Box::new(Unavailable {
        why,
        problem,
        attempts: 1,
    }))
}

/// Returns the error for a request that may have been executed.
fn doubtful(request: &[u8], why: String) -> Error {
    if request.starts_with(b"GET ") {
        return unavailable(why, None);
    }
    Error::Unknown(Box::new(Unknown {
        why,
        idempotency_key: None,
        check: None,
        attempts: 1,
    }))
}

/// Sends a request until it succeeds or is refused for good, at most 50 times. It must be safe to send the request more than
/// once.
pub async fn persist(
    wire: &mut Option<Wire>,
    endpoints: &[Endpoint],
    request: &[u8],
) -> Result<(), Error> {
    let mut turn = 0;
    loop {
        let attempt = attempt(wire, &endpoints[turn % endpoints.len()], request).await;
        turn += 1;
        match attempt {
            Err(Error::Unavailable(_) | Error::Unknown(_)) if turn < 50 => {}
            ended => return ended.map(|_| ()),
        }
        *wire = None;
        tokio::time::sleep(PAUSE * 5).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_parsed_once_it_is_whole() {
        let whole =
        b"HTTP/1.1 207 Multi-Status\r\nA: b\r\nContent-Length: 3\r\nconnection: close\r\n\r\nabc";
        for cut in 0..whole.len() {
            assert_eq!(parse(&whole[..cut]).unwrap(), None, "{cut}");
        }
        let response = parse(whole).unwrap().unwrap();
        assert_eq!((response.status, response.is_last), (207, true));
        assert_eq!(&whole[response.body], b"abc");
        assert!(parse(b"HTTP/1.1 200 OK\r\n\r\n").is_err());
        assert!(parse(b"x\r\n\r\n").is_err());
    }

    #[test]
    fn only_a_batch_of_new_transfers_counts_as_executed() {
        let batch = |status: u16, exists: u32, refused: u32| {
            let summary = format!(r#"{{"created":5,"exists":{exists},"refused":{refused}}}"#);
            let body = format!(r#"{{"index":"9","summary":{summary},"results":[]}}"#);
            judge(b"POST /", status, body.as_bytes()).ok()
        };
        assert_eq!(batch(200, 0, 0), Some(Success::Executed));
        assert_eq!(batch(200, 10, 0), Some(Success::Repeated));
        assert_eq!(batch(207, 0, 1), None);
    }

    #[test]
    fn a_single_transfer_can_be_repeated_but_a_read_cannot() {
        let body = br#"{"id":"a","result":"exists"}"#;
        assert_eq!(judge(b"POST /", 200, body).ok(), Some(Success::Repeated));
        assert_eq!(judge(b"GET /", 200, body).ok(), Some(Success::Executed));
    }
}
