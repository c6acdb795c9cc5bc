//! Scripted runs, in which the test holds the keys of all replicas except those under test.
//!
//! The monitor checks the voting rules after every step. A failure lists the steps.

#![allow(dead_code, reason = "each test file uses a part of this module")]

mod transcript;

use byzantine::config::Committee;
use byzantine::message::Message;
use byzantine::node::Node;
use byzantine::setup::{BrachaSetup, Protocol, SimplexSetup};
use byzantine::signature::{Key, ReplicaId, Signed};
use byzantine::statement::{Statement, Value, View};
use serde_json::json;
use simnet::hub::Reorder;
use simnet::lab::Setup;
use simnet::{Cluster, Delay, DiskOutcome, Fault, NodeId, Observe, Sim, Violation};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;
use transcript::Transcript;

/// The numbers of replicas that the tests use. With only 4, a majority, 2f + 1 and n − f would all be equal.
pub const SIZES: RangeInclusive<ReplicaId> = 4..=7;
/// The timeout of view 1.
pub const TIMEOUT: Duration = Duration::from_secs(1);
/// The interval between ticks.
pub const TICK: Duration = Duration::from_millis(50);
/// How long a step lasts. Each message takes 1 µs, so a replica has time to send several to itself.
const STEP: Duration = Duration::from_micros(50);

pub fn propose(view: View, value: Value, parent: View) -> Statement {
    Statement::Propose { view, value, parent }
}

pub fn vote(view: View, value: Value) -> Statement {
    Statement::Vote { view, value }
}

pub fn finalize(view: View, value: Value) -> Statement {
    Statement::Final { view, value }
}

pub fn skip(view: View) -> Statement {
    Statement::Skip { view }
}

pub fn sign(signer: ReplicaId, statement: Statement) -> Signed {
    Key::issue(signer).sign(statement)
}

/// Returns every way in which views 1 to `views` can end: with a certificate of votes for A or B, or of skips.
pub fn histories(views: View) -> Vec<Vec<Statement>> {
    let mut histories = vec![Vec::new()];
    for view in 1..=views {
        let mut longer = Vec::new();
        for history in &histories {
            for last in [vote(view, 'A'), vote(view, 'B'), skip(view)] {
                longer.push([&history[..], &[last]].concat());
            }
        }
        histories = longer;
    }
    histories
}

/// Returns whether `value` is safe in `view` with `parent`, given certificates for the statements of `history`.
pub fn is_safe(history: &[Statement], view: View, value: Value, parent: View) -> bool {
    parent < view
        && (parent == 0 || history.contains(&vote(parent, value)))
        && (parent + 1..view).all(|between| history.contains(&skip(between)))
}

/// A way in which the signatures of a quorum reach a replica.
#[derive(Clone, Copy)]
pub enum Form {
    Certificate,
    Singles,
    /// A list with junk before the quorum, which `certified` may accept or reject. A valid certificate follows it.
    JunkFirst(Junk),
    /// The same with the junk after the quorum.
    JunkLast(Junk),
}

/// What a faulty replica can add to a genuine quorum for a statement of view v.
#[derive(Clone, Copy)]
pub enum Junk {
    /// One of the signatures again.
    Repeated,
    /// A counterfeit of every replica on the same statement.
    SameStatement,
    /// Counterfeits of every replica on `Final(v,Z)` and `Skip(v+1)`, and of the next leader on a proposal of Z.
    Counterfeits,
    /// Its own signature on `Final(v+50,Z)`.
    OtherStatement,
}

pub const FORMS: [Form; 9] = [
    Form::Certificate,
    Form::Singles,
    Form::JunkFirst(Junk::Repeated),
    Form::JunkFirst(Junk::SameStatement),
    Form::JunkLast(Junk::SameStatement),
    Form::JunkFirst(Junk::Counterfeits),
    Form::JunkLast(Junk::Counterfeits),
    Form::JunkFirst(Junk::OtherStatement),
    Form::JunkLast(Junk::OtherStatement),
];

