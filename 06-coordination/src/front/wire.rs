//! ZooKeeper's wire protocol: encoding and decoding of [`Message`](crate::Message)s, for both clients and
//! servers. Provided code.
//!
//! A frame is a 4-byte length followed by a body. The first frame in each direction is a handshake. Every
//! later body starts with the xid, which is the client's id for the request. In a request, the opcode
//! follows.

use crate::acl::{Acl, Identity};
use crate::error::Error;
use crate::front::jute::{Reader, Writer};
use crate::message::{Granted, Handshake};
use crate::request::{
    Change, Event, EventType, Kind, Operation, Request, Response, SavedWatches, Stat, WatchKind, WatchMode,
    Zxid,
};

/// The maximum size of a request body, in bytes. It is ZooKeeper's default for `jute.maxbuffer`.
pub const MAX_REQUEST_BYTES: usize = 0xf_ffff;

/// The value in a frame's xid (request id) field that marks it as a watch event rather than a reply.
const EVENT_XID: i32 = -1;
/// The first field of a handshake and of its reply.
const PROTOCOL_VERSION: i32 = 0;
/// The value of an error field that reports success.
const NO_ERROR: i32 = 0;
/// The size of the xid, the zxid and the error code at the start of a reply.
const REPLY_HEADER_BYTES: usize = 16;
/// ZooKeeper's `SyncConnected`, the only connection state that a server sends in a watch event.
const CONNECTED: i32 = 3;
/// The maximum time to live of a TTL znode, in milliseconds.
const MAX_TTL_MS: i64 = (1 << 40) - 1;

/// ZooKeeper's opcodes.
mod code {
    pub const CREATE: i32 = 1;
    pub const DELETE: i32 = 2;
    pub const EXISTS: i32 = 3;
    pub const GET_DATA: i32 = 4;
    pub const SET_DATA: i32 = 5;
    pub const GET_ACL: i32 = 6;
    pub const SET_ACL: i32 = 7;
    pub const GET_CHILDREN: i32 = 8;
    pub const SYNC: i32 = 9;
    pub const PING: i32 = 11;
    pub const GET_CHILDREN_2: i32 = 12;
    pub const CHECK: i32 = 13;
    pub const MULTI: i32 = 14;
    pub const CREATE_2: i32 = 15;
    pub const RECONFIG: i32 = 16;
    pub const CHECK_WATCHES: i32 = 17;
    pub const REMOVE_WATCHES: i32 = 18;
    pub const CREATE_CONTAINER: i32 = 19;
    pub const CREATE_TTL: i32 = 21;
    pub const MULTI_READ: i32 = 22;
    pub const AUTH: i32 = 100;
    pub const SET_WATCHES: i32 = 101;
    pub const GET_EPHEMERALS: i32 = 103;
    pub const COUNT_DESCENDANTS: i32 = 104;
    pub const SET_WATCHES_2: i32 = 105;
    pub const ADD_WATCH: i32 = 106;
    pub const WHO_AM_I: i32 = 107;
    pub const CLOSE_SESSION: i32 = -11;
    /// Marks the result of a failed operation in the reply to a `multi`.
    pub const FAILED: i32 = -1;
}

/// Appends a frame to `to`: a length prefix, followed by the bytes that `body` writes.
pub fn frame(to: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
    let start = to.len();
    to.int(0); // A placeholder for the length.
    body(to);
    let length = (to.len() - start - 4) as i32;
    to[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

// --------------------------------------------------------------------------------------------------------
// Handshake

/// Decodes a client's handshake. Also returns whether it has the read-only flag, which clients older than
/// ZooKeeper 3.4 omit.
///
/// # Errors
/// [`Error::Marshalling`] if the body is truncated.
pub fn read_handshake(body: &[u8]) -> Result<(Handshake, bool), Error> {
    let mut from = Reader::new(body);
    let _version = from.int()?;
    let seen = from.long()? as Zxid;
    let timeout_ms = from.int()?;
    let session = from.long()? as u64;
    let password = from.buffer()?.unwrap_or_default().to_vec();
    Ok((Handshake { seen, timeout_ms, session, password }, !from.is_empty()))
}

/// Encodes a client's handshake as a frame.
pub fn write_handshake(handshake: &Handshake, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(PROTOCOL_VERSION);
        to.long(handshake.seen as i64);
        to.int(handshake.timeout_ms);
        to.long(handshake.session as i64);
        to.buffer(Some(&handshake.password));
        to.bool(false); // The read-only flag.
    });
}

