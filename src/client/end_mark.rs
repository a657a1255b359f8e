//! Tells whether the body of a response is whole, whatever lies between this client and the node.
//!
//! `Content-Length` and the last chunk describe only one hop, and a proxy can end a broken body like a whole one. So the client
//! asks for an end mark: the node names a random text in a header, and sends it after the last byte of the body.

use bytes::{Bytes, BytesMut};
use hyper::header::{CONTENT_LENGTH, HeaderMap, HeaderName};

/// In a request, this header asks for an end mark. In the response, it has the mark.
pub const END_MARK: HeaderName = HeaderName::from_static("quorate-end-mark");

/// The body has ended without its mark.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("it lacks the end that the node has announced")]
pub(super) struct Cut;

/// Separates a body that arrives in pieces from its end mark.
#[derive(Debug)]
pub(super) struct EndMark {
    /// Empty if the response announces none. A node marks only a read with the status 200.
    mark: Bytes,
    /// The last bytes so far, which may be the mark.
    held: BytesMut,
}

impl EndMark {
    /// Takes the mark out of the `headers` of a response, which then describe the body without it.
    pub(super) fn take(headers: &mut HeaderMap) -> EndMark {
        let mark = headers.remove(END_MARK);
        let mark = mark.map_or_else(Bytes::new, |mark| Bytes::copy_from_slice(mark.as_bytes()));
        if let Some(len) = super::answer::parsed::<usize>(headers, CONTENT_LENGTH) {
            headers.insert(CONTENT_LENGTH, len.saturating_sub(mark.len()).into());
        }
        EndMark {
            mark,
            held: BytesMut::new(),
        }
    }

    /// Returns the content of a body that has arrived at once.
    pub(super) fn strip(&self, body: &Bytes) -> Result<Bytes, Cut> {
        let content = body.strip_suffix(&*self.mark).ok_or(Cut)?;
        Ok(body.slice(..content.len()))
    }

    /// Adds the next `piece` of the body. Returns the bytes that are now known to be content.
    pub(super) fn pass(&mut self, piece: &[u8]) -> Bytes {
        self.held.extend_from_slice(piece);
        let content_len = self.held.len().saturating_sub(self.mark.len());
        self.held.split_to(content_len).freeze()
    }

    /// Checks the body after its last piece.
    pub(super) fn end(&self) -> Result<(), Cut> {
        (self.held == self.mark).then_some(()).ok_or(Cut)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announced(mark: Option<&str>) -> EndMark {
        let mut headers = HeaderMap::new();
        headers.extend(mark.map(|mark| (END_MARK, mark.parse().unwrap())));
        EndMark::take(&mut headers)
    }

    #[test]
    fn only_the_whole_body_passes_however_it_is_split() {
        let body = Bytes::from_static(b"a,1\nb,2\nMARK");
        for len in 0..=body.len() {
            let expected = (len == body.len()).then(|| body.slice(..8)).ok_or(Cut);
            assert_eq!(announced(Some("MARK")).strip(&body.slice(..len)), expected);
            for size in 1..=body.len() {
                let mut mark = announced(Some("MARK"));
                let pieces = body[..len].chunks(size);
                let content: Bytes = pieces.flat_map(|piece| mark.pass(piece)).collect();
                assert_eq!(mark.end().map(|()| content), expected, "{len} in {size}");
            }
        }
    }

    #[test]
    fn a_body_without_an_announced_mark_passes_whole() {
        let mut mark = announced(None);
        assert_eq!(mark.pass(b"a,1\n"), "a,1\n");
        assert_eq!(mark.end(), Ok(()));
    }
}
