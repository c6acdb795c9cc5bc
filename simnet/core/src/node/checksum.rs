//! CRC-32C (Castagnoli), the checksum of iSCSI, ext4 and SCTP: it detects every single flipped bit, and every burst of up to 32.

/// The polynomial, bits reversed.
const POLYNOMIAL: u32 = 0x82F6_3B78;

/// `TABLES[n][byte]` is the remainder of `byte` with `n` zeros behind it: eight bytes are taken at once.
static TABLES: [[u32; 256]; 8] = tables();

const fn tables() -> [[u32; 256]; 8] {
    let mut tables = [[0; 256]; 8];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = byte as u32;
        let mut place = 0;
        while place < 8 {
            let mut bit = 0;
            while bit < 8 {
                crc = times_x(crc);
                bit += 1;
            }
            tables[place][byte] = crc;
            place += 1;
        }
        byte += 1;
    }
    tables
}

const fn times_x(crc: u32) -> u32 {
    if crc & 1 == 1 { (crc >> 1) ^ POLYNOMIAL } else { crc >> 1 }
}

/// The checksum of `parts`, one after the other.
pub fn crc32c(parts: &[&[u8]]) -> u32 {
    parts.iter().fold(0, |checksum, part| more(checksum, part))
}

/// The checksum of some bytes with `bytes` behind them, from theirs.
fn more(checksum: u32, bytes: &[u8]) -> u32 {
    let mut crc = !checksum;
    let (eights, rest) = bytes.as_chunks::<8>();
    for eight in eights {
        let (low, high) = (crc ^ u32::from_le_bytes([eight[0], eight[1], eight[2], eight[3]]), &eight[4..]);
        crc = TABLES[7][(low & 0xFF) as usize]
            ^ TABLES[6][(low >> 8 & 0xFF) as usize]
            ^ TABLES[5][(low >> 16 & 0xFF) as usize]
            ^ TABLES[4][(low >> 24) as usize]
            ^ TABLES[3][high[0] as usize]
            ^ TABLES[2][high[1] as usize]
            ^ TABLES[1][high[2] as usize]
            ^ TABLES[0][high[3] as usize];
    }
    for byte in rest {
        crc = (crc >> 8) ^ TABLES[0][((crc ^ u32::from(*byte)) & 0xFF) as usize];
    }
    !crc
}

/// The product of two polynomials modulo [`POLYNOMIAL`]; the highest bit is the coefficient of x⁰.
const fn product(left: u32, mut right: u32) -> u32 {
    let (mut sum, mut bit) = (0, 1 << 31);
    while bit != 0 {
        if left & bit != 0 {
            sum ^= right;
        }
        right = times_x(right);
        bit >>= 1;
    }
    sum
}

/// `SQUARES[n]` is x to the power of 8·2ⁿ: 2ⁿ zero bytes.
const SQUARES: [u32; 64] = {
    let mut squares = [0; 64];
    let (mut power, mut n) = (1 << 23, 0);
    while n < 64 {
        squares[n] = power;
        power = product(power, power);
        n += 1;
    }
    squares
};

/// The checksums of all pieces of some bytes: each takes bounded time, however long the piece is.
///
/// A checksum is a remainder of polynomials: that of a piece is the difference of those of two beginnings, the shorter one multiplied by the power
/// of x that stands for the piece's length.
#[derive(Debug)]
pub struct Pieces<'a> {
    bytes: &'a [u8],
    /// The checksums of each beginning whose length is a multiple of [`STEP`], as far as they were asked for.
    beginnings: Vec<u32>,
}

/// The most bytes that a checksum looks at, at each end of its piece.
const STEP: usize = 128;

impl<'a> Pieces<'a> {
    /// Those of `bytes`; none is computed yet.
    pub fn of(bytes: &'a [u8]) -> Self {
        Pieces { bytes, beginnings: vec![0] }
    }

    fn beginning(&mut self, end: usize) -> u32 {
        while self.beginnings.len() <= end / STEP {
            let from = (self.beginnings.len() - 1) * STEP;
            let last = self.beginnings[self.beginnings.len() - 1];
            self.beginnings.push(more(last, &self.bytes[from..from + STEP]));
        }
        more(self.beginnings[end / STEP], &self.bytes[end / STEP * STEP..end])
    }

    /// The checksum of some bytes with the piece `from..end` behind them, from theirs.
    pub fn behind(&mut self, checksum: u32, from: usize, end: usize) -> u32 {
        if end - from <= STEP {
            return more(checksum, &self.bytes[from..end]);
        }
        let mut difference = checksum ^ self.beginning(from);
        for (n, square) in SQUARES.iter().enumerate() {
            if (end - from) as u64 >> n & 1 == 1 {
                difference = product(difference, *square);
            }
        }
        difference ^ self.beginning(end)
    }
}

#[cfg(test)]
mod tests {
    use super::{Pieces, crc32c};

    /// The check value of the catalogue of CRCs, and the vectors of RFC 3720 B.4.
    #[test]
    fn is_the_standard_one() {
        assert_eq!(crc32c(&[b"123456789"]), 0xE306_9283);
        assert_eq!(crc32c(&[b"1234", b"", b"56789"]), 0xE306_9283);
        assert_eq!(crc32c(&[&[0; 32]]), 0x8A91_36AA);
        assert_eq!(crc32c(&[&[0xFF; 32]]), 0x62A8_AB43);
    }

    #[test]
    fn checksums_of_pieces_are_those_of_their_bytes() {
        let bytes: Vec<u8> = (0..2_000_u32).map(|place| (place * place % 251) as u8).collect();
        let mut pieces = Pieces::of(&bytes);
        for from in (0..bytes.len()).step_by(61) {
            for end in (from..=bytes.len()).step_by(77).chain([bytes.len()]) {
                let expected = crc32c(&[b"head", &bytes[from..end]]);
                assert_eq!(pieces.behind(crc32c(&[b"head"]), from, end), expected, "{from}..{end}");
            }
        }
    }
}
