//! Reads the buffers and schemas named on the command line, with a limit on their size. Provided code.

use anyhow::{Context, Result, bail};
use flatbuf::schema::{self, Schema, read::MAX_BYTES};
use flatbuf::station::read::IDENTIFIER;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The binary schemas that are built into this program.
const TOPIC: &[u8] = include_bytes!("../../buffers/topic.bfbs");
const STATION: &[u8] = include_bytes!("../../buffers/station.bfbs");

/// Reads a buffer from a file of at most `max_bytes` bytes.
pub fn buffer(path: &Path, max_bytes: usize) -> Result<Vec<u8>> {
    match bytes(path, max_bytes)? {
        Some(bytes) => Ok(bytes),
        None => {
            bail!("{} is larger than the limit of {max_bytes} bytes; next: raise --max-bytes", path.display())
        }
    }
}

/// Reads a binary schema (`.bfbs`) from a file.
pub fn schema(path: &Path) -> Result<Schema> {
    let Some(bytes) = bytes(path, MAX_BYTES)? else {
        bail!("{} is larger than the limit of {MAX_BYTES} bytes for a schema", path.display());
    };
    schema::read::read(&bytes).with_context(|| {
        format!(
            "{} is not a binary schema (create one with `flatc --binary --schema FILE.fbs`)",
            path.display()
        )
    })
}

/// Returns the contents of a file, or `None` if it is larger than `max_bytes` bytes.
fn bytes(path: &Path, max_bytes: usize) -> Result<Option<Vec<u8>>> {
    let file = File::open(path).with_context(|| format!("could not read {}", path.display()))?;
    let mut bytes = Vec::new();
    let read_limit = (max_bytes as u64).saturating_add(1);
    file.take(read_limit)
        .read_to_end(&mut bytes)
        .with_context(|| format!("could not read {}", path.display()))?;
    if bytes.len() > max_bytes {
        return Ok(None);
    }
    Ok(Some(bytes))
}

/// Returns whether a buffer has the file identifier of the station schema.
pub fn is_station(bytes: &[u8]) -> bool {
    bytes.get(4..8) == Some(IDENTIFIER.as_bytes())
}

/// Returns the built-in schema for a buffer: the station schema if the buffer has its file identifier, and
/// otherwise the `Topic` schema, which defines none.
pub fn builtin_schema(bytes: &[u8]) -> Result<Schema> {
    Ok(schema::read::read(if is_station(bytes) { STATION } else { TOPIC })?)
}
