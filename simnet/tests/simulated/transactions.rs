//! Tests of the transaction checker: a handwritten history for each anomaly, and a comparison with a brute-force
//! search on small random histories.

use simnet::random::Purpose;
use simnet::transactions::{Access, Model, Outcome, Transaction, check};
use simnet::{Random, Violation};
use std::collections::{BTreeMap, BTreeSet};

type Txn = Transaction<char, u64>;

/// Parses one transaction per string. `x+1` appends, `x[1,2]` reads a list, `x<1` writes, and `x=1` or `x=nil`
/// reads a register. `aborted`, `unknown` and `@3-5` (invocation and commit) override the default of `@0-99`.
fn parse(lines: &[&str]) -> Vec<Txn> {
    let parse_line = |(index, line): (usize, &&str)| {
        let name = format!("T{}", index + 1);
        let outcome = Outcome::Committed { at: 99 };
        let mut txn = Txn { name, accesses: Vec::new(), invoked: 0, outcome };
        for word in line.split(' ') {
            let key = word.chars().next().unwrap();
            let numbers: Vec<u64> = word.split(|c: char| !c.is_ascii_digit()).flat_map(str::parse).collect();
            match (word, &word[1..2]) {
                ("aborted", _) => txn.outcome = Outcome::Aborted,
                ("unknown", _) => txn.outcome = Outcome::Unknown,
                (_, "+") => txn.accesses.push(Access::Append { key, value: numbers[0] }),
                (_, "[") => txn.accesses.push(Access::ReadList { key, values: numbers }),
                (_, "<") => txn.accesses.push(Access::Write { key, value: numbers[0] }),
                (_, "=") => txn.accesses.push(Access::Read { key, value: numbers.first().copied() }),
                _ => (txn.invoked, txn.outcome) = (numbers[0], Outcome::Committed { at: numbers[1] }),
            }
        }
        txn
    };
    lines.iter().enumerate().map(parse_line).collect()
}

#[test]
fn each_anomaly_is_named_and_forbidden_by_the_right_models() {
    // One character per entry of `Model::ALL`: `x` if the model forbids the history.
    let cases: &[(&str, &str, &[&str])] = &[
        ("", "......", &[]),
        ("", "......", &["x+1 x[1] @0-1", "x[1] x+2 y<1 y=1 @2-3", "x[1,2] y=1 @4-5"]),
        ("", "......", &["x+1 unknown", "x+2 x[7] unknown", "x+3 aborted", "x[] @1-2", "x[1] @3-4"]),
        ("", "......", &["x+1 @0-5", "x[] @5-6"]),
        ("duplicate write", "xxxxxx", &["x+1", "x+1"]),
        ("mixed key", "xxxxxx", &["x+1", "x=1"]),
        ("garbage read", "xxxxxx", &["y+1", "x[1]"]),
        ("garbage read", "xxxxxx", &["x=1"]),
        ("duplicate element", "xxxxxx", &["x+1", "x[1,1]"]),
        ("internal inconsistency", "xxxxxx", &["x+1 x[]"]),
        ("internal inconsistency", "xxxxxx", &["x[1] x+1"]),
        ("internal inconsistency", "xxxxxx", &["x<1 x<2 x=1"]),
        ("internal inconsistency", "..xxxx", &["x<1", "x=nil x=1"]),
        ("incompatible order", "xxxxxx", &["x+1", "x+2", "x[1,2]", "x[2,1]"]),
        ("incompatible order", "xxxxxx", &["x+1 x+2", "x[2]"]),
        ("G0", "xxxxxx", &["x+1 y+1", "x+2 y+2", "x[1,2] y[2,1]"]),
        ("G0", "xxxxxx", &["x<1 y=2 y<1", "y<2 x=1 x<2"]),
        ("G1a", ".xxxxx", &["x+1 aborted", "x+2", "x[1,2]", "x[2]"]),
        ("G1a", ".xxxxx", &["x<1 aborted", "x=1"]),
        ("G1b", ".xxxxx", &["x+1 x+2", "x[1]"]),
        ("G1b", ".xxxxx", &["x<1 x<2", "x=1"]),
        ("G1c", ".xxxxx", &["x+1 y[2]", "y+2 x[1]"]),
        ("G1c", ".xxxxx", &["x<1 y=2", "y<2 x=1"]),
        ("G-single", "..xxxx", &["x+1 y+1", "x[1] y[]"]),
        ("G-single", "..xxxx", &["x<1 y<1 unknown", "x=1 y=nil"]),
        ("G-single", "..xxxx", &["x[] x+1", "x[] x+2"]),
        ("G-single", "..xxxx", &["x<1", "x=1 x<2", "x=1 x<3"]),
        ("G-nonadjacent", "..xxxx", &["x+1", "y+1", "x[1] y[]", "x[] y[1]"]),
        ("G2", "....xx", &["x[] y+1", "y[] x+1"]),
        ("G2", "....xx", &["x=nil y<1", "y=nil x<1"]),
        ("G0-realtime", "...x.x", &["x+1 @0-1", "x+2 @2-3", "x[2,1]"]),
        ("G0-realtime", "...x.x", &["x<1 @0-1", "x<2 @0-1", "x=1 @2-3", "x=2 @4-5"]),
        ("G1c-realtime", "...x.x", &["x[1] @0-1", "x+1 @2-3"]),
        ("G-single-realtime", "...x.x", &["x+1 @0-1", "x[] @2-3"]),
        ("G-single-realtime", "...x.x", &["x<1 @0-1", "x<2 @2-3", "x=1 @4-5"]),
        ("G2-realtime", ".....x", &["x[] y+1", "x+1 @1-2", "y[] @3-4"]),
    ];
    for (name, forbidden, lines) in cases {
        for (&model, flag) in Model::ALL.iter().zip(forbidden.chars()) {
            let found = check(&parse(lines), model).err().map(|anomaly| anomaly.name());
            assert_eq!(found.as_deref(), (flag == 'x').then_some(*name), "{lines:?} under {model}");
        }
    }
}

