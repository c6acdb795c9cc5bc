//! Ungraded unit tests. They are here rather than in `src/`, so that the library is compiled only once.

mod nodes {
    use coordination::znode::*;

    #[test]
    fn children_are_listed_correctly_when_names_share_a_prefix() {
        let mut nodes = Nodes::default();
        for path in ["/", "/a", "/a-b", "/a/x", "/a/x/y", "/a/x-1", "/a/x/y/z", "/a0", "/b"] {
            nodes.put(path, Some(Znode::default()));
        }
        let children = |path| nodes.children(path).collect::<Vec<_>>();
        assert_eq!(children("/"), ["a", "a-b", "a0", "b"]);
        assert_eq!(children("/a"), ["x", "x-1"]);
        assert_eq!(children("/a/x"), ["y"]);
        assert_eq!(children("/b"), [""; 0]);
        assert_eq!(
            (nodes.below("/").count(), nodes.below("/a").count(), nodes.below("/b").count()),
            (8, 4, 0)
        );
    }
}

mod path {
    use coordination::error::Error;
    use coordination::path::*;

    #[test]
    fn path_validation_accepts_and_rejects_the_same_paths_as_zookeeper() {
        for good in ["/", "/a", "/a/b", "/a/...", "/a b", "/ä", "/a/.b"] {
            assert_eq!(check(good), Ok(()), "{good:?}");
        }
        for bad in ["", "a", "/a/", "//", "/a//b", "/.", "/a/../b", "/a\0", "/a\u{1}", "/\u{7f}", "/\u{fffd}"]
        {
            assert_eq!(check(bad), Err(Error::BadArguments), "{bad:?}");
        }
    }

    #[test]
    fn sibling_with_a_longer_name_is_not_a_descendant() {
        assert!(is_within("/a/b", "/a") && is_within("/a", "/a") && is_within("/a", "/"));
        assert!(!is_within("/ab", "/a"));
    }
}

mod acl {
    use coordination::acl::*;
    use coordination::error::Error;

