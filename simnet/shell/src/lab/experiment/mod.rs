//! Parses experiment files, which are written in TOML or in JSON with the same keys.
//!
//! **Invariant:** an experiment file never executes anything. Its values reach a system's programs only as
//! environment variables.

pub(crate) mod bare_numbers;
pub(crate) mod ignored_keys;
#[doc(hidden)]
pub mod links;
pub mod measure;
pub(crate) mod node_list;
#[doc(hidden)]
pub mod support;
pub(crate) mod sync;
#[doc(hidden)]
pub mod timeouts;

use anyhow::{Context, anyhow, bail};
use measure::{Hold, Measure};
use serde::de::{DeserializeOwned, Error as _, IgnoredAny, Unexpected};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use simnet_core::campaign::parse_seed;
use simnet_core::delay::{Delay, Micros};
use simnet_core::experiment::Experiment;
use simnet_core::fault::{Fault, Plan};
use simnet_core::swarm::NetworkConditions;
use simnet_core::text::{self, NotText, TextError};
use simnet_core::topology::{Placed, Placement, Topology};
use simnet_core::trace::Name;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use sync::{MEASURED, measured_sync};

/// The maximum size of an experiment file or a system file. That suffices for about 50,000 links.
#[doc(hidden)]
pub const MAX_FILE_MIB: usize = 4;
/// The maximum length of a line of a parser's error, in characters.
const MAX_ERROR_CHARS: usize = 1_000;
/// The maximum number of messages that the `replay` faults of an experiment redeliver together.
const MAX_REPLAYED: u64 = 100_000;

/// A parsed experiment file, where `R` is the type of the protocol's `[roles]` table. Missing keys get their
/// default values.
///
/// The file may also contain [`[measure]`](Measure) and [`[hold]`](Hold) tables. They are validated here, and
/// the `course` tool reads them as [`Claims`]. Likewise, only a lab's commands apply the key `timeout_factor`.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "RawFile<R>", bound(deserialize = "R: Default + Deserialize<'de>"))]
pub struct File<R: Default> {
    /// A description for people. It does not affect the run.
    pub title: String,
    /// The seed to use if the command line gives none. Seeds that exceed TOML's integer range can be written
    /// as strings, such as `"0xff"`.
    pub seed: Option<u64>,
    /// The protocol to run, if the lab has several.
    pub protocol: Option<String>,
    /// The protocol's parameters, such as the number of nodes in each role.
    pub roles: R,
    /// The network conditions while no fault is active: the `[network]` table, which may also be called
    /// `[weather]`.
    pub network: Option<NetworkConditions>,
    /// Hosts, switches and links: see [`simnet_core::topology`].
    pub topology: Option<Topology>,
    /// The assignment of nodes to hosts.
    pub placement: Option<Placement>,
    /// The duration of a disk sync. In a file, `"measured"` selects this machine's duration (see
    /// [`measured_sync`]).
    pub sync: Delay,
    /// The faults to inject, with their times.
    pub faults: Plan,
    /// The time limit of the run: virtual time in the simulator, and wall-clock time in the other worlds.
    pub limit: Micros,
}

/// The deserialized form of an experiment file, with every key that it may contain.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RawFile<R: Default> {
    title: String,
    #[serde(deserialize_with = "deserialize_seed")]
    seed: Option<u64>,
    protocol: Option<String>,
    roles: R,
    network: Option<NetworkConditions>,
    /// Accepted as another name for `network`.
    weather: Option<NetworkConditions>,
    topology: Option<Topology>,
    placement: Option<Placement>,
    #[serde(deserialize_with = "deserialize_sync")]
    sync: Option<Delay>,
    #[serde(deserialize_with = "deserialize_faults")]
    faults: Plan,
    #[serde(default = "default_limit")]
    limit: Micros,
    #[serde(rename = "timeout_factor", deserialize_with = "timeouts::deserialize_factor")]
    _timeout_factor: Option<u32>,
    #[serde(rename = "measure")]
    _measure: Measure,
    #[serde(rename = "hold")]
    _hold: Hold,
}

