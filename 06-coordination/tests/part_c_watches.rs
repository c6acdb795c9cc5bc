//! Part C: watches.

mod service;

use coordination::Message;
use coordination::message::Handshake;
use coordination::path;
use coordination::request::{Event, EventType, Request, SavedWatches, WatchKind, WatchMode};
use coordination::watches::Watches;
use coordination::znode::{Nodes, Znode};
use service::{Service, answer, children, delete, event, events, exists, get, plain, set};
use simnet::rule::{expect, expect_ok};
use simnet::solo::Sent;
use std::collections::BTreeSet;

/// Starts a server with the znodes /a and /a/b, and a session on each of the connections 1 and 2. Most tests
/// write on connection 1 and watch on connection 2.
fn service() -> Service {
    let mut service = Service::start();
    service.session(1);
    service.session(2);
    let _ = service.write(1, plain("/a"));
    let _ = service.write(1, plain("/a/b"));
    service
}

fn describe(connection: u64, event: &Event) -> String {
    format!("{:?} {} to connection {connection}", event.became, event.path)
}

/// Describes the watch events among the messages that the server sent, in order.
fn notified(sent: &[Sent<Message>]) -> Vec<String> {
    events(sent).iter().map(|(connection, event)| describe(*connection, event)).collect()
}

/// Describes the events that the watcher on connection 2 is expected to receive.
fn to_watcher(events: &[(EventType, &str)]) -> Vec<String> {
    events.iter().map(|(became, path)| describe(2, &event(*became, path))).collect()
}

#[test]
fn part_c_watch_fires_once() {
    let mut service = service();
    let _ = service.ask(2, get("/a", true));
    let _ = service.ask(2, exists("/a", true));
    expect(
        "two data watches on one znode produce one event",
        to_watcher(&[(EventType::DataChanged, "/a")]),
        notified(&service.write(1, set("/a", "1", -1))),
    );
    expect(
        "a one-shot watch does not fire a second time",
        vec![],
        notified(&service.write(1, set("/a", "2", -1))),
    );
}

#[test]
fn part_c_exists_watch_fires_when_the_znode_is_created() {
    let mut service = service();
    let _ = service.ask(2, exists("/new", true));
    expect(
        "a watch on a missing znode fires when the znode is created",
        to_watcher(&[(EventType::Created, "/new")]),
        notified(&service.write(1, plain("/new"))),
    );
}

#[test]
fn part_c_child_watch_fires_only_when_the_child_list_changes() {
    let mut service = service();
    let _ = service.ask(2, children("/a", true));
    expect(
        "setting a child's data does not fire the parent's child watch",
        vec![],
        notified(&service.write(1, set("/a/b", "1", -1))),
    );
    expect(
        "creating a grandchild does not fire a child watch",
        vec![],
        notified(&service.write(1, plain("/a/b/c"))),
    );
    expect(
        "creating a child fires the parent's child watch",
        to_watcher(&[(EventType::ChildrenChanged, "/a")]),
        notified(&service.write(1, plain("/a/d"))),
    );
}

#[test]
fn part_c_delete_fires_the_znodes_watch_before_the_parents() {
    let mut service = service();
    for request in [get("/a/b", true), children("/a/b", true), children("/a", true)] {
        let _ = service.ask(2, request);
    }
    expect(
        "a delete sends one event for the znode, and then one for its parent",
        to_watcher(&[(EventType::Deleted, "/a/b"), (EventType::ChildrenChanged, "/a")]),
        notified(&service.write(1, delete("/a/b", -1))),
    );
    for path in ["/a/b", "/a/b/c"] {
        let later = notified(&service.write(1, plain(path)));
        expect(
            "a delete removes all one-shot watches on the znode, so recreating it fires none",
            vec![],
            later,
        );
    }
}

/// A client changes a znode that it watches itself. Both happen on connection 1, because the order of an
/// event and a reply matters only within one connection.
#[test]
fn part_c_watch_event_precedes_replies_that_reveal_the_change() {
    let mut service = service();
    let _ = service.ask(1, get("/a", true));

    let sent = service.write(1, set("/a", "1", -1));

    let kinds: Vec<&str> = sent.iter().map(|sent| simnet::Message::name(&sent.message)).collect();
    expect("a watch event is sent before the reply that reveals the change", vec!["Notify", "Answer"], kinds);
}

