//! The pairs of a transfer's metadata that a search finds. A pair is a part of the canonical JSON text, such as `"order":"77"`. Equal
//! pairs have equal texts, so nothing needs to be decoded to compare them.

/// Maximum length of a value that a search finds, in bytes. Longer values are descriptions rather than references.
pub const SEARCHED_LEN_MAX: usize = 64;

/// Returns the pairs of `metadata`, a canonical JSON object of strings, whose values have at most [`SEARCHED_LEN_MAX`] bytes.
#[inline]
pub fn pairs(metadata: &str) -> impl Iterator<Item = &str> {
    let mut rest = metadata.get(1..).unwrap_or_default();
    let next = move || {
        let (name, _) = string(rest)?;
        let (value, len) = string(rest.get(name + 1..)?)?;
        let end = name + 1 + value;
        let pair = rest.get(..end)?;
        // A comma or the closing brace follows.
        rest = rest.get(end + 1..).unwrap_or_default();
        Some((pair, len))
    };
    let all = std::iter::from_fn(next);
    all.filter(|(_, len)| *len <= SEARCHED_LEN_MAX)
        .map(|(pair, _)| pair)
}

/// Measures the JSON string at the beginning of `json`: its length with quotes and escape sequences, and that of its text.
fn string(json: &str) -> Option<(usize, usize)> {
    let mut bytes = json.bytes().enumerate();
    bytes.next().filter(|(_, first)| *first == b'"')?;
    let mut len = 0;
    loop {
        match bytes.next()? {
            (end, b'"') => return Some((end + 1, len)),
            // In canonical JSON, `\u` stands only for control characters, which have one byte.
            (_, b'\\') if bytes.next()?.1 == b'u' => {
                bytes.nth(3)?;
            }
            _ => {}
        }
        len += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(metadata: &str) -> Vec<&str> {
        pairs(metadata).collect()
    }

    #[test]
    fn each_pair_is_found_unless_its_value_is_too_long() {
        assert_eq!(found(""), [""; 0]);
        assert_eq!(found("{}"), [""; 0]);
        assert_eq!(found(r#"{"a":"1","b":""}"#), [r#""a":"1""#, r#""b":"""#]);
        let tricky = r#"{"a,\":":"}\\","b":"\"\u0001"}"#;
        assert_eq!(found(tricky), [r#""a,\":":"}\\""#, r#""b":"\"\u0001""#]);
        for text in ["x", r"\n", r"\u0007"] {
            let metadata = |count| format!(r#"{{"long":"{}","b":"2"}}"#, text.repeat(count));
            assert_eq!(pairs(&metadata(SEARCHED_LEN_MAX)).count(), 2, "{text}");
            assert_eq!(found(&metadata(SEARCHED_LEN_MAX + 1)), [r#""b":"2""#]);
        }
    }

    #[test]
    fn text_of_another_form_has_no_pairs() {
        for other in [
            "{",
            r#"{"a""#,
            r#"{"a":"#,
            r#"{"a":"1"#,
            r#"{"a":1}"#,
            "\u{e9}\u{e9}",
            r#"{"\"#,
        ] {
            assert_eq!(found(other), [""; 0], "{other}");
        }
    }
}
