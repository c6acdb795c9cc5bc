//! A model of the data tree, which is a map from paths to entries, and random transactions to compare them on.

use super::at;
use coordination::acl::{self, Acl, Identity};
use coordination::error::Error;
use coordination::path;
use coordination::request::{Change, Event, EventType, Kind, Operation, Response, SessionId, Stat};
use coordination::tree::{Transaction, Tree};
use coordination::znode::{Lifetime, Znode};
use simnet::random::Purpose;
use simnet::rule::expect;
use simnet::{Chance, Random, StateMachine};
use std::collections::{BTreeMap, BTreeSet};

/// Everything that the model knows of a znode.
#[derive(Clone, Debug, PartialEq)]
struct Entry {
    data: Option<Vec<u8>>,
    acl: Vec<Acl>,
    life: Lifetime,
    children_ever: i32,
    stat: Stat,
}

impl Entry {
    fn of(node: &Znode) -> Self {
        let data = node.data.as_deref().map(<[u8]>::to_vec);
        Entry { data, acl: node.acl(), life: node.life, children_ever: node.children_ever, stat: node.stat() }
    }
}

fn entries(tree: &Tree) -> BTreeMap<String, Entry> {
    tree.nodes().iter().map(|(path, node)| (path, Entry::of(node))).collect()
}

fn length(data: Option<&[u8]>) -> i32 {
    data.unwrap_or_default().len() as i32
}

#[derive(Clone)]
struct Model {
    zxid: u64,
    znodes: BTreeMap<String, Entry>,
    sessions: BTreeSet<SessionId>,
    /// The events of the latest transaction.
    events: Vec<Event>,
}

impl Model {
    fn apply(&mut self, txn: &Transaction) -> Result<Response, Error> {
        self.zxid += 1;
        self.events.clear();
        match &txn.change {
            Change::One(operation) => self.operate(operation, txn),
            Change::Multi(operations) => Ok(Response::Multi(self.multi(operations, txn))),
            Change::OpenSession { .. } => {
                self.sessions.insert(self.zxid);
                Ok(Response::Session(self.zxid))
            }
            Change::CloseSession => {
                for path in self.owned_by(txn.session) {
                    self.remove(&path);
                }
                self.sessions.remove(&txn.session);
                Ok(Response::Done)
            }
        }
    }

    /// Applies the operations to a copy of the model, and keeps the copy only if all of them succeed.
    fn multi(&mut self, operations: &[Operation], txn: &Transaction) -> Vec<Result<Response, Error>> {
        let mut copy = self.clone();
        let mut results = Vec::new();
        for (index, operation) in operations.iter().enumerate() {
            let result = copy.operate(operation, txn);
            if result.is_err() {
                let mut errors = vec![Err(Error::RuntimeInconsistency); operations.len()];
                errors[..index].fill(Err(Error::RolledBack));
                errors[index] = result;
                return errors;
            }
            results.push(result);
        }
        *self = copy;
        results
    }

    fn operate(&mut self, operation: &Operation, txn: &Transaction) -> Result<Response, Error> {
        let zxid = self.zxid;
        match operation.clone() {
            Operation::Create { mut path, data, acl, kind, sequential, .. } => {
                let parent = self.find(path::parent(&path), acl::CREATE, -1, txn)?.clone();
                if sequential {
                    path = format!("{path}{:010}", parent.children_ever);
                }
                path::check(&path)?;
                if self.znodes.contains_key(&path) {
                    return Err(Error::NodeExists);
                }
                if parent.stat.ephemeral_owner != 0 {
                    return Err(Error::NoChildrenForEphemerals);
                }
                let stat = self.insert(&path, data, acl, kind, txn);
                Ok(Response::Created { path, stat: Some(stat) })
            }
            Operation::Delete { path, version } => {
                self.find(path::parent(&path), acl::DELETE, -1, txn)?;
                let stat = self.znodes.get(&path).ok_or(Error::NoNode)?.stat;
                if version != -1 && version != stat.version {
                    return Err(Error::BadVersion);
                }
                if stat.num_children > 0 {
                    return Err(Error::NotEmpty);
                }
                self.remove(&path);
                Ok(Response::Deleted)
            }
            Operation::SetData { path, data, version } => {
                let entry = self.find(&path, acl::WRITE, version, txn)?;
                let stat = Stat {
                    version: entry.stat.version + 1,
                    mzxid: zxid,
                    mtime: txn.time_ms,
                    data_length: length(data.as_deref()),
                    ..entry.stat
                };
                entry.stat = stat;
                entry.data = data;
                self.events.push(Event { became: EventType::DataChanged, path });
                Ok(Response::Changed(stat))
            }
            Operation::SetAcl { path, acl, .. } => {
                let entry = self.find(&path, acl::ADMIN, -1, txn)?;
                entry.acl = acl;
                entry.stat.aversion += 1;
                Ok(Response::Changed(entry.stat))
            }
            Operation::Check { path, version } => {
                self.find(&path, acl::READ, version, txn)?;
                Ok(Response::Checked)
            }
        }
    }

