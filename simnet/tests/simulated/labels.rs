//! Labels: what diagrams, pages, trace files and scenarios make of them.

use serde::{Deserialize, Serialize};
use simnet::diagram::{Options, excerpt, render};
use simnet::page::{self, Explained};
use simnet::scenario::{End, Played};
use simnet::trace::{Kind, Trace};
use simnet::{
    Cluster, Context, Coverage, Message, Monitor, MonitorEvent, Names, NodeId, Nodes, Observe, Process,
    Scenario, Time, Violation,
};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Create {
    xid: u32,
    path: String,
}

impl Message for Create {
    fn name(&self) -> &'static str {
        "create"
    }

    fn label(&self, names: &Names) -> Option<String> {
        assert_ne!(self.path, "/undecodable");
        Some(format!("{} for {}", self.path, names.of(NodeId(0))))
    }
}

/// Sends a `Create` for each of its paths to node 1, which outputs their `xid`s and returns them.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Node(&'static [&'static str]);

impl Process for Node {
    type Message = Create;
    type Timer = ();
    type Output = u32;

    fn start(&mut self, ctx: &mut Context<'_, Self>) {
        for (xid, path) in (700..).zip(self.0) {
            ctx.send(NodeId(1), Create { xid, path: path.to_string() });
        }
    }

    fn receive(&mut self, from: NodeId, message: Create, ctx: &mut Context<'_, Self>) {
        if self.0.is_empty() {
            ctx.output(message.xid);
            ctx.send(from, message);
        }
    }

    fn output_label(xid: &u32, _names: &Names) -> Option<String> {
        Some(format!("Created {xid}"))
    }
}

impl Observe for Node {
    type View = ();

    fn view(&self) {}

    fn recorded_state(&self) -> serde_json::Value {
        panic!("this state needs an unsolved task")
    }
}

struct NoInvariant;

impl Monitor<Node> for NoInvariant {
    fn check(
        &mut self,
        _: Time,
        _: &MonitorEvent<'_, Node>,
        _: &dyn Nodes<Node>,
        _: &mut Coverage,
    ) -> Result<(), Violation> {
        Ok(())
    }
}

fn play(paths: &'static [&'static str], steps: &str) -> Played<Node> {
    let mut cluster = Cluster::new();
    cluster.node("c", move || Node(paths));
    cluster.node("s", || Node(&[]));
    Scenario::read(&format!("nodes c s\n{steps}")).unwrap().run(&cluster, NoInvariant)
}

fn recorded(paths: &'static [&'static str], steps: &str) -> Trace {
    let played = play(paths, steps);
    assert_eq!(played.end(), &End::Held);
    played.sim().trace("demo").unwrap()
}

#[test]
fn diagram_shows_labels_and_page_keeps_fields() {
    let labeled = recorded(&["/a"], "deliver c→s create");

    let diagram = render(&labeled.for_diagram(), &Options::default());
    let page = page::run_json(&Explained::of(&labeled));

    assert!(diagram.contains("─create /a for c─") && diagram.contains("output Created 700"), "{diagram}");
    assert!(!diagram.contains("xid"), "{diagram}");
    assert!(page.contains(r#""summary":"/a for c""#) && page.contains("xid=700"), "{page}");
}

#[test]
fn file_keeps_labels_and_bodies() {
    let labeled = recorded(&["/a"], "deliver c→s create");
    let mut file = Vec::new();

    labeled.write(&mut file).unwrap();

    let trace = Trace::read(&file[..]).unwrap();
    assert_eq!(trace, labeled);
    let send = trace.events.iter().find(|event| event.kind == Kind::Send).unwrap();
    assert_eq!(send.body, Some(serde_json::json!({"xid": 700, "path": "/a"})));
    assert_eq!(send.why, None);
}

#[test]
fn panicking_label_or_state_leaves_the_run_intact() {
    let played = play(&["/undecodable"], "deliver c→s create");

    assert_eq!(played.end(), &End::Held);
    assert!(played.diagram().contains("path=/undecodable"), "{}", played.diagram());
}

#[test]
fn step_selects_by_label_or_by_fields() {
    for (pattern, xid) in [
        ("create /b for c", 701),
        ("create /b", 701),
        ("create xid=701", 701),
        ("@1 create /a", 702),
        ("create /c#· d for c", 703),
    ] {
        let played = play(&["/a", "/b", "/a", "/c# d"], &format!("deliver c→s {pattern}"));

        assert_eq!(played.end(), &End::Held, "{pattern}");
        assert_eq!(played.sim().outputs()[0].output, xid, "{pattern}");
    }
}

#[test]
fn copied_step_never_passes_silently() {
    for (step, reason) in [
        ("absent c→s create /b for c", "a matching message is in flight"),
        ("absent c→s create /b …", "a diagram has cut or added `…`"),
        ("absent c→s crea…", "a diagram has cut or added `crea…`"),
        ("absent c→s create duplicated /b for c", "a diagram has cut or added `duplicated`"),
        ("absent c→s create /b for c → s", "a diagram has cut or added `→`"),
        ("deliver c→s create /a for c", "two messages match"),
    ] {
        let played = play(&["/a", "/b", "/a"], step);

        let End::Deviated(deviation) = played.end() else { panic!("`{step}` has passed") };
        assert!(deviation.why.contains(reason), "{step}: {deviation}");
    }
    assert_eq!(play(&["/a"], "absent c→s create /b for c").end(), &End::Held);
}

#[test]
fn excerpt_keeps_the_fields_of_an_undelivered_message() {
    let labeled =
        recorded(&["/a", "/b"], "deliver c→s create /a\ndeliver c→s create /b\ndeliver s→c create /b");

    let text = excerpt(&labeled.for_diagram(), &Options { max_lines: Some(6), ..Options::default() });

    assert!(text.contains("⇒ ● Created 700 create /a for c\n"), "{text}");
    assert!(text.contains("⇒ ● Created 701 create\n"), "{text}");
}
