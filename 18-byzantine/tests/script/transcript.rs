//! Records what happens in a scripted run.

use byzantine::message::Message;
use byzantine::node::Node;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

/// The number of steps that a failure prints, counted from the end.
const MAX_PRINTED: usize = 40;

/// A monitor whose clones share one record, so that the test can read what the simulation has written.
#[derive(Clone, Default)]
pub struct Transcript(Rc<RefCell<Contents>>);

#[derive(Default)]
struct Contents {
    steps: Vec<Step>,
    /// The distinct messages of each sender and receiver.
    sent: BTreeMap<(NodeId, NodeId), Vec<Message>>,
}

#[derive(PartialEq)]
enum Step {
    Receives { node: NodeId, from: NodeId, message: Message },
    Sends { node: NodeId, message: Message },
    Note(String),
}

impl Transcript {
    pub fn note(&self, text: String) {
        self.0.borrow_mut().steps.push(Step::Note(text));
    }

    pub fn lose_messages(&self) {
        self.note("all messages that have been sent so far are lost".to_owned());
        self.0.borrow_mut().sent.clear();
    }

    /// Returns the messages that `from` has sent to `to`, since the last [`Transcript::lose_messages`].
    pub fn sent(&self, from: NodeId, to: NodeId) -> Vec<Message> {
        self.0.borrow().sent.get(&(from, to)).cloned().unwrap_or_default()
    }
}

impl Contents {
    fn on_sent(&mut self, from: NodeId, to: NodeId, message: &Message) {
        let sent = self.sent.entry((from, to)).or_default();
        if sent.contains(message) {
            return;
        }
        sent.push(message.clone());

        // A broadcast is one step.
        let step = Step::Sends { node: from, message: message.clone() };
        if self.steps.last() != Some(&step) {
            self.steps.push(step);
        }
    }
}

impl Monitor<Node> for Transcript {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Sent { from, to, message } if nodes.process(from).is_some() => {
                self.0.borrow_mut().on_sent(from, to, message);
            }
            MonitorEvent::Delivered { from, to, message } if nodes.process(to).is_some() => {
                let step = Step::Receives { node: to, from, message: message.clone() };
                let steps = &mut self.0.borrow_mut().steps;
                // Retransmissions between two replicas under test would displace the script's own steps.
                let is_retransmission = nodes.process(from).is_some() && steps.contains(&step);
                if !is_retransmission {
                    steps.push(step);
                }
            }
            MonitorEvent::Output { node, output } => {
                self.note(format!("{} outputs {}", nodes.name(node), output.value()));
            }
            MonitorEvent::Crashed { node } => {
                self.note(format!("{} crashes, loses its unsynced writes, and restarts", nodes.name(node)));
            }
            _ => {}
        }
        Ok(())
    }
}

impl fmt::Display for Transcript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = &self.0.borrow().steps;
        let omitted = steps.len().saturating_sub(MAX_PRINTED);
        if omitted > 0 {
            // A counterfeit can do its harm many steps later, as when it has been stored or counted.
            let counterfeits =
                Vec::from_iter(steps[..omitted].iter().filter(|step| step.delivers_counterfeit()));
            let shown = &counterfeits[counterfeits.len().saturating_sub(MAX_PRINTED)..];
            if shown.is_empty() {
                writeln!(f, "  ({omitted} earlier steps)")?;
            } else {
                writeln!(f, "  ({omitted} earlier steps, including these with counterfeits:)")?;
            }
            for step in shown {
                writeln!(f, "    {step}")?;
            }
        }
        for step in &steps[omitted..] {
            writeln!(f, "  {step}")?;
        }
        Ok(())
    }
}

impl Step {
    fn delivers_counterfeit(&self) -> bool {
        let Step::Receives { message, .. } = self else { return false };
        message.signatures().iter().any(|signed| !signed.verify())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Receives { node, from, message } => {
                write!(f, "r{} receives from r{}: {}", node.0 + 1, from.0 + 1, describe(message))
            }
            Step::Sends { node, message } => write!(f, "r{} sends: {}", node.0 + 1, describe(message)),
            Step::Note(text) => f.write_str(text),
        }
    }
}

/// Returns the text that a diagram shows for `message`.
fn describe(message: &Message) -> String {
    match message {
        Message::Single(signed) => format!("{signed:?}"),
        Message::Certificate(_) => {
            let json = serde_json::to_value(message).expect("a message should be serializable");
            format!("Certificate [{}]", json["Certificate"].as_str().unwrap_or_default())
        }
    }
}
