//! Computes the labels of a finished trace, such as that of a live run, by decoding its messages and outputs.

use crate::local::record::replay::message_forms;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use simnet_core::trace::{Event, Kind};
use simnet_core::{Message, Names, Process};

/// Returns the label of a send or an output of the process `P`.
pub(crate) fn label_of<P: Process<Output: DeserializeOwned>>(event: &Event, names: &Names) -> Option<String> {
    match event.kind {
        Kind::Send => {
            let message = message_forms(event).iter().find_map(|json| P::Message::deserialize(json).ok())?;
            message.label(names)
        }
        Kind::Output => {
            let output = P::Output::deserialize(event.body.as_ref()?).ok()?;
            P::output_label(&output, names)
        }
        _ => None,
    }
}
