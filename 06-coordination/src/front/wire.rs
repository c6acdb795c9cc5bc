//! ZooKeeper's wire protocol, both sides of it: [`Message`](crate::Message)s as bytes. Given whole.
//!
//! A frame is a length of 4 bytes and a body. The first body of a connection is a handshake; each later one begins with the client's number of
//! the request and, in a request, the code of the operation.

use crate::acl::{Acl, Identity};
use crate::error::Error;
use crate::front::jute::{Reader, Writer};
use crate::message::{Granted, Handshake};
use crate::request::{
    Became, Change, Event, Kind, Operation, Remembered, Request, Response, Stat, WatchKind, WatchMode, Zxid,
};

/// The longest body that a server takes, in bytes: ZooKeeper's default.
pub const LONGEST: usize = 0xf_ffff;

/// The number that stands where a request's number does, when a watch has fired.
const EVENT: i32 = -1;
/// "Connected", the only state that a server tells with an event.
const CONNECTED: i32 = 3;
/// The longest life of a TTL node, in milliseconds.
const LONGEST_TTL: i64 = (1 << 40) - 1;

/// The codes of the operations.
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
    /// In a multi: an operation that has failed.
    pub const FAILED: i32 = -1;
}

/// Writes a frame: its length, and the bytes of `body`.
pub fn frame(to: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
    let start = to.len();
    to.int(0);
    body(to);
    let length = (to.len() - start - 4) as i32;
    to[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

// -------------------------------------------------------------------------------------------------------- the handshake

/// Reads the first body of a connection. The second value says whether the client knows of read-only servers; older ones do not.
///
/// # Errors
/// [`Error::Marshalling`].
pub fn read_handshake(body: &[u8]) -> Result<(Handshake, bool), Error> {
    let mut from = Reader::new(body);
    let _version = from.int()?;
    let seen = from.long()? as Zxid;
    let timeout_ms = from.int()?;
    let session = from.long()? as u64;
    let password = from.buffer()?.unwrap_or_default().to_vec();
    Ok((Handshake { seen, timeout_ms, session, password }, !from.is_empty()))
}

/// Writes the first body of a connection.
pub fn write_handshake(handshake: &Handshake, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(0);
        to.long(handshake.seen as i64);
        to.int(handshake.timeout_ms);
        to.long(handshake.session as i64);
        to.buffer(Some(&handshake.password));
        to.bool(false);
    });
}

/// Writes the answer to a handshake; `None` says that the session has ended.
pub fn write_granted(granted: Option<&Granted>, knows_read_only: bool, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(0);
        to.int(granted.map_or(0, |granted| granted.timeout_ms as i32));
        to.long(granted.map_or(0, |granted| granted.session as i64));
        to.buffer(Some(&granted.map_or([0; 16], |granted| granted.password)));
        if knows_read_only {
            to.bool(false);
        }
    });
}

/// Reads the answer to a handshake; `None` says that the session has ended.
///
/// # Errors
/// [`Error::Marshalling`].
pub fn read_granted(body: &[u8]) -> Result<Option<Granted>, Error> {
    let mut from = Reader::new(body);
    let (_version, timeout_ms, session) = (from.int()?, from.int()?, from.long()? as u64);
    let password = from.buffer()?.unwrap_or_default();
    let password = password.try_into().map_err(|_| Error::Marshalling)?;
    Ok((session != 0).then_some(Granted { session, password, timeout_ms: timeout_ms as u32 }))
}

// --------------------------------------------------------------------------------------------------------------- requests

