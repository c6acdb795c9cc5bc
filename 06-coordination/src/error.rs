//! ZooKeeper's error codes. Provided code.

use serde::{Deserialize, Serialize};

/// The reason why a request failed. The discriminant is the error code in the wire protocol.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, thiserror::Error,
)]
#[repr(i32)]
pub enum Error {
    /// This operation of a `multi` succeeded, but was rolled back because a later one failed.
    #[error("rolled back because a later operation of the same multi failed")]
    RolledBack = 0,
    /// The write was not executed, because the server's disk is full.
    #[error("the server's disk is full: it serves reads but rejects writes")]
    SystemError = -1,
    /// This operation of a `multi` was not executed, because an earlier one failed.
    #[error("not executed because an earlier operation of the same multi failed")]
    RuntimeInconsistency = -2,
    /// The connection broke before the reply arrived. The request may or may not have been applied.
    #[error("the connection was lost before the reply arrived")]
    ConnectionLoss = -4,
    /// The request cannot be decoded, or its reply would exceed a size limit.
    #[error("the request cannot be decoded, or its reply would be too large")]
    Marshalling = -5,
    /// The server does not implement the operation.
    #[error("this server does not support the operation")]
    Unimplemented = -6,
    /// A path is malformed, or a flag or TTL is out of range.
    #[error("a path or an argument is malformed")]
    BadArguments = -8,
    /// The znode does not exist. For a create, its parent does not exist.
    #[error("the znode does not exist")]
    NoNode = -101,
    /// The ACL does not grant the client the required permission.
    #[error("permission denied by the access control list")]
    NoAuth = -102,
    /// The znode's version differs from the version that the request expected.
    #[error("the znode's version does not match the expected version")]
    BadVersion = -103,
    /// The parent of the znode to be created is ephemeral.
    #[error("an ephemeral znode cannot have children")]
    NoChildrenForEphemerals = -108,
    /// A znode with this path already exists.
    #[error("the znode already exists")]
    NodeExists = -110,
    /// The znode cannot be deleted, because it has children.
    #[error("the znode has children")]
    NotEmpty = -111,
    /// The session has expired or was closed.
    #[error("the session has expired")]
    SessionExpired = -112,
    /// The ACL is empty, or has a malformed entry.
    #[error("the access control list is invalid")]
    InvalidAcl = -114,
    /// The authentication scheme is unknown, or the credentials are malformed.
    #[error("authentication failed")]
    AuthFailed = -115,
    /// The session has been resumed on another connection.
    #[error("the session has moved to another connection")]
    SessionMoved = -118,
    /// The client has no watch of the given kind on the path.
    #[error("there is no such watch")]
    NoWatcher = -121,
    /// The `reconfig` operation, which changes the members of an ensemble, is not available.
    #[error("reconfiguration is disabled")]
    ReconfigDisabled = -123,
}

impl Error {
    /// All variants, in order of decreasing code.
    pub const ALL: [Error; 19] = [
        Error::RolledBack,
        Error::SystemError,
        Error::RuntimeInconsistency,
        Error::ConnectionLoss,
        Error::Marshalling,
        Error::Unimplemented,
        Error::BadArguments,
        Error::NoNode,
        Error::NoAuth,
        Error::BadVersion,
        Error::NoChildrenForEphemerals,
        Error::NodeExists,
        Error::NotEmpty,
        Error::SessionExpired,
        Error::InvalidAcl,
        Error::AuthFailed,
        Error::SessionMoved,
        Error::NoWatcher,
        Error::ReconfigDisabled,
    ];

    /// Returns the error's code in the wire protocol.
    pub fn code(self) -> i32 {
        self as i32
    }

    /// Returns the error for a code from the wire protocol. Unknown codes map to [`Error::SystemError`].
    pub fn from_code(code: i32) -> Self {
        Self::ALL.into_iter().find(|error| error.code() == code).unwrap_or(Error::SystemError)
    }
}
