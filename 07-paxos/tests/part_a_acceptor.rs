//! Part A: a single acceptor. Each test sends it messages on behalf of the proposers and checks its replies.

use paxos::acceptor::Acceptor;
use paxos::{Ballot, Message, Node, Proposal, Value};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};

const P1: NodeId = NodeId(0);
const P2: NodeId = NodeId(1);
const ME: NodeId = NodeId(2);
const LEARNERS: [NodeId; 2] = [NodeId(3), NodeId(4)];
/// The display names of the nodes above, indexed by ID.
const NAMES: [&str; 5] = ["p1", "p2", "a1", "l1", "l2"];

fn acceptor() -> Solo<Node> {
    Solo::start(ME, || Node::Acceptor(Acceptor::new(LEARNERS.to_vec()))).0
}

fn ballot(round: u64, proposer: NodeId) -> Ballot {
    Ballot { round, proposer }
}

fn proposal(round: u64, proposer: NodeId, value: &str) -> Proposal {
    Proposal { ballot: ballot(round, proposer), value: Value::from(value) }
}

fn prepare(round: u64, proposer: NodeId) -> Message {
    Message::Prepare { ballot: ballot(round, proposer) }
}

fn promise(round: u64, proposer: NodeId, accepted: Option<Proposal>) -> Message {
    Message::Promise { ballot: ballot(round, proposer), accepted }
}

/// Returns an `Accepted` for the proposer and for every learner.
fn accepted(proposal: Proposal) -> [(NodeId, Message); 3] {
    [proposal.ballot.proposer, LEARNERS[0], LEARNERS[1]].map(|to| (to, Message::Accepted(proposal.clone())))
}

const PROMISE_RULE: &str = "phase 1b: a Prepare that is not below the promise gets a Promise";
const REPORT_RULE: &str = "(9) a Promise reports the accepted proposal with the highest ballot";

/// The rules that a wrong reply can break.
struct Rules<'a> {
    /// Why the acceptor must grant or refuse the request.
    decision: &'a str,
    /// Why a `Promise` must report the expected proposal.
    report: &'a str,
    /// Text that follows the rule, to describe the earlier messages.
    situation: &'a str,
}

impl Rules<'_> {
    /// Returns the rule that `got` breaks, given that it differs from `expected`.
    fn broken_by(&self, expected: &[(NodeId, Message)], got: &[(NodeId, Message)]) -> &str {
        let Some((_, reply)) = expected.first() else { return self.decision };
        for (_, message) in got {
            match (reply, message) {
                (Message::Promise { ballot, .. }, Message::Promise { ballot: other, .. })
                | (Message::Nack { ballot, .. }, Message::Nack { ballot: other, .. })
                    if ballot != other =>
                {
                    return "a reply has the ballot of its request";
                }
                (Message::Promise { .. }, Message::Promise { .. }) if reply != message => return self.report,
                (Message::Nack { .. }, Message::Nack { .. }) if reply != message => {
                    return "a Nack reports the highest ballot that binds the acceptor";
                }
                (Message::Accepted(_), Message::Accepted(_)) if reply != message => {
                    return "phase 2b: an Accepted has the proposal of its Accept";
                }
                _ => {}
            }
        }

        let is_decided = got.iter().any(|(_, message)| message == reply);
        if !is_decided || expected.iter().all(|message| got.contains(message)) {
            self.decision
        } else if matches!(reply, Message::Accepted(_)) {
            "phase 2b: Accepted is sent to the proposer and to every learner"
        } else {
            "a reply is sent to the proposer"
        }
    }
}

/// Checks a reply, which `rule` requires to be a grant or a refusal.
#[track_caller]
fn expect(rule: &str, sent: Vec<Sent<Message>>, expected: &[(NodeId, Message)]) {
    expect_reply(&Rules { decision: rule, report: REPORT_RULE, situation: "" }, sent, expected);
}

/// Checks a `Promise`, whose reported proposal `rule` determines.
#[track_caller]
fn expect_report(rule: &str, sent: Vec<Sent<Message>>, expected: &[(NodeId, Message)]) {
    expect_reply(&Rules { decision: PROMISE_RULE, report: rule, situation: "" }, sent, expected);
}

/// Asserts that the `expected` messages were sent, in any order, and that no other message contradicts them.
#[track_caller]
fn expect_reply(rules: &Rules<'_>, sent: Vec<Sent<Message>>, expected: &[(NodeId, Message)]) {
    let got: Vec<_> = sent.into_iter().map(|sent| (sent.to, sent.message)).collect();
    // Copies are harmless, and so is repeating the vote that a Promise reports.
    let is_implied = |message: &Message| {
        expected.iter().any(|(_, expected)| match (expected, message) {
            (Message::Promise { accepted, .. }, Message::Accepted(vote)) => accepted.as_ref() == Some(vote),
            _ => expected == message,
        })
    };
    assert!(
        expected.iter().all(|message| got.contains(message))
            && got.iter().all(|(_, message)| is_implied(message)),
        "rule broken: {}{}\n  expected: {}\n  got: {}",
        rules.broken_by(expected, &got),
        rules.situation,
        describe(expected),
        describe(&got)
    );
}

