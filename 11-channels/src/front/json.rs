//! [`Json`], a message that travels as JSON. Provided code.

use crate::front::encoding::JSON_TAG;
use crate::front::nulls::{self, Format};
use crate::front::program::MAX_MESSAGE_BYTES;
use ciborium::tag::Required;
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
/// `T` needs both `Serialize` and `Deserialize` at both ends. `send` refuses a value that would not arrive unchanged, such
/// as a map whose keys are tuples, `f64::NAN` or `Some(None)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Json<T>(pub T);

impl<T: Serialize + DeserializeOwned> Serialize for Json<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        nulls::check(&self.0, Format::Json).map_err(ser::Error::custom)?;
        let text = json::encode(&self.0, MAX_MESSAGE_BYTES)
            .map_err(|problem| ser::Error::custom(format!("it {problem}")))?;
        if let Err(error) = json::decode::<T>(&text) {
            return Err(ser::Error::custom(format!(
                "it is encoded as {text:.200}, which cannot be decoded: {error}"
            )));
        }
        Required::<_, JSON_TAG>(text).serialize(serializer)
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for Json<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Required::<String, JSON_TAG>(text) = Required::deserialize(deserializer)?;
        match json::decode(&text) {
            Ok(value) => Ok(Json(value)),
            Err(error) => {
                // The error of `recv` has only the name of the type.
                simnet::text::warn(format_args!("cannot decode the message {text:.200}: {error}"));
                Err(de::Error::custom(error))
            }
        }
    }
}
