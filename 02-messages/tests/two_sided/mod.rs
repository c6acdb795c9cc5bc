//! Runs Ben-Or's algorithm in the model checker with exactly 2 branches per coin flip.
//!
//! The checker stores a branch for every result of `ctx.random`. A coin that calls `ctx.random(100)` would
//! cost 100 branches per flip, and 10,000 in a handler that ends 2 rounds, which exhausts the memory. Here,
//! the checker only chooses between 2 random streams: one makes the coin return 0, and the other 1.
//!
//! The choice controls the first flip of a handler. That covers every schedule of 2 rounds, because a second
//! flip starts round 3.

use messages::ben_or::rules::Invariants;
use messages::ben_or::{BenOr, Message, Output, Roles, View};
use simnet::checked::Question;
use simnet::lab::Setup;
use simnet::random::Purpose;
use simnet::storage::Contents;
use simnet::{
    Cluster, Context, Coverage, Effect, Monitor, MonitorEvent, Names, NodeId, Nodes, Observe, Process,
    Random, RandomSource, Time, Violation,
};
use std::ops::Range;
use std::time::Duration;

/// Returns the model checking problem for `roles`. `seeds` holds a seed with which the first flip of `p1` is
/// 0, and one with which it is 1.
pub fn question(roles: &Roles, seeds: [u64; 2]) -> Question<TwoSided, TwoSidedInvariants> {
    let mut cluster = Cluster::new();
    for (index, initial) in roles.values.iter().enumerate() {
        let process = BenOr::new(roles.processes(), roles.faulty(), *initial, roles.coin);
        cluster.node(format!("p{}", index + 1), move || TwoSided { process: process.clone(), seeds });
    }

    let bounds = roles.bounds();
    let setup = roles.clone();
    Question::new(&cluster, TwoSidedInvariants(roles.rules()))
        .with_duplicates(bounds.duplicates)
        .with_order(bounds.order)
        .within(move |node: &TwoSided| setup.is_within(&node.process))
}

/// A process whose handlers take their random numbers from the stream of one of 2 seeds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TwoSided {
    process: BenOr,
    seeds: [u64; 2],
}

impl TwoSided {
    /// Runs a handler of the inner process, and passes its effects on to `ctx`.
    fn run(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handler: impl FnOnce(&mut BenOr, &mut Context<'_, BenOr>),
    ) {
        let me = ctx.me();
        let mut random = ChosenStream { ctx: &mut *ctx, seeds: self.seeds, stream: None };
        let mut contents = Contents::default();
        let mut effects = Vec::new();
        let mut inner: Context<'_, BenOr> =
            Context::new(me, Time::ZERO, &mut random, &mut contents, &mut effects);
        handler(&mut self.process, &mut inner);

        for effect in effects {
            match effect {
                Effect::Send { to, message } => ctx.send(to, message),
                Effect::Output(output) => ctx.output(output),
                Effect::Note(note) => ctx.note(note),
                // `BenOr` has no timer handler and never restarts, so timers and storage cannot affect it.
                Effect::SetTimer { .. } | Effect::CancelTimer(()) | Effect::Write(_) | Effect::Sync => {}
            }
        }
    }
}

impl Process for TwoSided {
    type Message = Message;
    type Timer = ();
    type Output = Output;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.run(ctx, |process, ctx| process.start(ctx));
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Context<'_, Self>) {
        self.run(ctx, |process, ctx| process.receive(from, message, ctx));
    }
}

impl Observe for TwoSided {
    type View = View;

    fn view(&self) -> View {
        self.process.view()
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        self.process.waits_for(names)
    }
}

/// The random numbers of one handler. The checker chooses the seed when the first number is needed, so that a
/// handler without a flip does not branch.
struct ChosenStream<'a, 'b> {
    ctx: &'a mut Context<'b, TwoSided>,
    seeds: [u64; 2],
    stream: Option<Random>,
}

impl ChosenStream<'_, '_> {
    fn stream(&mut self) -> &mut Random {
        self.stream.get_or_insert_with(|| {
            let side = self.ctx.random(2) as usize;
            Random::new(self.seeds[side], Purpose::Node(0))
        })
    }
}

impl RandomSource for ChosenStream<'_, '_> {
    fn below(&mut self, bound: u64) -> u64 {
        self.stream().below(bound)
    }

    fn duration(&mut self, range: Range<Duration>) -> Duration {
        self.stream().duration(range)
    }
}

/// Checks BO1 to BO6 on the inner processes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TwoSidedInvariants(Invariants);

impl Monitor<TwoSided> for TwoSidedInvariants {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, TwoSided>,
        nodes: &dyn Nodes<TwoSided>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let event: MonitorEvent<'_, BenOr> = match *event {
            MonitorEvent::Sent { from, to, message } => MonitorEvent::Sent { from, to, message },
            MonitorEvent::Delivered { from, to, message } => MonitorEvent::Delivered { from, to, message },
            MonitorEvent::Output { node, output } => MonitorEvent::Output { node, output },
            MonitorEvent::Handled { node } => MonitorEvent::Handled { node },
            MonitorEvent::Crashed { node } => MonitorEvent::Crashed { node },
            MonitorEvent::Restarted { node } => MonitorEvent::Restarted { node },
        };
        self.0.check(at, &event, &InnerProcesses(nodes), coverage)
    }
}

/// Presents the nodes of the cluster as their inner processes.
struct InnerProcesses<'a>(&'a dyn Nodes<TwoSided>);

impl Nodes<BenOr> for InnerProcesses<'_> {
    fn process(&self, node: NodeId) -> Option<&BenOr> {
        Some(&self.0.process(node)?.process)
    }

    fn name(&self, node: NodeId) -> &str {
        self.0.name(node)
    }

    fn count(&self) -> usize {
        self.0.count()
    }
}