/// Formats messages with their receivers, as in `Promise { ballot: 1.0, accepted: None } → p1`.
fn describe(messages: &[(NodeId, Message)]) -> String {
    let parts: Vec<String> =
        messages.iter().map(|(to, message)| format!("{message:?} → {}", NAMES[to.index()])).collect();
    if parts.is_empty() { "no messages".to_owned() } else { parts.join(", ") }
}

#[test]
fn part_a_new_acceptor_sends_nothing_and_sets_no_timer() {
    let (solo, sent) = Solo::start(ME, || Node::Acceptor(Acceptor::new(LEARNERS.to_vec())));
    expect("an acceptor sends nothing when it starts", sent, &[]);
    let timers: Vec<_> = solo.timers().map(|(timer, _)| timer).collect();
    assert!(
        timers.is_empty(),
        "rule broken: an acceptor sets no timer\n  expected: no timers\n  got: {timers:?}"
    );
}

#[test]
fn part_a_acceptor_promises_the_first_prepare() {
    let mut acceptor = acceptor();
    let sent = acceptor.receive(P1, prepare(1, P1));
    expect("phase 1b: the first ballot is promised", sent, &[(P1, promise(1, P1, None))]);
}

#[test]
fn part_a_promises_each_higher_ballot() {
    let mut acceptor = acceptor();
    acceptor.receive(P1, prepare(1, P1));
    // A ballot is higher if it has a higher round, or the same round and a higher proposer ID.
    let sent = acceptor.receive(P1, prepare(2, P1));
    expect("phase 1b: a higher ballot is promised", sent, &[(P1, promise(2, P1, None))]);
    let sent = acceptor.receive(P2, prepare(2, P2));
    expect(
        "phase 1b: in equal rounds, the ballot with the higher proposer ID is promised",
        sent,
        &[(P2, promise(2, P2, None))],
    );
}

#[test]
fn part_a_refuses_a_prepare_below_its_promise() {
    let mut acceptor = acceptor();
    for rule in [PROMISE_RULE, "phase 1b: a repeated Prepare is answered again"] {
        let sent = acceptor.receive(P2, prepare(5, P2));
        expect(rule, sent, &[(P2, promise(5, P2, None))]);
    }

    let sent = acceptor.receive(P1, prepare(4, P1));
    let nack = Message::Nack { ballot: ballot(4, P1), promised: ballot(5, P2) };
    expect("(4) a ballot below the promise is refused with a Nack", sent, &[(P1, nack)]);
    // In equal rounds, the proposer ID decides.
    let sent = acceptor.receive(P1, prepare(5, P1));
    let nack = Message::Nack { ballot: ballot(5, P1), promised: ballot(5, P2) };
    expect("(4) in equal rounds, the ballot with the lower proposer ID is refused", sent, &[(P1, nack)]);
    // The promised ballot must still be valid after the refusals.
    let sent = acceptor.receive(P2, prepare(5, P2));
    expect("(4) refusing a ballot does not change the promise", sent, &[(P2, promise(5, P2, None))]);
}

#[test]
fn part_a_promises_the_same_ballot_again() {
    let mut acceptor = acceptor();
    acceptor.receive(P1, prepare(3, P1));
    // The Promise was lost, so the proposer retransmits. Without a reply, it would wait forever.
    let sent = acceptor.receive(P1, prepare(3, P1));
    expect("phase 1b: a repeated Prepare is answered again", sent, &[(P1, promise(3, P1, None))]);
}

#[test]
fn part_a_acceptor_sends_accepted_to_proposer_and_learners() {
    let mut acceptor = acceptor();
    acceptor.receive(P1, prepare(1, P1));
    let red = proposal(1, P1, "red");
    let sent = acceptor.receive(P1, Message::Accept(red.clone()));
    expect("phase 2b: an Accept in the promised ballot is accepted", sent, &accepted(red));
}

#[test]
fn part_a_refuses_an_accept_below_its_promise() {
    let mut acceptor = acceptor();
    acceptor.receive(P1, prepare(1, P1));
    // p2 starts a higher ballot between p1's two phases.
    acceptor.receive(P2, prepare(2, P2));
    let sent = acceptor.receive(P1, Message::Accept(proposal(1, P1, "red")));
    let nack = Message::Nack { ballot: ballot(1, P1), promised: ballot(2, P2) };
    expect("(4) an acceptor rejects every ballot below its promise", sent, &[(P1, nack)]);
    let sent = acceptor.receive(P2, prepare(2, P2));
    expect_report("(4) a refused proposal is not stored as accepted", sent, &[(P2, promise(2, P2, None))]);
    let sent = acceptor.receive(P1, Message::Accept(proposal(2, P1, "red")));
    let nack = Message::Nack { ballot: ballot(2, P1), promised: ballot(2, P2) };
    expect("(4) in equal rounds, an Accept with the lower proposer ID is refused", sent, &[(P1, nack)]);
}

