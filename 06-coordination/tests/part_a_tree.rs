//! Part A: the data tree as a state machine, without session expiration or watches.

mod service;

use coordination::acl::{self, Acl, Identity};
use coordination::error::Error;
use coordination::request::{Change, Kind, Operation, Response, Stat};
use coordination::tree::Tree;
use coordination::zk::creation;
use coordination::znode::{Lifetime, Znode};
use service::model::Comparison;
use service::{apply, at, create, delete, expect_same_znodes, granting, plain, set, stat, tree};
use simnet::StateMachine;
use simnet::rule::{expect, expect_ok, expect_that};

/// The session that `tree()` opens, and that `apply` uses.
const SESSION: u64 = 1;
/// The values of the last argument of `create` and `creation`.
const SEQUENTIAL: bool = true;
const NOT_SEQUENTIAL: bool = false;

/// Applies a create that must succeed, and returns the new znode's path.
fn created(tree: &mut Tree, operation: Operation) -> String {
    let path = operation.path().to_string();
    match apply(tree, operation) {
        Ok(Response::Created { path, .. }) => path,
        other => {
            panic!("rule broken: a valid create succeeds\n  expected: {path} is created\n  got: {other:?}")
        }
    }
}

/// Returns a copy of a znode that must exist.
fn znode(tree: &Tree, path: &str) -> Znode {
    let found = tree.nodes().get(path).cloned();
    expect_ok("a znode exists until it is deleted", &format!("{path} exists"), found.ok_or("no such znode"))
}

/// Checks that `operation` fails with `error`, and changes neither a znode nor a session.
#[track_caller]
fn expect_failure(rule: &str, tree: &mut Tree, operation: Operation, error: Error) {
    let before = tree.clone();
    expect(rule, Err(error), apply(tree, operation));
    expect_same_znodes("a failed operation changes no znode", before.nodes(), tree.nodes());
    expect("a failed operation changes no session", before.sessions(), tree.sessions());
}

