//! [`Json`], a message whose receiver checks its type. Provided code.

use crate::front::program::MAX_MESSAGE_BYTES;
use raft::front::json;
use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

/// A message that travels as JSON, with the names of its fields and variants. Use it at both ends of a channel.
///
/// ```no_run
/// # use channels::{Channels, Json, Sending};
/// # async fn example(node: Channels) -> anyhow::Result<()> {
/// node.sender("numbers", Sending::default()).send(&Json(21)).await?;
/// let Json(number) = node.receiver::<Json<u32>>("numbers", 16).recv().await?;
/// # Ok(())
/// # }
/// ```
///
/// The two ends may order their variants and named fields differently. `recv` fails on an unknown variant, an unknown
/// or missing field, or a value that does not fit its type, and prints the reason.
/// It cannot notice reordered elements of a tuple, a missing
/// field that is an `Option` or has a default, or another type with the same JSON.
///
/// `T` needs both `Serialize` and `Deserialize` at both ends. `send` refuses a value that cannot be decoded again, such
/// as a map whose keys are tuples, or `f64::NAN`. JSON has only one `null`, so `Some(None)` and `Some(f64::NAN)` arrive
/// as `None`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Json<T>(pub T);

impl<T: Serialize + DeserializeOwned> Serialize for Json<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = json::encode(&self.0, MAX_MESSAGE_BYTES)
            .map_err(|problem| ser::Error::custom(format!("it {problem}")))?;
        if let Err(error) = json::decode::<T>(&text) {
            return Err(ser::Error::custom(format!(
                "it is encoded as {text:.200}, which cannot be decoded: {error}"
            )));
        }
        serializer.serialize_str(&text)
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for Json<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        match json::decode(&text) {
            Ok(value) => Ok(Json(value)),
            Err(error) => {
                // postcard discards the text of this error, so `recv` cannot return it.
                simnet::text::warn(format_args!("cannot decode the message {text:.200}: {error}"));
                Err(de::Error::custom(error))
            }
        }
    }
}
