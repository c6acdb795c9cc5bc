//! How diagrams show messages and outputs: in the style of ZooKeeper's shell. Provided code.
//!
//! A message that has no label here is shown with all its fields.

use crate::acl::Acl;
use crate::error::Error;
use crate::message::Message;
use crate::node::Output;
use crate::request::{Change, Kind, Operation, Request, Response, SavedWatches};
use simnet::diagram::compact;

/// Longer data is shown by its size, so that the fields after it stay visible.
const MAX_SHOWN_BYTES: usize = 60;

pub(crate) fn message(message: &Message) -> Option<String> {
    Some(match message {
        Message::Open { handshake, .. } if handshake.session == 0 => {
            format!("new session timeout={}ms", handshake.timeout_ms)
        }
        Message::Open { handshake, .. } => {
            format!("session={} last_zxid={}", handshake.session, handshake.seen)
        }
        Message::Opened { granted: Some(granted), .. } => {
            format!("session={} timeout={}ms", granted.session, granted.timeout_ms)
        }
        Message::Opened { granted: None, .. } => "expired".to_owned(),
        Message::Ask { request, .. } => arguments(request),
        Message::Answer { result, zxid, .. } => format!("{} zxid={zxid}", outcome(result)),
        Message::Notify { event, .. } => format!("{:?} {}", event.became, event.path),
        Message::Gone { .. }
        | Message::Inspect { .. }
        | Message::Disk { .. }
        | Message::Inspected { .. }
        | Message::Store { .. }
        | Message::Close { .. }
        | Message::Refused { .. } => return None,
    })
}

pub(crate) fn output(output: &Output) -> Option<String> {
    Some(match output {
        Output::Holds { token, shared: false } => format!("Holds token={token}"),
        Output::Holds { token, shared: true } => format!("Holds token={token} shared"),
        Output::Releases { token } => format!("Releases token={token}"),
        Output::Stored { token } => format!("Stored token={token}"),
        Output::Refused { token } => format!("Refused token={token}"),
        Output::Offered(item) => format!("Offered {item:?}"),
        Output::Took(item) => format!("Took {item:?}"),
        Output::Sees(what) => format!("Sees {what}"),
        _ => return None,
    })
}

fn arguments(request: &Request) -> String {
    match request {
        Request::Write(Change::One(operation)) => operands(operation),
        Request::Write(Change::Multi(operations)) => list(operations, |operation| {
            let name = Request::Write(Change::One(operation.clone())).name();
            format!("{name} {}", operands(operation))
        }),
        Request::Exists { path, watch }
        | Request::GetData { path, watch }
        | Request::GetChildren { path, watch, .. } => {
            format!("{path}{}", if *watch { " watch" } else { "" })
        }
        Request::GetAcl { path } | Request::Sync { path } | Request::CountDescendants { path } => {
            path.clone()
        }
        Request::GetEphemerals { prefix } => prefix.clone(),
        Request::AddWatch { path, mode } => format!("{path} {mode:?}"),
        Request::CheckWatches { path, kind } | Request::RemoveWatches { path, kind } => {
            format!("{path} {kind:?}")
        }
        Request::SetWatches(saved) => watches(saved),
        Request::MultiRead(reads) => list(reads, |read| format!("{} {}", read.name(), arguments(read))),
        Request::Authenticate { scheme, .. } => scheme.clone(),
        Request::Write(Change::CloseSession) | Request::Ping | Request::WhoAmI => String::new(),
        Request::Write(Change::OpenSession { .. }) | Request::Refused(_) => compact(request),
    }
}

fn watches(saved: &SavedWatches) -> String {
    let SavedWatches { seen, data, missing, children, persistent, recursive } = saved;
    let lists = [
        ("data", data),
        ("missing", missing),
        ("children", children),
        ("persistent", persistent),
        ("recursive", recursive),
    ];
    let mut label = format!("last_zxid={seen}");
    for (kind, paths) in lists {
        if !paths.is_empty() {
            label += &format!(" {kind}=[{}]", paths.join(" "));
        }
    }
    label
}

fn operands(operation: &Operation) -> String {
    match operation {
        Operation::Create { path, data, acl, kind, sequential, .. } => {
            let kind =
                if *kind == Kind::Persistent { String::new() } else { format!(" {kind:?}").to_lowercase() };
            let sequential = if *sequential { " sequential" } else { "" };
            let acl = if *acl == Acl::open() { String::new() } else { format!(" acl={}", compact(acl)) };
            format!("{path} {}{kind}{sequential}{acl}", text(data.as_deref()))
        }
        Operation::SetData { path, data, version } => {
            format!("{path} {} version={version}", text(data.as_deref()))
        }
        Operation::Delete { path, version } | Operation::Check { path, version } => {
            format!("{path} version={version}")
        }
        Operation::SetAcl { path, acl, version } => format!("{path} {} version={version}", compact(acl)),
    }
}

fn outcome(result: &Result<Response, Error>) -> String {
    match result {
        Err(error) => format!("{error:?}"),
        Ok(Response::Done | Response::Checked | Response::Watching) => "ok".to_owned(),
        Ok(Response::Deleted) => "deleted".to_owned(),
        Ok(Response::Created { path, .. }) => format!("created {path}"),
        Ok(Response::Changed(stat) | Response::Stat(stat)) => {
            format!("version={} czxid={}", stat.version, stat.czxid)
        }
        Ok(Response::Data { data, stat }) => format!("{} version={}", text(data.as_deref()), stat.version),
        Ok(Response::Children { names, .. }) => format!("[{}]", names.join(" ")),
        Ok(Response::Multi(results)) => list(results, outcome),
        Ok(other) => compact(other),
    }
}

fn list<T>(items: &[T], label: impl Fn(&T) -> String) -> String {
    format!("[{}]", items.iter().map(label).collect::<Vec<_>>().join(", "))
}

fn text(data: Option<&[u8]>) -> String {
    let Some(bytes) = data else { return "null".to_owned() };
    match std::str::from_utf8(bytes) {
        _ if bytes.len() > MAX_SHOWN_BYTES => format!("({} bytes)", bytes.len()),
        Ok(text) => format!("{text:?}"),
        Err(_) => format!("\"{}\"", bytes.escape_ascii()),
    }
}
