//! Bounds-checked reads from untrusted bytes: scalars, offsets, strings and vectors.

use super::malformed::Malformed;

/// The bytes of an untrusted buffer. No method panics, whatever the bytes and arguments are.
///
/// In all methods, `at` is a position counted from the start of the buffer, and `what` describes the value
/// being read. Every error carries `what` unchanged.
#[derive(Clone, Copy, Debug)]
pub struct Buffer<'a>(pub &'a [u8]);

impl<'a> Buffer<'a> {
    /// Returns the `length` bytes that start at `at`. An empty range at the very end of the buffer is valid.
    ///
    /// # Errors
    /// [`Malformed::Outside`] if the range does not lie within the buffer, including when `at + length`
    /// overflows.
    pub fn slice(self, at: usize, length: usize, what: &'static str) -> Result<&'a [u8], Malformed> {
        let outside = Malformed::Outside { what, at, length, buffer: self.0.len() };
        // solution: begin — Part A: read a slice with bounds checks
        let end = at.checked_add(length).ok_or(outside.clone())?;
        self.0.get(at..end).ok_or(outside)
        // solution: end
    }

    /// Returns the bytes of the `N`-byte scalar at `at`.
    ///
    /// # Errors
    /// [`Malformed::Unaligned`] if `at` is not a multiple of `N`; the memory address does not matter. The
    /// error of [`Buffer::slice`] if the scalar is out of bounds.
    pub fn number<const N: usize>(self, at: usize, what: &'static str) -> Result<[u8; N], Malformed> {
        // solution: begin — Part A: read an aligned scalar
        if !at.is_multiple_of(N) {
            return Err(Malformed::Unaligned { what, at, to: N });
        }
        let bytes = self.slice(at, N, what)?;
        Ok(bytes.try_into().expect("`slice` returns exactly N bytes"))
        // solution: end
    }

    /// Reads the little-endian `u16` at `at`.
    ///
    /// # Errors
    /// If it is unaligned or out of bounds.
    pub fn u16(self, at: usize, what: &'static str) -> Result<u16, Malformed> {
        Ok(u16::from_le_bytes(self.number(at, what)?))
    }

    /// Reads the little-endian `u32` at `at`.
    ///
    /// # Errors
    /// If it is unaligned or out of bounds.
    pub fn u32(self, at: usize, what: &'static str) -> Result<u32, Malformed> {
        Ok(u32::from_le_bytes(self.number(at, what)?))
    }

    /// Reads the little-endian `i32` at `at`.
    ///
    /// # Errors
    /// If it is unaligned or out of bounds.
    pub fn i32(self, at: usize, what: &'static str) -> Result<i32, Malformed> {
        Ok(i32::from_le_bytes(self.number(at, what)?))
    }

    /// Reads the little-endian `f64` at `at`.
    ///
    /// # Errors
    /// If it is unaligned or out of bounds.
    pub fn f64(self, at: usize, what: &'static str) -> Result<f64, Malformed> {
        Ok(f64::from_le_bytes(self.number(at, what)?))
    }

    /// Reads the offset at `at`, and returns the position of its target.
    ///
    /// An offset is an unsigned 32-bit integer, relative to its own position, so it never points backward:
    /// `0xffff_ffff` means 4,294,967,295 bytes forward, not -1. If the target's position does not fit in a
    /// `usize`, the result saturates at `usize::MAX`.
    ///
    /// A target outside the buffer is not an error here. The read at the target detects it.
    ///
    /// # Errors
    /// If the offset itself is unaligned or out of bounds.
    pub fn follow(self, at: usize, what: &'static str) -> Result<usize, Malformed> {
        // solution: begin — Part A: follow an offset
        let offset = self.u32(at, what)?;
        // The sum can overflow on a 32-bit machine. `usize::MAX` is out of bounds for every later read.
        Ok(at.saturating_add(offset as usize))
        // solution: end
    }

    /// Reads the string at `at`, without copying it.
    ///
    /// A string is a `u32` length, that many bytes of UTF-8, and a null terminator that the length does not
    /// count. The text may be empty, and may itself contain zero bytes.
    ///
    /// # Errors
    /// - The error of [`Buffer::u32`] or [`Buffer::slice`], if the length or the text cannot be read.
    /// - [`Malformed::NotText`] with the position in the buffer of the first byte that is not valid UTF-8.
    /// - [`Malformed::NoTerminator`] with the position just after the text, if that byte is not 0 or the
    ///   buffer ends there.
    pub fn text(self, at: usize, what: &'static str) -> Result<&'a str, Malformed> {
        // solution: begin — Part A: read a string
        let length = self.u32(at, what)? as usize;
        let begin = at + 4;
        let bytes = self.slice(begin, length, what)?;
        let text = std::str::from_utf8(bytes)
            .map_err(|error| Malformed::NotText { what, at: begin + error.valid_up_to() })?;
        let end = begin + length;
        match self.0.get(end) {
            Some(0) => Ok(text),
            _ => Err(Malformed::NoTerminator { what, at: end }),
        }
        // solution: end
    }

    /// Reads the vector at `at`, without copying it. A vector is a `u32` count, followed by that many 4-byte
    /// elements.
    ///
    /// # Errors
    /// If the count is unaligned or out of bounds, or the elements do not all lie within the buffer. The
    /// count may be so large that the size in bytes overflows.
    pub fn numbers(self, at: usize, what: &'static str) -> Result<Numbers<'a>, Malformed> {
        // solution: begin — Part A: read a vector of numbers
        let count = self.u32(at, what)? as usize;
        let bytes = self.slice(at + 4, count.saturating_mul(4), what)?;
        Ok(Numbers(bytes))
        // solution: end
    }
}

/// A zero-copy view of the elements of a `[uint32]` vector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Numbers<'a>(&'a [u8]);

impl<'a> Numbers<'a> {
    /// Returns the elements' bytes, which point into the buffer.
    pub fn bytes(self) -> &'a [u8] {
        self.0
    }

    /// Iterates over the elements. Each is assembled from its bytes, so the memory address need not be
    /// aligned.
    pub fn iter(self) -> impl ExactSizeIterator<Item = u32> + 'a {
        let (elements, _) = self.0.as_chunks();
        elements.iter().map(|bytes| u32::from_le_bytes(*bytes))
    }
}
