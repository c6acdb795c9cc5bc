//! The messages of the factorial service, and their wire format.
//!
//! | message | payload |
//! |---|---|
//! | request | the number (8 bytes) |
//! | `Reply::Factorial` | the kind byte `00`, then the result (16 bytes) |
//! | `Reply::TooLarge` | the kind byte `01`, then the requested number (8 bytes) |
//! | `Reply::Malformed` | the kind byte `02`, then the error message in UTF-8 |
//!
//! All numbers are in network byte order (big-endian: most significant byte first), because machines differ
//! in how they order bytes in memory.

use thiserror::Error;

/// A request to compute a factorial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// The `n` in `n!`.
    pub number: u64,
}

/// The server's reply to one [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The factorial of the requested number.
    Factorial(u128),
    /// The factorial of this number overflows 128 bits. The largest that fits is 34!.
    TooLarge(u64),
    /// The request was malformed. The string is the error message.
    Malformed(String),
}

/// The error for a payload that is not a valid request or reply.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("received {read}, but expected {expected}")]
pub struct NoMessage {
    /// A description of the payload, such as `a request of 7 bytes`.
    pub read: String,
    /// A description of the valid format, such as `a big-endian number of 8 bytes`.
    pub expected: &'static str,
}

impl Request {
    /// Encodes the request as 8 big-endian bytes, without a frame header.
    pub fn to_bytes(self) -> Vec<u8> {
        // solution: begin — Part A: marshal a request
        self.number.to_be_bytes().to_vec()
        // solution: end
    }

    /// Decodes a payload that [`to_bytes`](Self::to_bytes) produced.
    ///
    /// # Errors
    /// Fails unless the payload is exactly 8 bytes long. The error's `read` must contain the payload's length,
    /// as in `"a request of 7 bytes"`, and its `expected` must contain `8`.
    pub fn from_bytes(payload: &[u8]) -> Result<Self, NoMessage> {
        // solution: begin — Part A: unmarshal a request
        match payload.try_into() {
            Ok(number) => Ok(Request { number: u64::from_be_bytes(number) }),
            Err(_) => Err(NoMessage {
                read: format!("a request of {} bytes", payload.len()),
                expected: "a big-endian number of 8 bytes",
            }),
        }
        // solution: end
    }
}

impl Reply {
    /// Encodes the reply as in the module documentation's table, without a frame header.
    pub fn to_bytes(&self) -> Vec<u8> {
        // solution: begin — Part A: marshal a reply
        match self {
            Reply::Factorial(product) => [&[0], &product.to_be_bytes()[..]].concat(),
            Reply::TooLarge(number) => [&[1], &number.to_be_bytes()[..]].concat(),
            Reply::Malformed(message) => [&[2], message.as_bytes()].concat(),
        }
        // solution: end
    }

    /// Decodes a payload that [`to_bytes`](Self::to_bytes) produced. No input may cause a panic.
    ///
    /// # Errors
    /// Returns `invalid(description)` if the payload is empty, has an unknown kind, has the wrong length for
    /// its kind, or contains invalid UTF-8. The description must start with "a" or "an", as in
    /// `a reply of 3 bytes`. For an unknown kind it is `a reply of kind 09`, with the kind as two hexadecimal
    /// digits.
    pub fn from_bytes(payload: &[u8]) -> Result<Self, NoMessage> {
        const EXPECTED: &str = "00 and 16 bytes, 01 and 8 bytes, or 02 and text";
        let invalid = |read: String| NoMessage { read, expected: EXPECTED };
        // solution: begin — Part A: unmarshal a reply
        let wrong_length = || invalid(format!("a reply of {} bytes", payload.len()));
        match payload.split_first() {
            None => Err(invalid("an empty reply".to_string())),
            Some((0, rest)) => {
                let product = rest.try_into().map_err(|_| wrong_length())?;
                Ok(Reply::Factorial(u128::from_be_bytes(product)))
            }
            Some((1, rest)) => {
                let number = rest.try_into().map_err(|_| wrong_length())?;
                Ok(Reply::TooLarge(u64::from_be_bytes(number)))
            }
            Some((2, rest)) => match std::str::from_utf8(rest) {
                Ok(text) => Ok(Reply::Malformed(text.to_string())),
                Err(error) => Err(invalid(format!("a reply with invalid UTF-8 ({error})"))),
            },
            Some((kind, _)) => Err(invalid(format!("a reply of kind {kind:02x}"))),
        }
        // solution: end
    }
}

/// Returns `number`!, or `None` if the result overflows a `u128`. 0! is 1.
///
/// It must return promptly for every input, including `u64::MAX`, because a client chooses the number.
pub fn factorial(number: u64) -> Option<u128> {
    // solution: begin — Part A: compute a factorial without overflow
    (1..=u128::from(number)).try_fold(1_u128, u128::checked_mul)
    // solution: end
}

/// Computes the reply's payload for a request's payload. A malformed request gets [`Reply::Malformed`].
pub fn answer(payload: &[u8]) -> Vec<u8> {
    let reply = match Request::from_bytes(payload) {
        Ok(Request { number }) => match factorial(number) {
            Some(product) => Reply::Factorial(product),
            None => Reply::TooLarge(number),
        },
        Err(error) => Reply::Malformed(error.to_string()),
    };
    reply.to_bytes()
}
