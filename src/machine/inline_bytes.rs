//! Byte strings that need no allocation while they are short.
//!
//! A batch of holds puts tens of thousands of keys into an ordered map. Short strings are padded
//! with zeros, so that a comparison takes a few machine words and follows no pointer.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::Deref;

/// A byte string that is stored inline up to `N` bytes, a multiple of 8. It sorts like a slice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InlineBytes<const N: usize>(Content<N>);

/// The length decides the variant, so equal strings have equal contents.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Content<const N: usize> {
    Short { padded: [u8; N], len: u8 },
    Long(Box<[u8]>),
}

impl<const N: usize> InlineBytes<N> {
    /// Joins `parts`.
    #[inline]
    pub fn concat<const PARTS: usize>(parts: [&[u8]; PARTS]) -> Self {
        const { assert!(N.is_multiple_of(8) && N < 256) };
        let len: usize = parts.iter().map(|part| part.len()).sum();
        if len > N {
            return InlineBytes(Content::Long(parts.concat().into()));
        }
        let mut padded = [0; N];
        let mut rest = &mut padded[..];
        for part in parts {
            let (place, after) = rest.split_at_mut(part.len());
            place.copy_from_slice(part);
            rest = after;
        }
        let len = u8::try_from(len).expect("N is below 256");
        InlineBytes(Content::Short { padded, len })
    }

    /// Copies `bytes`.
    #[inline]
    pub fn new(bytes: &[u8]) -> Self {
        Self::concat([bytes])
    }
}

impl<const N: usize> Deref for InlineBytes<N> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Content::Short { padded, len } => &padded[..usize::from(*len)],
            Content::Long(bytes) => bytes,
        }
    }
}

impl<const N: usize> Borrow<[u8]> for InlineBytes<N> {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl<const N: usize> Ord for InlineBytes<N> {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (Content::Short { padded: a, .. }, Content::Short { padded: b, .. }) =
            (&self.0, &other.0)
        else {
            return self[..].cmp(&other[..]);
        };
        for (a, b) in a.as_chunks().0.iter().zip(b.as_chunks().0) {
            let (a, b) = (u64::from_be_bytes(*a), u64::from_be_bytes(*b));
            if a != b {
                return a.cmp(&b);
            }
        }
        // The strings can still differ in zeros at their ends.
        self.len().cmp(&other.len())
    }
}

impl<const N: usize> PartialOrd for InlineBytes<N> {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_of_any_length_compare_like_slices() {
        let mut all = Vec::new();
        for len in 0..19 {
            all.push(vec![0; len]);
            for (place, byte) in (0..len).flat_map(|place| [(place, 1), (place, 255)]) {
                let mut bytes = vec![0; len];
                bytes[place] = byte;
                all.push(bytes);
            }
        }
        for a in &all {
            let (head, tail) = a.split_at(a.len() / 2);
            let inline = InlineBytes::<16>::concat([head, tail]);
            assert_eq!(inline[..], a[..]);
            for b in &all {
                let other = InlineBytes::new(b);
                assert_eq!(inline.cmp(&other), a.cmp(b), "{a:?}, {b:?}");
                assert_eq!(inline == other, a == b, "{a:?}, {b:?}");
            }
        }
    }
}
