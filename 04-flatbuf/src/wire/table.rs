//! Finds a table's vtable, and through it the positions of the table's fields.

use super::buffer::Buffer;
use super::malformed::Malformed;

/// The size of a vtable's header in bytes: a `u16` for the vtable's size, and one for the table's size.
const VTABLE_HEADER: usize = 4;

/// A table whose vtable is known to lie entirely within the buffer.
#[derive(Clone, Copy, Debug)]
pub struct Table<'a> {
    /// The buffer that contains the table.
    pub buffer: Buffer<'a>,
    /// The position of the table.
    pub at: usize,
    /// The position of the vtable.
    pub vtable: usize,
    /// The size of the vtable in bytes, including its header.
    pub vtable_length: usize,
}

impl<'a> Table<'a> {
    /// Finds the root table, to which the offset at position 0 points.
    ///
    /// # Errors
    /// If the root offset, the table or its vtable is malformed.
    pub fn root(buffer: Buffer<'a>) -> Result<Self, Malformed> {
        Table::new(buffer, buffer.follow(0, "the root offset")?)
    }

    /// Finds and checks the vtable of the table at `at`.
    ///
    /// A table starts with an `i32` that is *subtracted* from `at` to give the vtable's position. It may have
    /// any value; a negative one puts the vtable after the table. The vtable's first `u16` is its size in
    /// bytes, including the header. The second, the table's size, is not checked.
    ///
    /// # Errors
    /// [`Malformed::Outside`] if the vtable's position is negative (the prepared `outside`), or the vtable
    /// does not lie entirely within the buffer. [`Malformed::Unaligned`] if its position is odd.
    /// [`Malformed::OddVtable`] if its size is odd or less than 4.
    pub fn new(buffer: Buffer<'a>, at: usize) -> Result<Self, Malformed> {
        let back = buffer.i32(at, "a table")?;
        let outside = Malformed::Outside { what: "a vtable", at, length: 0, buffer: buffer.0.len() };
        // solution: begin — Part A: find the vtable
        let vtable = at as i64 - i64::from(back);
        let vtable = usize::try_from(vtable).map_err(|_| outside)?;
        let vtable_length = usize::from(buffer.u16(vtable, "a vtable")?);
        if vtable_length < VTABLE_HEADER || !vtable_length.is_multiple_of(2) {
            return Err(Malformed::OddVtable { at: vtable, length: vtable_length });
        }
        buffer.slice(vtable, vtable_length, "a vtable")?;
        Ok(Table { buffer, at, vtable, vtable_length })
        // solution: end
    }

    /// Returns the position in the buffer of the field `id`, or `None` if the field is absent.
    ///
    /// After its header, the vtable has one `u16` entry per field, from id 0 on: the field's distance from
    /// the start of the table. A field is absent if its entry is 0 or lies beyond the end of the vtable. `id`
    /// may be any `u16`. The returned position is not bounds-checked.
    ///
    /// # Errors
    /// If the entry cannot be read, which is impossible for a table from [`Table::new`].
    pub fn field(&self, id: u16) -> Result<Option<usize>, Malformed> {
        // solution: begin — Part A: find the position of a field
        let slot = VTABLE_HEADER + 2 * usize::from(id);
        if slot + 2 > self.vtable_length {
            // The writer's schema did not have this field, or the writer omitted trailing absent fields.
            return Ok(None);
        }
        let distance = self.buffer.u16(self.vtable + slot, "a vtable entry")?;
        if distance == 0 {
            return Ok(None);
        }
        Ok(Some(self.at + usize::from(distance)))
        // solution: end
    }
}