#[test]
fn part_a_acceptor_accepts_a_ballot_whose_prepare_it_missed() {
    let mut acceptor = acceptor();
    // This acceptor missed the Prepare, but a majority of the others promised.
    let red = proposal(2, P2, "red");
    let sent = acceptor.receive(P2, Message::Accept(red.clone()));
    expect(
        "phase 2b: an acceptor accepts any ballot unless it has promised a higher one",
        sent,
        &accepted(red),
    );
    // From here on, lower ballots must be refused.
    let sent = acceptor.receive(P1, prepare(1, P1));
    let nack = Message::Nack { ballot: ballot(1, P1), promised: ballot(2, P2) };
    expect("(5) accepting a ballot also promises it", sent, &[(P1, nack)]);
    let sent = acceptor.receive(P1, Message::Accept(proposal(1, P1, "blue")));
    let nack = Message::Nack { ballot: ballot(1, P1), promised: ballot(2, P2) };
    expect("(5) accepting a ballot also promises it", sent, &[(P1, nack)]);
}

/// The acceptor accepts three proposals in rising ballots. After each one, a `Promise` must report it.
#[test]
fn part_a_reports_the_highest_proposal_it_has_accepted() {
    let mut acceptor = acceptor();
    acceptor.receive(P1, prepare(1, P1));
    acceptor.receive(P1, Message::Accept(proposal(1, P1, "red")));

    let sent = acceptor.receive(P2, prepare(2, P2));
    let red = Some(proposal(1, P1, "red"));
    expect_report(
        "(9) a Promise reports the accepted proposal with its original ballot",
        sent,
        &[(P2, promise(2, P2, red))],
    );

    // Blue is accepted in a higher ballot than red.
    acceptor.receive(P2, Message::Accept(proposal(2, P2, "blue")));
    // A promise that is not followed by an Accept must not change the reported proposal.
    acceptor.receive(P1, prepare(3, P1));
    let sent = acceptor.receive(P2, prepare(4, P2));
    let blue = Some(proposal(2, P2, "blue"));
    expect_report(REPORT_RULE, sent, &[(P2, promise(4, P2, blue))]);

    // The same value is accepted again in a higher ballot, whose Prepare then arrives late.
    let blue = proposal(5, P1, "blue");
    acceptor.receive(P1, Message::Accept(blue.clone()));
    let sent = acceptor.receive(P1, prepare(5, P1));
    let rule = "(9) a Promise reports the latest ballot in which the value was accepted";
    expect_report(rule, sent, &[(P1, promise(5, P1, Some(blue)))]);

    check_all_sequences_of_3_messages();
}

/// Tries every sequence of 3 messages from the Prepares and Accepts of 4 ballots. A final, higher Prepare makes
/// the acceptor report its state.
fn check_all_sequences_of_3_messages() {
    // The ballots are in rising order. Their values include the empty one, which is not the same as no vote,
    // and red twice, so that two votes can differ in their ballots alone.
    let mut messages = Vec::new();
    for (round, proposer, value) in [(1, P1, "red"), (1, P2, "blue"), (2, P1, ""), (2, P2, "red")] {
        messages.push(prepare(round, proposer));
        messages.push(Message::Accept(proposal(round, proposer, value)));
    }

    let last = prepare(3, P1);
    for first in &messages {
        for second in &messages {
            for third in &messages {
                check_sequence(&[first, second, third, &last]);
            }
        }
    }
}

/// Delivers `messages` to a new acceptor, and checks each reply.
fn check_sequence(messages: &[&Message]) {
    let mut acceptor = acceptor();
    let mut highest_ballot = None;
    let mut last_vote = None;
    for (index, &message) in messages.iter().enumerate() {
        let (ballot, proposal) = match message {
            Message::Prepare { ballot } => (*ballot, None),
            Message::Accept(proposal) => (proposal.ballot, Some(proposal.clone())),
            other => unreachable!("an acceptor never receives {other:?}"),
        };

        // The promised ballot is the highest in any message so far, including this one.
        let promised = ballot.max(highest_ballot.unwrap_or(ballot));
        highest_ballot = Some(promised);

        let (decision, expected) = if ballot < promised {
            let nack = Message::Nack { ballot, promised };
            ("(4) an acceptor rejects every ballot below its promise", vec![(ballot.proposer, nack)])
        } else if let Some(proposal) = proposal {
            last_vote = Some(proposal.clone());
            ("phase 2b: an Accept that is not below the promise is accepted", accepted(proposal).to_vec())
        } else {
            (PROMISE_RULE, vec![(ballot.proposer, Message::Promise { ballot, accepted: last_vote.clone() })])
        };

        let situation = format!(" (here: the reply to the last of {:?})", &messages[..=index]);
        let rules = Rules { decision, report: REPORT_RULE, situation: &situation };
        expect_reply(&rules, acceptor.receive(ballot.proposer, message.clone()), &expected);
    }
}

#[test]
fn part_a_answers_a_repeated_accept_again() {
    let mut acceptor = acceptor();
    let red = proposal(1, P1, "red");
    acceptor.receive(P1, prepare(1, P1));
    acceptor.receive(P1, Message::Accept(red.clone()));
    let sent = acceptor.receive(P1, Message::Accept(red.clone()));
    expect("phase 2b: a repeated Accept is answered again", sent, &accepted(red));
}