/// Encodes the reply to a handshake as a frame. `None` means that the session has expired.
pub fn write_granted(granted: Option<&Granted>, knows_read_only: bool, to: &mut Vec<u8>) {
    let refusal = Granted { session: 0, password: [0; 16], timeout_ms: 0 };
    let granted = granted.unwrap_or(&refusal);
    frame(to, |to| {
        to.int(PROTOCOL_VERSION);
        to.int(granted.timeout_ms as i32);
        to.long(granted.session as i64);
        to.buffer(Some(&granted.password));
        if knows_read_only {
            to.bool(false); // The read-only flag.
        }
    });
}

/// Decodes the reply to a handshake. `None` means that the session has expired.
///
/// # Errors
/// [`Error::Marshalling`] if the body is truncated, or if the password is not 16 bytes long.
pub fn read_granted(body: &[u8]) -> Result<Option<Granted>, Error> {
    let mut from = Reader::new(body);
    let _version = from.int()?;
    let timeout_ms = from.int()?;
    let session = from.long()? as u64;
    let password = from.buffer()?.unwrap_or_default();
    let password = password.try_into().map_err(|_| Error::Marshalling)?;
    if session == 0 {
        return Ok(None);
    }
    Ok(Some(Granted { session, password, timeout_ms: timeout_ms as u32 }))
}

// ---------------------------------------------------------------------------------------------------------------
// Requests

/// Decodes a request and its xid. A malformed or unsupported request becomes a [`Request::Refused`], so that
/// its error is sent in order with the other replies.
///
/// # Errors
/// [`Error::Marshalling`] if the body is too short to contain an xid and an opcode.
pub fn read_request(body: &[u8]) -> Result<(i32, Request), Error> {
    let mut from = Reader::new(body);
    let xid = from.int()?;
    let code = from.int()?;
    Ok((xid, request(code, &mut from).unwrap_or_else(Request::Refused)))
}

fn request(code: i32, from: &mut Reader<'_>) -> Result<Request, Error> {
    Ok(match code {
        code::EXISTS => Request::Exists { path: from.text()?, watch: from.bool()? },
        code::GET_DATA => Request::GetData { path: from.text()?, watch: from.bool()? },
        code::GET_CHILDREN | code::GET_CHILDREN_2 => Request::GetChildren {
            path: from.text()?,
            watch: from.bool()?,
            with_stat: code == code::GET_CHILDREN_2,
        },
        code::GET_ACL => Request::GetAcl { path: from.text()? },
        code::SYNC => Request::Sync { path: from.text()? },
        code::PING => Request::Ping,
        code::MULTI => Request::Write(Change::Multi(batch(from, operation_in_multi)?)),
        code::MULTI_READ => Request::MultiRead(batch(from, |code, from| match code {
            code::GET_DATA | code::GET_CHILDREN => request(code, from),
            _ => Err(Error::Marshalling),
        })?),
        code::CLOSE_SESSION => Request::Write(Change::CloseSession),
        code::AUTH => {
            let _kind = from.int()?;
            Request::Authenticate {
                scheme: from.text()?,
                credentials: from.buffer()?.unwrap_or_default().to_vec(),
            }
        }
        code::SET_WATCHES | code::SET_WATCHES_2 => {
            let mut saved = SavedWatches {
                seen: from.long()? as Zxid,
                data: from.list(Reader::text)?,
                missing: from.list(Reader::text)?,
                children: from.list(Reader::text)?,
                ..SavedWatches::default()
            };
            if code == code::SET_WATCHES_2 {
                saved.persistent = from.list(Reader::text)?;
                saved.recursive = from.list(Reader::text)?;
            }
            Request::SetWatches(saved)
        }
        code::ADD_WATCH => Request::AddWatch {
            path: from.text()?,
            mode: match from.int()? {
                0 => WatchMode::Persistent,
                1 => WatchMode::Recursive,
                _ => return Err(Error::Marshalling),
            },
        },
        code::CHECK_WATCHES | code::REMOVE_WATCHES => {
            let path = from.text()?;
            let kind = match from.int()? {
                1 => WatchKind::Children,
                2 => WatchKind::Data,
                3 => WatchKind::Any,
                4 => WatchKind::Persistent,
                5 => WatchKind::Recursive,
                _ => return Err(Error::Marshalling),
            };
            match code {
                code::CHECK_WATCHES => Request::CheckWatches { path, kind },
                _ => Request::RemoveWatches { path, kind },
            }
        }
        code::GET_EPHEMERALS => Request::GetEphemerals { prefix: from.text()? },
        code::COUNT_DESCENDANTS => Request::CountDescendants { path: from.text()? },
        code::WHO_AM_I => Request::WhoAmI,
        code::RECONFIG => return Err(Error::ReconfigDisabled),
        _ => Request::Write(Change::One(operation(code, from)?)),
    })
}