fn default_limit() -> Micros {
    timeouts::default_limit(1)
}

impl<R: Default> TryFrom<RawFile<R>> for File<R> {
    type Error = &'static str;

    fn try_from(raw: RawFile<R>) -> Result<Self, Self::Error> {
        if raw.network.is_some() && raw.weather.is_some() {
            return Err(
                "[network] and [weather] are two names for the same table; next: merge them into [network]",
            );
        }
        Ok(raw.into_file())
    }
}

impl<R: Default> RawFile<R> {
    fn into_file(self) -> File<R> {
        let RawFile { title, seed, protocol, roles, topology, placement, faults, limit, .. } = self;
        let network = self.network.or(self.weather);
        let sync = self.sync.unwrap_or(Delay::NONE);
        File { title, seed, protocol, roles, network, topology, placement, sync, faults, limit }
    }
}

/// The `[measure]` and `[hold]` tables of an experiment file. All other keys are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Claims {
    /// Which metrics to collect, and over how many runs.
    pub measure: Measure,
    /// The `[hold]` table: the range that each metric must stay within.
    pub hold: Hold,
}

impl<R: Default> Default for File<R> {
    fn default() -> Self {
        RawFile { limit: default_limit(), ..RawFile::default() }.into_file()
    }
}

impl<R: Default> File<R> {
    /// Converts the file to an experiment. `default_network` is used if the file has no `[network]` table.
    pub fn experiment(self, default_network: NetworkConditions) -> Experiment<R> {
        let File { title, roles, sync, faults, limit, .. } = self;
        Experiment { title, roles, network: self.network.unwrap_or(default_network), sync, faults, limit }
    }
}

/// Builds the topology and places the nodes on its hosts. Returns `None` if the experiment has neither a
/// topology nor a placement.
///
/// # Errors
/// Fails on an invalid setting. The message names the key, its value and the allowed values.
pub fn place<'a>(
    topology: Option<Topology>,
    placement: Option<Placement>,
    names: impl IntoIterator<Item = &'a Name>,
    seed: u64,
) -> Result<Option<Placed>, String> {
    if topology.is_none() && placement.is_none() {
        return Ok(None);
    }
    topology.unwrap_or_default().place(&placement.unwrap_or_default(), names, seed).map(Some)
}

fn deserialize_seed<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::Number(number) if number.is_u64() => Ok(number.as_u64()),
        Value::String(text) => parse_seed(&text).map(Some).map_err(D::Error::custom),
        other => Err(D::Error::invalid_value(
            Unexpected::Other(&other.to_string()),
            &"a non-negative integer, or a string such as \"0xff\"",
        )),
    }
}

/// Parses the `sync` key: a delay, or `measured` to measure this machine's disk.
fn deserialize_sync<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Delay>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let sync = if text == MEASURED { measured_sync() } else { text.parse() };
    sync.map(Some).map_err(D::Error::custom)
}

fn deserialize_faults<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
    let plan = Plan::deserialize(deserializer)?;
    let mut replayed = 0;
    for scheduled in &plan.faults {
        if let Fault::Replay { messages } = scheduled.fault {
            replayed += u64::from(messages);
        }
    }
    if replayed > MAX_REPLAYED {
        return Err(D::Error::custom(format!(
            "the `replay` faults have {replayed} messages, but the limit is {MAX_REPLAYED}; next: reduce `messages`"
        )));
    }
    Ok(plan)
}

/// Reads only the `seed` key of an experiment file.
///
/// # Errors
/// See [`read`].
pub fn seed(path: &Path) -> anyhow::Result<Option<u64>> {
    #[derive(Deserialize)]
    struct SeedOnly {
        #[serde(default, deserialize_with = "deserialize_seed")]
        seed: Option<u64>,
    }
    Ok(read::<SeedOnly>(path)?.seed)
}

