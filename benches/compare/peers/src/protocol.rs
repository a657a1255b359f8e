//! What the load generator needs from the protocol of a system. A [`Protocol`] knows only bytes, so
//! that all systems are asked and timed by the same code.

use std::io;

/// One connection's side of a protocol. Several clients may share it: each has a slot, with one request under way.
pub(crate) trait Protocol {
    /// Appends what opens the connection.
    fn open(&mut self, out: &mut Vec<u8>);

    /// Appends the next request of `slot`; `number` counts the requests to a side, from 0.
    ///
    /// # Errors
    /// If the connection cannot take it.
    fn request(&mut self, slot: usize, number: u64, out: &mut Vec<u8>) -> io::Result<()>;

    /// Takes whole messages off the front of `input` and says how many bytes that were. Appends what must be said in
    /// return to `out`, and what was found to `events`.
    ///
    /// # Errors
    /// If the other side does not speak the protocol.
    fn take(
        &mut self,
        input: &[u8],
        out: &mut Vec<u8>,
        events: &mut Vec<Event>,
    ) -> io::Result<usize>;
}

/// The input from the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// Requests may be sent.
    Ready,
    /// The request of a slot has its answer: nothing, or why it failed.
    Answer(usize, Option<String>),
    /// The server closes the connection. No request is under way on it.
    Closed,
}

/// A message that is not as the protocol wants it.
pub(crate) fn broken(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