/// A run in which only some replicas run the protocol.
pub struct Script {
    /// The replica that the following steps send to and inspect.
    pub me: ReplicaId,
    pub committee: Committee,
    /// How [`Script::certificate`] delivers a quorum.
    pub form: Form,
    /// The replicas whose keys the test holds.
    played: Vec<ReplicaId>,
    sim: Sim<Node>,
    transcript: Transcript,
}

impl Script {
    /// Starts the last of `n` replicas of Simplex, which first leads view `n`.
    pub fn simplex(n: ReplicaId) -> Self {
        Script::new(Protocol::Simplex, n, &[n])
    }

    /// Starts the last of `n` replicas of the broadcast.
    pub fn bracha(n: ReplicaId) -> Self {
        Script::new(Protocol::Bracha, n, &[n])
    }

    /// Starts the replicas `tested` of a committee of `n`. The first one becomes [`Script::me`].
    pub fn new(protocol: Protocol, n: ReplicaId, tested: &[ReplicaId]) -> Self {
        let committee = Committee { n: n as usize, f: (n as usize - 1) / 3 };
        let played: Vec<ReplicaId> =
            committee.replicas().filter(|replica| !tested.contains(replica)).collect();
        let mut roles = json!({"replicas": n, "faulty": played, "behavior": "silent", "allow_fork": true});
        let transcript = Transcript::default();
        let sim = if protocol == Protocol::Simplex {
            roles["timeout"] = json!(format!("{}ms", TIMEOUT.as_millis()));
            simulate::<SimplexSetup>(roles, tested, &transcript)
        } else {
            simulate::<BrachaSetup>(roles, tested, &transcript)
        };

        let mut script =
            Script { me: tested[0], committee, form: Form::Certificate, played, sim, transcript };
        script.run_for(STEP);
        script
    }

    /// Returns the input of the replica under test.
    pub fn input(&self) -> Value {
        Value::from(b'A' + self.me as u8 - 1)
    }

    /// Returns n − f, which every solution must accept as a quorum.
    pub fn enough(&self) -> usize {
        self.committee.n - self.committee.f
    }

    /// Returns the largest number of replicas that no solution may accept as a quorum.
    pub fn too_few(&self) -> usize {
        (self.committee.n + self.committee.f) / 2
    }

    /// Returns the signatures of the first `count` played replicas on `statement`.
    pub fn signatures(&self, count: usize, statement: Statement) -> Vec<Signed> {
        self.played[..count].iter().map(|&signer| sign(signer, statement)).collect()
    }

    /// Delivers `message` from the address of the played replica `from`.
    pub fn relay(&mut self, from: ReplicaId, message: Message) {
        self.sim.inject(node_of(from), node_of(self.me), message);
        self.run_for(STEP);
    }

    /// Delivers `message` from the address of its first signer, if the test plays that replica.
    pub fn deliver(&mut self, message: Message) {
        let signer = message.signatures().first().map(|signed| signed.signer());
        let from = signer.filter(|signer| self.played.contains(signer)).unwrap_or(self.played[0]);
        self.relay(from, message);
    }

    /// Delivers the signature of `signer` on `statement`.
    pub fn single(&mut self, signer: ReplicaId, statement: Statement) {
        self.deliver(Message::Single(sign(signer, statement)));
    }

    /// Delivers the signatures of the first `count` played replicas on `statement`, one at a time.
    pub fn singles(&mut self, count: usize, statement: Statement) {
        for signed in self.signatures(count, statement) {
            self.deliver(Message::Single(signed));
        }
    }

    /// Delivers the signatures of a quorum on `statement`, in the script's [`Form`].
    pub fn certificate(&mut self, statement: Statement) {
        let quorum = self.signatures(self.enough(), statement);
        match self.form {
            Form::Certificate => {}
            Form::Singles => return self.singles(self.enough(), statement),
            Form::JunkFirst(junk) => {
                self.deliver(Message::Certificate([self.junk(junk, statement), quorum.clone()].concat()));
            }
            Form::JunkLast(junk) => {
                self.deliver(Message::Certificate([quorum.clone(), self.junk(junk, statement)].concat()));
            }
        }
        self.deliver(Message::Certificate(quorum));
    }

