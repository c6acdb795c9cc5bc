//! The wire format between external clients and a member. Each request or reply is one frame. Provided code.
//!
//! | bytes | field |
//! |---|---|
//! | 4 | the length of the rest of the frame, little-endian, at most [`MAX_FRAME_BYTES`] |
//! | 4 | the request number, little-endian, which the reply echoes |
//! | … | an [`Ask`](crate::Ask) or a [`Reply`](crate::Reply), encoded with postcard |

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The maximum size of a frame, excluding its length field.
pub const MAX_FRAME_BYTES: usize = 4 << 20;

/// Appends a frame with this request number and content to `bytes`.
///
/// # Errors
/// Fails if the content cannot be encoded or is too large. `bytes` is then unchanged.
pub fn write(bytes: &mut Vec<u8>, number: u32, content: &impl Serialize) -> Result<(), String> {
    let body =
        simnet::encoding::to_vec(content).map_err(|error| format!("cannot encode the frame: {error}"))?;
    let length = body.len() + 4;
    if length > MAX_FRAME_BYTES {
        return Err(format!("a request or reply must be at most {MAX_FRAME_BYTES} bytes, got {length}"));
    }
    bytes.extend_from_slice(&(length as u32).to_le_bytes());
    bytes.extend_from_slice(&number.to_le_bytes());
    bytes.extend_from_slice(&body);
    Ok(())
}

/// Parses the frame at the start of `bytes`, and returns its request number, its content and its total size.
/// Returns `None` if the frame is incomplete.
///
/// # Errors
/// Fails if the frame is malformed.
pub fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<Option<(u32, T, usize)>, String> {
    let Some((length, rest)) = bytes.split_first_chunk::<4>() else { return Ok(None) };
    let length = u32::from_le_bytes(*length) as usize;
    if !(4..=MAX_FRAME_BYTES).contains(&length) {
        return Err(format!("the length of a frame must be 4–{MAX_FRAME_BYTES}, got {length}"));
    }
    let Some(frame) = rest.get(..length) else { return Ok(None) };
    let (number, body) = frame.split_first_chunk::<4>().ok_or("the frame has no request number")?;
    match simnet::encoding::take_from_bytes(body) {
        Ok((content, [])) => Ok(Some((u32::from_le_bytes(*number), content, 4 + length))),
        Ok((_, more)) => Err(format!("the frame has {} trailing bytes", more.len())),
        Err(error) => Err(format!("cannot decode the frame: {error}")),
    }
}
