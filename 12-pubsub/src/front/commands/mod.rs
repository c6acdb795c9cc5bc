//! The commands that run and use the service. They are compiled with the program, and not with the library,
//! so that the graded tests do not have to build them. Provided code.

mod connection;
mod flags;
mod folder;
mod input;
mod listener;
mod publish;
mod remote;
mod serve;
mod subscribe;
mod up;

pub use publish::Publish;
pub use serve::Serve;
pub use subscribe::Subscribe;
pub use up::Up;