    fn junk(&self, junk: Junk, statement: Statement) -> Vec<Signed> {
        let view = statement.view();
        let by_all =
            |statement| self.committee.replicas().map(move |victim| Signed::counterfeit(victim, statement));
        match junk {
            Junk::SameStatement => by_all(statement).collect(),
            Junk::Repeated => vec![sign(self.played[0], statement)],
            Junk::Counterfeits => {
                let proposal =
                    Signed::counterfeit(self.committee.leader(view + 1), propose(view + 1, 'Z', 0));
                by_all(finalize(view, 'Z')).chain(by_all(skip(view + 1))).chain([proposal]).collect()
            }
            Junk::OtherStatement => vec![sign(self.played[0], finalize(view + 50, 'Z'))],
        }
    }

    /// Delivers a valid certificate for each of `statements`, in order.
    pub fn certificates(&mut self, statements: &[Statement]) {
        for &statement in statements {
            self.certificate(statement);
        }
    }

    /// Delivers a proposal of the leader of `view`.
    pub fn proposal(&mut self, view: View, value: Value, parent: View) {
        self.single(self.committee.leader(view), propose(view, value, parent));
    }

    /// Delivers signatures on `statement` that must not count as more than one: a counterfeit of each played
    /// replica, and the first one's signature from every address.
    pub fn worthless_singles(&mut self, statement: Statement) {
        for replica in self.played.clone() {
            self.deliver(Message::Single(Signed::counterfeit(replica, statement)));
            self.relay(replica, Message::Single(sign(self.played[0], statement)));
        }
    }

    /// Lets `length` pass, during which timers fire.
    pub fn wait(&mut self, length: Duration) {
        self.transcript.note(format!("{length:?} pass"));
        self.run_for(length);
    }

    /// Waits until `view`, which has just been entered, has timed out with the longest allowed timeout.
    pub fn time_out(&mut self, view: View) {
        self.wait(2 * view * TIMEOUT);
    }

    /// Crashes and restarts the replica, which loses the writes that it has not synced.
    pub fn restart(&mut self) {
        self.sim.crash(node_of(self.me), DiskOutcome::default());
        self.sim.restart(node_of(self.me));
        self.run_for(STEP);
    }

    /// Runs `steps`, but crashes the replica after `effects` sends, writes, syncs and other effects, and then
    /// restarts it. Returns `false` if the steps had fewer effects, so that the crash came after them.
    pub fn crash_during(&mut self, effects: u32, steps: impl FnOnce(&mut Script)) -> bool {
        let node = self.sim.name(node_of(self.me)).into();
        let fault = self.sim.begin(Fault::CrashAmid { node, effects, disk: DiskOutcome::default() });
        steps(self);

        let has_crashed = !self.sim.is_up(node_of(self.me));
        self.sim.end(fault);
        if has_crashed {
            self.run_for(STEP);
        } else {
            self.restart();
        }
        has_crashed
    }

    /// Drops all messages between `first` and `second` until [`Script::heal`].
    pub fn separate(&mut self, first: ReplicaId, second: ReplicaId) {
        self.transcript.note(format!("r{first} and r{second} cannot reach each other"));
        let sides = [first, second].map(|replica| vec![format!("r{replica}").into()]);
        self.sim.begin(Fault::Partition { sides: sides.into() });
    }

    pub fn heal(&mut self) {
        self.transcript.note("the network is reliable again".to_owned());
        self.sim.heal();
    }

    /// Makes the following checks ignore the messages that have been sent so far.
    pub fn lose_messages(&mut self) {
        self.transcript.lose_messages();
    }

    /// Returns the statements on which the replica has sent its own signature to anyone.
    pub fn signed(&self) -> BTreeSet<Statement> {
        let mut statements = BTreeSet::new();
        for replica in self.committee.replicas() {
            for message in self.transcript.sent(node_of(self.me), node_of(replica)) {
                let own = message.signatures().iter().filter(|signed| signed.signer() == self.me);
                statements.extend(own.map(|signed| signed.statement()));
            }
        }
        statements
    }