/// Reads one operation of a multi.
fn operation_in_multi(code: i32, from: &mut Reader<'_>) -> Result<Operation, Error> {
    // Inside a multi, ZooKeeper replies to `create2` without a `Stat`, as if it were `create`.
    let code = if code == code::CREATE_2 { code::CREATE } else { code };
    match operation(code, from) {
        // If an operation has bad arguments, an error in an earlier operation must still be reported first.
        // So replace it with a placeholder that fails with `BadArguments` when it is executed.
        Err(Error::BadArguments) => Ok(Operation::Delete { path: String::new(), version: -1 }),
        Err(Error::Unimplemented) | Ok(Operation::SetAcl { .. }) => Err(Error::Marshalling),
        result => result,
    }
}

fn operation(code: i32, from: &mut Reader<'_>) -> Result<Operation, Error> {
    Ok(match code {
        code::CREATE | code::CREATE_2 | code::CREATE_CONTAINER | code::CREATE_TTL => {
            let path = from.text()?;
            let data = from.buffer()?.map(<[u8]>::to_vec);
            let acl = from.list(read_acl)?;
            let flags = from.int()?;
            let ttl = if code == code::CREATE_TTL { from.long()? } else { -1 };
            let (kind, sequential) = match flags {
                0 | 2 => (Kind::Persistent, flags == 2),
                1 | 3 => (Kind::Ephemeral, flags == 3),
                4 => (Kind::Container, false),
                5 | 6 if (1..=MAX_TTL_MS).contains(&ttl) => (Kind::Ttl(ttl as u64), flags == 6),
                _ => return Err(Error::BadArguments),
            };
            Operation::Create { path, data, acl, kind, sequential, with_stat: code != code::CREATE }
        }
        code::DELETE => Operation::Delete { path: from.text()?, version: from.int()? },
        code::SET_DATA => Operation::SetData {
            path: from.text()?,
            data: from.buffer()?.map(<[u8]>::to_vec),
            version: from.int()?,
        },
        code::SET_ACL => {
            Operation::SetAcl { path: from.text()?, acl: from.list(read_acl)?, version: from.int()? }
        }
        code::CHECK => Operation::Check { path: from.text()?, version: from.int()? },
        _ => return Err(Error::Unimplemented),
    })
}

/// Decodes the elements of a multi. Each is preceded by a header with its opcode, and a header with the
/// `done` flag ends the list.
fn batch<T>(
    from: &mut Reader<'_>,
    mut read: impl FnMut(i32, &mut Reader<'_>) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    let mut items = Vec::new();
    loop {
        let code = from.int()?;
        let done = from.bool()?;
        let _error = from.int()?;
        if done {
            return Ok(items);
        }
        items.push(read(code, from)?);
    }
}

fn read_acl(from: &mut Reader<'_>) -> Result<Acl, Error> {
    let perms = from.int()? as u32;
    Ok(Acl { perms, identity: Identity { scheme: from.text()?, id: from.text()? } })
}

fn write_acl(to: &mut Vec<u8>, acl: &Acl) {
    to.int(acl.perms as i32);
    to.text(&acl.identity.scheme);
    to.text(&acl.identity.id);
}

/// Encodes a request as a frame.
pub fn write_request(xid: i32, request: &Request, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(xid);
        to.int(code_of(request));
        write_body(request, to);
    });
}

