//! The *escaped form* of a key, in which text can stand for any bytes.
//!
//! `\xHH` stands for one byte, and `\\` for a backslash. Every other character stands for itself.

use std::fmt::Write as _;

/// Returns the escaped form of `key`. It has `\xHH` for the control characters of ASCII, and for
/// the bytes that are not UTF-8.
pub fn escape_key(key: &[u8]) -> String {
    let mut text = String::with_capacity(key.len());
    for chunk in key.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character == '\\' {
                text.push_str(r"\\");
            } else if character.is_ascii_control() {
                let _ = write!(text, r"\x{:02x}", u32::from(character));
            } else {
                text.push(character);
            }
        }
        for byte in chunk.invalid() {
            let _ = write!(text, r"\x{byte:02x}");
        }
    }
    text
}

/// Returns the bytes that an escaped form stands for, or `None` if a backslash begins no escape.
pub fn unescape_key(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| u8::try_from(char::from(byte).to_digit(16)?).ok();
    let (mut key, mut rest) = (Vec::with_capacity(text.len()), text.as_bytes());
    loop {
        let (byte, after) = match rest {
            [] => return Some(key),
            [b'\\', b'\\', after @ ..] => (b'\\', after),
            [b'\\', b'x', high, low, after @ ..] => (digit(*high)? << 4 | digit(*low)?, after),
            [b'\\', ..] => return None,
            [byte, after @ ..] => (*byte, after),
        };
        key.push(byte);
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_readable() {
        let key = b"a/\xc3\xa9 \\x41\n\0\xc3\xff";
        assert_eq!(escape_key(key), "a/\u{e9} \\\\x41\\x0a\\x00\\xc3\\xff");
        assert_eq!(unescape_key(r"\x41\xFf").unwrap(), b"A\xff");
    }

    #[test]
    fn every_pair_of_bytes_returns() {
        for pair in (0..=u16::MAX).map(u16::to_be_bytes) {
            assert_eq!(unescape_key(&escape_key(&pair)).unwrap(), pair);
        }
    }

    #[test]
    fn a_backslash_must_begin_an_escape() {
        for text in [r"\", r"a\n", r"\x", r"\x4", r"\x4g", r"\x+4", r"\\\"] {
            assert_eq!(unescape_key(text), None, "{text}");
        }
    }
}
