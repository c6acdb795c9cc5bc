//! The sequential specification of a key-value store whose values can be read, written, swapped and extended.

use crate::jepsen::Datum;
use simnet::history::History;
use simnet::linearizability::Specification;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Bound;
use std::rc::Rc;

/// An operation on one key. `Debug` prints it for an explanation.
#[derive(Clone)]
pub(super) struct Request {
    /// `None` in the history of a single register.
    pub(super) key: Option<Datum>,
    pub(super) action: Action,
}

#[derive(Clone)]
pub(super) enum Action {
    Read,
    Write(Datum),
    Cas {
        from: Datum,
        to: Datum,
    },
    /// Appends to a string. Any other value counts as the empty string.
    Append(Rc<str>),
}

#[derive(Clone, PartialEq)]
pub(super) enum Reply {
    Value(Datum),
    Ok,
    /// The result of a `cas` that found another value.
    Mismatch,
}

pub(super) struct Store {
    initial: Datum,
    /// For each key, the strings that a read has returned, or that a `cas` has expected.
    observed: BTreeMap<Option<Datum>, BTreeSet<Rc<str>>>,
}

impl Store {
    /// Creates the specification for checking `history`, and no other.
    pub(super) fn new(initial: Datum, history: &History<Request, Reply>) -> Self {
        let mut observed = BTreeMap::<_, BTreeSet<_>>::new();
        for operation in history.operations() {
            let text = match (&operation.op.action, operation.response()) {
                (Action::Cas { from: Datum::String(expected), .. }, _) => expected,
                (_, Some((_, Reply::Value(Datum::String(returned))))) => returned,
                // No other operation observes a string.
                _ => continue,
            };
            observed.entry(operation.op.key.clone()).or_default().insert(text.clone());
        }
        Store { initial, observed }
    }

    /// Returns whether some observed string of `key` begins with `prefix`.
    fn is_observed(&self, key: &Option<Datum>, prefix: &str) -> bool {
        let Some(strings) = self.observed.get(key) else { return false };
        // If any string begins with `prefix`, then the first one from `prefix` on does.
        let next = strings.range::<str, _>((Bound::Included(prefix), Bound::Unbounded)).next();
        next.is_some_and(|next| next.starts_with(prefix))
    }
}

/// The value of one key.
///
/// Concurrent appends give a different string in each of their orders, and the search would explore them all.
/// But if no observed string begins with the value, every read and `cas` of the history mismatches until the
/// next write, whatever is appended. All such values behave alike, so they compare as equal.
#[derive(Clone)]
pub(super) struct Content {
    value: Datum,
    is_observable: bool,
}

impl Content {
    fn new(value: Datum) -> Self {
        Content { value, is_observable: true }
    }

    fn observable(&self) -> Option<&Datum> {
        if self.is_observable { Some(&self.value) } else { None }
    }
}

impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.observable() == other.observable()
    }
}

impl Eq for Content {}

impl Hash for Content {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.observable().hash(hasher);
    }
}

impl Specification for Store {
    /// Every operation has a key, so the checker applies only those of one key to a state.
    type State = Content;
    type Op = Request;
    type Ret = Reply;
    type Key = Option<Datum>;

    fn initial(&self) -> Content {
        Content::new(self.initial.clone())
    }

    fn apply(&self, content: &mut Content, request: &Request) -> Reply {
        match &request.action {
            Action::Read => return Reply::Value(content.value.clone()),
            Action::Cas { from, .. } if *from != content.value => return Reply::Mismatch,
            Action::Write(value) | Action::Cas { to: value, .. } => *content = Content::new(value.clone()),
            Action::Append(suffix) if suffix.is_empty() => {}
            Action::Append(suffix) => {
                let text = match &content.value {
                    Datum::String(text) => [&**text, &**suffix].concat(),
                    _ => suffix.to_string(),
                };
                content.is_observable = self.is_observed(&request.key, &text);
                content.value = Datum::String(text.into());
            }
        }
        Reply::Ok
    }

    fn observes(&self, _: &Request, reply: &Reply) -> bool {
        *reply != Reply::Ok
    }

    fn key(&self, request: &Request) -> Option<Self::Key> {
        Some(request.key.clone())
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.action {
            Action::Read => f.write_str("read")?,
            Action::Write(value) => write!(f, "write {}", value.excerpt())?,
            Action::Cas { from, to } => write!(f, "cas {} → {}", from.excerpt(), to.excerpt())?,
            Action::Append(suffix) => write!(f, "append {}", Datum::String(suffix.clone()).excerpt())?,
        }
        match &self.key {
            Some(key) => write!(f, " on key {}", key.excerpt()),
            None => Ok(()),
        }
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Value(value) => write!(f, "{value}"),
            Reply::Ok => f.write_str("ok"),
            Reply::Mismatch => f.write_str("mismatch"),
        }
    }
}