    /// Returns whether the replica has sent every other replica a message for which `is_wanted` holds.
    fn has_broadcast(&self, is_wanted: impl Fn(&Message) -> bool) -> bool {
        let mut others = self.committee.replicas().filter(|replica| *replica != self.me);
        others.all(|other| self.transcript.sent(node_of(self.me), node_of(other)).iter().any(&is_wanted))
    }

    pub fn view(&self) -> Option<View> {
        self.sim.process(node_of(self.me))?.view().view
    }

    pub fn output(&self) -> Option<Value> {
        self.sim.process(node_of(self.me))?.view().output
    }

    #[track_caller]
    pub fn expect_signed(&self, rule: &str, statement: Statement) {
        let signed = sign(self.me, statement);
        if !self.has_broadcast(|message| message.signatures().contains(&signed)) {
            let got =
                if self.signed().contains(&statement) { "it sends it only to some" } else { "it does not" };
            self.fail(rule, &format!("r{} sends {signed:?} to all replicas", self.me), got);
        }
    }

    #[track_caller]
    pub fn expect_not_signed(&self, rule: &str, statement: Statement) {
        if self.signed().contains(&statement) {
            self.fail(rule, &format!("r{} has not signed {statement}", self.me), "it has");
        }
    }

    #[track_caller]
    pub fn expect_certificate(&self, rule: &str, statement: Statement) {
        let is_certificate = |message: &Message| {
            let valid =
                message.signatures().iter().filter(|signed| **signed == sign(signed.signer(), statement));
            BTreeSet::from_iter(valid).len() > self.too_few()
        };
        if !self.has_broadcast(is_certificate) {
            let expected = format!("r{} sends a certificate for {statement} to all replicas", self.me);
            self.fail(rule, &expected, "it does not");
        }
    }

    #[track_caller]
    pub fn expect_view(&self, rule: &str, view: View) {
        if self.view() != Some(view) {
            let got = format!("it is in view {}", self.view().unwrap_or_default());
            self.fail(rule, &format!("r{} is in view {view}", self.me), &got);
        }
    }

    #[track_caller]
    pub fn expect_output(&self, rule: &str, expected: Option<Value>) {
        let describe = |output: Option<Value>| match output {
            Some(value) => format!("r{} has output {value}", self.me),
            None => format!("r{} has no output", self.me),
        };
        if self.output() != expected {
            self.fail(rule, &describe(expected), &describe(self.output()));
        }
    }

    /// Fails the test, and lists the steps so far.
    #[track_caller]
    pub fn fail(&self, rule: &str, expected: &str, got: &str) -> ! {
        let Committee { n, f } = self.committee;
        let got = format!("{got}\nThe steps, with n = {n} and f = {f}:\n{}", self.transcript);
        panic!("{}", Violation::new(rule, expected, got));
    }

    fn run_for(&mut self, length: Duration) {
        self.sim.run_for(length);
        if let Some(violation) = self.sim.violation() {
            self.fail(&violation.rule, &violation.expected, &violation.got);
        }
    }
}

fn node_of(replica: ReplicaId) -> NodeId {
    NodeId(replica - 1)
}

/// Builds the simulation of `roles`, in which only the replicas `tested` have a process.
fn simulate<S: Setup<Node = Node>>(
    roles: serde_json::Value,
    tested: &[ReplicaId],
    transcript: &Transcript,
) -> Sim<Node> {
    let setup: S = serde_json::from_value(roles).expect("the roles should be valid");
    let complete = setup.cluster();
    let mut cluster = Cluster::new();
    for replica in 1..=complete.names().len() as ReplicaId {
        let name = format!("r{replica}");
        if tested.contains(&replica) {
            let complete = complete.clone();
            cluster.node(name, move || complete.build(node_of(replica)).expect("the replica should exist"));
        } else {
            cluster.outsider(name);
        }
    }
    Sim::new(0, &cluster)
        .with_hub(Reorder::new(Delay::Fixed { us: 1 }))
        .with_monitor(transcript.clone())
        .with_monitor(setup.rules())
}
