//! The ids of a benchmark's transfers, and the order of its captures. Both are computed from
//! numbers, so that a capture can name its hold without a list of all holds.

/// An odd number with irregular bits: 2^64 divided by the golden ratio.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// The place of a transfer in its run.
#[derive(Clone, Copy, Debug)]
pub struct Serial {
    /// Number of the client that counts the transfers, below 100,000.
    pub client: u64,
    /// Number of the transfer, of at most ten digits.
    pub number: u64,
    /// Captures are counted apart from holds and plain transfers.
    pub is_capture: bool,
}

/// Writes the ids of one run.
#[derive(Debug)]
pub enum Ids {
    /// The ids of each client ascend, and begin with this name of the run.
    Ascending(String),
    /// The ids have 32 hexadecimal digits and no order, like UUIDs. The number stands for the run.
    Random(u64),
}

impl Ids {
    /// Returns the random ids of the run with this name.
    pub fn random(run: &str) -> Ids {
        let add = |seed: u64, byte: u8| mix(seed ^ u64::from(byte));
        Ids::Random(run.bytes().fold(GOLDEN, add))
    }

    /// Appends the id of a transfer to `out`.
    pub fn write(&self, serial: Serial, out: &mut Vec<u8>) {
        match self {
            Ids::Ascending(run) => {
                out.extend_from_slice(run.as_bytes());
                out.push(b'-');
                digits(out, serial.client, 5);
                out.push(b'-');
                digits(out, serial.number, 10);
                if serial.is_capture {
                    out.extend_from_slice(b"-c");
                }
            }
            Ids::Random(seed) => {
                let place =
                    (serial.client << 40) | (serial.number << 1) | u64::from(serial.is_capture);
                // The seed can be computed from both halves, and then the place from the first.
                // Different seeds or places therefore never give the same id.
                let first = mix(place ^ seed);
                hex(out, first);
                hex(out, mix(first ^ seed));
            }
        }
    }
}

/// Spreads each bit over all bits. This last step of SplitMix64 is a bijection.
fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// Returns the element at `place` of a pseudorandom permutation of the numbers below `count`.
pub fn scatter(place: u64, count: u64) -> u64 {
    assert!(place < count, "the permutation has no place {place}");
    let width = u64::BITS - count.leading_zeros();
    let mask = u64::MAX >> count.leading_zeros();
    let mut number = place;
    // Each step is a bijection of the numbers with `width` bits. Repeating the steps until the
    // result is below `count` makes them a bijection of that range, after at most two tries on
    // average.
    loop {
        for _ in 0..3 {
            number = number.wrapping_add(1).wrapping_mul(GOLDEN) & mask;
            number ^= number >> width.div_ceil(2);
        }
        if number < count {
            return number;
        }
    }
}

/// Appends `number` to `out`, padded with zeros to `width` digits.
pub fn digits(out: &mut Vec<u8>, mut number: u64, width: usize) {
    let start = out.len();
    out.resize(start + width, b'0');
    for digit in out[start..].iter_mut().rev() {
        *digit = b'0' + u8::try_from(number % 10).expect("one digit");
        number /= 10;
    }
    assert_eq!(number, 0, "the number has more than {width} digits");
}

fn hex(out: &mut Vec<u8>, number: u64) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    for byte in number.to_be_bytes() {
        out.extend_from_slice(&[
            DIGITS[usize::from(byte >> 4)],
            DIGITS[usize::from(byte & 15)],
        ]);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn id(ids: &Ids, client: u64, number: u64, is_capture: bool) -> String {
        let serial = Serial {
            client,
            number,
            is_capture,
        };
        let mut out = Vec::new();
        ids.write(serial, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn no_id_repeats_within_a_run_or_between_runs() {
        let mut seen = BTreeSet::new();
        for run in ["a", "b", "ab", "ba"] {
            for ids in [Ids::Ascending(run.to_owned()), Ids::random(run)] {
                for client in [0, 1, 99_998] {
                    for number in (0..100).chain([9_999_999_999]) {
                        assert!(seen.insert(id(&ids, client, number, false)));
                        assert!(seen.insert(id(&ids, client, number, true)));
                    }
                }
            }
        }
    }

    #[test]
    fn random_ids_are_hexadecimal_and_have_no_order() {
        let ids = Ids::random("run");
        let all: Vec<String> = (0..1000).map(|number| id(&ids, 0, number, false)).collect();
        for id in &all {
            assert_eq!(id.len(), 32, "{id}");
            assert!(id.bytes().all(|byte| byte.is_ascii_hexdigit()), "{id}");
        }
        let rises = all.windows(2).filter(|pair| pair[0] < pair[1]).count();
        assert!((450..550).contains(&rises), "{rises}");
        let beginnings: BTreeSet<&str> = all.iter().map(|id| &id[..1]).collect();
        assert_eq!(beginnings.len(), 16);
    }

    #[test]
    fn scattering_yields_every_number_once() {
        for count in (1..=130).chain([4095, 4096, 4097, 24_570]) {
            let mut all: Vec<u64> = (0..count).map(|place| scatter(place, count)).collect();
            all.sort_unstable();
            assert!(all.into_iter().eq(0..count), "{count}");
        }
    }

    #[test]
    fn the_first_places_are_scattered_over_the_whole_range() {
        let mut tenths = [0; 10];
        for place in 0..10_000 {
            tenths[usize::try_from(scatter(place, 1_000_000) / 100_000).unwrap()] += 1;
        }
        let is_even = tenths.iter().all(|count| (850..1150).contains(count));
        assert!(is_even, "{tenths:?}");
    }
}
