//! The tasks of the simulated clients and of the operator. Provided code.

use super::Roles;
use crate::client::Task;
use crate::message::Change;
use crate::node::{Node, Output};
use crate::store::{Command, Expected, Op, Store};
use simnet::lab::Progress;
use simnet::random::Purpose;
use simnet::{NodeId, Random, RandomSource};

impl Roles {
    /// Returns the number of tasks per client.
    pub(super) fn tasks(&self) -> u32 {
        // A tour has, for each member, one leadership transfer and one read of each key.
        let tour = if self.tour { self.members * (1 + self.keys) } else { 0 };
        self.requests + tour
    }

    /// Returns whether `client` has a reply to each of its tasks, or has crashed.
    pub(super) fn is_client_done(&self, client: NodeId, progress: &Progress<'_, Node<Store>>) -> bool {
        if progress.has_crashed(client) {
            return true;
        }
        let is_operator = client.0 == self.members + self.spares + self.clients;
        let tasks = if is_operator { self.changes } else { self.tasks() };
        progress.count_since_start(client, |output| matches!(output, Output::Answered(_))) >= tasks as usize
    }

    /// Generates the workload of the client with this number. Written values are unique, so that each read
    /// identifies the write that it observed.
    pub(super) fn requests_of(&self, client: u32) -> Vec<Task<Store>> {
        let mut random = Random::new(self.work ^ u64::from(client) << 32, Purpose::Workload);
        let mut written: Vec<Option<String>> = vec![None; self.keys as usize];
        let mut tasks = Vec::new();
        for number in 1..=self.requests {
            let key_index = random.below(self.keys.into()) as usize;
            let key = format!("k{}", key_index + 1);
            let label = format!("c{client}.{number}");
            let padding = (self.value as usize).saturating_sub(label.len());
            let value = label + &".".repeat(padding);
            let op = match random.below(5) {
                0 | 1 => Op::Get { key },
                2 | 3 => {
                    written[key_index] = Some(value.clone());
                    Op::Put { key, value, lease: None }
                }
                _ => {
                    let expected = match written[key_index].replace(value.clone()) {
                        Some(previous) => Expected::Value(previous),
                        None => Expected::Absent,
                    };
                    Op::Cas { key, expected, value, lease: None }
                }
            };
            tasks.push(Task::Do(Command::new(op)));
        }

        if self.tour {
            for member in 0..self.members {
                tasks.push(Task::Lead(NodeId(member)));
                for key in 1..=self.keys {
                    tasks.push(Task::Do(Command::new(Op::Get { key: format!("k{key}") })));
                }
            }
        }
        tasks
    }

    /// Generates the operator's workload: random additions, promotions, removals and leadership transfers.
    pub(super) fn changes(&self) -> Vec<Task<Store>> {
        let mut random = Random::new(self.work, Purpose::Swarm);
        let mut tasks = Vec::new();
        while tasks.len() < self.changes as usize {
            let node = NodeId(random.below((self.members + self.spares).into()) as u32);
            match random.below(4) {
                0 => tasks.push(Task::Transfer(node)),
                1 => tasks.push(Task::Change(Change::Remove(node))),
                _ => {
                    tasks.push(Task::Change(Change::Learn(node)));
                    tasks.push(Task::Change(Change::Promote(node)));
                }
            }
        }
        tasks.truncate(self.changes as usize);
        tasks
    }
}