    /// Returns the entry at `path`, if it grants `perm` to the transaction and matches the data version.
    fn find(&mut self, path: &str, perm: u32, version: i32, txn: &Transaction) -> Result<&mut Entry, Error> {
        let entry = self.znodes.get_mut(path).ok_or(Error::NoNode)?;
        if !acl::permits(&entry.acl, perm, &txn.identities) {
            return Err(Error::NoAuth);
        }
        if version != -1 && version != entry.stat.version {
            return Err(Error::BadVersion);
        }
        Ok(entry)
    }

    fn insert(
        &mut self,
        path: &str,
        data: Option<Vec<u8>>,
        acl: Vec<Acl>,
        kind: Kind,
        txn: &Transaction,
    ) -> Stat {
        let life = match kind {
            Kind::Persistent => Lifetime::Persistent,
            Kind::Ephemeral => Lifetime::Ephemeral(txn.session),
            Kind::Container => Lifetime::Container,
            Kind::Ttl(ms) => Lifetime::Ttl(ms),
        };
        let stat = Stat {
            czxid: self.zxid,
            mzxid: self.zxid,
            pzxid: self.zxid,
            ctime: txn.time_ms,
            mtime: txn.time_ms,
            ephemeral_owner: if kind == Kind::Ephemeral { txn.session } else { 0 },
            data_length: length(data.as_deref()),
            ..Stat::default()
        };
        self.znodes.insert(path.to_string(), Entry { data, acl, life, children_ever: 0, stat });

        let parent = self.record_child_change(path, EventType::Created);
        parent.stat.num_children += 1;
        parent.children_ever += 1;
        stat
    }

    fn remove(&mut self, path: &str) {
        self.znodes.remove(path);
        self.record_child_change(path, EventType::Deleted).stat.num_children -= 1;
    }

    /// Records the creation or deletion of `path`, and returns its parent.
    fn record_child_change(&mut self, path: &str, became: EventType) -> &mut Entry {
        self.events.push(Event { became, path: path.to_string() });
        let parent = self.znodes.get_mut(path::parent(path)).expect("every entry has a parent");
        parent.stat.cversion += 1;
        parent.stat.pzxid = self.zxid;
        parent
    }

    fn owned_by(&self, session: SessionId) -> BTreeSet<String> {
        let owned = self.znodes.iter().filter(|(_, entry)| entry.life == Lifetime::Ephemeral(session));
        owned.map(|(path, _)| path.clone()).collect()
    }

    /// Returns an operation that usually concerns an existing znode, or a child of one.
    fn any_operation(&self, random: &mut Random) -> Operation {
        let paths: Vec<&String> = self.znodes.keys().filter(|path| !path.starts_with("/zookeeper")).collect();
        let mut path = random.pick(&paths).to_string();
        let current_version = self.znodes[&path].stat.version;
        if random.happens(Chance::percent(5)) {
            path = path::join(&path, "missing");
        }
        let version = *random.pick(&[-1, -1, current_version, current_version, current_version, 0, 1]);
        let data = random.pick(&[None, Some(""), Some("x"), Some("yy")]).map(|text| text.as_bytes().to_vec());

        match random.between(0..10) {
            0..3 => Operation::SetData { path, data, version },
            // The root cannot be deleted, and keeps its open ACL.
            3..5 if path != "/" => Operation::Delete { path, version },
            5 if path != "/" && random.happens(Chance::percent(60)) => {
                Operation::SetAcl { path, acl: any_acl(random), version: -1 }
            }
            5 => Operation::Check { path, version },
            _ => {
                let name = *random.pick(&["a", "a", "ab", "b", "b", "", ".."]);
                let kinds = [
                    Kind::Persistent,
                    Kind::Persistent,
                    Kind::Ephemeral,
                    Kind::Ephemeral,
                    Kind::Container,
                    Kind::Ttl(77),
                ];
                Operation::Create {
                    path: path::join(&path, name),
                    data,
                    acl: any_acl(random),
                    kind: *random.pick(&kinds),
                    sequential: random.happens(Chance::percent(25)),
                    with_stat: true,
                }
            }
        }
    }
}

