//! Runs the wrapped process. Provided code.

use super::*;

impl<P: Process> InOrder<P> {
    /// Runs a handler of the wrapped process and forwards its effects, adding a sequence number to each
    /// message.
    fn run_handler(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handler: impl FnOnce(&mut P, &mut Context<'_, P>),
    ) {
        let me = ctx.me();
        let now = ctx.now();
        let mut contents = Contents::default();
        let mut effects = Vec::<EffectOf<P>>::new();
        let mut random = NodeRandom(ctx);
        let mut inner = Context::new(me, now, &mut random, &mut contents, &mut effects);
        handler(&mut self.process, &mut inner);

        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    let sent = self.sent.entry(to).or_default();
                    ctx.send(to, Numbered { number: *sent, message });
                    *sent += 1;
                }
                Effect::SetTimer { timer, after_us } => {
                    ctx.set_timer(timer, Duration::from_micros(after_us));
                }
                Effect::CancelTimer(timer) => ctx.cancel_timer(timer),
                Effect::Output(output) => ctx.output(output),
                Effect::Note(note) => ctx.note(note),
                Effect::Write(_) | Effect::Sync => {
                    panic!("a process wrapped in `InOrder` cannot use storage")
                }
            }
        }
    }
}

/// Gives the wrapped process access to the node's random numbers.
struct NodeRandom<'a, 'b, P: Process>(&'a mut Context<'b, P>);

impl<P: Process> RandomSource for NodeRandom<'_, '_, P> {
    fn below(&mut self, bound: u64) -> u64 {
        self.0.random(bound)
    }

    fn duration(&mut self, range: Range<Duration>) -> Duration {
        self.0.random_duration(range)
    }
}

impl<P: Process> Process for InOrder<P> {
    type Message = Numbered<P::Message>;
    type Timer = P::Timer;
    type Output = P::Output;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        self.run_handler(ctx, |process, ctx| process.start(ctx));
    }

    fn receive(&mut self, from: NodeId, message: Self::Message, ctx: &mut Context<'_, Self>) {
        let ready = self.incoming.entry(from).or_default().arrived(message.number, message.message);
        for message in ready {
            self.run_handler(ctx, |process, ctx| process.receive(from, message, ctx));
        }
    }

    fn alarm(&mut self, timer: P::Timer, ctx: &mut Context<'_, Self>) {
        self.run_handler(ctx, |process, ctx| process.alarm(timer, ctx));
    }
}

impl<P: Observe> Observe for InOrder<P> {
    type View = P::View;

    fn view(&self) -> P::View {
        self.process.view()
    }

    fn waits_for(&self, names: &Names) -> Option<String> {
        let inner = self.process.waits_for(names);
        let waiting: usize = self.incoming.values().map(Incoming::waiting).sum();
        if waiting == 0 {
            return inner;
        }
        let missing = format!("a missing message (buffered out of order: {waiting})");
        match inner {
            Some(inner) => Some(format!("{inner}; its FIFO layer waits for {missing}")),
            None => Some(missing),
        }
    }
}

/// Returns a copy of `cluster` in which every process is wrapped in [`InOrder`].
pub fn carry<P: Process>(cluster: &Cluster<P>) -> Cluster<InOrder<P>> {
    let mut wrapped = Cluster::new();
    for (index, name) in cluster.names().enumerate() {
        let id = NodeId(index as u32);
        let nodes = cluster.clone();
        wrapped.node(name.clone(), move || {
            InOrder::new(nodes.build(id).expect("every node should have a process"))
        });
    }
    wrapped
}
