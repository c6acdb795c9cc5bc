//! Checks the wrapped processes' invariants. Provided code.

use super::*;

/// The monitor's own reorder buffer for one link. It does not use [`Incoming`], which is the code under test.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Arrived<M> {
    next: u64,
    early: BTreeMap<u64, M>,
}

/// Adapts a monitor of `P` to a cluster of [`InOrder<P>`].
///
/// The inner monitor sees the messages without their sequence numbers. A message counts as delivered once it
/// and all earlier messages on its link have arrived, which is when the layer must deliver it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Carried<P: Process, R> {
    rules: R,
    arrived: BTreeMap<(NodeId, NodeId), Arrived<P::Message>>,
}

impl<P: Process, R: Monitor<P>> Carried<P, R> {
    /// Wraps the monitor `rules`.
    pub fn new(rules: R) -> Self {
        Carried { rules, arrived: BTreeMap::new() }
    }
}

impl<P: Process, R: Monitor<P>> Monitor<InOrder<P>> for Carried<P, R> {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, InOrder<P>>,
        nodes: &dyn Nodes<InOrder<P>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let event = match *event {
            MonitorEvent::Sent { from, to, message } => {
                MonitorEvent::Sent { from, to, message: &message.message }
            }
            MonitorEvent::Output { node, output } => MonitorEvent::Output { node, output },
            MonitorEvent::Handled { node } => MonitorEvent::Handled { node },
            MonitorEvent::Crashed { node } => MonitorEvent::Crashed { node },
            MonitorEvent::Restarted { node } => MonitorEvent::Restarted { node },
            MonitorEvent::Delivered { from, to, message: Numbered { number, message } } => {
                let link = self.arrived.entry((from, to));
                let link = link.or_insert_with(|| Arrived { next: 0, early: BTreeMap::new() });
                if *number >= link.next {
                    link.early.insert(*number, message.clone());
                }
                while let Some(message) = link.early.remove(&link.next) {
                    link.next += 1;
                    let delivered = MonitorEvent::Delivered { from, to, message: &message };
                    self.rules.check(at, &delivered, &Inner(nodes), coverage)?;
                }
                return Ok(());
            }
        };
        self.rules.check(at, &event, &Inner(nodes), coverage)
    }
}

/// Exposes the wrapped processes to the inner monitor.
struct Inner<'a, P: Process>(&'a dyn Nodes<InOrder<P>>);

impl<P: Process> Nodes<P> for Inner<'_, P> {
    fn process(&self, node: NodeId) -> Option<&P> {
        self.0.process(node).map(InOrder::process)
    }

    fn name(&self, node: NodeId) -> &str {
        self.0.name(node)
    }

    fn count(&self) -> usize {
        self.0.count()
    }
}
