//! Part B: Bracha's reliable broadcast.

mod script;

use byzantine::config::SENDER;
use byzantine::message::Message;
use byzantine::rules::coverage_goal;
use byzantine::setup::Protocol;
use byzantine::signature::Signed;
use byzantine::statement::{Statement, Value};
use script::{SIZES, Script, TICK, sign};
use simnet::{Campaign, this_test};

fn initial(value: Value) -> Statement {
    Statement::Initial { value }
}

fn echo(value: Value) -> Statement {
    Statement::Echo { value }
}

fn ready(value: Value) -> Statement {
    Statement::Ready { value }
}

#[test]
fn part_b_sender_broadcasts_its_input() {
    for n in SIZES {
        let script = Script::new(Protocol::Bracha, n, &[SENDER]);
        script.expect_signed("the sender signs its input when it starts", initial(script.input()));
        script.expect_signed("a replica's own signatures count", echo(script.input()));
    }
}

#[test]
fn part_b_echoes_only_the_first_value_of_the_sender() {
    let mut script = Script::bracha(4);
    script.single(2, initial('X'));
    script.relay(SENDER, Message::Single(sign(3, initial('X'))));
    script.deliver(Message::Single(Signed::counterfeit(SENDER, initial('Y'))));
    script.single(SENDER, script::propose(1, 'X', 0));
    script.deliver(Message::Certificate(Vec::new()));

    script.relay(2, Message::Single(sign(SENDER, initial('B'))));
    script.expect_signed("a replica echoes the sender's value, from whichever address", echo('B'));
    script.single(SENDER, initial('A'));
    script.wait(2 * TICK);
}

#[test]
fn part_b_ready_needs_a_quorum_of_echoes() {
    let too_few = "Ready needs a quorum of distinct, genuine Echoes for one value";
    let enough = "a quorum of Echoes makes a replica sign Ready";
    for n in SIZES {
        for own_echo in [None, Some('B')] {
            let mut script = Script::bracha(n);
            if let Some(value) = own_echo {
                script.single(SENDER, initial(value));
            }
            script.worthless_singles(echo('A'));
            script.singles(script.too_few(), echo('A'));
            script.expect_not_signed(too_few, ready('A'));
            script.singles(script.enough(), echo('A'));
            script.expect_signed(enough, ready('A'));
        }

        // The replica's own Echo completes the quorum.
        let mut script = Script::bracha(n);
        script.singles(script.enough() - 1, echo('A'));
        script.single(SENDER, initial('A'));
        script.expect_signed(enough, ready('A'));
    }
}

#[test]
fn part_b_f_plus_one_readies_are_amplified() {
    for n in SIZES {
        for own_echo in [None, Some('A'), Some('B')] {
            let mut script = Script::bracha(n);
            if let Some(value) = own_echo {
                script.single(SENDER, initial(value));
            }
            let f = script.committee.f;
            script.worthless_singles(ready('A'));
            script.singles(f, ready('A'));
            script.single(n - 1, ready('B'));
            script.expect_not_signed("f Readies may all come from faulty replicas", ready('A'));
            script.singles(f + 1, ready('A'));
            script.expect_signed("f + 1 Readies make a replica sign Ready", ready('A'));
        }
    }
}

#[test]
fn part_b_delivery_needs_2f_plus_one_readies() {
    for n in SIZES {
        let mut script = Script::bracha(n);
        script.singles(script.enough(), echo('A'));
        script.worthless_singles(ready('A'));
        script.singles(2 * script.committee.f - 1, ready('A'));
        script.single(n - 1, ready('B'));
        script.expect_output("2f Readies are too few for a delivery", None);
        script.singles(script.enough() - 1, ready('A'));
        script.expect_output("n − f Readies, including its own, make a replica deliver", Some('A'));

        let mut script = Script::bracha(n);
        script.singles(script.enough() - 1, ready('A'));
        script.expect_output("a replica delivers even if it has received only Readies", Some('A'));
    }
}

#[test]
fn part_b_rules_hold_with_more_than_f_faulty_replicas() {
    for n in SIZES {
        for first in [echo('A'), ready('A')] {
            for second in [echo('B'), ready('B')] {
                let mut script = Script::bracha(n);
                script.singles(script.enough(), first);
                script.expect_signed("a replica signs Ready as soon as the rules allow it", ready('A'));
                // The monitor rejects a second Ready, and a delivery that changes.
                script.singles(script.enough(), second);
                script.wait(2 * TICK);
            }
        }
    }
}

#[test]
fn part_b_replica_still_echoes_and_retransmits_after_delivery() {
    for me in [SENDER, 4] {
        let mut script = Script::new(Protocol::Bracha, 4, &[me]);
        script.singles(script.enough(), ready('A'));
        let mut statements = vec![echo('A'), ready('A')];
        if me == SENDER {
            statements.push(initial('A'));
        } else {
            script.single(SENDER, initial('A'));
            script.expect_signed("a replica also echoes after it has delivered", echo('A'));
        }

        for _ in 0..3 {
            script.lose_messages();
            script.wait(TICK);
            for &statement in &statements {
                script.expect_signed("every tick retransmits all that the replica has signed", statement);
            }
        }
    }
}

#[test]
fn part_b_all_or_none_deliver_in_any_storm() {
    Campaign::new(this_test!())
        .seeds(600)
        .reaching(&[coverage_goal::EQUIVOCATION, coverage_goal::COUNTERFEIT])
        .firing(&["drop", "duplicate", "partition"])
        .run(|trial| byzantine::storm(Protocol::Bracha, trial));
}

#[test]
fn part_b_search_finds_no_violation() {
    byzantine::search(Protocol::Bracha, this_test!(), 200_000);
}
