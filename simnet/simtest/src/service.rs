//! The services that nodes may call: 3 key-value stores with different consistency, and a timestamp oracle.

use crate::json::{canonical, raw_field};
use crate::message::Message;
use serde_json::json;
use simnet::NodeId;
use std::collections::{BTreeMap, VecDeque};

pub(crate) const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

pub(crate) const NOT_SUPPORTED: i64 = 10;
pub(crate) const MALFORMED_REQUEST: i64 = 12;
pub(crate) const KEY_DOES_NOT_EXIST: i64 = 20;
pub(crate) const PRECONDITION_FAILED: i64 = 22;

/// A read of `seq-kv` misses at most this many of the latest writes.
const MAX_STALENESS: u64 = 32;
/// The replicas of `lww-kv` never exchange writes, because Maelstrom's discard the result of every merge.
const LWW_REPLICAS: u64 = 2;

/// Returns a uniformly random number below its argument.
type RandomBelow<'a> = &'a mut dyn FnMut(u64) -> u64;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Service {
    name: &'static str,
    /// The number of writes so far, or of timestamps. Each write is stamped with it.
    version: u64,
    /// The recent writes of each replica and key, oldest first. Only `lww-kv` has more than one replica.
    /// Values are JSON text, so that a read returns exactly what was written.
    writes: BTreeMap<(u64, String), VecDeque<(u64, String)>>,
    /// For `seq-kv`, the version that each caller has last observed.
    observed: BTreeMap<NodeId, u64>,
}

impl Service {
    /// Creates the service called `name`, which is one of [`SERVICES`].
    pub(crate) fn new(name: &'static str) -> Self {
        Service { name, version: 0, writes: BTreeMap::new(), observed: BTreeMap::new() }
    }

