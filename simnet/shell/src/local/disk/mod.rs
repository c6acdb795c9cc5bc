//! The disk of a node: storage that survives its process.
//!
//! | file | idea |
//! |---|---|
//! | [`storage`] | writes a node's records to its disk, and reads them at the next start |
//! | [`journal`] | the bytes of the file, and how damage is noticed |
//! | [`medium`] | the operations that storage needs of a file system |
//! | [`folder`], `growing` | these operations on a folder of this machine |

pub mod folder;
mod growing;
pub mod journal;
pub mod medium;
pub mod storage;
