//! Reads many objects at once. A day has up to 28,800 segments, so one round trip after the other
//! would take longer than applying them.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::{panic, thread};

use crate::error::Result;
use crate::objects::{Segment, SegmentName};
use crate::repository::Repository;

/// Maximum number of objects that are being read, or wait for the caller.
const OBJECTS_MAX: usize = 32;
/// Their maximum size together, unless there is only one.
pub const BYTES_MAX: u64 = 16 << 20;

/// Passes the results of reading `segments` to `each`, in order. Each name comes with its size.
pub fn read_segments(
    repository: &Repository<'_>,
    segments: impl Iterator<Item = (SegmentName, u64)>,
    each: impl FnMut(SegmentName, Result<Segment>) -> Result<ControlFlow<()>>,
) -> Result {
    read_ahead(segments, |name| repository.segment(name), each)
}

/// Does the same for any `objects`, with the function `read`.
pub fn read_ahead<N: Copy + Send, T: Send>(
    objects: impl Iterator<Item = (N, u64)>,
    read: impl Fn(N) -> T + Copy + Send,
    mut each: impl FnMut(N, T) -> Result<ControlFlow<()>>,
) -> Result {
    thread::scope(|scope| {
        let (mut objects, mut ahead, mut bytes) = (objects.peekable(), VecDeque::new(), 0);
        loop {
            while let Some((name, size)) = objects.next_if(|(_, size)| {
                ahead.is_empty() || (ahead.len() < OBJECTS_MAX && bytes + size <= BYTES_MAX)
            }) {
                let reading = thread::Builder::new().spawn_scoped(scope, move || read(name))?;
                ahead.push_back((name, size, reading));
                bytes += size;
            }
            let Some((name, size, reading)) = ahead.pop_front() else {
                return Ok(());
            };
            bytes -= size;
            let read = reading
                .join()
                .unwrap_or_else(|cause| panic::resume_unwind(cause));
            if each(name, read)?.is_break() {
                return Ok(());
            }
        }
    })
}
