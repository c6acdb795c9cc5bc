//! Symmetry: interchangeable nodes, and the renaming of states.

use super::local::{Envelope, NodeState};
use super::protocol::Value;
use crate::node::NodeId;
use crate::time::Time;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::Hash;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A permutation of the nodes of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Renaming(Vec<NodeId>);

impl Renaming {
    /// The new name of `node`.
    pub fn of(&self, node: NodeId) -> NodeId {
        self.0.get(node.index()).copied().unwrap_or(node)
    }

    /// The nodes that get another name, with it.
    pub(super) fn changed(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let all = self.0.iter().enumerate().map(|(index, to)| (NodeId(index as u32), *to));
        all.filter(|(from, to)| from != to)
    }
}

/// A value that may name nodes, for [`Question::with_symmetry`](super::Question::with_symmetry).
///
/// Structs and enums of a lab derive it, field by field:
///
/// ```
/// use simnet::NodeId;
/// use simnet::checked::Rename;
/// use std::collections::BTreeMap;
/// use std::sync::Arc;
///
/// #[derive(Rename)]
/// struct Count {
///     votes: BTreeMap<NodeId, u64>,
///     /// All voters. A shared list never changes, and stands for the set of its members: it stays as it is when they change places.
///     voters: Arc<[NodeId]>,
/// }
///
/// #[derive(Rename)]
/// enum Ballot { Vote { of: NodeId }, Blank, Count(Count) }
/// ```
pub trait Rename {
    /// Gives each node that is named in this value its new name.
    fn rename(&mut self, renaming: &Renaming);
}

impl Rename for NodeId {
    fn rename(&mut self, renaming: &Renaming) {
        *self = renaming.of(*self);
    }
}

macro_rules! stays_as_it_is {
    ($($plain:ty),*) => {
        $(impl Rename for $plain {
            fn rename(&mut self, _renaming: &Renaming) {}
        })*
    };
}
stays_as_it_is!(
    (),
    bool,
    char,
    u8,
    u16,
    u32,
    u64,
    u128,
    usize,
    i8,
    i16,
    i32,
    i64,
    i128,
    isize,
    String,
    Duration,
    Time,
    &'static str,
    Arc<str>,
    Rc<str>,
    Arc<[NodeId]>
);

impl<T: Rename> Rename for Option<T> {
    fn rename(&mut self, renaming: &Renaming) {
        self.iter_mut().for_each(|value| value.rename(renaming));
    }
}

impl<T: Rename> Rename for Box<T> {
    fn rename(&mut self, renaming: &Renaming) {
        (**self).rename(renaming);
    }
}

impl<T: Rename> Rename for Vec<T> {
    fn rename(&mut self, renaming: &Renaming) {
        self.iter_mut().for_each(|value| value.rename(renaming));
    }
}

impl<T: Rename> Rename for VecDeque<T> {
    fn rename(&mut self, renaming: &Renaming) {
        self.iter_mut().for_each(|value| value.rename(renaming));
    }
}

impl<T: Rename + Ord> Rename for BTreeSet<T> {
    fn rename(&mut self, renaming: &Renaming) {
        // One by one: to collect them would compile a sort for each type.
        for mut value in std::mem::take(self) {
            value.rename(renaming);
            self.insert(value);
        }
    }
}

impl<K: Rename + Ord, V: Rename> Rename for BTreeMap<K, V> {
    fn rename(&mut self, renaming: &Renaming) {
        for (mut key, mut value) in std::mem::take(self) {
            key.rename(renaming);
            value.rename(renaming);
            self.insert(key, value);
        }
    }
}

macro_rules! tuples {
    ($($name:ident)*) => {
        impl<$($name: Rename),*> Rename for ($($name,)*) {
            #[allow(non_snake_case, reason = "a type's name stands for its value")]
            fn rename(&mut self, renaming: &Renaming) {
                let ($($name,)*) = self;
                $($name.rename(renaming);)*
            }
        }
    };
}
tuples!(A);
tuples!(A B);
tuples!(A B C);
tuples!(A B C D);

/// Implements [`Rename`](crate::checked::Rename) field by field. A field that was forgotten does not compile.
///
/// Fields `as_it_is` keep their value: those that name no node, and lists of nodes that stand for a set of interchangeable members.
#[macro_export]
macro_rules! renamed {
    (struct $name:ident { $($field:ident),* $(,)? } $(as_it_is { $($kept:ident),* $(,)? })?) => {
        impl $crate::checked::Rename for $name {
            fn rename(&mut self, renaming: &$crate::checked::Renaming) {
                let $name { $($field,)* $($($kept: _,)*)? } = self;
                $($crate::checked::Rename::rename($field, renaming);)*
                let _ = renaming;
            }
        }
    };
    (struct $name:ident ( $($field:ident),* $(,)? )) => {
        impl $crate::checked::Rename for $name {
            fn rename(&mut self, renaming: &$crate::checked::Renaming) {
                let $name($($field,)*) = self;
                $($crate::checked::Rename::rename($field, renaming);)*
                let _ = renaming;
            }
        }
    };
    (enum $name:ident {
        $($variant:ident $({ $($field:ident),* $(,)? })? $(( $($place:ident),* $(,)? ))?),* $(,)?
    }) => {
        impl $crate::checked::Rename for $name {
            fn rename(&mut self, renaming: &$crate::checked::Renaming) {
                match self {
                    $($name::$variant $({ $($field,)* })? $(( $($place,)* ))? => {
                        $($($crate::checked::Rename::rename($field, renaming);)*)?
                        $($($crate::checked::Rename::rename($place, renaming);)*)?
                    })*
                }
                let _ = renaming;
            }
        }
    };
}

