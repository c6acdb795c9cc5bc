//! A protocol in which two nodes greet each other. Any of its functions can be made a `todo!`.

use crate::task;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use simnet::lab::{Bounds, Outputs, Progress, Setup};
use simnet::test_kit::TIMEOUT;
use simnet::{
    Cluster, Context, Coverage, Monitor, MonitorEvent, NodeId, Nodes, Observe, Process, Random, Swarm, Time,
    Violation,
};
use std::fmt;
use std::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Hello;

impl simnet::Message for Hello {
    fn name(&self) -> &'static str {
        "Hello"
    }
}

/// Sends a message to the other of two nodes, and outputs the message that it receives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Greeter;

impl Process for Greeter {
    type Message = Hello;
    type Timer = ();
    type Output = Hello;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        task("start");
        ctx.send(NodeId(1 - ctx.me().0), Hello);
    }

    fn receive(&mut self, _: NodeId, hello: Hello, ctx: &mut Context<'_, Self>) {
        task("receive");
        ctx.output(hello);
    }

    fn alarm(&mut self, (): (), _: &mut Context<'_, Self>) {}
}

impl Observe for Greeter {
    type View = ();

    fn view(&self) {}
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct NoRules;

impl Monitor<Greeter> for NoRules {
    fn check(
        &mut self,
        _: Time,
        _: &MonitorEvent<'_, Greeter>,
        _: &dyn Nodes<Greeter>,
        _: &mut Coverage,
    ) -> Result<(), Violation> {
        Ok(())
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Roles {}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("two nodes")
    }
}

impl Setup for Roles {
    type Node = Greeter;
    type Rules = NoRules;
    const PROTOCOL: &'static str = "hello";
    const STORM_TEST: &'static str = "part_b_greets";
    const GOAL: &'static str = "each node receives a message";

    fn check(&self) -> Result<(), String> {
        Ok(())
    }

    fn cluster(&self) -> Cluster<Greeter> {
        let mut cluster = Cluster::new();
        for name in ["n1", "n2"] {
            cluster.node(name, || {
                task("new");
                Greeter
            });
        }
        cluster
    }

    fn rules(&self) -> NoRules {
        NoRules
    }

    fn draw(_: &mut Random) -> Self {
        Roles {}
    }

    fn swarm(&self) -> Swarm {
        Swarm::default()
    }

    fn liveness_timeout(&self) -> Duration {
        TIMEOUT
    }

    fn is_done(&self, progress: &Progress<'_, Greeter>) -> bool {
        progress.outputs().len() >= 2
    }

    fn outcome<'a>(
        &self,
        _: &Outputs<Self>,
        _: &dyn Fn(NodeId) -> Option<&'a Greeter>,
    ) -> Map<String, Value> {
        Map::new()
    }

    fn small() -> Self {
        Roles {}
    }

    fn bounds(&self) -> Bounds {
        Bounds::default()
    }
}
