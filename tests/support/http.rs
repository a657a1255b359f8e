//! A small HTTP/1.1 client on a blocking socket.
//!
//! It never repeats a request, because a test decides itself what follows a broken connection, and
//! a history must contain each attempt.

use std::io::{self, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

pub use crate::response::Response;
use crate::secure::{self, Wire};
use crate::wait::PATIENCE;

/// The timeouts of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    connect: Duration,
    /// Applies to each read and each write.
    io: Duration,
}

impl Timeouts {
    pub(crate) const DEFAULT: Timeouts = Timeouts {
        connect: PATIENCE,
        io: PATIENCE,
    };

    pub(crate) fn all(timeout: Duration) -> Timeouts {
        Timeouts {
            connect: timeout,
            io: timeout,
        }
    }
}

/// One open connection to a node.
pub struct Connection {
    stream: BufReader<Wire>,
}

impl Connection {
    /// Connects with the default timeouts.
    pub fn open(addr: SocketAddr) -> io::Result<Connection> {
        Connection::open_with(addr, Timeouts::DEFAULT)
    }

    pub(crate) fn open_with(addr: SocketAddr, timeouts: Timeouts) -> io::Result<Connection> {
        let stream = TcpStream::connect_timeout(&addr, timeouts.connect)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(timeouts.io))?;
        stream.set_write_timeout(Some(timeouts.io))?;
        Ok(Connection {
            stream: BufReader::new(Wire::new(stream)?),
        })
    }

    /// Returns the socket, for setting its options.
    pub fn socket(&self) -> &TcpStream {
        self.stream.get_ref().tcp()
    }

    /// Sends a request without waiting for the response.
    pub fn send(&mut self, method: &str, path: &str, body: &[u8]) -> io::Result<()> {
        self.send_with(method, path, "", body)
    }

    /// Sends a request with additional `headers`, each of which ends with CRLF.
    pub fn send_with(
        &mut self,
        method: &str,
        path: &str,
        headers: &str,
        body: &[u8],
    ) -> io::Result<()> {
        self.write(&encode(method, path, headers, body))
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.get_mut().write_all(bytes)?;
        self.stream.get_mut().flush()
    }

    /// Waits for the response to a request that was sent before.
    pub fn receive(&mut self) -> io::Result<Response> {
        Response::read(&mut self.stream)
    }

    /// Sends a request and waits for its response.
    pub fn request(&mut self, method: &str, path: &str, body: &[u8]) -> io::Result<Response> {
        self.send(method, path, body)?;
        self.receive()
    }

    /// Sends a write with an idempotency key and waits for its response.
    pub fn once(
        &mut self,
        key: &str,
        method: &str,
        path: &str,
        body: &[u8],
    ) -> io::Result<Response> {
        self.send_with(method, path, &format!("idempotency-key: {key}\r\n"), body)?;
        self.receive()
    }
}

/// Sends one request on a new connection with the default timeouts.
pub fn request(addr: SocketAddr, method: &str, path: &str, body: &[u8]) -> io::Result<Response> {
    Connection::open(addr)?.request(method, path, body)
}

fn encode(method: &str, path: &str, headers: &str, body: &[u8]) -> Vec<u8> {
    let authorization = secure::token().map(|token| format!("authorization: Bearer {token}\r\n"));
    let head = format!(
        "{method} {path} HTTP/1.1\r\nhost: test\r\ncontent-type: application/json\r\n{}{headers}\
         content-length: {}\r\n\r\n",
        authorization.unwrap_or_default(),
        body.len()
    );
    [head.as_bytes(), body].concat()
}

/// A request that can be sent several times.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// The method, such as `GET`.
    pub method: &'static str,
    /// The path with the query.
    pub path: String,
    /// Headers in addition to those of every request.
    pub headers: Vec<(&'static str, String)>,
    /// The body.
    pub body: String,
}

impl Request {
    /// Returns the bytes that are sent.
    pub fn encode(&self) -> Vec<u8> {
        let mut headers = String::new();
        for (name, value) in &self.headers {
            headers.extend([*name, ": ", value.as_str(), "\r\n"]);
        }
        encode(self.method, &self.path, &headers, self.body.as_bytes())
    }
}

/// Why a request has no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lost {
    /// There was no connection, so nothing was sent.
    NotSent(String),
    /// The node may have received the request.
    Unknown(String),
}

/// After a connection was made, a failure leaves it unknown how much was sent.
impl From<io::Error> for Lost {
    fn from(error: io::Error) -> Lost {
        Lost::Unknown(error.to_string())
    }
}

/// Keeps a [`Connection`] to one node between requests, and opens a new one after a failure. A
/// connection keeps the timeout of the call that opened it.
#[derive(Default)]
pub struct LazyConnection {
    open: Option<Connection>,
}

impl LazyConnection {
    /// Connects before the first request.
    pub fn to(addr: SocketAddr, timeout: Duration) -> Result<LazyConnection, Lost> {
        let open = Some(connect(addr, timeout)?);
        Ok(LazyConnection { open })
    }

    /// Sends `request` and waits for the response.
    pub fn ask(
        &mut self,
        addr: SocketAddr,
        request: &Request,
        timeout: Duration,
    ) -> Result<Response, Lost> {
        let mut connection = self.send(addr, &request.encode(), timeout)?;
        let response = connection.receive()?;
        if response.header("connection") != Some("close") {
            self.open = Some(connection);
        }
        Ok(response)
    }

    /// Sends `bytes` and hands the connection over to the caller.
    pub fn send(
        &mut self,
        addr: SocketAddr,
        bytes: &[u8],
        timeout: Duration,
    ) -> Result<Connection, Lost> {
        let mut connection = match self.open.take() {
            Some(connection) => connection,
            None => connect(addr, timeout)?,
        };
        connection.write(bytes)?;
        Ok(connection)
    }
}

/// Sends one request on a new connection. A failure tells whether anything was sent.
pub fn ask(
    addr: SocketAddr,
    method: &str,
    path: &str,
    body: &str,
    timeout: Duration,
) -> Result<Response, Lost> {
    Ok(connect(addr, timeout)?.request(method, path, body.as_bytes())?)
}

fn connect(addr: SocketAddr, timeout: Duration) -> Result<Connection, Lost> {
    Connection::open_with(addr, Timeouts::all(timeout))
        .map_err(|error| Lost::NotSent(error.to_string()))
}
