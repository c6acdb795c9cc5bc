//! CRC-32C (Castagnoli), the checksum of iSCSI, ext4 and SCTP. It detects every single-bit error and every
//! burst error of up to 32 bits.

use crc32c::crc32c_append;

/// The generator polynomial, in bit-reversed form.
const POLYNOMIAL: u32 = 0x82F6_3B78;

const fn times_x(crc: u32) -> u32 {
    if crc & 1 == 1 { (crc >> 1) ^ POLYNOMIAL } else { crc >> 1 }
}

/// Returns the checksum of the concatenation of `parts`.
pub fn crc32c(parts: &[&[u8]]) -> u32 {
    parts.iter().fold(0, |checksum, part| crc32c_append(checksum, part))
}

/// Multiplies two polynomials modulo [`POLYNOMIAL`]. The highest bit is the coefficient of x⁰.
const fn product(left: u32, mut right: u32) -> u32 {
    let mut sum = 0;
    let mut bit = 1 << 31;
    while bit != 0 {
        if left & bit != 0 {
            sum ^= right;
        }
        right = times_x(right);
        bit >>= 1;
    }
    sum
}

/// `SQUARES[n]` is x to the power of 8·2ⁿ. Multiplying by it is equivalent to appending 2ⁿ zero bytes.
const SQUARES: [u32; 64] = {
    let mut squares = [0; 64];
    let mut power = 1 << 23; // This is x⁸, because bit 31 is x⁰.
    let mut n = 0;
    while n < 64 {
        squares[n] = power;
        power = product(power, power);
        n += 1;
    }
    squares
};

/// Computes the checksum of any range of a buffer, in amortized time that does not grow with the range's
/// length.
///
/// A CRC is a polynomial remainder. The checksum of a range is therefore the difference between the checksums
/// of two prefixes, after the shorter one is multiplied by the power of x that corresponds to the range's
/// length. The crate's `crc32c_combine` does the same, but recomputes the powers in every call.
#[derive(Debug)]
pub struct RangeChecksums<'a> {
    bytes: &'a [u8],
    /// The checksums of the prefixes whose length is a multiple of [`STEP`], computed on demand.
    prefixes: Vec<u32>,
}

/// The distance between cached prefixes, which bounds the bytes that are scanned at each end of a range.
const STEP: usize = 128;

impl<'a> RangeChecksums<'a> {
    /// Prepares to checksum ranges of `bytes`. Nothing is computed until it is needed.
    pub fn of(bytes: &'a [u8]) -> Self {
        RangeChecksums { bytes, prefixes: vec![0] }
    }

    fn prefix_checksum(&mut self, end: usize) -> u32 {
        let whole_steps = end / STEP;
        while self.prefixes.len() <= whole_steps {
            let from = (self.prefixes.len() - 1) * STEP;
            let last = self.prefixes[self.prefixes.len() - 1];
            self.prefixes.push(crc32c_append(last, &self.bytes[from..from + STEP]));
        }
        crc32c_append(self.prefixes[whole_steps], &self.bytes[whole_steps * STEP..end])
    }

    /// Given the `checksum` of some data, returns the checksum of that data followed by the range
    /// `from..end`.
    pub fn extend_with_range(&mut self, checksum: u32, from: usize, end: usize) -> u32 {
        let length = end - from;
        if length <= STEP {
            return crc32c_append(checksum, &self.bytes[from..end]);
        }

        let mut difference = checksum ^ self.prefix_checksum(from);
        for (n, square) in SQUARES.iter().enumerate() {
            if (length as u64 >> n) & 1 == 1 {
                difference = product(difference, *square);
            }
        }
        difference ^ self.prefix_checksum(end)
    }
}

#[cfg(test)]
mod tests {
    use super::{RangeChecksums, crc32c};

    /// Uses the check value from the CRC catalog and the test vectors in RFC 3720, appendix B.4.
    #[test]
    fn crc32c_matches_the_standard_test_vectors() {
        assert_eq!(crc32c(&[b"123456789"]), 0xE306_9283);
        assert_eq!(crc32c(&[b"1234", b"", b"56789"]), 0xE306_9283);
        assert_eq!(crc32c(&[&[0; 32]]), 0x8A91_36AA);
        assert_eq!(crc32c(&[&[0xFF; 32]]), 0x62A8_AB43);
    }

    /// The processor's CRC instruction handles long inputs in blocks, and their unaligned ends separately.
    #[test]
    fn long_and_unaligned_inputs_have_known_checksums() {
        let bytes: Vec<u8> = (0..100_000_u32).map(|index| (index % 251) as u8).collect();

        assert_eq!(crc32c(&[&bytes]), 0x7247_F66B);
        assert_eq!(crc32c(&[&bytes[..3], &bytes[3..]]), 0x7247_F66B);
        assert_eq!(crc32c(&[&bytes[1..1_000]]), 0x206A_717F);
    }

    #[test]
    fn range_checksums_match_direct_computation() {
        let bytes: Vec<u8> = (0..2_000_u32).map(|index| (index * index % 251) as u8).collect();
        let mut ranges = RangeChecksums::of(&bytes);
        for from in (0..bytes.len()).step_by(61) {
            for end in (from..=bytes.len()).step_by(77).chain([bytes.len()]) {
                let expected = crc32c(&[b"head", &bytes[from..end]]);
                assert_eq!(
                    ranges.extend_with_range(crc32c(&[b"head"]), from, end),
                    expected,
                    "{from}..{end}"
                );
            }
        }
    }
}