type Watch = (WatchKind, &'static str);

/// Returns the event that one watch produces for a change to `changed`. It has none unless it covers the change.
fn table((kind, watched): Watch, became: EventType, changed: &str) -> Option<Event> {
    let is_on_znode = watched == changed;
    let is_on_parent = !is_on_znode && watched == path::parent(changed);
    match kind {
        WatchKind::Data | WatchKind::Persistent if is_on_znode => Some(event(became, changed)),
        WatchKind::Children if is_on_znode && became == EventType::Deleted => Some(event(became, changed)),
        WatchKind::Recursive if path::is_within(changed, watched) => Some(event(became, changed)),
        WatchKind::Children | WatchKind::Persistent if is_on_parent && became != EventType::DataChanged => {
            Some(event(EventType::ChildrenChanged, watched))
        }
        _ => None,
    }
}

/// Changes the znode `changed` while connection i has the watches `connections[i]`, and compares the events and the
/// remaining watches with `table`.
fn expect_table(connections: &[&[Watch]], became: EventType, changed: &str) {
    let mut watches = Watches::default();
    for (connection, own) in connections.iter().enumerate() {
        for (kind, path) in *own {
            match kind {
                WatchKind::Data => watches.watch_data(connection, path),
                WatchKind::Children => watches.watch_children(connection, path),
                WatchKind::Persistent => watches.watch_always(connection, path, WatchMode::Persistent),
                _ => watches.watch_always(connection, path, WatchMode::Recursive),
            }
        }
    }
    let fired = watches.fire(&event(became, changed));
    for (connection, own) in connections.iter().enumerate() {
        let mut expected: Vec<Event> =
            own.iter().filter_map(|watch| table(*watch, became, changed)).collect();
        // `ChildrenChanged` sorts last.
        expected.sort();
        expected.dedup();
        let got = fired.iter().filter(|(to, _)| *to == connection).map(|(_, event)| event.clone());
        let rule = format!(
            "after {became:?} of {changed}, a connection with the watches {own:?} gets each event that they cover, once"
        );
        expect(rule, expected, got.collect());
        for &(kind, path) in *own {
            let is_one_shot = matches!(kind, WatchKind::Data | WatchKind::Children);
            let is_consumed = is_one_shot && table((kind, path), became, changed).is_some();
            let describe = |is_set| {
                format!("the {kind:?} watch on {path} is {}", if is_set { "set" } else { "removed" })
            };
            let rule = format!("{became:?} of {changed} removes exactly the one-shot watches that it fires");
            expect(rule, describe(!is_consumed), describe(watches.has(connection, path, kind)));
        }
    }
}

#[test]
fn part_c_persistent_watches_remain_after_firing() {
    let mut service = service();
    for (path, mode) in [("/a", WatchMode::Persistent), ("/", WatchMode::Recursive)] {
        let _ = service.ask(2, Request::AddWatch { path: path.to_string(), mode });
    }
    for round in 0..2 {
        let sent = service.write(1, set("/a", "1", -1));
        expect(
            format!("round {round}: a persistent and a recursive watch that both match produce one event"),
            to_watcher(&[(EventType::DataChanged, "/a")]),
            notified(&sent),
        );
    }
    expect(
        "a create fires recursive watches on its ancestors, and then persistent watches on its parent",
        to_watcher(&[(EventType::Created, "/a/d"), (EventType::ChildrenChanged, "/a")]),
        notified(&service.write(1, plain("/a/d"))),
    );
    expect(
        "a change to the root fires a recursive watch on the root once",
        to_watcher(&[(EventType::DataChanged, "/")]),
        notified(&service.write(1, set("/", "1", -1))),
    );

    // Try every pair of watches, both on separate connections and on one.
    let kinds = [WatchKind::Data, WatchKind::Children, WatchKind::Persistent, WatchKind::Recursive];
    let all = ["/", "/a", "/a/b", "/a/b/c"].map(|path| kinds.map(|kind| (kind, path))).concat();
    for (index, &one) in all.iter().enumerate() {
        for &other in &all[index..] {
            for became in [EventType::Created, EventType::Deleted, EventType::DataChanged] {
                expect_table(&[&[one], &[other], &[one, other]], became, "/a/b");
            }
        }
    }

    // Change the root, its child, a deep descendant, and znodes whose names only begin like a watched one.
    for &watch in &all {
        expect_table(&[&[watch], &[watch]], EventType::DataChanged, "/");
        for changed in ["/a", "/a/b/c/d/e", "/ab", "/a/bc"] {
            for became in [EventType::Created, EventType::Deleted, EventType::DataChanged] {
                expect_table(&[&[watch], &[watch]], became, changed);
            }
        }
    }
}

/// A watcher loses its connection, and misses five changes. On a new connection, it sends `SetWatches` with
/// its watches and `seen`, the last zxid that it saw.
#[test]
fn part_c_reconnected_client_receives_missed_watch_events() {
    let mut service = service();
    for path in ["/gone", "/left", "/same"] {
        let _ = service.write(1, plain(path));
    }
    let seen = service.server().tree().zxid();
    let _ = service.ask(2, get("/a", true));

    // The watcher disconnects, and misses the following changes.
    let _ = service.solo.receive(service::CLIENT, Message::Gone { connection: 2 });
    for operation in
        [set("/a", "1", -1), plain("/new"), delete("/gone", -1), delete("/left", -1), plain("/a/e")]
    {
        let lost = notified(&service.write(1, operation));
        expect("watches are removed when their connection closes", vec![], lost);
    }

    // The watcher returns on connection 3. The server keeps no watches of a closed connection, and relies on
    // the client's lists. So the test can use a new session, and list watches that it never set.
    service.open(3, Handshake { seen, timeout_ms: 4_000, ..Handshake::default() });
    let owned = |paths: &[&str]| paths.iter().map(|path| path.to_string()).collect();
    let saved = SavedWatches {
        seen,
        // /a was updated, /gone was deleted, and /same is unchanged.
        data: owned(&["/a", "/gone", "/same"]),
        // /new was created, and /never still does not exist.
        missing: owned(&["/new", "/never"]),
        // /a got the child /a/e, /left was deleted, and /same is unchanged.
        children: owned(&["/a", "/left", "/same"]),
        ..SavedWatches::default()
    };
    let sent = service.ask(3, Request::SetWatches(saved));

    let mut missed: Vec<Event> = events(&sent).into_iter().map(|(_, event)| event).collect();
    missed.sort();
    expect(
        "a client that reconnects immediately receives the events that it missed",
        vec![
            event(EventType::Created, "/new"),
            event(EventType::Deleted, "/gone"),
            event(EventType::Deleted, "/left"),
            event(EventType::DataChanged, "/a"),
            event(EventType::ChildrenChanged, "/a"),
        ],
        missed,
    );
    expect_ok("setWatches succeeds", "a successful reply", answer(&sent));

    // The three watches that missed nothing fire at the next change.
    for (operation, became, path) in [
        (set("/same", "1", -1), EventType::DataChanged, "/same"),
        (plain("/same/child"), EventType::ChildrenChanged, "/same"),
        (plain("/never"), EventType::Created, "/never"),
    ] {
        let later = notified(&service.write(1, operation));
        expect("watches that missed nothing are set again", vec![describe(3, &event(became, path))], later);
    }

    // The other five watches are used up, so changes to their znodes fire nothing.
    for operation in [
        set("/a", "2", -1),
        plain("/a/f"),
        set("/new", "1", -1),
        plain("/gone"),
        plain("/left"),
        plain("/left/x"),
    ] {
        let later = notified(&service.write(1, operation));
        expect("a watch that produced a missed event is not set again", vec![], later);
    }

    // Only the data of /new changes, and only the children of /same. The client watches the opposite of each.
    let seen = service.server().tree().zxid();
    for operation in [set("/new", "2", -1), plain("/same/second")] {
        let _ = service.write(1, operation);
    }
    let saved =
        SavedWatches { seen, data: owned(&["/same"]), children: owned(&["/new"]), ..SavedWatches::default() };
    let missed = notified(&service.ask(3, Request::SetWatches(saved)));
    expect("a data watch depends only on mzxid, and a child watch only on pzxid", vec![], missed);

    check_table_of_missed_events();
}

/// Restores watches on a missing znode, and on znodes whose `mzxid` and `pzxid` are below, at or above
/// `seen`.
fn check_table_of_missed_events() {
    const SEEN: u64 = 10;
    let mut nodes = Nodes::default();
    let mut paths = vec!["/absent".to_string()];
    for mzxid in [SEEN + 1, SEEN, SEEN - 1] {
        for pzxid in [SEEN - 1, SEEN + 1, SEEN] {
            // Only `mzxid` and `pzxid` decide the result. The other fields are made consistent with them: the
            // lower zxid created the znode, and a higher one updated its data or created a child.
            // If both zxids are above `seen`, the znode was deleted and created again, so its version is 0.
            let mut node = Znode::default();
            node.czxid = mzxid.min(pzxid);
            node.mzxid = mzxid;
            node.pzxid = pzxid;
            node.version = i32::from(mzxid > node.czxid);
            node.children_ever = i32::from(pzxid > node.czxid);
            let path = format!("/mzxid-{mzxid}-pzxid-{pzxid}");
            nodes.put(&path, Some(node));
            paths.push(path);
        }
    }
    paths.push("/also-absent".to_string());

    // Put all paths in each list in turn, and then in two lists at once.
    let none = SavedWatches { seen: SEEN, ..SavedWatches::default() };
    for saved in [
        SavedWatches { data: paths.clone(), ..none.clone() },
        SavedWatches { missing: paths.clone(), ..none.clone() },
        SavedWatches { children: paths.clone(), ..none.clone() },
        SavedWatches { data: paths.clone(), children: paths.clone(), ..none.clone() },
    ] {
        let connection = 1;
        let mut watches = Watches::default();
        let missed = watches.take_up(connection, saved.clone(), &nodes);

        for path in &paths {
            let (expected_events, expected_watches) = restored(&saved, path, nodes.get(path));
            let lists = [("data", &saved.data), ("missing", &saved.missing), ("children", &saved.children)];
            let lists: Vec<&str> =
                lists.iter().filter(|(_, list)| !list.is_empty()).map(|(name, _)| *name).collect();
            let details = format!("{path} is in the lists {lists:?}, and `seen` is {SEEN}");

            let events = missed.iter().filter(|event| event.path == *path).map(|event| event.became);
            expect(
                format!("a client gets the events that it missed ({details})"),
                expected_events,
                events.collect(),
            );
            let set_again = [WatchKind::Children, WatchKind::Data]
                .into_iter()
                .filter(|kind| watches.has(connection, path, *kind));
            let rule = format!("exactly the watches that missed nothing are set again ({details})");
            expect(rule, expected_watches, set_again.collect());
        }
    }
}

/// Returns the events for `path` and the watches that are set on it, according to property 5.
fn restored(
    saved: &SavedWatches,
    path: &str,
    node: Option<&Znode>,
) -> (BTreeSet<EventType>, BTreeSet<WatchKind>) {
    let (on_data, on_missing, on_children) = match node {
        None => (Some(EventType::Deleted), None, Some(EventType::Deleted)),
        Some(node) => (
            (node.mzxid > saved.seen).then_some(EventType::DataChanged),
            Some(EventType::Created),
            (node.pzxid > saved.seen).then_some(EventType::ChildrenChanged),
        ),
    };

    let mut events = BTreeSet::new();
    let mut watches = BTreeSet::new();
    for (list, kind, missed) in [
        (&saved.data, WatchKind::Data, on_data),
        (&saved.missing, WatchKind::Data, on_missing),
        (&saved.children, WatchKind::Children, on_children),
    ] {
        if !list.iter().any(|watched| watched == path) {
            continue;
        }
        match missed {
            Some(became) => events.insert(became),
            None => watches.insert(kind),
        };
    }
    (events, watches)
}