fn code_of(request: &Request) -> i32 {
    match request {
        Request::Write(Change::One(operation)) => code_of_operation(operation),
        Request::Write(Change::Multi(_)) => code::MULTI,
        Request::Write(Change::CloseSession) => code::CLOSE_SESSION,
        Request::Exists { .. } => code::EXISTS,
        Request::GetData { .. } => code::GET_DATA,
        Request::GetChildren { with_stat: false, .. } => code::GET_CHILDREN,
        Request::GetChildren { with_stat: true, .. } => code::GET_CHILDREN_2,
        Request::GetAcl { .. } => code::GET_ACL,
        Request::MultiRead(_) => code::MULTI_READ,
        Request::Sync { .. } => code::SYNC,
        Request::Ping => code::PING,
        Request::Authenticate { .. } => code::AUTH,
        Request::SetWatches(_) => code::SET_WATCHES_2,
        Request::AddWatch { .. } => code::ADD_WATCH,
        Request::CheckWatches { .. } => code::CHECK_WATCHES,
        Request::RemoveWatches { .. } => code::REMOVE_WATCHES,
        Request::GetEphemerals { .. } => code::GET_EPHEMERALS,
        Request::CountDescendants { .. } => code::COUNT_DESCENDANTS,
        Request::WhoAmI => code::WHO_AM_I,
        // These two requests are internal to the server and have no opcode. If one is encoded anyway, the
        // server rejects opcode 0 with `Unimplemented`.
        Request::Write(Change::OpenSession { .. }) | Request::Refused(_) => 0,
    }
}

fn code_of_operation(operation: &Operation) -> i32 {
    match operation {
        Operation::Create { kind: Kind::Container, .. } => code::CREATE_CONTAINER,
        Operation::Create { kind: Kind::Ttl(_), .. } => code::CREATE_TTL,
        Operation::Create { with_stat: false, .. } => code::CREATE,
        Operation::Create { with_stat: true, .. } => code::CREATE_2,
        Operation::Delete { .. } => code::DELETE,
        Operation::SetData { .. } => code::SET_DATA,
        Operation::SetAcl { .. } => code::SET_ACL,
        Operation::Check { .. } => code::CHECK,
    }
}

fn write_body(request: &Request, to: &mut Vec<u8>) {
    match request {
        Request::Write(Change::One(operation)) => write_operation(operation, to),
        Request::Write(Change::Multi(operations)) => {
            for operation in operations {
                write_multi_header(code_of_operation(operation), NO_ERROR, to);
                write_operation(operation, to);
            }
            write_multi_end(to);
        }
        Request::Exists { path, watch }
        | Request::GetData { path, watch }
        | Request::GetChildren { path, watch, .. } => {
            to.text(path);
            to.bool(*watch);
        }
        Request::GetAcl { path } | Request::Sync { path } | Request::CountDescendants { path } => {
            to.text(path)
        }
        Request::GetEphemerals { prefix } => to.text(prefix),
        Request::MultiRead(requests) => {
            for request in requests {
                write_multi_header(code_of(request), NO_ERROR, to);
                write_body(request, to);
            }
            write_multi_end(to);
        }
        Request::Authenticate { scheme, credentials } => {
            to.int(0);
            to.text(scheme);
            to.buffer(Some(credentials));
        }
        Request::SetWatches(saved) => {
            to.long(saved.seen as i64);
            for list in [&saved.data, &saved.missing, &saved.children, &saved.persistent, &saved.recursive] {
                to.list(list, |to, path| to.text(path));
            }
        }
        Request::AddWatch { path, mode } => {
            to.text(path);
            to.int(match mode {
                WatchMode::Persistent => 0,
                WatchMode::Recursive => 1,
            });
        }
        Request::CheckWatches { path, kind } | Request::RemoveWatches { path, kind } => {
            to.text(path);
            to.int(match kind {
                WatchKind::Children => 1,
                WatchKind::Data => 2,
                WatchKind::Any => 3,
                WatchKind::Persistent => 4,
                WatchKind::Recursive => 5,
            });
        }
        Request::Write(Change::CloseSession | Change::OpenSession { .. })
        | Request::Ping
        | Request::WhoAmI
        | Request::Refused(_) => {}
    }
}

