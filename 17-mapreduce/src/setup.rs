//! The [`Setup`]: how runs are generated, which faults they inject, and when they are complete. Provided
//! code.

use crate::job::{COORDINATOR, STORE, Task};
use crate::node::{Node, Output};
use crate::roles::{Program, Roles};
use crate::rules::{Invariants, PROGRESS};
use serde_json::{Map, Value, json};
use simnet::delay::Micros;
use simnet::lab::{Bounds, Outputs, Progress, Setup, facts};
use simnet::trace::Name;
use simnet::{Cluster, NodeId, Random, Sim, Swarm};
use std::time::Duration;

/// The time within which the job must end once the faults have stopped.
const DEADLINE: Duration = Duration::from_secs(30);

/// The default number of states after which the model checker stops.
const MAX_CHECKED_STATES: usize = 1_000_000;

impl Setup for Roles {
    type Node = Node;
    type Rules = Invariants;

    const PROTOCOL: &'static str = "mapreduce";
    const STORM_TEST: &'static str = "part_e_correct_and_live_in_any_storm";
    const GOAL: &'static str = PROGRESS;
    const ROUND_TRIP: Duration = Duration::from_millis(40);

    fn timers(&mut self) -> Vec<(&'static str, &mut Micros)> {
        vec![("tick", &mut self.tick), ("timeout", &mut self.timeout)]
    }

    fn check(&self) -> Result<(), String> {
        self.validate()
    }

    fn cluster(&self) -> Cluster<Node> {
        self.build_cluster()
    }

    fn sized(self, count: &dyn Fn(&str) -> u32) -> Self {
        Roles { workers: count("w"), ..self }
    }

    fn rules(&self) -> Invariants {
        Invariants::new(self)
    }

    /// Generates a job with short tasks and timeouts, so that much of it runs during the faults.
    fn draw(random: &mut Random) -> Self {
        Roles {
            application: *random.pick(&[Program::WordCount, Program::WordCount, Program::InvertedIndex]),
            workers: random.between(2..6) as u32,
            maps: random.between(1..7) as usize,
            reduces: random.between(1..6) as usize,
            words: 12,
            vocabulary: 12,
            replicas: random.between(0..3) as usize,
            map_time: Micros(*random.pick(&[5_000, 20_000, 40_000])),
            reduce_time: Micros(*random.pick(&[5_000, 20_000, 40_000])),
            stragglers: random.between(0..2) as u32,
            slowdown: *random.pick(&[2, 4, 10]),
            timeout: Micros(*random.pick(&[75_000, 150_000])),
            ..Roles::default()
        }
    }

    fn swarm(&self) -> Swarm {
        let names: Vec<Name> = self.cluster().names().cloned().collect();
        let workers: Vec<Name> =
            self.worker_ids().iter().map(|worker| names[worker.index()].clone()).collect();
        Swarm {
            crashing: workers.clone(),
            forgetful: workers,
            messages: ["Split", "Append", "Length", "Rename", "Renamed"].map(Name::from).into(),
            ..Swarm::default()
        }
    }

    /// Keeps the store, the coordinator and at least one worker. The other workers never return.
    fn core(&self, _usable: &[NodeId], random: &mut Random) -> Vec<NodeId> {
        let mut core = self.worker_ids();
        random.shuffle(&mut core);
        core.truncate(random.between(1..u64::from(self.workers) + 1) as usize);
        core.extend([STORE, COORDINATOR]);
        core
    }

    /// Continues after the end of the job, because a late execution must not damage the output.
    fn recover(&self, sim: &mut Sim<Node>, done: &mut dyn FnMut(&Sim<Node>) -> bool) {
        if sim.must_reach(PROGRESS, DEADLINE, done) {
            sim.run_for(self.timeout.into());
        }
    }

    fn liveness_timeout(&self) -> Duration {
        DEADLINE
    }

    fn is_done(&self, progress: &Progress<'_, Node>) -> bool {
        *progress.fold(|is_done: &mut bool, timed| *is_done |= Self::is_answer(&timed.output))
    }

    fn outcome<'a>(
        &self,
        outputs: &Outputs<Self>,
        _process: &dyn Fn(NodeId) -> Option<&'a Node>,
    ) -> Map<String, Value> {
        summary(outputs)
    }

    fn clients(&self) -> Vec<NodeId> {
        vec![COORDINATOR]
    }

    fn is_answer(output: &Output) -> bool {
        matches!(output, Output::Finished { .. })
    }

    /// Generates a small job whose splits are all local, and whose output files have several blocks.
    fn draw_for_search(random: &mut Random) -> Self {
        Roles {
            workers: random.between(2..4) as u32,
            maps: 2,
            reduces: 2,
            words: 8,
            vocabulary: 5,
            replicas: 3,
            map_time: Micros(5_000),
            reduce_time: Micros(5_000),
            timeout: Micros(*random.pick(&[75_000, 150_000])),
            block_bytes: 1,
            ..Roles::default()
        }
    }

    fn small() -> Self {
        Roles { workers: 1, maps: 1, reduces: 1, words: 4, vocabulary: 2, block_bytes: 1, ..Roles::default() }
    }

    fn bounds(&self) -> Bounds {
        Bounds { may_crash: self.worker_ids(), max_states: Some(MAX_CHECKED_STATES), ..Bounds::default() }
    }
}

/// Returns the rows of a run's result table.
fn summary(outputs: &Outputs<Roles>) -> Map<String, Value> {
    let mut job_time_us = None;
    let mut counter = None;
    let mut maps = 0;
    let mut local_maps = 0;
    let mut reduces = 0;
    for timed in outputs {
        match timed.output {
            Output::Started { task: Task::Map(_), is_local } => {
                maps += 1;
                local_maps += u64::from(is_local);
            }
            Output::Started { task: Task::Reduce(_), .. } => reduces += 1,
            Output::Finished { words } => {
                job_time_us = Some(timed.at.as_micros());
                counter = Some(words);
            }
            _ => {}
        }
    }
    facts([
        ("job_time_us", json!(job_time_us)),
        ("words", json!(counter)),
        ("map_executions", json!(maps)),
        ("local_map_executions", json!(local_maps)),
        ("reduce_executions", json!(reduces)),
    ])
}
