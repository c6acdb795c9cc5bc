//! A hand-written reader and writer for `MyPubSub.Topic` buffers, without generated code. Provided code.
//!
//! ```text
//!  at   bytes         meaning
//!   0   10 00 00 00   root offset: table at 16
//!   4   0c 00         vtable: 12 bytes
//!   6   1c 00           table size: 28 bytes
//!   8   04 00           field 0, seq_no: at table + 4
//!  10   10 00           field 1, ts: at table + 16
//!  12   08 00           field 2, name: at table + 8
//!  14   0c 00           field 3, data: at table + 12
//!  16   0c 00 00 00   table: vtable at 4 (12 bytes back)
//!  20   07 00 00 00     seq_no = 7
//!  24   2c 00 00 00     name: offset 44, target at 68
//!  28   10 00 00 00     data: offset 16, target at 44
//!  32   00 … f8 3f      ts = 1.5
//! ```
//!
//! Scalars are little-endian, and aligned to their size relative to the start of the buffer. An offset is
//! relative to its own position. A field is absent, and has its default, if its vtable entry is 0 or the
//! vtable is too short to have an entry for it.
//!
//! | module | contents |
//! |---|---|
//! | [`malformed`] | the reader's errors |
//! | [`buffer`] | bounds-checked reads of scalars, offsets, strings and vectors |
//! | [`table`] | finds a table's fields through its vtable |
//! | [`reader`] | reads a `Topic` |
//! | [`backward`] | a builder that fills a buffer from back to front |
//! | [`writer`] | writes a `Topic` |

pub mod backward;
pub mod buffer;
pub mod malformed;
pub mod reader;
pub mod table;
pub mod writer;