#[test]
fn violation_draws_the_shortest_cycle() {
    // T1 to T3 form a longer cycle of the same kind, and T5 lies between T4 and T6 in real time.
    let lines = ["a+1 @0-1", "a[1] b[] @0-9", "b+1 c[] @0-9", "x+1 @2-3", "y+1 @4-5", "x[] @6-7"];
    let mut history = parse(&lines);
    history[2].outcome = Outcome::Committed { at: 0 };
    history[0].invoked = 1;
    let anomaly = check(&history, Model::StrictSerializable).unwrap_err();
    assert_eq!(anomaly.transactions, [3, 5]);
    assert_eq!(
        Violation::from(anomaly).to_string(),
        "rule broken: transactions are strictly serializable
  expected: a history that the strict-serializable model allows
  got: G-single-realtime (stale read or lost write): each transaction must precede the next
      T4  append x 1
        │ rt: T4 committed before T6 was invoked
      T6  read x=[]
        │ rw: T6 did not see the 1 that T4 appended to x
      T4"
    );
    assert_eq!(check(&history[..3], Model::StrictSerializable).unwrap_err().transactions, [0, 1, 2]);
}

#[test]
fn model_names_round_trip() {
    for &model in Model::ALL {
        assert_eq!(model.to_string().parse(), Ok(model));
    }
    assert!("linearizable".parse::<Model>().unwrap_err().contains("strict-serializable"));
}

#[test]
fn cycle_through_a_long_history_is_found_in_bounded_time() {
    const LENGTH: u64 = 20_000;
    let link = |key: u64| Transaction {
        name: key.to_string(),
        accesses: vec![
            Access::Read { key, value: Some(1) },
            Access::Write { key: (key + 1) % LENGTH, value: 1 },
        ],
        invoked: key,
        outcome: Outcome::Committed { at: key },
    };
    let mut history: Vec<_> = (0..LENGTH).map(link).collect();
    let anomaly = check(&history, Model::ReadCommitted).unwrap_err();
    assert_eq!((anomaly.name().as_str(), anomaly.transactions.len()), ("G1c", history.len()));
    history[0].accesses.remove(0);
    assert_eq!(check(&history, Model::StrictSerializable), Ok(()));
}

/// The values written to each key so far, oldest first. A register holds the last one.
type State = BTreeMap<char, Vec<u64>>;

fn apply(state: &mut State, accesses: &[Access<char, u64>]) {
    for access in accesses {
        if let Access::Append { key, value } | Access::Write { key, value } = access {
            state.entry(*key).or_default().push(*value);
        }
    }
}

/// Returns what a read of `key` returns in `snapshot` after the transaction's `earlier` accesses.
fn read(snapshot: &State, earlier: &[Access<char, u64>], key: char, lists: bool) -> Access<char, u64> {
    let mut state = snapshot.clone();
    apply(&mut state, earlier);
    let values = state.remove(&key).unwrap_or_default();
    if lists { Access::ReadList { key, values } } else { Access::Read { key, value: values.last().copied() } }
}

