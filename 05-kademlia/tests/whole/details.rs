//! Ungraded unit tests. They are here rather than in `src/`, so that the library is compiled only once.

mod recorded_state {
    use crate::network::{HOUR, id, peer, settings};
    use kademlia::{Id, Message, Value};
    use simnet::{NodeId, Observe};

    #[test]
    fn large_state_is_shown_in_part() {
        let (mut solo, _) = peer(&[], settings());
        for number in 0..100 {
            let value = Value::Text("x".repeat(1_000));
            let store = Message::Store {
                rpc: Id::of("store"),
                me: id(&[0x10]),
                key: id(&[0, number]),
                value,
                lives: HOUR,
            };
            solo.receive(NodeId(1), store);
        }

        let state = solo.process().recorded_state();

        assert_eq!(state["values"], 100);
        assert_eq!(state["keys"].as_object().unwrap().len(), 8);
        assert!(state["buckets"].to_string().contains("[10000000]"), "{state}");
        assert!(state.to_string().len() < 1_000, "{state}");
    }
}

mod key_transfer {
    use crate::network::{HOUR, contact, id, peer, settings};
    use kademlia::message::Timer;
    use kademlia::{Id, Message, Value};
    use simnet::NodeId;
    use std::collections::{BTreeSet, VecDeque};

    #[derive(Default)]
    struct Transfer {
        stores_sent: usize,
        keys_arrived: BTreeSet<Id>,
    }

    /// Introduces a new contact to a node that must transfer 100 values to it, and waits until it has
    /// finished. The nth `Store` is acknowledged only if `arrives(n)`.
    fn transfer(arrives: impl Fn(usize) -> bool) -> Transfer {
        let (mut solo, _) = peer(&[], settings());
        for number in 0..100 {
            let rpc = Id::of("store");
            let key = id(&[0, number]);
            let value = Value::Int(number.into());
            solo.receive(NodeId(1), Message::Store { rpc, me: id(&[0x10]), key, value, lives: HOUR });
        }
        let newcomer = contact(2, id(&[0x08]));
        let mut sent: VecDeque<_> =
            solo.receive(NodeId(2), Message::Ping { rpc: Id::of("hello"), me: newcomer.id }).into();
        let mut transfer = Transfer::default();
        loop {
            while let Some(sent_now) = sent.pop_front() {
                if let Message::Store { rpc, key, .. } = sent_now.message {
                    transfer.stores_sent += 1;
                    if arrives(transfer.stores_sent) {
                        transfer.keys_arrived.insert(key);
                        sent.extend(solo.receive(NodeId(2), Message::Stored { rpc }));
                    }
                }
            }
            if !solo.timers().any(|(timer, _)| matches!(timer, Timer::Answer(_))) {
                return transfer;
            }
            sent.extend(solo.fire_next_timer().expect("a timer should be running").1);
        }
    }

    #[test]
    fn value_handover_to_a_new_contact_continues_after_lost_datagrams() {
        assert_eq!(transfer(|_| true).stores_sent, 100);
        assert_eq!(
            transfer(|number| number % 3 > 0).keys_arrived.len(),
            100,
            "every value should arrive although every third Store is lost"
        );
    }

    #[test]
    fn value_handover_is_abandoned_when_the_new_contact_stops_replying() {
        let sent = transfer(|number| number <= 20).stores_sent;
        assert!((25..40).contains(&sent), "{sent} Stores were sent to a node that died after 20");
    }
}

mod bootstrap {
    use crate::network::{peer, rpc_id, settings};
    use kademlia::{Id, Message};
    use simnet::NodeId;
    use std::assert_matches;

    #[test]
    fn node_that_is_its_own_bootstrap_node_waits_before_it_pings_again() {
        let (mut solo, pings) = peer(&[1], settings());
        let own_pong = Message::Pong { rpc: rpc_id(&pings[0].message), me: Id::default() };
        assert_eq!(solo.receive(NodeId(1), own_pong).len(), 0, "the node should send nothing at once");

        let (_, sent) = solo.fire_next_timer().expect("the retry timer should be running");
        assert_matches!(sent[0].message, Message::Ping { .. }, "{:?}", sent[0].message);
    }
}

mod picture {
    use kademlia::contact::Address;
    use kademlia::id::Id;
    use kademlia::message::Step;
    use kademlia::picture::*;
    use simnet::NodeId;

    #[test]
    fn lookup_diagram_has_one_bar_per_hop() {
        let step = |node, hop, shared| Step { node: Address::Node(NodeId(node)), shared, hop, failed: false };
        let steps = [step(3, 2, 5), step(1, 1, 2), step(2, 1, 0)];
        assert_eq!(
            lookup(Id::default(), &steps, |node| node.to_string()),
            "key 00000000, 3 requests\nhop 1  ██     2 bits  n1 n2\nhop 2  █████  5 bits  n3"
        );
    }
}

mod liveness {
    use kademlia::message::Output;
    use kademlia::setup::Roles;
    use simnet::lab::Setup;
    use simnet::{Chance, Fault, Sim};
    use std::time::Duration;

    #[test]
    fn failure_names_each_missing_key_and_its_holders() {
        // Without `Found`, a lookup succeeds only at a node that stores the value itself.
        let roles =
            Roles { k: 2, alpha: 2, values: 10, refresh: Duration::from_secs(5).into(), ..Roles::default() };
        let mut sim = Sim::new(1, &roles.cluster());
        let chance = Chance::percent(100);
        sim.begin(Fault::Filter { message: "Found".into(), from: Vec::new(), to: Vec::new(), chance });

        roles.recover(&mut sim, &mut |_| false);

        let got = &sim.violation().expect("the goal is unreachable").got;
        assert!(got.contains("client waits for a lookup that finds key "), "{got}");
        let missed = sim.outputs().iter().rev().find_map(|record| match &record.output {
            Output::Missed(keys) => Some(keys),
            _ => None,
        });
        for key in missed.expect("the client has looked up all values") {
            assert!(got.contains(&format!("key {key:.8} (stored at n")), "{got}");
        }
    }
}
