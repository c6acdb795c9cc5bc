//! The functions of [postcard](https://docs.rs/postcard), with errors for people to read.
//!
//! postcard's own errors print as the names of their variants, such as `Pop`. Use these functions where a user sees
//! the error, as in [`StateMachine::restore`](crate::StateMachine::restore).

use postcard::{DecodeError, DeserializerError, SerializerError};
use serde::{Deserialize, Serialize};

/// The reason why a value could not be encoded or decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(&'static str);

/// Encodes `value`.
///
/// # Errors
/// Fails if postcard does not support the value's type, or its `Serialize` implementation fails.
pub fn to_vec<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, Error> {
    postcard::to_vec(value).map_err(|error| match error {
        SerializerError::SeqLengthUnknown => {
            Error("a sequence or map has no known length, as with serde's `flatten`")
        }
        _ => Error("the type's `Serialize` implementation has failed"),
    })
}

/// Decodes a value from the start of `bytes`, and ignores the bytes after it.
///
/// # Errors
/// Fails if `bytes` does not start with a `T`.
pub fn from_bytes<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, Error> {
    postcard::from_bytes(bytes).map_err(explain)
}

/// Decodes a value from the start of `bytes`, and also returns the bytes after it.
///
/// # Errors
/// Fails if `bytes` does not start with a `T`.
pub fn take_from_bytes<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<(T, &'a [u8]), Error> {
    postcard::take_from_bytes(bytes).map_err(explain)
}

fn explain<Pop, Finalize>(error: DeserializerError<Pop, Finalize>) -> Error {
    Error(match error {
        DeserializerError::Decode(DecodeError::Pop(_)) => "the bytes end in the middle of a value",
        DeserializerError::Decode(DecodeError::BadVarint) => "a number is too large for its type",
        DeserializerError::Decode(DecodeError::BadBool) => "a `bool` is neither 0 nor 1",
        DeserializerError::Decode(DecodeError::BadOption) => "an `Option` starts with neither 0 nor 1",
        DeserializerError::Decode(DecodeError::BadUtf8) => "a string is not valid UTF-8",
        DeserializerError::Decode(DecodeError::BadChar) => "a `char` is not exactly one character",
        DeserializerError::UnsupportedDeserAny
        | DeserializerError::UnsupportedDeserIdent
        | DeserializerError::UnsupportedDeserIgnoredAny => {
            "the type needs a format that stores names or types, as with serde's `tag` or `untagged`"
        }
        _ => "a value is invalid for its type, such as an unknown variant of an enum",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> String {
        from_bytes::<T>(bytes).err().expect("the bytes are invalid").to_string()
    }

    #[test]
    fn decoding_errors_are_sentences() {
        assert_eq!(reason::<String>(&[2, b'a']), "the bytes end in the middle of a value");
        assert_eq!(reason::<u16>(&[0xFF, 0xFF, 0x7F]), "a number is too large for its type");
        assert_eq!(reason::<bool>(&[2]), "a `bool` is neither 0 nor 1");
        assert_eq!(reason::<Option<u8>>(&[2]), "an `Option` starts with neither 0 nor 1");
        assert_eq!(reason::<String>(&[1, 0xFF]), "a string is not valid UTF-8");
        assert_eq!(reason::<char>(&[2, b'a', b'b']), "a `char` is not exactly one character");
        assert!(reason::<serde_json::Value>(&[0]).contains("stores names or types"));
        assert!(reason::<Result<u8, u8>>(&[2, 0]).contains("unknown variant"));
    }

    #[test]
    fn flattened_field_is_explained() {
        #[derive(Serialize)]
        struct Flattened {
            #[serde(flatten)]
            fields: std::collections::BTreeMap<String, u8>,
        }

        let error = to_vec(&Flattened { fields: [].into() }).unwrap_err();

        assert!(error.to_string().contains("`flatten`"), "{error}");
    }
}