/// Reads a complete experiment file.
///
/// The roles are parsed separately, so that the parser for the other keys is compiled once for all labs.
///
/// # Errors
/// See [`read`].
pub fn read_file<R: Default + DeserializeOwned>(path: &Path) -> anyhow::Result<File<R>> {
    let File { title, seed, protocol, roles: _, network, topology, placement, sync, faults, limit } =
        shared(Some(path))?;
    let roles = roles(path)?;
    Ok(File { title, seed, protocol, roles, network, topology, placement, sync, faults, limit })
}

/// Reads the keys that all labs share, or returns their defaults if `path` is `None`.
pub(super) fn shared(path: Option<&Path>) -> anyhow::Result<File<IgnoredAny>> {
    match path {
        Some(path) => read(path),
        None => Ok(File::default()),
    }
}

/// Reads only the `[roles]` table of an experiment file.
///
/// # Errors
/// See [`read`].
pub fn roles<R: Default + DeserializeOwned>(path: &Path) -> anyhow::Result<R> {
    #[derive(Deserialize)]
    #[serde(bound = "R: Default + DeserializeOwned")]
    struct RolesOnly<R> {
        #[serde(default)]
        roles: R,
    }
    Ok(read::<RolesOnly<R>>(path)?.roles)
}

/// Reads an experiment from `path`, or returns the default experiment if `path` is `None`.
///
/// # Errors
/// See [`read`].
pub fn load<R: Default + DeserializeOwned>(path: Option<&Path>) -> anyhow::Result<Experiment<R>> {
    let file: File<R> = match path {
        Some(path) => read_file(path)?,
        None => File::default(),
    };
    Ok(file.experiment(NetworkConditions::default()))
}

/// The environment variable that holds the path of the user's original experiment file. `cargo course run`
/// passes a JSON copy to the lab's binary, which reads the original instead, so that errors refer to the
/// lines that the user wrote.
pub const USERS_FILE: &str = "COURSE_EXPERIMENT";

/// Deserializes a file as JSON if it starts with `{`, and as TOML otherwise.
///
/// # Errors
/// Fails if the file is unreadable or invalid. The message names the file, the line, the key and the keys
/// that are allowed there.
pub fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let path = &users_file(path);
    let name = path.display();
    let text = read_text(path).map_err(|error| anyhow!("{error}; expected an experiment file"))?;
    let parsed = if text.trim_start().starts_with('{') {
        serde_json::from_str(&text).map_err(|error| error.to_string())
    } else {
        toml::from_str(&text).map_err(|error| error.to_string())
    };
    parsed.map_err(|error| anyhow!("{name}: {}", explain(&error, &text)))
}

/// Rewrites a parser's `error` about the file `text` for its author. The error may quote a line or a value of any length.
pub(super) fn explain(error: &str, text: &str) -> String {
    let mut lines = Vec::new();
    for line in bare_numbers::explain(error.trim_end(), text).lines() {
        let is_excerpt = line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit()).starts_with('|');
        if line.chars().count() <= MAX_ERROR_CHARS {
            lines.push(line.to_string());
        } else if !is_excerpt {
            lines.push(text::truncate(line, MAX_ERROR_CHARS));
        }
    }
    lines.join("\n")
}

/// Returns the [user's original file](USERS_FILE) if it is known and can be read again, and otherwise `path`.
pub(super) fn users_file(path: &Path) -> PathBuf {
    match std::env::var_os(USERS_FILE).map(PathBuf::from) {
        Some(original) if !is_read_once(&original) => original,
        _ => path.to_path_buf(),
    }
}

/// Returns whether `path` is a stream that can be read only once, such as `/dev/stdin` or a shell's `<(…)`.
fn is_read_once(path: &Path) -> bool {
    path.starts_with("/dev") || (path.exists() && !path.is_file())
}