/// Returns a copy of `tree` in which every znode has the data version `version`.
fn with_versions(tree: &Tree, version: i32) -> Tree {
    let json = serde_json::to_string(tree).expect("a tree is serializable");
    let json = json.replace(r#""version":0"#, &format!(r#""version":{version}"#));
    serde_json::from_str(&json).expect("only numbers were changed")
}

/// Applies `operation` with the zxid of the previous one, as a multi of Part B does.
fn apply_in_same_transaction(tree: &mut Tree, operation: Operation) -> Result<Response, Error> {
    let zxid = tree.zxid();
    let json = serde_json::to_string(tree).expect("a tree is serializable");
    let json = json.replace(&format!(r#""zxid":{zxid}"#), &format!(r#""zxid":{}"#, zxid - 1));
    *tree = serde_json::from_str(&json).expect("only a number was changed");
    apply(tree, operation)
}

#[test]
fn part_a_new_tree_has_the_system_znodes() {
    let names: Vec<String> = Tree::default().nodes().iter().map(|(path, _)| path).collect();
    expect(
        "a new tree contains only the system znodes",
        vec!["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"],
        {
            let mut names: Vec<&str> = names.iter().map(String::as_str).collect();
            names.sort_unstable();
            names
        },
    );
}

/// Creates /a and then a child of each kind, and checks the fields of each new znode and of its parent.
#[test]
fn part_a_new_znode_has_the_zxid_and_time_of_its_transaction() {
    let mut tree = tree();
    let time_ms = 1_234;

    let applied = tree.apply(at(time_ms, SESSION, Change::One(plain("/a"))));

    // `plain` gives a znode the data "data".
    let expected = Stat {
        czxid: applied.zxid,
        mzxid: applied.zxid,
        pzxid: applied.zxid,
        ctime: time_ms,
        mtime: time_ms,
        data_length: "data".len() as i32,
        ..Stat::default()
    };
    expect(
        "a new znode has the zxid and the time of its transaction",
        Ok(Response::Created { path: "/a".to_string(), stat: Some(expected) }),
        applied.result,
    );

    // The root now has 2 children: /a and the system znode /zookeeper.
    let root = stat(&tree, "/");
    let describe = |children: i32, pzxid: u64| format!("/ has num_children {children}, pzxid {pzxid}");
    expect("a create updates the parent", describe(2, applied.zxid), describe(root.num_children, root.pzxid));

    // A second session creates one child of each kind. A session's id is the zxid that opened it.
    // The server deletes a container after its last child, and a TTL znode once it is idle for that many ms.
    let session = tree.apply(at(0, 0, Change::OpenSession { timeout_ms: 1_000, password: [2; 16] })).zxid;
    for (path, kind, lifetime) in [
        ("/a/persistent", Kind::Persistent, Lifetime::Persistent),
        ("/a/ephemeral", Kind::Ephemeral, Lifetime::Ephemeral(session)),
        ("/a/container", Kind::Container, Lifetime::Container),
        ("/a/ttl", Kind::Ttl(5_000), Lifetime::Ttl(5_000)),
    ] {
        let mut parent = znode(&tree, "/a");
        let zxid = tree.apply(at(2_000, session, Change::One(create(path, kind, NOT_SEQUENTIAL)))).zxid;

        let node = znode(&tree, path);
        expect(format!("the `life` of a new znode corresponds to the kind {kind:?}"), lifetime, node.life);
        expect("a new znode has the given data", Some(&b"data"[..]), node.data.as_deref());

        parent.children += 1;
        parent.children_ever += 1;
        parent.pzxid = zxid;
        expect(
            "a create changes only the parent's children, children_ever and pzxid",
            parent,
            znode(&tree, "/a"),
        );
    }

    // `granting` creates a znode with null data, which differs from empty data.
    created(&mut tree, granting("/null", acl::READ));
    expect("a znode that is created with null data has null data", None, znode(&tree, "/null").data);
    created(&mut tree, creation("/empty", b"", Kind::Persistent, NOT_SEQUENTIAL));
    expect("empty data stays empty, and is not null", Some(&b""[..]), znode(&tree, "/empty").data.as_deref());
}

/// Session 1 tries to create znodes that have no parent, an ephemeral parent, a malformed path or a name that
/// is taken. The last argument of `create` says whether the znode is sequential.
#[test]
fn part_a_create_needs_a_valid_parent_and_an_unused_path() {
    let mut tree = tree();
    expect(
        "creating /a/b fails while /a does not exist",
        Err(Error::NoNode),
        apply(&mut tree, plain("/a/b")),
    );
    created(&mut tree, plain("/a"));
    expect("creating /a a second time fails", Err(Error::NodeExists), apply(&mut tree, plain("/a")));

    // A path must not end with a slash, have the component `..`, or contain a control character such as
    // U+0001.
    for path in ["/a/", "/a/..", "/a/\u{1}"] {
        expect(
            format!("the malformed path {path:?} is rejected"),
            Err(Error::BadArguments),
            apply(&mut tree, plain(path)),
        );
    }

    // Session 1 creates the ephemeral znode /e. Every create after that fails, and must leave the znodes
    // unchanged.
    created(&mut tree, create("/e", Kind::Ephemeral, false));
    let ephemerals: Vec<&str> = tree.sessions()[&1].ephemerals.iter().map(String::as_str).collect();
    expect("a session lists its ephemeral znodes", vec!["/e"], ephemerals);
    let before = tree.nodes().clone();
    expect(
        "an ephemeral znode cannot have children",
        Err(Error::NoChildrenForEphemerals),
        apply(&mut tree, plain("/e/b")),
    );
    for path in ["/a", "/a/..", "/none/.."] {
        let result = apply(&mut tree, plain(path));
        expect_that(format!("creating {path} fails"), "an error", result.is_err(), result);
    }
    expect_same_znodes("a failed create changes no znode", &before, tree.nodes());

    let rule = "a malformed path is reported before an ephemeral parent";
    expect_failure(rule, &mut tree, plain("/e/.."), Error::BadArguments);
    let rule = "a sequential znode with a malformed name is rejected";
    expect_failure(rule, &mut tree, create("/a/\u{1}", Kind::Ephemeral, true), Error::BadArguments);
    let rule = "an ephemeral znode cannot replace an existing one";
    expect_failure(rule, &mut tree, create("/a", Kind::Ephemeral, false), Error::NodeExists);
}

/// Creates children of /q. Each one takes the next number of the parent's counter, even if it is not
/// sequential.
#[test]
fn part_a_sequential_znode_numbers_are_never_reused() {
    let mut tree = tree();
    created(&mut tree, plain("/q"));

    let mut names = Vec::new();
    for _ in 0..3 {
        let path = created(&mut tree, create("/q/item-", Kind::Persistent, SEQUENTIAL));
        // Delete each child before the next is created, so that the current count is always 0.
        let _ = apply(&mut tree, delete(&path, -1));
        names.push(path);
    }
    expect(
        "a sequence number counts all children ever created",
        vec!["/q/item-0000000000", "/q/item-0000000001", "/q/item-0000000002"],
        names.iter().map(String::as_str).collect(),
    );

    // "/q/" is malformed, but becomes valid with the number 3.
    let rule = "the path is validated after the sequence number has been appended";
    let bare = apply(&mut tree, create("/q/", Kind::Persistent, SEQUENTIAL));
    expect_ok(rule, "/q/0000000003 is created", bare);

    // A child that is not sequential uses up the number 4, so the next one gets 5.
    created(&mut tree, plain("/q/not-sequential"));
    let path = created(&mut tree, create("/q/other-", Kind::Ephemeral, SEQUENTIAL));
    expect("every child advances its parent's one counter", "/q/other-0000000005", &path);
    let listed = &tree.sessions()[&SESSION].ephemerals;
    expect_that("a session lists a sequential znode by its full name", &path, listed.contains(&path), listed);

    // The requested name exists already, but with the number 6 it is new.
    let path = created(&mut tree, create("/q/not-sequential", Kind::Persistent, SEQUENTIAL));
    expect("a sequential name may extend the name of a sibling", "/q/not-sequential0000000006", &path);

    // This child uses up the number 7, and has the name that the next sequential create would get.
    created(&mut tree, plain("/q/item-0000000008"));
    let rule = "a sequential create fails if the name with its number is taken";
    expect_failure(rule, &mut tree, create("/q/item-", Kind::Persistent, SEQUENTIAL), Error::NodeExists);

    // The operations of a multi share one zxid. Three creates with the same zxid take the numbers 8 to 10.
    created(&mut tree, plain("/q/first"));
    for expected in ["/q/next-0000000009", "/q/next-0000000010"] {
        let result = apply_in_same_transaction(&mut tree, create("/q/next-", Kind::Persistent, SEQUENTIAL));
        let is_created = matches!(&result, Ok(Response::Created { path, .. }) if path == expected);
        expect_that("each create of a transaction advances the counter", expected, is_created, result);
    }
}

/// Updates one znode repeatedly. The last argument of `set` is the version that the client expects, or -1 for
/// any.
#[test]
fn part_a_data_changes_only_at_the_expected_version() {
    // Use a system znode, so that this test does not depend on `create`.
    let mut tree = tree();
    let path = "/zookeeper/quota";

    expect(
        "setData with version 1 fails on a znode at version 0",
        Err(Error::BadVersion),
        apply(&mut tree, set(path, "new", 1)),
    );

    // Three updates succeed, and take the znode from version 0 to 3.
    for (version, after) in [(0, 1), (1, 2), (-1, 3)] {
        let result = apply(&mut tree, set(path, "newer", version));
        let Ok(Response::Changed(stat)) = result else {
            panic!(
                "rule broken: setData succeeds if the version matches or is -1\n  expected: setData with version {version} gives version {after}\n  got: {result:?}"
            )
        };
        let describe = |version: i32, length: i32, mzxid: u64| {
            format!("version {version}, data_length {length}, mzxid {mzxid}")
        };
        expect(
            "setData updates the version, the data and mzxid",
            describe(after, "newer".len() as i32, tree.zxid()),
            describe(stat.version, stat.data_length, stat.mzxid),
        );
    }

    // An update at 7 ms gives version 4. The znode has existed since 0 ms.
    let time_ms = 7;
    tree.apply(at(time_ms, SESSION, Change::One(set(path, "latest", -1))));

    let node = tree.nodes().get(path);
    let stat = stat(&tree, path);
    let data = node.and_then(|node| node.data.as_deref());
    let text = data.map(String::from_utf8_lossy);
    expect_that("setData stores the new data", "\"latest\"", data == Some(b"latest"), text);
    let times = format!("ctime {}, mtime {}", stat.ctime, stat.mtime);
    expect("setData updates mtime, but not ctime", "ctime 0, mtime 7", &times);

    // Two updates fail: /b does not exist, and version 3 is no longer current.
    expect("setData fails on a missing znode", Err(Error::NoNode), apply(&mut tree, set("/b", "x", -1)));
    let rule = "setData fails with a version that the znode had earlier";
    expect_failure(rule, &mut tree, set(path, "stale", 3), Error::BadVersion);

    // An update at 9 ms sets null data, and takes the znode from version 4 to 5.
    let time_ms = 9;
    let mut expected = znode(&tree, path);
    let clear = Operation::SetData { path: path.to_string(), data: None, version: 4 };
    let zxid = tree.apply(at(time_ms, SESSION, Change::One(clear))).zxid;

    expected.data = None;
    expected.version = 5;
    expected.mzxid = zxid;
    expected.mtime = time_ms;
    expect("setData changes only data, version, mzxid and mtime", expected, znode(&tree, path));

    // The first update replaces null data with empty data, and the second sets the same data again.
    // They give the versions 6 and 7.
    for version in [6, 7] {
        expect_ok("setData accepts empty data", "success", apply(&mut tree, set(path, "", -1)));
        let node = znode(&tree, path);
        expect("empty data stays empty, and is not null", Some(&b""[..]), node.data.as_deref());
        expect("setData advances the version even if the data is the same", version, node.version);
    }

    // The operations of a multi share one zxid. A second update with that zxid gives version 8.
    let result = apply_in_same_transaction(&mut tree, set(path, "again", 7));
    expect_ok("a transaction may update a znode twice", "success", result);
    let node = znode(&tree, path);
    expect("each setData of a transaction advances the version", 8, node.version);
    expect("each setData of a transaction replaces the data", Some(&b"again"[..]), node.data.as_deref());

    // A version wraps around after `i32::MAX`, and skips -1, which in a request means any version.
    for (version, next) in [(i32::MAX, i32::MIN), (-2, 0)] {
        let mut tree = with_versions(&service::tree(), version);
        expect_ok("setData succeeds at any version", "success", apply(&mut tree, set(path, "x", version)));
        expect(
            format!("version {version} advances as `next_version` defines"),
            next,
            znode(&tree, path).version,
        );
    }
}

/// Deletes /a/b and then /a. The last argument of `delete` is the version that the client expects, or -1 for
/// any.
#[test]
fn part_a_delete_needs_a_matching_version_and_no_children() {
    let mut tree = tree();
    created(&mut tree, plain("/a"));
    created(&mut tree, plain("/a/b"));

    expect(
        "a znode with children cannot be deleted",
        Err(Error::NotEmpty),
        apply(&mut tree, delete("/a", -1)),
    );
    expect(
        "a delete with the wrong version fails",
        Err(Error::BadVersion),
        apply(&mut tree, delete("/a/b", 3)),
    );
    expect(
        "a delete with the right version succeeds",
        Ok(Response::Deleted),
        apply(&mut tree, delete("/a/b", 0)),
    );
    expect(
        "a deleted znode cannot be deleted again",
        Err(Error::NoNode),
        apply(&mut tree, delete("/a/b", -1)),
    );

    // `cversion` counts the creations and deletions of children, here one of each. The failed delete above
    // also took a zxid, so the successful one is the second to last transaction.
    let delete_zxid = tree.zxid() - 1;
    let parent = stat(&tree, "/a");
    let describe = |children: i32, cversion: i32, pzxid: u64| {
        format!("/a has num_children {children}, cversion {cversion}, pzxid {pzxid}")
    };
    expect(
        "a delete updates the parent",
        describe(0, 2, delete_zxid),
        describe(parent.num_children, parent.cversion, parent.pzxid),
    );

    expect(
        "a znode can be deleted after its last child",
        Ok(Response::Deleted),
        apply(&mut tree, delete("/a", -1)),
    );
    expect("a deleted znode is gone", None, tree.nodes().get("/a"));

    // /p is at version 0, and has an ephemeral child of `SESSION`.
    created(&mut tree, plain("/p"));
    created(&mut tree, create("/p/mine", Kind::Ephemeral, NOT_SEQUENTIAL));
    expect_failure("BadVersion is reported before NotEmpty", &mut tree, delete("/p", 3), Error::BadVersion);
    expect_failure("a znode with a child cannot be deleted", &mut tree, delete("/p", 0), Error::NotEmpty);
    expect_failure("a delete fails without a parent", &mut tree, delete("/none/x", -1), Error::NoNode);

    // A second session deletes that child. A session's id is the zxid that opened it.
    let other = tree.apply(at(0, 0, Change::OpenSession { timeout_ms: 1_000, password: [2; 16] })).zxid;
    let deleted = tree.apply(at(0, other, Change::One(delete("/p/mine", -1)))).result;
    expect("any session may delete an ephemeral znode", Ok(Response::Deleted), deleted);
    let listed = &tree.sessions()[&SESSION].ephemerals;
    expect_that("a deleted znode is removed from its owner's session", "no paths", listed.is_empty(), listed);

    // The data version of /p/changed is 2. Its other versions, and the data version of its parent, are 0.
    created(&mut tree, plain("/p/changed"));
    for version in [0, 1] {
        expect_ok(
            "setData succeeds if the version matches",
            "success",
            apply(&mut tree, set("/p/changed", "x", version)),
        );
    }
    let rule = "a delete compares its version with the current data version of the znode itself";
    for version in [0, 1] {
        expect_failure(rule, &mut tree, delete("/p/changed", version), Error::BadVersion);
    }
    expect(rule, Ok(Response::Deleted), apply(&mut tree, delete("/p/changed", 2)));

    // The operations of a multi share one zxid. One transaction creates the only child of /p, and deletes it.
    created(&mut tree, plain("/p/brief"));
    let deleted = apply_in_same_transaction(&mut tree, delete("/p/brief", 0));
    let rule = "a transaction may delete a znode that it has created";
    expect(rule, Ok(Response::Deleted), deleted);
    expect(format!("{rule} (num_children of the parent)"), 0, stat(&tree, "/p").num_children);
}

/// Only the user ada has permissions on /ada. The helper `apply` acts as an unauthenticated client in session
/// 1, so its operations there fail with `NoAuth`. The version -1 matches any version.
#[test]
fn part_a_acl_is_checked_before_other_conditions() {
    let mut tree = tree();
    // This is the identity of a client that has authenticated as "ada" with the password "secret".
    let ada = Identity::digest("ada:secret");
    let acl = vec![Acl { perms: acl::ALL, identity: ada.clone() }];
    let private = Operation::Create {
        path: "/ada".to_string(),
        data: None,
        acl,
        kind: Kind::Persistent,
        sequential: false,
        with_stat: false,
    };
    created(&mut tree, private);

    expect("setData requires WRITE on the znode", Err(Error::NoAuth), apply(&mut tree, set("/ada", "x", -1)));
    expect("a create requires CREATE on the parent", Err(Error::NoAuth), apply(&mut tree, plain("/ada/x")));

    // The same create succeeds in a transaction (at time 0, in session 1) that carries ada's identity.
    let mut by_ada = at(0, 1, Change::One(plain("/ada/x")));
    by_ada.identities = [ada].into();
    expect_ok(
        "a client with CREATE on the parent can create a child",
        "/ada/x is created",
        tree.apply(by_ada).result,
    );

    // The errors of the next operations show the order in which the tree makes its checks.
    for path in ["/ada/x", "/ada/none"] {
        let rule = format!("deleting {path} checks DELETE on the parent before it looks for the znode");
        expect(rule, Err(Error::NoAuth), apply(&mut tree, delete(path, -1)));
    }
    for path in ["/ada/x", "/ada/.."] {
        let rule = format!(
            "creating {path} checks the permission before it validates the path or looks for the znode"
        );
        expect(rule, Err(Error::NoAuth), apply(&mut tree, plain(path)));
    }
    expect(
        "a missing parent is reported before a malformed path",
        Err(Error::NoNode),
        apply(&mut tree, plain("/none/..")),
    );
    // The znode /ada has the version 0, so 7 is wrong.
    let rule = "setData checks the permission before the version";
    expect_failure(rule, &mut tree, set("/ada", "x", 7), Error::NoAuth);

    // Each znode grants exactly one permission, so only the operation that needs it may succeed.
    for permission in [acl::READ, acl::WRITE, acl::CREATE, acl::DELETE, acl::ADMIN] {
        let path = format!("/grants-{permission}");
        created(&mut tree, granting(&path, permission));
        let child = format!("{path}/child");
        for (rule, needed, operation) in [
            ("setData needs WRITE on the znode", acl::WRITE, set(&path, "x", -1)),
            ("a delete needs DELETE on the parent", acl::DELETE, delete(&child, -1)),
            ("a create needs CREATE on the parent", acl::CREATE, plain(&child)),
        ] {
            let result = apply(&mut tree, operation);
            let is_allowed = needed == permission;
            let expected = if is_allowed { "any result but NoAuth" } else { "NoAuth" };
            let rule = format!("{rule}, and no other permission (the ACL grants the bit {permission})");
            expect_that(rule, expected, is_allowed == (result != Err(Error::NoAuth)), result);
        }
    }

    let inherited = apply(&mut tree, set(&format!("/grants-{}/child", acl::CREATE), "x", -1));
    expect_ok("a znode does not inherit its parent's ACL", "setData succeeds", inherited);
    let own = apply(&mut tree, delete(&format!("/grants-{}", acl::READ), -1));
    expect("a delete ignores the znode's own ACL", Ok(Response::Deleted), own);

    // The server deletes container and TTL znodes in transactions of its own, whose session is 0.
    let by_server = tree.apply(at(0, 0, Change::One(delete("/ada/x", -1)))).result;
    expect("the server's own delete needs no permission", Ok(Response::Deleted), by_server);
}

#[test]
fn part_a_tree_agrees_with_a_model() {
    for seed in 0..25 {
        let mut comparison = Comparison::new(seed);
        for _ in 0..60 {
            comparison.apply_any_operation();
        }
    }
}