fn write_operation(operation: &Operation, to: &mut Vec<u8>) {
    match operation {
        Operation::Create { path, data, acl, kind, sequential, .. } => {
            to.text(path);
            to.buffer(data.as_deref());
            to.list(acl, write_acl);
            let (plain_flags, sequential_flags) = match kind {
                Kind::Persistent => (0, 2),
                Kind::Ephemeral => (1, 3),
                // ZooKeeper has no sequential container.
                Kind::Container => (4, 6),
                Kind::Ttl(_) => (5, 6),
            };
            to.int(if *sequential { sequential_flags } else { plain_flags });
            if let Kind::Ttl(ttl) = kind {
                to.long(*ttl as i64);
            }
        }
        Operation::Delete { path, version } | Operation::Check { path, version } => {
            to.text(path);
            to.int(*version);
        }
        Operation::SetData { path, data, version } => {
            to.text(path);
            to.buffer(data.as_deref());
            to.int(*version);
        }
        Operation::SetAcl { path, acl, version } => {
            to.text(path);
            to.list(acl, write_acl);
            to.int(*version);
        }
    }
}

/// Encodes the header of one element of a multi.
fn write_multi_header(code: i32, error: i32, to: &mut Vec<u8>) {
    to.int(code);
    to.bool(false); // The `done` flag.
    to.int(error);
}

/// Encodes the header that ends a multi. It has the `done` flag, and -1 as its opcode and its error.
fn write_multi_end(to: &mut Vec<u8>) {
    to.int(-1);
    to.bool(true);
    to.int(-1);
}

// ----------------------------------------------------------------------------------------------------------------
// Replies and watch events

/// Encodes the reply to request `xid` as a frame.
pub fn write_answer(xid: i32, zxid: Zxid, result: &Result<Response, Error>, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(xid);
        to.long(zxid as i64);
        match result {
            Ok(response) => {
                to.int(NO_ERROR);
                write_response(response, to);
            }
            Err(error) => to.int(error.code()),
        }
    });
}

/// Encodes a watch event as a frame.
pub fn write_event(event: &Event, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(EVENT_XID);
        to.long(-1); // An event has no zxid.
        to.int(NO_ERROR);
        to.int(event.became as i32);
        to.int(CONNECTED);
        to.text(&event.path);
    });
}

fn write_response(response: &Response, to: &mut Vec<u8>) {
    match response {
        Response::Done | Response::Deleted | Response::Checked | Response::Session(_) => {}
        Response::Created { path, stat } => {
            to.text(path);
            if let Some(stat) = stat {
                write_stat(stat, to);
            }
        }
        Response::Changed(stat) | Response::Stat(stat) => write_stat(stat, to),
        Response::Data { data, stat } => {
            to.buffer(data.as_deref());
            write_stat(stat, to);
        }
        Response::Children { names, stat } => {
            to.list(names, |to, name| to.text(name));
            if let Some(stat) = stat {
                write_stat(stat, to);
            }
        }
        Response::Acl { acl, stat } => {
            to.list(acl, write_acl);
            write_stat(stat, to);
        }
        Response::Path(path) => to.text(path),
        Response::Paths(paths) => to.list(paths, |to, path| to.text(path)),
        Response::Count(count) => to.int(*count),
        Response::Identities(identities) => to.list(identities, |to, identity| {
            to.text(&identity.scheme);
            // Send only the user name, without the password hash.
            match identity.id.split_once(':') {
                Some((user, _hash)) if identity.scheme == "digest" => to.text(user),
                _ => to.text(&identity.id),
            }
        }),
        Response::Watching => to.int(0),
        Response::Multi(results) => {
            for result in results {
                match result {
                    Ok(response) => {
                        write_multi_header(code_in_multi(response), NO_ERROR, to);
                        write_response(response, to);
                    }
                    Err(error) => {
                        write_multi_header(code::FAILED, error.code(), to);
                        to.int(error.code());
                    }
                }
            }
            write_multi_end(to);
        }
    }
}

fn code_in_multi(response: &Response) -> i32 {
    match response {
        Response::Created { stat: None, .. } => code::CREATE,
        Response::Created { stat: Some(_), .. } => code::CREATE_2,
        Response::Deleted => code::DELETE,
        Response::Changed(_) => code::SET_DATA,
        Response::Data { .. } => code::GET_DATA,
        Response::Children { .. } => code::GET_CHILDREN,
        _ => code::CHECK,
    }
}

fn write_stat(stat: &Stat, to: &mut Vec<u8>) {
    to.long(stat.czxid as i64);
    to.long(stat.mzxid as i64);
    to.long(stat.ctime as i64);
    to.long(stat.mtime as i64);
    to.int(stat.version);
    to.int(stat.cversion);
    to.int(stat.aversion);
    to.long(stat.ephemeral_owner as i64);
    to.int(stat.data_length);
    to.int(stat.num_children);
    to.long(stat.pzxid as i64);
}

