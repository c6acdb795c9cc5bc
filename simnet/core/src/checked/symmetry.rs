//! Symmetry reduction: permutations of interchangeable nodes, and their application to states.

use super::protocol::Value;
use super::reaction::{Envelope, NodeState};
use crate::node::NodeId;
use crate::node::time::Time;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::Hash;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A permutation of the nodes of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Renaming(Vec<NodeId>);

impl Renaming {
    /// Returns the ID that this permutation maps `node` to.
    pub fn of(&self, node: NodeId) -> NodeId {
        self.0.get(node.index()).copied().unwrap_or(node)
    }

    /// Iterates over the pairs of old and new ID that differ.
    pub(super) fn changed(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let all = self.0.iter().enumerate().map(|(index, to)| (NodeId(index as u32), *to));
        all.filter(|(from, to)| from != to)
    }
}

/// A value whose node IDs can be permuted, as [`Question::with_symmetry`](super::Question::with_symmetry)
/// requires.
///
/// The derive macro renames every field of a struct or enum:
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
///     /// An `Arc<[NodeId]>` is treated as a constant set of members, so renaming leaves it unchanged.
///     voters: Arc<[NodeId]>,
/// }
///
/// #[derive(Rename)]
/// enum Ballot { Vote { of: NodeId }, Blank, Count(Count) }
/// ```
pub trait Rename {
    /// Replaces every node ID in this value with its image under `renaming`.
    fn rename(&mut self, renaming: &Renaming);
}

impl Rename for NodeId {
    fn rename(&mut self, renaming: &Renaming) {
        *self = renaming.of(*self);
    }
}

macro_rules! impl_rename_as_no_op {
    ($($plain:ty),*) => {
        $(impl Rename for $plain {
            fn rename(&mut self, _renaming: &Renaming) {}
        })*
    };
}
impl_rename_as_no_op!(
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
        for value in self.iter_mut() {
            value.rename(renaming);
        }
    }
}

impl<T: Rename> Rename for Box<T> {
    fn rename(&mut self, renaming: &Renaming) {
        (**self).rename(renaming);
    }
}

impl<T: Rename> Rename for Vec<T> {
    fn rename(&mut self, renaming: &Renaming) {
        for value in self.iter_mut() {
            value.rename(renaming);
        }
    }
}

impl<T: Rename> Rename for VecDeque<T> {
    fn rename(&mut self, renaming: &Renaming) {
        for value in self.iter_mut() {
            value.rename(renaming);
        }
    }
}

impl<T: Rename + Ord> Rename for BTreeSet<T> {
    fn rename(&mut self, renaming: &Renaming) {
        // Insert one by one, because `collect` would instantiate a sort for every `T` and slow down
        // compilation.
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
            #[allow(non_snake_case, reason = "each type parameter's name is reused for its value")]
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

/// Implements [`Rename`](crate::checked::Rename) field by field. Omitting a field is a compile error.
///
/// Fields listed under `as_it_is` are left unchanged. Use it for fields that contain no node ID, and for
/// lists of nodes that represent a set of interchangeable members.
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
        $($variant:ident $({ $($field:ident),* $(,)? })? $(( $($element:ident),* $(,)? ))?),* $(,)?
    }) => {
        impl $crate::checked::Rename for $name {
            fn rename(&mut self, renaming: &$crate::checked::Renaming) {
                match self {
                    $($name::$variant $({ $($field,)* })? $(( $($element,)* ))? => {
                        $($($crate::checked::Rename::rename($field, renaming);)*)?
                        $($($crate::checked::Rename::rename($element, renaming);)*)?
                    })*
                }
                let _ = renaming;
            }
        }
    };
}

/// Every state is hashed under every permutation, so more than 6! permutations would cost more than they
/// save.
const MAX_PERMUTATIONS: usize = 720;

/// Returns the permutations of `count` nodes that keep each node within its group. Nodes in no group are
/// fixed. The first permutation is the identity.
///
/// # Panics
/// Panics if a node is in two groups or is not in the cluster, or if there are more than 720 permutations.
pub(super) fn renamings(count: usize, groups: &[Vec<NodeId>]) -> Vec<Renaming> {
    let mut all = vec![Renaming((0..count as u32).map(NodeId).collect())];
    let mut seen = vec![false; count];
    for group in groups {
        for node in group {
            assert!(
                node.index() < count,
                "symmetry group {group:?} contains {node:?}, which is not in the cluster"
            );
            assert!(!seen[node.index()], "{node:?} is in two groups; symmetry groups must be disjoint");
            seen[node.index()] = true;
        }
        for so_far in std::mem::take(&mut all) {
            for permuted in permutations(group) {
                let mut renaming = so_far.clone();
                for (node, image) in group.iter().zip(permuted) {
                    renaming.0[node.index()] = image;
                }
                all.push(renaming);
            }
        }
        let count = all.len();
        assert!(
            count <= MAX_PERMUTATIONS,
            "the groups allow {count} permutations, but the limit is {MAX_PERMUTATIONS}; declare smaller groups"
        );
    }
    all
}

/// Returns all permutations of `items`, starting with the identity.
fn permutations(items: &[NodeId]) -> Vec<Vec<NodeId>> {
    if items.is_empty() {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for (index, first) in items.iter().enumerate() {
        let rest = [&items[..index], &items[index + 1..]].concat();
        all.extend(permutations(&rest).into_iter().map(|rest| [&[*first], &rest[..]].concat()));
    }
    all
}

/// The functions that permute the node IDs in each part of a state. They are not part of the `Protocol`
/// trait, so that a protocol needs to implement [`Rename`] only if it uses symmetry reduction.
#[derive(Clone, Copy)]
pub(super) struct Renamer {
    pub process: fn(&Value, &Renaming) -> Value,
    pub message: fn(&Value, &Renaming) -> Value,
    pub timer: fn(&Value, &Renaming) -> Value,
    pub monitor: fn(&Value, &Renaming) -> Value,
}

/// Returns a renamed copy of `value`, which must hold a `T`.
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
        let timers = node.timers.iter().map(|timer| (self.timer)(timer, renaming)).collect();
        let mut node = NodeState { process, disk: node.disk.clone(), timers };
        node.sort_timers();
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
    fn nodes_are_permuted_only_within_their_group() {
        let two_groups = renamings(6, &[vec![NodeId(1), NodeId(2), NodeId(4)], vec![NodeId(0), NodeId(5)]]);
        assert_eq!(two_groups.len(), 12);
        let mut all: Vec<Vec<u32>> = two_groups
            .iter()
            .map(|renaming| (0..6).map(|node| renaming.of(NodeId(node)).0).collect())
            .collect();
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
    fn a_node_in_two_groups_panics() {
        renamings(3, &[vec![NodeId(1)], vec![NodeId(1), NodeId(2)]]);
    }

    #[test]
    fn sets_and_maps_are_sorted_after_renaming() {
        let swap = &renamings(3, &[vec![NodeId(0), NodeId(2)]])[1];
        let mut votes =
            (BTreeSet::from([NodeId(0), NodeId(1)]), BTreeMap::from([(NodeId(2), vec![NodeId(0)])]));
        votes.rename(swap);
        assert_eq!(votes.0.into_iter().collect::<Vec<_>>(), [NodeId(1), NodeId(2)]);
        assert_eq!(votes.1.into_iter().collect::<Vec<_>>(), [(NodeId(0), vec![NodeId(2)])]);
    }
}
