//! The text by which the explorer lists a message in flight.

use simnet::explorer::{InFlight, Position};
use simnet::trace::Kind;
use simnet::trace::Trace;

/// Returns the text of each message of `position`, as the diagram of `labeled` shows it. Messages on one link that
/// would look alike keep all their fields, so that the user can choose between them.
pub fn of_messages(position: &Position, trace: &Trace) -> Vec<String> {
    let labels: Vec<Option<String>> =
        position.messages.iter().map(|message| with_label(message, trace)).collect();
    let messages = position.messages.iter().zip(&labels);

    let mut texts = Vec::new();
    for (message, label) in messages.clone() {
        let on_link =
            messages.clone().filter(|(other, _)| other.from == message.from && other.to == message.to);
        let alike = on_link.filter(|(_, other)| *other == label).count();
        match label {
            Some(label) if alike == 1 => texts.push(label.clone()),
            _ => texts.push(message.text.clone()),
        }
    }
    texts
}

fn with_label(message: &InFlight, trace: &Trace) -> Option<String> {
    let id = *message.ids.first()?;
    let send = trace.events.iter().rfind(|event| event.kind == Kind::Send && event.id == Some(id))?;
    Some(format!("{} {}", send.name.as_ref()?, send.label.as_ref()?).trim_end().to_owned())
}