    #[test]
    fn password_digest_equals_the_one_that_zookeeper_computes() {
        assert_eq!(digest("super:test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    }

    #[test]
    fn ip_acl_matches_addresses_in_its_network() {
        let of = |id: &str| vec![Acl { perms: READ, identity: Identity::new("ip", id) }];
        let me = [Identity::new("ip", "10.1.2.3")];
        assert!(permits(&of("10.0.0.0/8"), READ, &me) && permits(&of("10.1.2.3"), READ, &me));
        assert!(!permits(&of("10.1.2.4"), READ, &me) && !permits(&of("10.0.0.0/8"), WRITE, &me));
        assert_eq!(resolve(of("10.0.0.0/33"), &me), Err(Error::InvalidAcl));
    }

    #[test]
    fn auth_scheme_expands_to_the_authenticated_identities() {
        let auth = vec![Acl { perms: READ, identity: Identity::new("auth", "") }];
        let ada = Identity::digest("ada:secret");
        let known = [Identity::new("ip", "127.0.0.1"), ada.clone()];
        assert_eq!(resolve(auth.clone(), &known), Ok(vec![Acl { perms: READ, identity: ada }]));
        assert_eq!(resolve(auth, &known[..1]), Err(Error::InvalidAcl));
    }
}

mod refusals {
    use crate::service::{Service, answer, children, create, get, plain};
    use coordination::error::Error;
    use coordination::message::Handshake;
    use coordination::request::{Kind, Operation, Request, Response};
    use coordination::server::Settings;
    use std::time::Duration;

    #[test]
    fn client_of_a_lost_server_does_not_disconnect_the_new_owner_of_its_session_id() {
        let lost = Service::with(Settings { secret: 1, ..Settings::default() }).session(1);
        let mut service = Service::with(Settings { secret: 2, ..Settings::default() });
        assert_eq!(service.session(1).session, lost.session);

        let handshake = Handshake::new(0, Duration::from_secs(4), Some(&lost));
        assert_eq!(service.open(2, handshake), None);
        assert_eq!(service.server().connections(), 1);
        assert!(answer(&service.write(1, plain("/a"))).is_ok());
    }

    #[test]
    fn client_that_has_seen_later_transactions_gets_a_new_session() {
        let mut service = Service::start();
        let granted = service.session(1);
        let _ = service.write(1, create("/mine", Kind::Ephemeral, false));
        // The client has seen a later zxid, as if the server had been restored from an old backup.
        let session = granted.session;
        let password = granted.password.to_vec();
        let seen = Handshake { seen: 1_000, timeout_ms: 4_000, ..Handshake::default() };
        let wrong = Handshake { session, password: vec![0; 16], ..seen.clone() };
        assert_eq!(service.open(2, wrong), None);
        assert!(
            service.server().tree().sessions().contains_key(&session),
            "a wrong password must not close the session"
        );
        assert_eq!(service.open(3, Handshake { session, password, ..seen.clone() }), None);
        assert!(
            service.server().tree().nodes().get("/mine").is_none(),
            "the session's ephemeral znode is deleted"
        );
        assert!(service.open(4, seen).is_some());
    }

    #[test]
    fn oversized_replies_are_refused() {
        let mut service = Service::with(Settings { longest_list: 30, ..Settings::default() });
        service.session(1);
        assert!(answer(&service.ask(1, children("/", false))).is_ok(), "one 9-byte name is within the limit");
        for name in ["/a-long-name", "/b-long-name"] {
            let _ = service.write(1, plain(name));
        }
        assert_eq!(answer(&service.ask(1, children("/", false))), Err(Error::Marshalling));

        let mut large = plain("/large");
        if let Operation::Create { data, .. } = &mut large {
            *data = Some(vec![7; 1_000_000]);
        }
        let _ = service.write(1, large);
        let reads = vec![get("/large", false); 100];
        let Ok(Response::Multi(results)) = answer(&service.ask(1, Request::MultiRead(reads))) else {
            panic!("a multi has a result for each read")
        };
        assert_eq!((results.len(), results.iter().filter(|result| result.is_ok()).count()), (100, 4));
    }
}

/// Behavior that clients can observe, and that must match ZooKeeper's.
mod as_zookeeper {
    use crate::service::{Service, answer, children, create, delete, event, events, exists, get, plain, set};
    use coordination::acl::{ALL, Acl, Identity, READ};
    use coordination::error::Error;
    use coordination::front::wire;
    use coordination::request::*;
    use coordination::tree::Tree;
    use simnet::StateMachine;

    fn private(path: &str) -> Operation {
        let Operation::Create { path, data, kind, sequential, with_stat, .. } = plain(path) else {
            unreachable!("`plain` builds a create")
        };
        let acl = vec![Acl { perms: ALL, identity: Identity::new("auth", "") }];
        Operation::Create { path, data, acl, kind, sequential, with_stat }
    }

    fn multi(operations: Vec<Operation>) -> Request {
        Request::Write(Change::Multi(operations))
    }

    /// Ada (connection 1) owns /team/pay, which only she may read. Bob (connection 2) may read /team.
    fn ada_and_bob() -> Service {
        let mut service = Service::start();
        for (connection, credentials) in [(1, "ada:secret"), (2, "bob:other")] {
            service.session(connection);
            let scheme = "digest".to_string();
            let credentials = credentials.as_bytes().to_vec();
            let _ = service.ask(connection, Request::Authenticate { scheme, credentials });
        }
        let _ = service.write(1, plain("/team"));
        let _ = service.write(1, private("/team/pay"));
        let _ = service.write(1, plain("/team/pay/ada"));
        service
    }

    #[test]
    fn client_gets_events_only_for_znodes_that_it_may_read() {
        let mut service = ada_and_bob();
        for connection in [1, 2] {
            let path = "/team".to_string();
            let _ = service.ask(connection, Request::AddWatch { path, mode: WatchMode::Recursive });
        }
        let _ = service.ask(2, exists("/team/new", true));
        let changes = [
            set("/team/pay", "1", -1),
            delete("/team/pay/ada", -1),
            delete("/team/pay", -1),
            private("/team/new"),
            plain("/team/lunch"),
        ];
        let received: Vec<(u64, Event)> =
            changes.into_iter().flat_map(|change| events(&service.write(1, change))).collect();
        let ada = [
            (EventType::DataChanged, "/team/pay"),
            (EventType::Deleted, "/team/pay/ada"),
            (EventType::Deleted, "/team/pay"),
            (EventType::Created, "/team/new"),
            (EventType::Created, "/team/lunch"),
        ];
        let mut expected: Vec<_> = ada.iter().map(|(became, path)| (1, event(*became, path))).collect();
        // ACLs are not inherited, and the child's own ACL is open.
        expected.insert(2, (2, event(EventType::Deleted, "/team/pay/ada")));
        expected.push((2, event(EventType::Created, "/team/lunch")));
        assert_eq!(received, expected);
    }

    #[test]
    fn deletion_events_use_the_acl_from_before_the_deletion() {
        let mut service = ada_and_bob();
        let _ = service.write(1, delete("/team/pay/ada", -1));
        let path = "/".to_string();
        let _ = service.ask(2, Request::AddWatch { path, mode: WatchMode::Recursive });
        let swap = vec![delete("/team/pay", -1), plain("/team/pay")];
        assert_eq!(events(&service.ask(1, multi(swap))), [(2, event(EventType::Created, "/team/pay"))]);
        // For a znode that one transaction both creates and deletes, its own ACL also decides who gets the
        // events.
        let brief = |create| multi(vec![create, delete("/team/x", -1)]);
        let both = [EventType::Created, EventType::Deleted].map(|became| (2, event(became, "/team/x")));
        assert_eq!(events(&service.ask(1, brief(plain("/team/x")))), both);
        assert_eq!(events(&service.ask(1, brief(private("/team/x")))), []);
        // When a session closes, the watcher is notified only about the ephemeral znodes that it was allowed
        // to read.
        let mine = |path| match private(path) {
            Operation::Create { path, data, acl, sequential, with_stat, .. } => {
                Operation::Create { path, data, acl, kind: Kind::Ephemeral, sequential, with_stat }
            }
            other => other,
        };
        let _ = service.write(1, mine("/mine"));
        let _ = service.write(1, create("/ours", Kind::Ephemeral, false));
        let ended = service.ask(1, Request::Write(Change::CloseSession));
        assert_eq!(events(&ended), [(2, event(EventType::Deleted, "/ours"))]);
    }

    #[test]
    fn no_request_reveals_an_unreadable_znode() {
        let mut service = ada_and_bob();
        let path = || "/team/pay".to_string();
        let requests = [
            exists("/team/pay", true),
            get("/team/pay", true),
            children("/team/pay", true),
            Request::GetAcl { path: path() },
            Request::CountDescendants { path: path() },
            Request::Write(Change::One(delete("/team/pay/ada", -1))),
            Request::Write(Change::One(delete("/team/pay/missing", -1))),
        ];
        for request in requests {
            assert_eq!(answer(&service.ask(2, request.clone())), Err(Error::NoAuth), "{request:?}");
            assert_ne!(answer(&service.ask(1, request.clone())), Err(Error::NoAuth), "{request:?}");
        }
        assert_eq!(service.server().watchers("/team/pay"), 1, "only ada's watches are set");
        let check = Operation::Check { path: path(), version: -1 };
        assert_eq!(
            answer(&service.ask(2, multi(vec![check]))),
            Ok(Response::Multi(vec![Err(Error::NoAuth)]))
        );
    }

    #[test]
    fn system_znodes_cannot_be_deleted() {
        let mut service = Service::start();
        service.session(1);
        for path in ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"] {
            assert_eq!(answer(&service.write(1, delete(path, -1))), Err(Error::BadArguments), "{path}");
            let failed = Ok(Response::Multi(vec![Err(Error::BadArguments)]));
            assert_eq!(answer(&service.ask(1, multi(vec![delete(path, -1)]))), failed, "{path}");
            let Ok(Response::Data { data, .. }) = answer(&service.ask(1, get(path, false))) else {
                panic!("{path} is gone")
            };
            assert_eq!(data, Some(vec![]), "{path}: the data must be empty, not null");
        }
        let config = "/zookeeper/config".to_string();
        let Ok(Response::Acl { acl, .. }) = answer(&service.ask(1, Request::GetAcl { path: config })) else {
            panic!("every client may read the ACL of /zookeeper/config")
        };
        assert_eq!(acl, [Acl { perms: READ, identity: Identity::new("world", "anyone") }]);
        assert_eq!(answer(&service.write(1, set("/zookeeper/config", "x", -1))), Err(Error::NoAuth));
    }

    #[test]
    fn restore_adds_system_znodes_missing_from_an_old_snapshot() {
        // `Old` has the layout of a snapshot (zxid, znodes, sessions). This one lacks /zookeeper/quota.
        #[derive(serde::Serialize)]
        struct Old(u64, coordination::znode::Nodes, std::collections::BTreeMap<u64, ()>);
        let mut nodes = Tree::default().nodes().clone();
        nodes.put("/zookeeper/quota", None);
        nodes.get_mut("/zookeeper").expect("/zookeeper exists").children -= 1;
        let old = postcard::to_vec(&Old(0, nodes, Default::default())).expect("the snapshot is serializable");
        assert_eq!(Tree::restore(&old), Ok(Tree::default()));
    }

    #[test]
    fn malformed_paths_get_the_same_error_codes_as_in_zookeeper() {
        let mut service = Service::start();
        service.session(1);
        let _ = service.write(1, plain("/a"));
        for path in ["a", "/a/", "//a", "/a/."] {
            for request in [exists(path, false), get(path, false), children(path, false)] {
                assert_eq!(answer(&service.ask(1, request)), Err(Error::NoNode), "{path}");
            }
        }
        assert_eq!(answer(&service.ask(1, get("\0a", false))), Err(Error::NoNode));
        assert_eq!(answer(&service.ask(1, exists("\0a", false))), Err(Error::BadArguments));
        for (path, error) in [("a", Error::BadArguments), ("/a/", Error::NoNode), ("/b/c", Error::NoNode)] {
            assert_eq!(answer(&service.write(1, delete(path, -1))), Err(error), "{path}");
        }
    }

    #[test]
    fn persistent_and_recursive_watches_coexist_on_one_path() {
        let mut service = Service::start();
        service.session(1);
        let _ = service.write(1, plain("/a"));
        let path = || "/a".to_string();
        for mode in [WatchMode::Recursive, WatchMode::Persistent] {
            let _ = service.ask(1, Request::AddWatch { path: path(), mode });
        }
        let events_of_create = |service: &mut Service, name| {
            let events = events(&service.write(1, plain(name)));
            events.into_iter().map(|(_, event)| event.became).collect::<Vec<_>>()
        };
        assert_eq!(events_of_create(&mut service, "/a/1"), [EventType::Created, EventType::ChildrenChanged]);
        let remove = |kind| Request::RemoveWatches { path: path(), kind };
        // Removing one-shot watches must not affect persistent ones.
        for kind in [WatchKind::Data, WatchKind::Children] {
            assert_eq!(answer(&service.ask(1, remove(kind))), Err(Error::NoWatcher));
        }
        assert_eq!(answer(&service.ask(1, remove(WatchKind::Recursive))), Ok(Response::Done));
        assert_eq!(events_of_create(&mut service, "/a/2"), [EventType::ChildrenChanged]);
        assert_eq!(answer(&service.ask(1, remove(WatchKind::Persistent))), Ok(Response::Done));
        assert_eq!(answer(&service.ask(1, remove(WatchKind::Any))), Err(Error::NoWatcher));
        assert_eq!(events_of_create(&mut service, "/a/3"), []);
    }

    #[test]
    fn create2_within_a_multi_is_answered_as_create() {
        let mut bytes = Vec::new();
        wire::write_request(1, &multi(vec![create("/a", Kind::Persistent, false)]), &mut bytes);
        let (_, request) = wire::read_request(&bytes[4..]).expect("the frame was just encoded");
        let mut service = Service::start();
        service.session(1);
        let created = Response::Created { path: "/a".to_string(), stat: None };
        assert_eq!(answer(&service.ask(1, request)), Ok(Response::Multi(vec![Ok(created)])));
    }

    #[test]
    fn malformed_operation_fails_a_multi_only_when_it_is_reached() {
        let mut service = Service::start();
        service.session(1);
        for (first, errors) in [
            ("/a", [Error::RolledBack, Error::BadArguments]),
            ("/a/b", [Error::NoNode, Error::RuntimeInconsistency]),
        ] {
            let mut bytes = Vec::new();
            wire::write_request(1, &multi(vec![plain(first), plain("/c")]), &mut bytes);
            // Set the second create's flags, which precede the 9-byte terminator, to the invalid value 9.
            let flags = bytes.len() - 10;
            bytes[flags] = 9;
            let (_, request) = wire::read_request(&bytes[4..]).expect("the xid is intact");
            assert_eq!(answer(&service.ask(1, request)), Ok(Response::Multi(errors.map(Err).to_vec())));
        }
    }

    #[test]
    fn reconfiguration_is_disabled() {
        let reconfig = [0, 0, 0, 1, 0, 0, 0, 16];
        assert_eq!(wire::read_request(&reconfig), Ok((1, Request::Refused(Error::ReconfigDisabled))));
    }
}

mod watches {
    use coordination::request::{Event, EventType, WatchKind};
    use coordination::watches::Watches;

    #[test]
    fn memory_estimate_tracks_added_and_removed_watches() {
        let mut watches = Watches::default();
        let long = "/long".repeat(1_000);
        for _ in 0..3 {
            watches.watch_data(1, "/a");
            watches.watch_children(2, &long);
            watches.watch_data(2, &long);
            assert_eq!((watches.too_many(10_304), watches.too_many(10_303)), (None, Some(2)));
            watches.remove(2, &long, WatchKind::Any);
            assert_eq!((watches.too_many(154), watches.too_many(153)), (None, Some(1)));
            watches.watch_data(2, "/a");
            watches.fire(&Event { became: EventType::DataChanged, path: "/a".to_string() });
            assert_eq!(watches.too_many(0), None);
            watches.watch_data(1, "/a");
            watches.forget(1);
            assert_eq!(watches.too_many(0), None);
        }
    }
}

mod wire {
    use coordination::acl::{ALL, Acl, Identity};
    use coordination::error::Error;
    use coordination::front::wire::*;
    use coordination::request::*;
    use simnet::local::mutation::Mutations;

    fn create(kind: Kind, sequential: bool, with_stat: bool) -> Operation {
        let acl = vec![Acl { perms: ALL, identity: Identity::new("digest", "ada:hash") }];
        Operation::Create { path: "/ä".to_string(), data: None, acl, kind, sequential, with_stat }
    }

    /// Returns one request of each kind, each with a matching response.
    fn conversation() -> Vec<(Request, Response)> {
        let path = || "/a/b".to_string();
        let stat = Stat {
            czxid: 1 << 40,
            ctime: 1_797_614_859_070,
            version: -7,
            num_children: 3,
            ..Stat::default()
        };
        let created = |stat| Response::Created { path: "/ä".to_string(), stat };
        let set = || Operation::SetData { path: path(), data: Some(vec![0, 255]), version: -1 };
        let delete = || Operation::Delete { path: path(), version: 3 };
        let one = |operation| Request::Write(Change::One(operation));
        let saved = SavedWatches {
            seen: 9,
            data: vec![path()],
            recursive: vec![path(), path()],
            ..SavedWatches::default()
        };
        let children = Response::Children { names: vec!["x".to_string(), "y".to_string()], stat: None };
        let read = Request::GetChildren { path: path(), watch: false, with_stat: false };
        vec![
            (one(create(Kind::Persistent, true, false)), created(None)),
            (one(create(Kind::Ephemeral, false, true)), created(Some(stat))),
            (one(create(Kind::Container, false, true)), created(Some(stat))),
            (one(create(Kind::Ttl(5_000), true, true)), created(Some(stat))),
            (one(set()), Response::Changed(stat)),
            (one(delete()), Response::Deleted),
            (one(Operation::SetAcl { path: path(), acl: Acl::open(), version: 0 }), Response::Changed(stat)),
            (
                Request::Write(Change::Multi(vec![
                    set(),
                    delete(),
                    Operation::Check { path: path(), version: 0 },
                ])),
                Response::Multi(vec![
                    Err(Error::RolledBack),
                    Err(Error::NoNode),
                    Err(Error::RuntimeInconsistency),
                ]),
            ),
            (Request::Exists { path: path(), watch: true }, Response::Stat(stat)),
            (Request::GetData { path: path(), watch: true }, Response::Data { data: Some(vec![1]), stat }),
            (read.clone(), children.clone()),
            (Request::MultiRead(vec![read]), Response::Multi(vec![Ok(children)])),
            (Request::GetAcl { path: path() }, Response::Acl { acl: Acl::open(), stat }),
            (Request::SetWatches(saved), Response::Done),
            (Request::AddWatch { path: path(), mode: WatchMode::Recursive }, Response::Watching),
            (Request::CheckWatches { path: path(), kind: WatchKind::Any }, Response::Done),
            (Request::RemoveWatches { path: path(), kind: WatchKind::Data }, Response::Done),
            (Request::RemoveWatches { path: path(), kind: WatchKind::Persistent }, Response::Done),
            (Request::CheckWatches { path: path(), kind: WatchKind::Recursive }, Response::Done),
            (
                Request::Authenticate { scheme: "digest".to_string(), credentials: b"ada:secret".to_vec() },
                Response::Done,
            ),
            (Request::GetEphemerals { prefix: path() }, Response::Paths(vec![path()])),
            (Request::CountDescendants { path: path() }, Response::Count(7)),
            (Request::Sync { path: path() }, Response::Path(path())),
            (Request::WhoAmI, Response::Identities(vec![Identity::new("ip", "127.0.0.1")])),
            (Request::Ping, Response::Done),
        ]
    }

    #[test]
    fn requests_and_replies_round_trip() {
        for (xid, (request, response)) in (1..).zip(conversation()) {
            let mut bytes = Vec::new();
            write_request(xid, &request, &mut bytes);
            assert_eq!(read_request(&bytes[4..]), Ok((xid, request.clone())));
            bytes.clear();
            write_answer(xid, 12, &Ok(response.clone()), &mut bytes);
            let Ok(ServerFrame::Answer { xid: answered, zxid: 12, result: Ok(rest) }) =
                read_server_frame(&bytes[4..])
            else {
                panic!("{response:?} was not decoded as a reply")
            };
            assert_eq!((answered, read_response(&request, rest)), (xid, Ok(response)));
        }
    }

    #[test]
    fn corrupted_frames_are_decoded_without_panicking() {
        let mut mutations = Mutations::new(6);
        let mut refused = 0;
        let mut read = 0;
        for (request, response) in conversation() {
            let mut asked = Vec::new();
            let mut answered = Vec::new();
            write_request(1, &request, &mut asked);
            write_answer(1, 1, &Ok(response), &mut answered);
            for _ in 0..mutations.bounded(5_000) {
                match read_request(mutations.mutate(&asked[4..])) {
                    Ok((_, Request::Refused(_))) | Err(_) => refused += 1,
                    Ok(_) => read += 1,
                }
                if let Ok(ServerFrame::Answer { result: Ok(rest), .. }) =
                    read_server_frame(mutations.mutate(&answered[4..]))
                {
                    let _ = read_response(&request, rest);
                }
            }
        }
        assert!(
            refused > 1_000 && read > 1_000,
            "expected over 1,000 mutated requests of each outcome, got {refused} refused and {read} decoded"
        );
    }
}
