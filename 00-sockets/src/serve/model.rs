//! The names of the concurrency models. Provided code.

use super::*;

/// A concurrency model: how a server handles several connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Model {
    /// One connection at a time.
    Iterative,
    /// One thread per connection.
    Threads,
    /// A single-threaded event loop that uses `poll(2)` and nonblocking sockets.
    Poll,
    /// One tokio task per connection.
    Async,
}

impl Model {
    /// All models, in the order in which the handout introduces them.
    pub const ALL: [Model; 4] = [Model::Iterative, Model::Threads, Model::Poll, Model::Async];

    /// Returns the model's name, as used by `--model`.
    pub fn name(self) -> &'static str {
        match self {
            Model::Iterative => "iterative",
            Model::Threads => "threads",
            Model::Poll => "poll",
            Model::Async => "async",
        }
    }
}

impl FromStr for Model {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Model::ALL.into_iter().find(|model| model.name() == text).ok_or_else(|| {
            format!("unknown model `{text}`; expected one of: {}", Model::ALL.map(Model::name).join(", "))
        })
    }
}

impl std::fmt::Display for Model {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}