fn read_stat(from: &mut Reader<'_>) -> Result<Stat, Error> {
    Ok(Stat {
        czxid: from.long()? as Zxid,
        mzxid: from.long()? as Zxid,
        ctime: from.long()? as u64,
        mtime: from.long()? as u64,
        version: from.int()?,
        cversion: from.int()?,
        aversion: from.int()?,
        ephemeral_owner: from.long()? as u64,
        data_length: from.int()?,
        num_children: from.int()?,
        pzxid: from.long()? as Zxid,
    })
}

/// A frame that a server sends after the handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerFrame<'a> {
    /// A watch event.
    Event(Event),
    /// The reply to a request.
    Answer {
        /// The id of the request.
        xid: i32,
        /// The zxid of the last transaction that the server has applied.
        zxid: Zxid,
        /// The undecoded rest of the body, to be passed to [`read_response`], or the request's error.
        result: Result<&'a [u8], Error>,
    },
}

/// Decodes a frame body from the server. An event is decoded completely, and a reply only up to the end of
/// its header.
///
/// # Errors
/// [`Error::Marshalling`] if the body is truncated, or if the event type is unknown.
pub fn read_server_frame(body: &[u8]) -> Result<ServerFrame<'_>, Error> {
    let mut from = Reader::new(body);
    let xid = from.int()?;
    let zxid = from.long()?;
    let error = from.int()?;
    if xid != EVENT_XID {
        let rest = &body[REPLY_HEADER_BYTES..];
        let result = if error == NO_ERROR { Ok(rest) } else { Err(Error::from_code(error)) };
        return Ok(ServerFrame::Answer { xid, zxid: zxid as Zxid, result });
    }
    let became = match from.int()? {
        1 => EventType::Created,
        2 => EventType::Deleted,
        3 => EventType::DataChanged,
        4 => EventType::ChildrenChanged,
        _ => return Err(Error::Marshalling),
    };
    let _state = from.int()?;
    Ok(ServerFrame::Event(Event { became, path: from.text()? }))
}

/// Decodes the body of a reply, whose layout depends on the `request` that it answers.
///
/// # Errors
/// [`Error::Marshalling`] if the body is truncated or malformed.
pub fn read_response(request: &Request, body: &[u8]) -> Result<Response, Error> {
    response(code_of(request), &mut Reader::new(body))
}

fn response(code: i32, from: &mut Reader<'_>) -> Result<Response, Error> {
    Ok(match code {
        code::CREATE => Response::Created { path: from.text()?, stat: None },
        code::CREATE_2 | code::CREATE_CONTAINER | code::CREATE_TTL => {
            Response::Created { path: from.text()?, stat: Some(read_stat(from)?) }
        }
        code::DELETE => Response::Deleted,
        code::CHECK => Response::Checked,
        code::SET_DATA | code::SET_ACL => Response::Changed(read_stat(from)?),
        code::EXISTS => Response::Stat(read_stat(from)?),
        code::GET_DATA => Response::Data { data: from.buffer()?.map(<[u8]>::to_vec), stat: read_stat(from)? },
        code::GET_CHILDREN => Response::Children { names: from.list(Reader::text)?, stat: None },
        code::GET_CHILDREN_2 => {
            Response::Children { names: from.list(Reader::text)?, stat: Some(read_stat(from)?) }
        }
        code::GET_ACL => Response::Acl { acl: from.list(read_acl)?, stat: read_stat(from)? },
        code::SYNC => Response::Path(from.text()?),
        code::GET_EPHEMERALS => Response::Paths(from.list(Reader::text)?),
        code::COUNT_DESCENDANTS => Response::Count(from.int()?),
        code::WHO_AM_I => {
            Response::Identities(from.list(|from| Ok(Identity { scheme: from.text()?, id: from.text()? }))?)
        }
        code::ADD_WATCH => Response::Watching,
        code::MULTI | code::MULTI_READ => Response::Multi(batch(from, |code, from| match code {
            code::FAILED => Ok(Err(Error::from_code(from.int()?))),
            code => response(code, from).map(Ok),
        })?),
        _ => Response::Done,
    })
}
