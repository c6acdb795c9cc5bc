//! A hand-written builder, which fills a buffer from back to front.
//!
//! Offsets point forward, so a target must be written before any offset to it: strings and vectors come
//! first, then their table, and the root offset last. The start of the buffer is unknown until then, so this
//! module identifies an object by its **place**: the distance in bytes from the object's first byte to the
//! *end* of the buffer.
//!
//! An object whose place is aligned is also aligned in the finished buffer, because [`Backward::finish`] pads
//! the total length to a multiple of the largest alignment used.

/// A buffer under construction, to which bytes can only be prepended.
#[derive(Clone, Debug, Default)]
pub struct Backward {
    /// The bytes written so far, in reverse order.
    reversed: Vec<u8>,
    /// The largest alignment that has been passed to [`Backward::pad`].
    alignment: usize,
}

impl Backward {
    /// Returns the number of bytes written so far. This is also the place (the distance from the end of the
    /// buffer) of the most recently written object.
    pub fn place(&self) -> usize {
        self.reversed.len()
    }

    /// Prepends `bytes`, in their given order and without padding.
    pub fn put(&mut self, bytes: &[u8]) {
        self.reversed.extend(bytes.iter().rev());
    }

    /// Prepends the fewest zero bytes such that the number of bytes written is a multiple of `to` after
    /// `length` more bytes have been prepended.
    ///
    /// It also keeps the largest `to` so far in `self.alignment`, which [`Backward::finish`] relies on.
    pub fn pad(&mut self, length: usize, to: usize) {
        // solution: begin — Part B: pad for alignment
        self.alignment = self.alignment.max(to);
        while !(self.place() + length).is_multiple_of(to) {
            self.put(&[0]);
        }
        // solution: end
    }

    /// Prepends a scalar, given as little-endian bytes and aligned to its size. Returns its place (its
    /// distance from the end of the buffer).
    pub fn number<const N: usize>(&mut self, bytes: [u8; N]) -> usize {
        self.pad(N, N);
        self.put(&bytes);
        self.place()
    }

    /// Prepends a 4-byte-aligned `u32` offset to the object at `place` (a distance from the end of the
    /// buffer), and returns the offset's own place. The stored value is the distance from the offset's first
    /// byte to the object. The padding is as short as possible.
    pub fn offset(&mut self, place: usize) -> usize {
        // solution: begin — Part B: prepend a relative offset
        self.pad(4, 4);
        let distance = self.place() + 4 - place;
        self.number((distance as u32).to_le_bytes())
        // solution: end
    }

    /// Prepends a string, and returns its place (its distance from the end of the buffer).
    ///
    /// In buffer order, a string is its length in bytes as a 4-byte-aligned `u32`, its bytes, and a null
    /// terminator that the length does not count. Any padding goes after the terminator, and is as short as
    /// possible.
    pub fn text(&mut self, text: &str) -> usize {
        // solution: begin — Part B: prepend a string
        self.pad(text.len() + 1, 4);
        self.put(&[0]);
        self.put(text.as_bytes());
        self.number((text.len() as u32).to_le_bytes())
        // solution: end
    }

    /// Prepends a vector, and returns its place (its distance from the end of the buffer). In buffer order, a
    /// vector is its number of elements as a `u32`, and then the elements from first to last, all
    /// 4-byte-aligned. Any padding goes after the last element, and is as short as possible.
    pub fn numbers(&mut self, numbers: &[u32]) -> usize {
        // solution: begin — Part B: prepend a vector
        for number in numbers.iter().rev() {
            self.number(number.to_le_bytes());
        }
        self.number((numbers.len() as u32).to_le_bytes())
        // solution: end
    }

    /// Finishes a table whose fields have been written: prepends the table's offset to its vtable, and then
    /// the vtable. Returns the table's place (its distance from the end of the buffer).
    ///
    /// `end` is the value of [`Backward::place`] before the first field was written. `fields` has the place
    /// of each field in id order, or 0 for an absent field.
    ///
    /// In buffer order, a vtable consists of `u16` values: its own size in bytes, the table's size (from the
    /// table's start to `end`), and for each field its distance from the table's start, or 0 if it is absent.
    pub fn vtable(&mut self, end: usize, fields: &[usize]) -> usize {
        let length = 4 + 2 * fields.len();
        let table = self.number((length as i32).to_le_bytes());
        // solution: begin — Part B: prepend a vtable
        for field in fields.iter().rev() {
            let distance = if *field == 0 { 0 } else { table - field };
            self.put(&(distance as u16).to_le_bytes());
        }
        self.put(&((table - end) as u16).to_le_bytes());
        self.put(&(length as u16).to_le_bytes());
        // solution: end
        table
    }

    /// Prepends the root offset to the table at `root`, and returns the finished buffer. Its length is a
    /// multiple of the largest alignment used.
    pub fn finish(mut self, root: usize) -> Vec<u8> {
        self.pad(4, self.alignment.max(4));
        self.offset(root);
        self.reversed.reverse();
        self.reversed
    }
}