/// Generates the history of a faulty database, which reads from old or future snapshots, sometimes applies an
/// aborted transaction or half of one, and may reorder a list. `final_read` adds a read of all keys.
fn generate(random: &mut Random, lists: bool, final_read: bool) -> Vec<Txn> {
    let mut history = Vec::new();
    let mut states = vec![State::new()];
    let mut value = 0;
    for index in 0..random.between(2..5) {
        let mut accesses = Vec::new();
        let mut snapshot = random.pick(&states);
        for _ in 0..random.between(1..4) {
            let key = *random.pick(&['x', 'y']);
            value += 1;
            if random.between(0..6) == 0 {
                snapshot = random.pick(&states);
            }
            accesses.push(match random.between(0..2) {
                0 => read(snapshot, &accesses, key, lists),
                _ if lists => Access::Append { key, value },
                _ => Access::Write { key, value },
            });
        }
        let invoked = random.between(0..6);
        let outcome = match random.between(0..10) {
            0 => Outcome::Aborted,
            1 => Outcome::Unknown,
            _ => Outcome::Committed { at: invoked + random.between(0..6) },
        };
        if matches!(outcome, Outcome::Committed { .. }) || random.between(0..2) == 0 {
            let mut state = states[states.len() - 1].clone();
            apply(&mut state, &accesses[..1]);
            if random.between(0..8) == 0 {
                states.push(state.clone());
            }
            apply(&mut state, &accesses[1..]);
            if random.between(0..8) == 0 {
                random.shuffle(state.entry('x').or_default());
            }
            states.push(state);
        }
        history.push(Txn { name: format!("T{index}"), accesses, invoked, outcome });
    }
    if random.between(0..4) == 0 {
        let future = read(random.pick(&states), &[], 'x', lists);
        history[0].accesses.insert(0, future);
    }
    if final_read {
        let accesses = ['x', 'y'].map(|key| read(&states[states.len() - 1], &[], key, lists)).to_vec();
        history.push(Txn {
            name: "last".into(),
            accesses,
            invoked: 20,
            outcome: Outcome::Committed { at: 21 },
        });
    }
    history
}

/// Whether `txn` may commit directly after the transactions in `order`, by the operational definition of
/// `model`. `states[i]` is the state after the first `i` of them.
fn may_commit(txn: &Txn, order: &[&Txn], states: &[State], model: Model) -> bool {
    let reads_match = |snapshot: &State, index: usize| match txn.accesses[index] {
        _ if txn.outcome == Outcome::Unknown => true,
        Access::ReadList { key, .. } => {
            txn.accesses[index] == read(snapshot, &txn.accesses[..index], key, true)
        }
        Access::Read { key, .. } => txn.accesses[index] == read(snapshot, &txn.accesses[..index], key, false),
        _ => true,
    };
    let mut indices = 0..txn.accesses.len();
    let latest = &states[order.len()];
    if model == Model::ReadCommitted {
        return indices.all(|index| states.iter().any(|snapshot| reads_match(snapshot, index)));
    }
    let mut written = State::new();
    apply(&mut written, &txn.accesses);
    let oldest =
        if matches!(model, Model::Serializable | Model::StrictSerializable) { order.len() } else { 0 };
    (oldest..=order.len()).any(|start| {
        let stale = order[start..].iter().any(|missed| precedes(missed, txn, model));
        let conflict = written.keys().any(|key| states[start].get(key) != latest.get(key));
        !stale && !conflict && indices.clone().all(|index| reads_match(&states[start], index))
    })
}

fn precedes(first: &Txn, second: &Txn, model: Model) -> bool {
    matches!(model, Model::StrongSnapshotIsolation | Model::StrictSerializable)
        && matches!(first.outcome, Outcome::Committed { at } if at < second.invoked)
}

/// Tries every commit order of the `remaining` transactions. Those with an unknown outcome are optional.
fn order_exists(remaining: &[&Txn], order: &[&Txn], states: &[State], model: Model) -> bool {
    remaining.iter().all(|txn| txn.outcome == Outcome::Unknown)
        || remaining.iter().enumerate().any(|(index, &txn)| {
            let rest = [&remaining[..index], &remaining[index + 1..]].concat();
            if rest.iter().any(|other| precedes(other, txn, model)) || !may_commit(txn, order, states, model)
            {
                return false;
            }
            let mut state = states[order.len()].clone();
            apply(&mut state, &txn.accesses);
            order_exists(&rest, &[order, &[txn]].concat(), &[states, &[state]].concat(), model)
        })
}

#[test]
fn checker_agrees_with_brute_force() {
    let mut found = BTreeSet::new();
    for seed in 0..3000 {
        let lists = seed % 3 != 0;
        let final_read = seed % 2 == 0;
        let history = generate(&mut Random::new(seed, Purpose::Workload), lists, final_read);
        let candidates: Vec<&Txn> = history.iter().filter(|txn| txn.outcome != Outcome::Aborted).collect();
        let text = || history.iter().map(|txn| format!("{txn:?}\n")).collect::<String>();
        for &model in &Model::ALL[1..] {
            let allowed = order_exists(&candidates, &[], &[State::new()], model);
            let snapshots = matches!(model, Model::SnapshotIsolation | Model::StrongSnapshotIsolation);
            if let Err(anomaly) = check(&history, model) {
                assert!(!allowed, "seed {seed}: {model} allows\n{}but the checker found {anomaly}", text());
                found.insert(anomaly.name());
            } else if lists && (final_read || !snapshots) {
                assert!(allowed, "seed {seed}: the checker missed a violation of {model} in\n{}", text());
            }
            if allowed {
                assert_eq!(check(&history, Model::ReadUncommitted), Ok(()), "seed {seed}:\n{}", text());
            }
        }
    }
    for name in ["G0", "G1a", "G1b", "G1c", "G-single", "G2", "G0-realtime", "G-single-realtime"] {
        assert!(found.contains(name), "no random history had {name}; found: {found:?}");
    }
}
