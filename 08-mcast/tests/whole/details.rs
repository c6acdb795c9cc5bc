//! Ungraded unit tests of the library. They are integration tests, so that the library is compiled only once.

mod packet {
    use mcast::packet::*;

    #[test]
    fn binary_payload_round_trips_through_json() {
        let data = Data::from((0..=255).collect::<Vec<u8>>());
        let json = serde_json::to_string(&data).unwrap();
        assert!(json.contains("\\\\x00") && json.contains("ABC"), "{json}");
        assert_eq!(serde_json::from_str::<Data>(&json).unwrap(), data);
        assert!(serde_json::from_str::<Data>(r#""\\x0""#).is_err());
    }
}

mod endpoint {
    use mcast::endpoint::*;

    #[test]
    fn endpoints_parse_in_zeromq_syntax() {
        for text in ["epgm://eth0;239.192.1.1:5555", "epgm://;239.0.0.1:5555", "epgm://10.77.0.2;224.0.0.3:1"]
        {
            assert_eq!(text.parse::<Endpoint>().unwrap().to_string(), text);
        }
        for (text, why) in [
            ("epgm://eth0", "in quotes"),
            ("pgm://eth0;239.0.0.1:5555", "epgm:// is the same over UDP"),
            ("tcp://127.0.0.1:5555", "does not begin with epgm://"),
            ("epgm://eth0;10.0.0.1:5555", "a group address is 224.0.0.0"),
            ("epgm://eth0;239.0.0.1", "not an IPv4 address and port"),
        ] {
            let stderr = text.parse::<Endpoint>().unwrap_err();
            assert!(stderr.contains(why), "{text}: {stderr}");
        }
    }
}

mod expiry {
    use crate::losses::Losses;
    use mcast::receive_window::Patience;
    use mcast::receiver::Receiver;
    use mcast::{Node, Packet, Sqn, Tsi};
    use simnet::{NodeId, Solo};

    #[test]
    fn expired_session_leaves_no_timer_and_its_return_counts_as_a_loss() {
        let make = || Node::Receiver(Receiver::new(vec![NodeId(1)], Patience::default()));
        let (mut receiver, _) = Solo::start(NodeId(0), make);
        let tsi = Tsi { gsi: *b"source", port: 1 };
        let data = |sqn| Packet::Odata { tsi, sqn: Sqn(sqn), trail: Sqn(0), tsdu: vec![0xff, 0xff].into() };
        receiver.receive(NodeId(1), data(0));
        // The receiver requests an SPM 4 times per second, until the session expires after 300 s.
        assert!((0..2_000).any(|_| receiver.fire_next_timer().is_none()), "the requests never stop");
        let mut losses = Losses::default();
        assert!(receiver.take_outputs().iter().all(|output| losses.check(output).is_none()));
        receiver.receive(NodeId(1), data(500));
        let warnings: Vec<String> =
            receiver.take_outputs().iter().filter_map(|output| losses.check(output)).collect();
        assert!(warnings[0].contains("is back after its session expired"), "{warnings:?}");
    }
}

mod liveness {
    use mcast::setup::{GOAL, Roles};
    use simnet::lab::Setup;
    use simnet::{Chance, Fault, Sim};
    use std::time::Duration;

    /// A seed whose storm would not drop every repair.
    const SEED: u64 = 17;

    #[test]
    fn failure_names_the_receiver_that_lost_the_last_message() {
        let roles = Roles { messages: 1, ..Roles::default() };
        let mut sim = Sim::new(SEED, &roles.cluster());
        for message in ["ODATA", "RDATA"] {
            let to = vec!["r5".into()];
            sim.begin(Fault::Filter {
                message: message.into(),
                from: Vec::new(),
                to,
                chance: Chance::percent(100),
            });
        }

        roles.recover(&mut sim, &mut |_| false);

        let violation = sim.violation().expect("r5 receives no data");
        assert_eq!(violation.rule, GOAL);
        let line = "r5 waits for message 0 of s1, but has delivered none and reported 1 packet as lost";
        assert!(violation.got.contains(line), "{violation}");
        assert!(violation.got.contains("r4 has no pending work"), "{violation}");
    }

    #[test]
    fn failure_names_the_receiver_that_reports_no_end() {
        let roles = Roles::default();
        let mut sim = Sim::new(SEED, &roles.cluster());
        sim.run_for(Duration::from_secs(1));
        sim.begin(Fault::Isolate { node: "r5".into() });

        roles.recover(&mut sim, &mut |_| true);

        let violation = sim.violation().expect("r5 does not receive the end");
        assert!(violation.rule.contains("ends its session"), "{violation}");
        assert!(violation.got.contains("r5 waits for the end of 1 session"), "{violation}");
        assert!(violation.got.contains("r4 has no pending work"), "{violation}");
    }
}
