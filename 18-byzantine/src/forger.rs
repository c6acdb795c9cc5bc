//! A faulty node that holds the keys of all faulty replicas, and sends whatever it can construct. Provided code.

use crate::config::Committee;
use crate::message::{Message, Timer};
use crate::node::Ctx;
use crate::setup::Protocol;
use crate::signature::{Key, ReplicaId, Signed};
use crate::statement::{Statement, Value, View};
use simnet::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// The interval at which the forger invents statements.
const INTERVAL: Duration = Duration::from_millis(10);

/// The values of invented statements. With only two, they often match what correct replicas have signed.
const VALUES: [Value; 2] = ['A', 'B'];

/// The code points of the 336 further values that a forger with `junk` uses, so that it always has a new statement.
const RARE_VALUES: Range<u32> = 0x100..0x250;

/// The state of one forger.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Forger {
    protocol: Protocol,
    committee: Committee,
    keys: Vec<Key>,
    /// The correct replicas to which the forger sends.
    peers: Vec<NodeId>,
    /// The number of statements that the forger still sends before it falls silent.
    remaining: u32,
    /// The signatures that it has received.
    received: BTreeMap<Statement, BTreeSet<Signed>>,
    /// The highest view that a correct replica may be in.
    view: View,
    /// Whether it adds junk to genuine quorums, and also invents statements that no correct replica needs.
    sends_junk: bool,
}

/// What the forger adds to a certificate that has too few signatures.
#[derive(Clone, Copy)]
enum Padding {
    Nothing,
    Repeated,
    Counterfeit,
    OtherStatement,
}

impl Forger {
    pub(crate) fn new(
        protocol: Protocol,
        committee: Committee,
        keys: Vec<Key>,
        peers: Vec<NodeId>,
        statements: u32,
    ) -> Self {
        let received = BTreeMap::new();
        Forger {
            protocol,
            committee,
            keys,
            peers,
            remaining: statements,
            received,
            view: 1,
            sends_junk: false,
        }
    }

    pub(crate) fn with_junk(self, sends_junk: bool) -> Self {
        Forger { sends_junk, ..self }
    }

    /// Sends two invented statements.
    pub(crate) fn tick(&mut self, ctx: &mut Ctx<'_>) {
        for _ in 0..2 {
            let statement = self.invent(ctx);
            self.send(statement, ctx);
        }
        if self.remaining > 0 {
            ctx.set_timer(Timer::Tick, INTERVAL);
        }
    }

    /// Collects the signatures of `message`. It answers some new ones with the same or an invented statement.
    pub(crate) fn receive(&mut self, message: &Message, ctx: &mut Ctx<'_>) {
        if self.remaining == 0 {
            return;
        }
        for &signed in message.signatures() {
            // A correct replica may forward the forger's junk, which says nothing about that replica's view.
            if self.sends_junk && (!signed.verify() || self.keys.contains(&Key::issue(signed.signer()))) {
                continue;
            }
            let statement = signed.statement();
            let is_new = self.received.entry(statement).or_default().insert(signed);
            if !is_new {
                continue;
            }
            let ends_view = matches!(statement, Statement::Final { .. } | Statement::Skip { .. });
            self.view = self.view.max(statement.view().saturating_add(ends_view.into()));
            if self.sends_junk && self.protocol == Protocol::Simplex {
                self.send_quorum_with_junk(statement, ctx);
            }

            let answer = match ctx.random(3) {
                0 => statement,
                1 => self.invent(ctx),
                _ => continue,
            };
            self.send(answer, ctx);
        }
    }

    /// Returns a random statement of the protocol, for a view in which it can do harm.
    fn invent(&self, ctx: &mut Ctx<'_>) -> Statement {
        let mut value = pick(&VALUES, ctx);
        if self.sends_junk && ctx.random(3) == 0 {
            let code = RARE_VALUES.start + ctx.random(RARE_VALUES.len() as u64) as u32;
            value = Value::from_u32(code).expect("the range has only letters");
        }
        if self.protocol == Protocol::Bracha {
            return pick(
                &[Statement::Initial { value }, Statement::Echo { value }, Statement::Ready { value }],
                ctx,
            );
        }

        let mut view = pick(&[self.view, self.view - 1], ctx).max(1);
        if self.sends_junk && ctx.random(4) == 0 {
            let distance = ctx.random(1_000) as View;
            view = pick(&[view.saturating_add(distance), View::MAX - distance % 8], ctx);
        }
        match ctx.random(6) {
            0 => Statement::Vote { view, value },
            1 => Statement::Final { view, value },
            2 => Statement::Skip { view },
            _ => {
                let view = if ctx.random(4) == 0 { view } else { self.next_own_view(view) };
                let parent = ctx.random(u64::from(view) + 1) as View;
                Statement::Propose { view, value, parent }
            }
        }
    }

