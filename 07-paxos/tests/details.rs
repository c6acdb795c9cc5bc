//! Ungraded unit tests. They are integration tests so that the library is compiled only once.

mod invariants {
    use paxos::ballot::Ballot;
    use paxos::node::Node;
    use paxos::rules::*;
    use simnet::{NodeId, Nodes, Violation};

    struct TwoProposers;

    impl Nodes<Node> for TwoProposers {
        fn process(&self, _: NodeId) -> Option<&Node> {
            None
        }

        fn name(&self, node: NodeId) -> &str {
            ["p1", "p2"][node.index()]
        }

        fn count(&self) -> usize {
            2
        }
    }

    #[test]
    fn shared_ballot_violation_names_both_proposers() {
        let mut invariants = Invariants::new(&[], &[]);
        let ballot = Ballot { round: 1, proposer: NodeId(0) };
        invariants.prepare(NodeId(0), ballot, &TwoProposers).expect("the ballot is unused");
        let violation =
            invariants.prepare(NodeId(1), ballot, &TwoProposers).expect_err("p1 has already used the ballot");
        let expected = Violation::new(ONE_USE, "ballot 1.0 is used only by p1", "p2 also sends Prepare 1.0");
        assert_eq!(violation, expected);
    }
}