/// More permutations than these would cost more than they save.
const MOST: usize = 720;

/// The permutations of `count` nodes that keep each node within its group; a node in no group stays. The first changes nothing.
///
/// # Panics
/// When a node is in two groups or in none of the cluster, or when there are more than 720 permutations.
pub(super) fn renamings(count: usize, groups: &[Vec<NodeId>]) -> Vec<Renaming> {
    let mut all = vec![Renaming((0..count as u32).map(NodeId).collect())];
    let mut seen = vec![false; count];
    for group in groups {
        for node in group {
            assert!(node.index() < count, "the group {group:?} has a node that the cluster has not");
            assert!(!seen[node.index()], "{node:?} is in two groups: give each node one at most");
            seen[node.index()] = true;
        }
        for so_far in std::mem::take(&mut all) {
            for places in permutations(group) {
                let mut renaming = so_far.clone();
                group.iter().zip(places).for_each(|(node, place)| renaming.0[node.index()] = place);
                all.push(renaming);
            }
        }
        let count = all.len();
        assert!(count <= MOST, "{count} permutations, expected {MOST} at most: declare smaller groups");
    }
    all
}

/// All orders of `items`, their own first.
fn permutations(items: &[NodeId]) -> Vec<Vec<NodeId>> {
    if items.is_empty() {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for (place, first) in items.iter().enumerate() {
        let rest = [&items[..place], &items[place + 1..]].concat();
        all.extend(permutations(&rest).into_iter().map(|rest| [&[*first], &rest[..]].concat()));
    }
    all
}

/// How the parts of a state are renamed. It is separate so that a question without symmetry requires nothing of its types.
#[derive(Clone, Copy)]
pub(super) struct Renamer {
    pub process: fn(&Value, &Renaming) -> Value,
    pub message: fn(&Value, &Renaming) -> Value,
    pub timer: fn(&Value, &Renaming) -> Value,
    pub monitor: fn(&Value, &Renaming) -> Value,
}

/// A value of the type `T` under other names.
pub(super) fn renamed<T: Rename + Clone + Eq + Hash + Send + Sync + 'static>(
    value: &Value,
    renaming: &Renaming,
) -> Value {
    let mut value = value.get::<T>().clone();
    value.rename(renaming);
    Value::new(value)
}

impl Renamer {
    pub fn node(&self, node: &NodeState, renaming: &Renaming) -> NodeState {
        let process = node.process.as_ref().map(|process| (self.process)(process, renaming));
        let alarms = node.alarms.iter().map(|timer| (self.timer)(timer, renaming)).collect();
        let mut node = NodeState { process, disk: node.disk.clone(), alarms };
        node.sort_alarms();
        node
    }

    pub fn envelope(&self, envelope: &Envelope, renaming: &Renaming) -> Envelope {
        let message = (self.message)(&envelope.message, renaming);
        Envelope { from: renaming.of(envelope.from), to: renaming.of(envelope.to), message }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_permuted_each_within_itself() {
        let of_two = renamings(6, &[vec![NodeId(1), NodeId(2), NodeId(4)], vec![NodeId(0), NodeId(5)]]);
        assert_eq!(of_two.len(), 12);
        let mut all: Vec<Vec<u32>> =
            of_two.iter().map(|renaming| (0..6).map(|node| renaming.of(NodeId(node)).0).collect()).collect();
        assert_eq!(all[0], [0, 1, 2, 3, 4, 5]);
        all.sort();
        all.dedup();
        assert_eq!(all.len(), 12);
        for names in all {
            assert_eq!(names[3], 3);
            assert!([0, 5].contains(&names[0]) && [1, 2, 4].contains(&names[2]), "{names:?}");
        }
        assert_eq!(renamings(3, &[]).len(), 1);
    }

    #[test]
    #[should_panic(expected = "is in two groups")]
    fn a_node_in_two_groups_is_refused() {
        renamings(3, &[vec![NodeId(1)], vec![NodeId(1), NodeId(2)]]);
    }

    #[test]
    fn sets_and_maps_are_in_order_again() {
        let swap = &renamings(3, &[vec![NodeId(0), NodeId(2)]])[1];
        let mut votes =
            (BTreeSet::from([NodeId(0), NodeId(1)]), BTreeMap::from([(NodeId(2), vec![NodeId(0)])]));
        votes.rename(swap);
        assert_eq!(votes.0.into_iter().collect::<Vec<_>>(), [NodeId(1), NodeId(2)]);
        assert_eq!(votes.1.into_iter().collect::<Vec<_>>(), [(NodeId(0), vec![NodeId(2)])]);
    }
}