    /// Returns the first view from `first` on that has a faulty leader.
    fn next_own_view(&self, first: View) -> View {
        let mut views = first..=View::MAX;
        views.find(|view| self.keys.contains(&Key::issue(self.committee.leader(*view)))).unwrap_or(first)
    }

    /// Sends `statement`, in a random form, to a random half of the peers.
    fn send(&mut self, statement: Statement, ctx: &mut Ctx<'_>) {
        if self.remaining == 0 {
            return;
        }
        self.remaining -= 1;

        let messages = match ctx.random(8) {
            0 => {
                let victim = 1 + ctx.random(self.committee.n as u64) as ReplicaId;
                vec![Message::Single(Signed::counterfeit(victim, statement))]
            }
            1 | 2 if self.protocol == Protocol::Simplex => {
                let paddings =
                    [Padding::Nothing, Padding::Repeated, Padding::Counterfeit, Padding::OtherStatement];
                vec![self.certificate(statement, pick(&paddings, ctx))]
            }
            _ => self.keys.iter().map(|key| Message::Single(key.sign(statement))).collect(),
        };
        self.send_to_half(&messages, ctx);
    }

    fn send_to_half(&self, messages: &[Message], ctx: &mut Ctx<'_>) {
        for &peer in &self.peers {
            if ctx.random(2) == 0 {
                continue;
            }
            for message in messages {
                ctx.send(peer, message.clone());
            }
        }
    }

    /// Sends a genuine quorum for `statement` with further entries, if the latest signature has completed one. With
    /// its own keys, the forger has that quorum before any correct replica does.
    fn send_quorum_with_junk(&self, statement: Statement, ctx: &mut Ctx<'_>) {
        let quorum = self.signatures_on(statement);
        if quorum.len() != self.committee.n - self.committee.f {
            return;
        }

        let other = self.invent(ctx);
        let junk: Vec<Signed> = match ctx.random(4) {
            0 => vec![quorum[0]],
            1 => self.keys.iter().map(|key| key.sign(other)).collect(),
            2 => self.committee.replicas().map(|victim| Signed::counterfeit(victim, statement)).collect(),
            _ => self.committee.replicas().map(|victim| Signed::counterfeit(victim, other)).collect(),
        };
        let parts = if ctx.random(2) == 0 { [junk, quorum] } else { [quorum, junk] };
        self.send_to_half(&[Message::Certificate(parts.concat())], ctx);
    }

    /// Returns the signatures on `statement` that the forger has received or can make.
    fn signatures_on(&self, statement: Statement) -> Vec<Signed> {
        let mut available = self.received.get(&statement).cloned().unwrap_or_default();
        available.extend(self.keys.iter().map(|key| key.sign(statement)));
        Vec::from_iter(available)
    }

    /// Returns all available signatures on `statement`, padded to n − f if they are fewer.
    fn certificate(&self, statement: Statement, padding: Padding) -> Message {
        let mut signatures = self.signatures_on(statement);
        for replica in self.committee.replicas() {
            let is_full = signatures.len() >= self.committee.n - self.committee.f;
            if is_full || signatures.iter().any(|signed| signed.signer() == replica) {
                continue;
            }
            match padding {
                Padding::Nothing => {}
                Padding::Repeated => signatures.push(signatures[0]),
                Padding::Counterfeit => signatures.push(Signed::counterfeit(replica, statement)),
                Padding::OtherStatement => {
                    let other = self.received.values().flatten().find(|signed| signed.signer() == replica);
                    signatures.extend(other);
                }
            }
        }
        Message::Certificate(signatures)
    }
}

fn pick<T: Copy>(choices: &[T], ctx: &mut Ctx<'_>) -> T {
    choices[ctx.random(choices.len() as u64) as usize]
}