    /// Executes a request and returns the reply. Replies are ignored, so that errors cannot bounce forever.
    pub(crate) fn handle(
        &mut self,
        caller: NodeId,
        request: &Message,
        random: RandomBelow<'_>,
    ) -> Option<Message> {
        let kind = request.kind();
        let mut reply = match (self.name, kind) {
            _ if kind == "error" || kind.ends_with("_ok") => return None,
            ("lin-tso", "ts") => {
                self.version += 1;
                json!({"type": "ts_ok", "ts": self.version - 1}).to_string()
            }
            (name, "read" | "write" | "cas") if name != "lin-tso" => self.access(caller, request, random),
            (name, _) => error(NOT_SUPPORTED, format!("{name} does not support `{kind}`")),
        };
        if let Some(id) = raw_field(request.json(), "msg_id") {
            // Insert the field before the closing brace.
            reply.pop();
            reply += &format!(r#","in_reply_to":{id}}}"#);
        }
        Some(Message::from_json(&reply))
    }

    /// Executes a `read`, `write` or `cas`, and returns the body of the reply.
    fn access(&mut self, caller: NodeId, request: &Message, random: RandomBelow<'_>) -> String {
        let required: &[&str] = match request.kind() {
            "write" => &["key", "value"],
            // As in Maelstrom, a missing `from` means null.
            "cas" => &["key", "to"],
            _ => &["key"],
        };
        if let Some(missing) = required.iter().find(|field| raw_field(request.json(), field).is_none()) {
            return error(MALFORMED_REQUEST, format!("the request has no `{missing}`"));
        }

        let replica = if self.name == "lww-kv" { random(LWW_REPLICAS) } else { 0 };
        let key = (replica, canonical(raw_field(request.json(), "key").unwrap_or_default()));
        if self.name == "seq-kv" {
            // A request may be ordered anywhere after the caller's previous one if it changes nothing there.
            // That includes a `write` or `cas` of the value that the key had at that point.
            let observed = self.observed.get(&caller).copied().unwrap_or(0);
            let oldest = observed.max(self.version.saturating_sub(MAX_STALENESS));
            let version = oldest + random(self.version - oldest + 1);
            let past = self.value_at(&key, version);
            let (reply, written) = self.execute(request, past);
            if written.is_none() || written.map(canonical) == past.map(canonical) {
                self.observed.insert(caller, version);
                return reply;
            }
        }

        let (reply, written) = self.execute(request, self.value_at(&key, self.version));
        if let Some(value) = written {
            self.write(key, value);
        }
        self.observed.insert(caller, self.version);
        reply
    }

    /// Stores a new version of `key`, and discards the versions that no read can return any more.
    fn write(&mut self, key: (u64, String), value: &str) {
        self.version += 1;
        let writes = self.writes.entry(key).or_default();
        writes.push_back((self.version, value.to_string()));

        let staleness = if self.name == "seq-kv" { MAX_STALENESS } else { 0 };
        // The oldest write is obsolete once even the stalest read would see the one after it.
        while writes.get(1).is_some_and(|(version, _)| version + staleness <= self.version) {
            writes.pop_front();
        }
    }

    fn value_at(&self, key: &(u64, String), version: u64) -> Option<&str> {
        let writes = self.writes.get(key)?;
        let (_, value) = writes.iter().rfind(|(written_at, _)| *written_at <= version)?;
        Some(value.as_str())
    }

    /// Returns the reply to a request for a key that has the value `current`, and the value to write, if any.
    fn execute<'a>(&self, request: &'a Message, current: Option<&str>) -> (String, Option<&'a str>) {
        let field = |key| raw_field(request.json(), key);
        let write_field = |name| (format!(r#"{{"type":"{}_ok"}}"#, request.kind()), field(name));
        // Maelstrom's `lww-kv` ignores this field.
        let may_create =
            self.name != "lww-kv" && !matches!(field("create_if_not_exists"), None | Some("false" | "null"));
        match (request.kind(), current) {
            ("write", _) => write_field("value"),
            ("read", Some(value)) => (format!(r#"{{"type":"read_ok","value":{value}}}"#), None),
            ("cas", None) if may_create => write_field("to"),
            (_, None) => (error(KEY_DOES_NOT_EXIST, "key does not exist".to_string()), None),
            (_, Some(value)) => {
                let from = field("from").unwrap_or("null");
                if value == from || canonical(value) == canonical(from) {
                    return write_field("to");
                }
                let text = format!("current value {value} is not {from}");
                (error(PRECONDITION_FAILED, text), None)
            }
        }
    }
}

fn error(code: i64, text: String) -> String {
    json!({"type": "error", "code": code, "text": text}).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;
    use simnet::random::Purpose;
    use simnet::{Random, RandomSource};

    /// Returns a function that sends a request from a node to a new service, and returns the reply.
    fn service(name: &'static str, seed: u64) -> impl FnMut(u32, Value) -> Value {
        let mut service = Service::new(name);
        let mut random = Random::new(seed, Purpose::Workload);
        move |node, body| {
            service
                .handle(NodeId(node), &Message::new(&body), &mut |bound| random.below(bound))
                .unwrap()
                .body()
        }
    }

    /// Node 0 writes 1 to 9, and then `reader` reads 40 times. A missing key is read as 0.
    fn reads(name: &'static str, reader: u32, seed: u64) -> Vec<u64> {
        let mut call = service(name, seed);
        for value in 1..10 {
            drop(call(0, json!({"type": "write", "key": "k", "value": value})));
        }
        (0..40)
            .map(|_| call(reader, json!({"type": "read", "key": "k"}))["value"].as_u64().unwrap_or(0))
            .collect()
    }

    #[test]
    fn lin_kv_executes_cas_and_reports_errors() {
        let mut call = service("lin-kv", 0);
        assert_eq!(call(0, json!({"type": "cas", "key": 1, "from": 1, "to": 2}))["code"], 20);
        let create =
            json!({"type": "cas", "key": 1, "from": 1, "to": 2, "create_if_not_exists": true, "msg_id": 7});
        assert_eq!(call(0, create.clone()), json!({"type": "cas_ok", "in_reply_to": 7}));
        assert_eq!(call(0, create)["code"], 22);
        assert_eq!(call(1, json!({"type": "read", "key": 1}))["value"], 2);
        assert_eq!(call(1, json!({"type": "read", "key": "1"}))["code"], 20);
        assert_eq!(call(1, json!({"type": "write", "key": 1}))["code"], 12);
        assert_eq!(call(1, json!({"type": "ts"}))["code"], 10);
    }

    #[test]
    fn a_cas_without_from_expects_null() {
        let mut call = service("lin-kv", 0);
        call(0, json!({"type": "write", "key": 1, "value": null}));
        assert_eq!(call(0, json!({"type": "cas", "key": 1, "to": 2}))["type"], "cas_ok");
        assert_eq!(call(0, json!({"type": "cas", "key": 1, "to": 3}))["code"], 22);
    }

    #[test]
    fn stores_neither_round_nor_confuse_numbers() {
        let pairs = [
            ("1735689600.0010731", "1735689600.0010733"),
            ("340282366920938463463374607431768211455", "340282366920938463463374607431768211454"),
            ("1e999", "2e999"),
        ];
        for (name, (one, other)) in SERVICES[..3].iter().flat_map(|name| pairs.map(|pair| (name, pair))) {
            let mut service = Service::new(name);
            let mut call = |fields: String| {
                let request = Message::from_json(&format!(r#"{{"type":{fields}}}"#));
                service.handle(NodeId(0), &request, &mut |_| 0).unwrap()
            };
            call(format!(r#""write","key":{one},"value":{{"a":{one},"b":0}}"#));
            let read = call(format!(r#""read","key":{one}"#));
            assert_eq!(raw_field(read.json(), "value"), Some(&*format!(r#"{{"a":{one},"b":0}}"#)));
            assert_eq!(call(format!(r#""read","key":{other}"#)).field("code"), Some(20));
            let cas = |from| format!(r#""cas","key":{one},"from":{{"b": 0, "a": {from}}},"to":0"#);
            assert_eq!(call(cas(other)).field("code"), Some(22));
            assert_eq!(call(cas(one)).kind(), "cas_ok");
        }
    }

    #[test]
    fn seq_kv_reads_are_stale_but_monotonic_and_include_own_writes() {
        assert!((0..20).any(|seed| reads("seq-kv", 1, seed)[0] < 9));
        assert!((0..20).all(|seed| reads("seq-kv", 1, seed).is_sorted()));
        assert!((0..20).all(|seed| reads("seq-kv", 0, seed) == [9; 40]));
    }

    #[test]
    fn seq_kv_may_order_an_update_that_changes_nothing_in_the_past() {
        let same_value = json!({"type": "write", "key": "k", "value": 1});
        let identity_cas = json!({"type": "cas", "key": "k", "from": 1, "to": 1});
        let new_value = json!({"type": "write", "key": "other", "value": 1});
        for (update, may_be_stale) in [(same_value, true), (identity_cas, true), (new_value, false)] {
            let is_stale = |seed| {
                let mut call = service("seq-kv", seed);
                call(1, json!({"type": "write", "key": "k", "value": 1}));
                call(0, json!({"type": "write", "key": "sum", "value": 5}));
                assert_ne!(call(1, update.clone())["type"], "error");
                call(1, json!({"type": "read", "key": "sum"}))["value"] != 5
            };
            assert_eq!((0..20).any(is_stale), may_be_stale, "{update}");
        }
    }

    #[test]
    fn lww_kv_neither_converges_nor_creates_keys_by_cas() {
        assert!((0..20).all(|seed| !reads("lww-kv", 0, seed)[20..].is_sorted()));
        let create = json!({"type": "cas", "key": 1, "from": 1, "to": 2, "create_if_not_exists": true});
        assert_eq!(service("lww-kv", 0)(0, create)["code"], 20);
    }

    #[test]
    fn lin_tso_timestamps_increase() {
        let mut call = service("lin-tso", 0);
        assert_eq!([0, 1, 0].map(|node| call(node, json!({"type": "ts"}))["ts"].clone()), [0, 1, 2]);
    }
}