/// Reads a file to a string. The contents of a pipe are cached, because an experiment is parsed several
/// times: first to find its protocol, and then in full.
fn read_text(path: &Path) -> anyhow::Result<String> {
    static PIPE_CACHE: Mutex<Vec<(PathBuf, String)>> = Mutex::new(Vec::new());
    if !is_read_once(path) {
        return read_within_limit(path);
    }
    let mut cache = PIPE_CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, text)) = cache.iter().find(|(known, _)| known == path) {
        return Ok(text.clone());
    }
    let text = read_within_limit(path)?;
    cache.push((path.to_path_buf(), text.clone()));
    Ok(text)
}

/// Reads a file of at most [`MAX_FILE_MIB`]. Parsing takes many times as much memory as the text.
pub(super) fn read_within_limit(path: &Path) -> anyhow::Result<String> {
    match text::read(path) {
        Ok(text) if text.len() <= MAX_FILE_MIB << 20 => Ok(text),
        Ok(_) | Err(TextError { why: NotText::TooLong, .. }) => {
            bail!("{} is larger than the limit of {MAX_FILE_MIB} MiB", path.display())
        }
        Err(error) => Err(error.into()),
    }
}

/// Overrides fields of `roles` with the fields of the JSON object `changes`.
///
/// # Errors
/// Fails if `changes` is not a JSON object or has an invalid field. For an unknown field, the message lists
/// the valid ones.
pub fn with_changes<R: Serialize + DeserializeOwned>(roles: R, changes: Option<&str>) -> anyhow::Result<R> {
    let Some(changes) = changes else { return Ok(roles) };
    R::deserialize(&changed(serde_json::to_value(&roles)?, changes)?)
        .context("--roles is invalid for this protocol")
}

fn changed(mut roles: Value, changes: &str) -> anyhow::Result<Value> {
    let invalid = || format!("--roles must be a JSON object such as {{\"window\":2}}, got `{changes}`");
    let changed: Value = serde_json::from_str(changes).with_context(invalid)?;
    let Value::Object(changed) = changed else { bail!(invalid()) };
    if let Value::Object(roles) = &mut roles {
        roles.extend(changed);
    }
    Ok(roles)
}

/// The seed to use if neither the command line nor the experiment gives one.
pub(super) const DEFAULT_SEED: u64 = 7;

/// Returns the name by which error messages refer to the experiment.
pub(super) fn shown(path: Option<&Path>) -> String {
    match path {
        Some(path) => users_file(path).display().to_string(),
        None => "the experiment".to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn experiment_accepts_a_network_or_a_weather_table_but_not_both() {
        let parse = toml::from_str::<File<IgnoredAny>>;
        let network = parse("[network]\nloss = \"10%\"\n").unwrap().network;
        assert!(network.is_some());
        assert_eq!(parse("[weather]\nloss = \"10%\"\n").unwrap().network, network);
        let error = parse("[network]\n[weather]\n").unwrap_err().to_string();
        assert!(error.contains("two names for the same table"), "{error}");
    }

    #[test]
    fn error_in_a_long_line_is_short() {
        for text in [format!("roles = {}", "[".repeat(100_000)), format!("limit = '{}'", "x".repeat(100_000))]
        {
            let error = toml::from_str::<File<IgnoredAny>>(&text).unwrap_err().to_string();

            let explained = explain(&error, &text);

            assert!(explained.contains("line 1") && explained.len() < 2 * MAX_ERROR_CHARS, "{explained}");
        }
    }

    #[test]
    fn replayed_messages_have_a_common_limit() {
        let faults = |count| "[[faults]]\nfault = 'replay'\nat = '1ms'\nmessages = 50_000\n".repeat(count);
        assert!(toml::from_str::<File<IgnoredAny>>(&faults(2)).is_ok());
        let error = toml::from_str::<File<IgnoredAny>>(&faults(3)).unwrap_err().to_string();
        assert!(error.contains("have 150000 messages, but the limit is 100000"), "{error}");
    }
}