/// Reads a request and the client's number for it. One that cannot be carried out is a [`Request::Refused`]: it is answered in its turn.
///
/// # Errors
/// [`Error::Marshalling`] when there is not even a number.
pub fn read_request(body: &[u8]) -> Result<(i32, Request), Error> {
    let mut from = Reader::new(body);
    let (xid, code) = (from.int()?, from.int()?);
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
        code::MULTI => {
            // ZooKeeper answers this one with the path alone, as it does for `create`.
            let within = |code| if code == code::CREATE_2 { code::CREATE } else { code };
            // Malformed arguments fail in their turn, and an earlier operation may fail first: no node has an empty path.
            let refused = Operation::Delete { path: String::new(), version: -1 };
            let operations = batch(from, |code, from| match operation(within(code), from) {
                Err(Error::BadArguments) => Ok(refused.clone()),
                Err(Error::Unimplemented) | Ok(Operation::SetAcl { .. }) => Err(Error::Marshalling),
                operation => operation,
            })?;
            Request::Write(Change::Multi(operations))
        }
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
            let mut had = Remembered {
                seen: from.long()? as Zxid,
                data: from.list(Reader::text)?,
                missing: from.list(Reader::text)?,
                children: from.list(Reader::text)?,
                ..Remembered::default()
            };
            if code == code::SET_WATCHES_2 {
                had.persistent = from.list(Reader::text)?;
                had.recursive = from.list(Reader::text)?;
            }
            Request::SetWatches(had)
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
                5 | 6 if (1..=LONGEST_TTL).contains(&ttl) => (Kind::Ttl(ttl as u64), flags == 6),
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

/// Several requests in one, each behind a head that has its code; a head that says so ends them.
fn batch<T>(
    from: &mut Reader<'_>,
    mut read: impl FnMut(i32, &mut Reader<'_>) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    let mut items = Vec::new();
    loop {
        let (code, done, _error) = (from.int()?, from.bool()?, from.int()?);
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

/// Writes a request.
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
        // These two never leave a client: an unknown code gets the answer that they mean.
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
                head(code_of_operation(operation), false, 0, to);
                write_operation(operation, to);
            }
            head(-1, true, -1, to);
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
                head(code_of(request), false, 0, to);
                write_body(request, to);
            }
            head(-1, true, -1, to);
        }
        Request::Authenticate { scheme, credentials } => {
            to.int(0);
            to.text(scheme);
            to.buffer(Some(credentials));
        }
        Request::SetWatches(had) => {
            to.long(had.seen as i64);
            for list in [&had.data, &had.missing, &had.children, &had.persistent, &had.recursive] {
                to.list(list, |to, path| to.text(path));
            }
        }
        Request::AddWatch { path, mode } => {
            to.text(path);
            to.int(i32::from(*mode == WatchMode::Recursive));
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
            let (plain, numbered) = match kind {
                Kind::Persistent => (0, 2),
                Kind::Ephemeral => (1, 3),
                // ZooKeeper has no sequential container.
                Kind::Container => (4, 6),
                Kind::Ttl(_) => (5, 6),
            };
            to.int(if *sequential { numbered } else { plain });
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

/// The head of one of several.
fn head(code: i32, done: bool, error: i32, to: &mut Vec<u8>) {
    to.int(code);
    to.bool(done);
    to.int(error);
}

// ---------------------------------------------------------------------------------------------------------------- answers

/// Writes the answer to a request.
pub fn write_answer(xid: i32, zxid: Zxid, result: &Result<Response, Error>, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(xid);
        to.long(zxid as i64);
        match result {
            Ok(response) => {
                to.int(0);
                write_response(response, to);
            }
            Err(error) => to.int(error.code()),
        }
    });
}

/// Writes that a watch has fired.
pub fn write_event(event: &Event, to: &mut Vec<u8>) {
    frame(to, |to| {
        to.int(EVENT);
        to.long(-1);
        to.int(0);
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
            stat.iter().for_each(|stat| write_stat(stat, to));
        }
        Response::Changed(stat) | Response::Stat(stat) => write_stat(stat, to),
        Response::Data { data, stat } => {
            to.buffer(data.as_deref());
            write_stat(stat, to);
        }
        Response::Children { names, stat } => {
            to.list(names, |to, name| to.text(name));
            stat.iter().for_each(|stat| write_stat(stat, to));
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
            // A name, and no hash of a password.
            let name = if identity.scheme == "digest" { identity.id.split(':').next() } else { None };
            to.text(name.unwrap_or(&identity.id));
        }),
        Response::Watching => to.int(0),
        Response::Multi(results) => {
            for result in results {
                match result {
                    Ok(response) => {
                        head(code_in_multi(response), false, 0, to);
                        write_response(response, to);
                    }
                    Err(error) => {
                        head(code::FAILED, false, error.code(), to);
                        to.int(error.code());
                    }
                }
            }
            head(-1, true, -1, to);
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
pub enum Told<'a> {
    /// A watch has fired.
    Event(Event),
    /// The answer to the request of this number.
    Answer {
        /// The client's number for the request.
        xid: i32,
        /// The last transaction that the server has applied.
        zxid: Zxid,
        /// The rest of the body, for [`read_response`], or an error.
        result: Result<&'a [u8], Error>,
    },
}

/// Reads the head of a body that a server sent, and the whole of an event.
///
/// # Errors
/// [`Error::Marshalling`].
pub fn read_told(body: &[u8]) -> Result<Told<'_>, Error> {
    let mut from = Reader::new(body);
    let (xid, zxid, error) = (from.int()?, from.long()?, from.int()?);
    if xid != EVENT {
        let rest = &body[16..];
        let result = if error == 0 { Ok(rest) } else { Err(Error::from_code(error)) };
        return Ok(Told::Answer { xid, zxid: zxid as Zxid, result });
    }
    let became = match from.int()? {
        1 => Became::Created,
        2 => Became::Deleted,
        3 => Became::DataChanged,
        4 => Became::ChildrenChanged,
        _ => return Err(Error::Marshalling),
    };
    let _state = from.int()?;
    Ok(Told::Event(Event { became, path: from.text()? }))
}

/// Reads the response to `request`.
///
/// # Errors
/// [`Error::Marshalling`].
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