fn ada() -> Identity {
    Identity::digest("ada:secret")
}

/// Returns the open ACL, or one that reserves a single permission for Ada.
fn any_acl(random: &mut Random) -> Vec<Acl> {
    if random.happens(Chance::percent(60)) {
        return Acl::open();
    }
    let reserved = *random.pick(&[acl::READ, acl::WRITE, acl::CREATE, acl::DELETE, acl::ADMIN]);
    vec![
        Acl { perms: acl::ALL & !reserved, identity: Identity::new("world", "anyone") },
        Acl { perms: reserved, identity: ada() },
    ]
}

/// A tree and its model, to which the same random transactions are applied.
pub struct Comparison {
    tree: Tree,
    model: Model,
    random: Random,
    seed: u64,
}

impl Comparison {
    /// Starts with the system znodes and two sessions.
    pub fn new(seed: u64) -> Self {
        let tree = Tree::default();
        let model = Model { zxid: 0, znodes: entries(&tree), sessions: BTreeSet::new(), events: Vec::new() };
        let mut comparison = Comparison { tree, model, random: Random::new(seed, Purpose::Workload), seed };
        comparison.open_session();
        comparison.open_session();
        comparison
    }

    pub fn apply_any_operation(&mut self) {
        let operation = self.model.any_operation(&mut self.random);
        let mut txn = self.any_context();
        txn.change = Change::One(operation);
        self.compare(txn);
    }

    /// Applies a multi of up to 5 operations, of which the later ones often use the effects of the earlier ones.
    pub fn apply_any_multi(&mut self) {
        let mut txn = self.any_context();
        let mut draft = self.model.clone();
        let mut operations = Vec::new();
        for _ in 0..self.random.between(0..6) {
            let operation = draft.any_operation(&mut self.random);
            let _ = draft.operate(&operation, &txn);
            operations.push(operation);
        }
        txn.change = Change::Multi(operations);
        self.compare(txn);
    }

    /// Closes one of the sessions, and opens another.
    pub fn replace_any_session(&mut self) {
        let txn = self.any_context();
        self.compare(at(txn.time_ms, txn.session, Change::CloseSession));
        self.open_session();
    }

    fn open_session(&mut self) {
        self.compare(at(0, 0, Change::OpenSession { timeout_ms: 1_000, password: [7; 16] }));
    }

    /// Returns an empty transaction of an open session. Its time may be before that of the previous one, because
    /// a server's clock can be set back.
    fn any_context(&mut self) -> Transaction {
        let sessions: Vec<SessionId> = self.model.sessions.iter().copied().collect();
        let session = *self.random.pick(&sessions);
        let mut txn = at(self.random.between(1_000..1_010), session, Change::Multi(Vec::new()));
        if self.random.happens(Chance::percent(50)) {
            txn.identities = [ada()].into();
        }
        txn
    }

    /// Applies `txn` to the tree and to the model, and fails at their first difference.
    fn compare(&mut self, txn: Transaction) {
        let result = self.model.apply(&txn);
        let step = format!("transaction {} of seed {}: {txn:?}", self.model.zxid, self.seed);
        let applied = self.tree.apply(txn);

        expect(
            format_args!("a transaction has the result that its contract states\n  {step}"),
            result,
            applied.result,
        );
        expect(
            format_args!("a transaction emits one event per change\n  {step}"),
            &self.model.events,
            &applied.events,
        );

        let znodes = entries(&self.tree);
        for path in self.model.znodes.keys().chain(znodes.keys()) {
            expect(
                format_args!("a transaction changes {path} as its contract states, or not at all\n  {step}"),
                self.model.znodes.get(path),
                znodes.get(path),
            );
        }

        let open: BTreeSet<SessionId> = self.tree.sessions().keys().copied().collect();
        expect(format_args!("a session is open until it is closed\n  {step}"), &self.model.sessions, &open);
        for (id, session) in self.tree.sessions() {
            expect(
                format_args!("session {id} lists exactly its ephemeral znodes\n  {step}"),
                &self.model.owned_by(*id),
                &session.ephemerals,
            );
        }
    }
}
