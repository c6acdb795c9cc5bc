//! Details of the library that no part is graded by. They stand here, so that the library is compiled once.

mod gifts {
    use crate::network::{HOUR, contact, id, peer, settings};
    use kademlia::message::Timer;
    use kademlia::{Id, Message, Value};
    use simnet::NodeId;
    use std::collections::VecDeque;

    /// A node with 100 values meets a newcomer, which they are passed on to. Returns how many are sent when only these arrive, by their number.
    fn sent_when(arrives: impl Fn(usize) -> bool) -> usize {
        let (mut solo, _) = peer(&[], settings());
        for number in 0..100 {
            let (rpc, key, value) = (Id::of("store"), id(&[0, number]), Value::Int(number.into()));
            solo.receive(NodeId(1), Message::Store { rpc, me: id(&[0x10]), key, value, lives: HOUR });
        }
        let newcomer = contact(2, id(&[0x08]));
        let mut sent: VecDeque<_> =
            solo.receive(NodeId(2), Message::Ping { rpc: Id::of("hello"), me: newcomer.id }).into();
        let mut stores = 0;
        loop {
            while let Some(sent_now) = sent.pop_front() {
                if let Message::Store { rpc, .. } = sent_now.message {
                    stores += 1;
                    if arrives(stores) {
                        sent.extend(solo.receive(NodeId(2), Message::Stored { rpc }));
                    }
                }
            }
            if !solo.alarms().any(|(timer, _)| matches!(timer, Timer::Answer(_))) {
                return stores;
            }
            sent.extend(solo.next_alarm().expect("an alarm is set").1);
        }
    }

    #[test]
    fn lost_datagrams_do_not_end_the_passing_on_of_values() {
        assert_eq!(sent_when(|_| true), 100);
        assert_eq!(sent_when(|number| number % 3 > 0), 100, "each third one is lost");
    }

    #[test]
    fn dead_newcomer_gets_no_more_values_after_a_while() {
        let sent = sent_when(|number| number <= 20);
        assert!((25..40).contains(&sent), "{sent} were sent, and 20 have arrived");
    }
}

mod picture {
    use kademlia::contact::Address;
    use kademlia::id::Id;
    use kademlia::message::Step;
    use kademlia::picture::*;
    use simnet::NodeId;

    #[test]
    fn each_hop_is_a_bar() {
        let step = |node, hop, shared| Step { node: Address::Node(NodeId(node)), shared, hop, failed: false };
        let steps = [step(3, 2, 5), step(1, 1, 2), step(2, 1, 0)];
        assert_eq!(
            lookup(Id::default(), &steps, |node| node.to_string()),
            "key 00000000, 3 requests\nhop 1  ██     2 bits  n1 n2\nhop 2  █████  5 bits  n3"
        );
    }
}
