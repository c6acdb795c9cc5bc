//! `cargo course topo`: generates a network topology as an experiment file, Mininet CLI scripts and diagrams.

mod claims;
mod commands;
mod graphml;
mod heading;
mod import;
mod latencies;
mod matrix;
mod middleware;
mod other_layouts;
mod python;
mod ring;
mod selection;
mod shape;
mod sites;

use crate::experiment::nodes;
use anyhow::{Context, Result, anyhow, bail, ensure};
use course_run::evidence::is_within;
use course_run::network::{self, Place, places};
use course_run::run::MAX_REAL_NODES;
use course_run::subject::Subject;
use course_run::workspace::{Workspace, files};
use course_run::{default_experiment, lab, seed, show};
use middleware::Middleware;
use serde_json::Map;
use shape::Shape;
use simnet::WorldKind;
use simnet::delay::parse_us;
use simnet::lab::experiment::timeouts::Timeouts;
use simnet::lab::{NodeList, experiment};
use simnet::text::warn;
use simnet::topology::{Graph, Link, Placement, RoundTrip, Topology};
use simnet::trace::Name;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use toml::{Table, Value};

/// The arguments of `topo`. The short flags match the topology generators of other Mininet-based courses.
#[derive(clap::Args)]
pub struct Args {
    /// The lab whose nodes to place on the hosts: `7`, `07-paxos` or `paxos` [default: none; the experiment
    /// works with any lab]
    lab: Option<String>,
    #[command(flatten)]
    shape: Shape,
    /// Import a Mininet script or `Topo` class from a Python file, which is executed. Or import a real network from
    /// GraphML, such as a Topology Zoo file, or from a CSV matrix of round-trip times in milliseconds
    #[arg(long, visible_alias = "from", value_name = "FILE", conflicts_with_all = ["networks", "lans", "switches", "depth", "fanout"])]
    import: Option<PathBuf>,
    /// The imported matrix holds one-way delays instead of round-trip times [default: only if its heading says so]
    #[arg(long, requires = "import")]
    one_way: bool,
    /// Keep only these sites of the imported matrix or list. The clients are spread over them in this order, and so are
    /// the other nodes
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "import", conflicts_with = "random")]
    sites: Vec<String>,
    /// The one-way delay of each link, such as 5ms. With --import, only of links whose delay is unknown
    #[arg(long, value_name = "TIME")]
    delay: Option<String>,
    /// The packet loss rate of each link, such as 1%. With --import, only of the file's links that state none
    #[arg(long, value_name = "SHARE")]
    loss: Option<String>,
    /// The bandwidth of each link, such as 10mbit. With --import, only of the file's links that state none
    #[arg(long, value_name = "RATE")]
    rate: Option<String>,
    /// Copy everything except the topology from this experiment [default: the lab's experiments/default.toml, or its
    /// real.toml if that is too large for Mininet, without the faults and the network]
    #[arg(long, value_name = "FILE", requires = "lab")]
    experiment: Option<PathBuf>,
    /// Override a role of the experiment, such as --role acceptors=5
    #[arg(long = "role", value_name = "NAME=VALUE", requires = "lab", value_parser = role)]
    roles: Vec<(String, Value)>,
    /// Assign nodes to hosts in a random order generated from the seed
    #[arg(long)]
    random: bool,
    /// The seed, in decimal or as 0x… [default: the experiment's seed, or else 7]
    #[arg(long, value_name = "SEED", value_parser = seed::parse, allow_hyphen_values = true)]
    seed: Option<u64>,
    /// Use Open vSwitch switches with the OpenFlow controller at this address: `10.0.0.9` or `10.0.0.9:6653`
    #[arg(short, long, value_name = "ADDRESS", value_parser = controller)]
    controller: Option<String>,
    #[command(flatten)]
    middleware: Middleware,
    /// The output directory
    #[arg(short, long, value_name = "FOLDER", default_value = "target/course/topo")]
    out: PathBuf,
    /// The command-line arguments of an imported Python file
    #[arg(last = true, value_name = "ARGUMENT", requires = "import")]
    script_arguments: Vec<String>,
}

impl Args {
    /// Returns whether the network is imported from a file that describes geographic sites.
    fn has_sites(&self) -> bool {
        self.import.as_deref().is_some_and(|file| !python::is_python(file))
    }
}

/// Converts a controller's address into an argument for `mn --controller`.
fn controller(text: &str) -> Result<String, String> {
    if let Ok(address) = text.parse::<SocketAddrV4>() {
        return Ok(format!("remote,ip={},port={}", address.ip(), address.port()));
    }
    if let Ok(ip) = text.parse::<Ipv4Addr>() {
        return Ok(format!("remote,ip={ip}"));
    }
    Err(format!("a controller must be ADDRESS or ADDRESS:PORT, such as 10.0.0.9:6653, got `{text}`"))
}

fn role(text: &str) -> Result<(String, Value), String> {
    let (name, value) = text.split_once('=').ok_or("a role must be NAME=VALUE, such as acceptors=5")?;
    // A value that is not a TOML number, array or boolean is a string.
    Ok((name.to_owned(), course_run::sweep::toml_value(value).unwrap_or_else(|| value.into())))
}

/// An experiment time limit above this many microseconds causes a warning, because a run outside the
/// simulation may take that long in real time.
const LONG_LIMIT_US: u64 = 300_000_000;

/// The time limit of an experiment between sites, if it has none. The usual 10 s allow only a few dozen round trips.
const WIDE_AREA_LIMIT: &str = "5m";

/// Writes the topology's files, and prints how to use them.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = args.lab.as_deref().map(|name| lab::find(workspace, name)).transpose()?;
    let given = lab.as_ref().and_then(|lab| base_experiment(args, workspace, lab));
    let mut experiment: Table = given.as_deref().map(experiment::read).transpose()?.unwrap_or_default();
    // The default faults are timed for another network.
    let omits_faults = args.experiment.is_none() && experiment.remove("faults").is_some();
    remove_replaced_conditions(args, &mut experiment)?;
    // Labs that read real clocks have no simulation, and choose their own time limit.
    let has_simulation = lab.as_ref().is_none_or(|lab| lab.sheet.worlds.contains(&WorldKind::Sim));
    if args.has_sites() && has_simulation {
        experiment.entry("limit").or_insert(WIDE_AREA_LIMIT.into());
    }
    let seed = args.seed.or(experiment.get("seed").and_then(seed_of)).unwrap_or(course_run::run::SEED);
    experiment.insert("seed".into(), seed_value(seed));
    override_roles(args, &mut experiment)?;
    let old_topology = experiment.get("topology").cloned();
    let Network { topology, mut placement, renamed_hosts } = network(args, workspace, &mut experiment)?;

    let folder = std::path::absolute(&args.out)?;
    let write = |name: &str, text: &str| files::write(&folder.join(name), text);
    let file = folder.join("experiment.toml");

    let listed = lab.as_ref().map(|lab| list_nodes(args, workspace, lab, &mut experiment)).transpose()?;
    let names: Vec<Name> = match &listed {
        Some(list) => list.nodes.iter().map(|node| node.name.clone()).collect(),
        None => args.middleware.names(),
    };
    for (name, host) in &renamed_hosts {
        if !args.random && names.iter().any(|node| **node == **name) {
            placement = placement.with_host(host, &[name]);
        }
    }
    if !args.sites.is_empty() {
        let hosts = topology.graph(names.len()).map_err(|error| anyhow!(error))?.hosts;
        placement = selection::spread(&hosts, &clients_and_others(listed.as_ref(), &names));
    }
    let placed = topology.place(&placement, &names, seed).map_err(|error| anyhow!(error))?;
    let graph = placed.graph();
    let places = places(&placed);
    if args.import.is_some() {
        if places.is_empty() {
            warn(
                "the nodes are not pinned to hosts, because no lab was named; next: cargo course topo LAB --import FILE",
            );
        } else {
            experiment.insert("placement".into(), pinned(&places).into());
        }
    }
    let mut timeouts = None;
    if let Some(lab) = &lab {
        // The timeouts depend on the placement, which is complete only now.
        let list = list_nodes(args, workspace, lab, &mut experiment)?;
        remove_default_timers(args, &list.timeouts, &mut experiment)?;
        timeouts = Some(list_nodes(args, workspace, lab, &mut experiment)?.timeouts);
    }
    let omitted_claims = claims::remove_stale(&mut experiment, old_topology, &placed);
    write_experiment(&file, &experiment)?;
    let json = graph.to_mininet_json();
    write_network(args, graph, &json, &places, &folder)?;

    // Mininet is started in the workspace root, so paths are relative to it.
    let shown = folder.trim_prefix(&workspace.root);
    let commands = match (&lab, &listed) {
        (Some(_), _) if places.len() > MAX_REAL_NODES => {
            warn(format_args!(
                "warning: `commands` starts no node, because the real worlds support at most {} nodes, got {}; next: reduce them with --role",
                MAX_REAL_NODES,
                places.len(),
            ));
            write("peers", &commands::peers(graph, &places))?;
            "pingall\n".to_owned()
        }
        (Some(lab), Some(list)) => {
            write("peers", &commands::peers(graph, &places))?;
            commands::of_lab(&lab.folder.topic, graph, list, &places, shown)
        }
        _ if places.is_empty() => "pingall\n".to_owned(),
        _ => {
            write("config.ini", &args.middleware.config())?;
            args.middleware.commands(graph, &places, seed, shown)
        }
    };
    write("commands", &commands)?;

    let world = if has_simulation { WorldKind::Sim } else { WorldKind::Mininet };
    let argument = match &lab {
        Some(lab) => lab.short(),
        None if places.is_empty() => "LAB".to_owned(),
        // Publishers and subscribers run lab 01's middleware.
        None => "01".to_owned(),
    };
    if args.import.is_some() || timeouts.as_ref().is_some_and(|timeouts| timeouts.needed_factor > 1) {
        show::out(&round_trip_note(graph, timeouts.as_ref()));
    }
    show::out(&summary(
        graph,
        &places,
        &format!("{argument} --on {world}"),
        shown,
        args.controller.as_deref(),
    ));
    if let Some(given) = &given {
        print_note_on_copied_faults(&experiment, &workspace.shown(given));
        if !omitted_claims.is_empty() {
            show::out(&format!(
                "not copied, because they refer to the old network: {}\n",
                omitted_claims.join(", ")
            ));
        }
        if omits_faults {
            show::out(&format!(
                "to copy the faults too, add --experiment {}\n",
                workspace.quoted_path(given)
            ));
        }
    }
    print_note_on_long_limit(&experiment);
    if let Some(real) = lab.as_ref().and_then(Subject::real_experiment)
        && args.experiment.is_none()
        && given.as_ref() != Some(&real)
    {
        show::out(&format!(
            "for a workload that suits Mininet, add --experiment {}\n",
            workspace.quoted_path(&real)
        ));
    }
    Ok(0)
}

/// Removes the network of a lab's default experiment. Of a named one, removes only the delay, which the links replace.
fn remove_replaced_conditions(args: &Args, experiment: &mut Table) -> Result<()> {
    if args.experiment.is_none() {
        return edit_as_json(experiment, default_experiment::remove_network);
    }
    for name in ["network", "weather"] {
        let Some(Value::Table(conditions)) = experiment.get_mut(name) else { continue };
        conditions.remove("delay");
        if conditions.is_empty() {
            experiment.remove(name);
        }
    }
    Ok(())
}

/// Removes the timers of a lab's default experiment if its new network needs longer ones, unless `--role` sets a timer.
fn remove_default_timers(args: &Args, timeouts: &Timeouts, experiment: &mut Table) -> Result<()> {
    let is_flag =
        |timer: &String| args.roles.iter().any(|(name, _)| is_within(timer, &format!("roles.{name}")));
    if args.experiment.is_some() || timeouts.stated_timers.iter().any(is_flag) {
        return Ok(());
    }
    edit_as_json(experiment, |keys| {
        default_experiment::remove_timers(keys, &timeouts.stated_timers, timeouts.needed_factor)
    })
}

fn edit_as_json(
    experiment: &mut Table,
    edit: impl FnOnce(&mut Map<String, serde_json::Value>),
) -> Result<()> {
    let mut keys = experiment.clone().try_into()?;
    edit(&mut keys);
    *experiment = Table::try_from(keys)?;
    Ok(())
}

/// Describes the longest round trip of a network, and the `timeouts` of the lab that runs on it, if there is one.
fn round_trip_note(graph: &Graph, timeouts: Option<&Timeouts>) -> String {
    let Some(RoundTrip { hosts: [from, to], time, .. }) =
        graph.longest_round_trip(&(0..graph.hosts.len()).collect())
    else {
        return String::new();
    };
    let mut text = format!("the longest round trip takes {time}, between {from} and {to}\n");
    match timeouts {
        Some(Timeouts { factor: factor @ 2.., .. }) => text += &format!("  the timeout factor is {factor}\n"),
        Some(Timeouts { needed_factor: 2.., stated_timers, .. }) if !stated_timers.is_empty() => {
            text += &format!(
                "  the timeout factor is 1, because the experiment sets {}\n",
                stated_timers.join(", ")
            );
        }
        _ => {}
    }
    text
}

/// Divides the nodes into the clients and the others. Without a lab's `list`, none of `names` is a client.
fn clients_and_others(list: Option<&NodeList>, names: &[Name]) -> [Vec<Name>; 2] {
    let Some(list) = list else { return [Vec::new(), names.to_vec()] };
    let mut clients = Vec::new();
    let mut others = Vec::new();
    for node in &list.nodes {
        if node.is_client {
            clients.push(node.name.clone());
        } else {
            others.push(node.name.clone());
        }
    }
    [clients, others]
}

/// Returns the experiment to copy. The lab's smaller one replaces the default if only that fits on Mininet.
fn base_experiment(args: &Args, workspace: &Workspace, lab: &lab::Lab) -> Option<PathBuf> {
    let file = lab.experiment(args.experiment.as_deref())?;
    // An invalid experiment is reported later.
    if args.experiment.is_none()
        && let Some(real) = lab.real_experiment()
        && count_nodes(args, workspace, lab, &file).is_ok_and(|count| count > MAX_REAL_NODES)
        && count_nodes(args, workspace, lab, &real).is_ok_and(|count| count <= MAX_REAL_NODES)
    {
        let shown = workspace.quoted_path(&real);
        warn(format_args!("using --experiment {shown}, because the default has too many nodes for Mininet"));
        return Some(real);
    }
    Some(file)
}

/// Returns the number of nodes that the experiment in `file` has with the `--role` flags.
fn count_nodes(args: &Args, workspace: &Workspace, lab: &lab::Lab, file: &Path) -> Result<usize> {
    let mut experiment = experiment::read(file)?;
    override_roles(args, &mut experiment)?;
    Ok(list_nodes(args, workspace, lab, &mut experiment)?.nodes.len())
}

/// Prints a note if the experiment has inherited message loss or faults from the file `source`.
fn print_note_on_copied_faults(experiment: &Table, source: &str) {
    let mut copied = vec!["network", "weather", "faults"];
    copied.retain(|key| experiment.contains_key(*key));
    if !copied.is_empty() {
        let keys = copied.join("` and `");
        show::out(&format!("copied from {source}, and in force in addition to the links: `{keys}`\n"));
    }
    if copied.iter().any(|key| *key != "faults") {
        show::out("  on Mininet, `network` applies only with the transports udp and datagram\n");
    }
}

/// Prints a note if the experiment's time limit exceeds [`LONG_LIMIT_US`].
fn print_note_on_long_limit(experiment: &Table) {
    let limit = experiment.get("limit").and_then(Value::as_str).unwrap_or_default();
    if parse_us(limit).is_ok_and(|limit| limit > LONG_LIMIT_US) {
        show::out(&format!(
            "with real sockets, a run may take up to {limit}, the experiment's time limit; a simulated run is much faster\n"
        ));
    }
}

/// Applies `--role` and the middleware's flags to the experiment's `[roles]` table.
fn override_roles(args: &Args, experiment: &mut Table) -> Result<()> {
    if !args.roles.is_empty() {
        let roles = experiment.entry("roles").or_insert_with(|| Table::new().into());
        let roles = roles.as_table_mut().context("the experiment's `roles` must be a table")?;
        roles.extend(args.roles.iter().cloned());
    }
    if let Some(roles) = args.middleware.roles() {
        experiment.insert("roles".to_owned(), roles.into());
    }
    Ok(())
}

/// Has the lab's binary validate the experiment and list its nodes. A `--role` whose value is not of the type that
/// the lab expects becomes a string, because labs expect some numbers as strings, such as the frequency `"50"`.
fn list_nodes(
    args: &Args,
    workspace: &Workspace,
    lab: &lab::Lab,
    experiment: &mut Table,
) -> Result<NodeList> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("experiment.toml");
    let list = |experiment: &Table| {
        write_experiment(&file, experiment)?;
        // The temporary file's name would mean nothing to the user.
        let shown =
            |error: anyhow::Error| format!("{error:#}").replace(&*file.to_string_lossy(), "the experiment");
        nodes::list(workspace, lab, Some(&file)).map_err(|error| anyhow!(shown(error)))
    };

    let mut listed = list(experiment);
    for _ in &args.roles {
        let Err(error) = &listed else { break };
        // The message quotes the line of the file that has the wrong value.
        let message = error.to_string();
        let is_rejected = |(name, value): &&(String, Value)| {
            !value.is_str()
                && message.contains("invalid type")
                && message.contains(&format!("| {name} = {value}"))
        };
        let Some((name, value)) = args.roles.iter().find(is_rejected) else { break };
        experiment["roles"][name.as_str()] = value.to_string().into();
        listed = list(experiment);
    }
    listed.map_err(|error| anyhow!(without_position(&error.to_string(), args)))
}

/// Replaces the position in a parser's `error` about a generated file with the `--role` or the key that it quotes.
fn without_position(error: &str, args: &Args) -> String {
    let lines: Vec<&str> = error.lines().collect();
    let [_position, _gutter, quoted, _marker, message @ ..] = &lines[..] else { return error.to_owned() };
    let Some((_, setting)) = quoted.split_once(" | ") else { return error.to_owned() };
    let message = message.join("\n");

    let key = setting.split(" = ").next().unwrap_or_default().trim_matches('"');
    match args.roles.iter().find(|(name, _)| name == key) {
        Some((name, _)) => format!("--role {name}: {message}"),
        None => format!("`{setting}` in the copied experiment: {message}"),
    }
}

fn write_experiment(path: &Path, experiment: &Table) -> Result<()> {
    let head =
        "# Written by `cargo course topo`. The topology keys are documented in docs/experiment-files.md";
    let text = format!("{head}\n\n{}", toml::to_string(experiment)?);
    if text.len() > experiment::MAX_FILE_MIB << 20 {
        let links = experiment.get("topology").and_then(|topology| topology.get("links")?.as_array());
        bail!(
            "the network has {} links, but an experiment holds only {} MiB of them; next: import a smaller one, or \
             choose some sites of a matrix or a list with --sites NAME,NAME,…",
            links.map_or(0, Vec::len),
            experiment::MAX_FILE_MIB
        );
    }
    files::write(path, text)
}

/// Writes the network into `folder`: its `json` for Mininet, and DOT and SVG diagrams.
fn write_network(
    args: &Args,
    graph: &Graph,
    json: &serde_json::Value,
    places: &[Place],
    folder: &Path,
) -> Result<()> {
    let mut json = json.clone();
    if args.controller.is_some()
        && let Some(fields) = json.as_object_mut()
    {
        // The controller does the routing.
        fields.remove("routes");
    }
    files::write(&folder.join("network.json"), json.to_string())?;

    files::write(&folder.join("network.dot"), network::dot(graph, places))?;
    let diagram = if args.has_sites() {
        sites::svg(graph, places)
    } else if graph.has_loops() {
        ring::svg(graph, places)
    } else {
        network::svg(graph, places)
    };
    files::write(&folder.join("network.svg"), diagram)
}

/// Returns a `[placement]` table that pins each node to its host. Unpinned nodes fill the hosts in order, so
/// adding a server would move every client to another site.
fn pinned(places: &[Place]) -> Table {
    let mut hosts = Table::new();
    for Place { node, host } in places {
        let nodes = hosts.entry(&**host).or_insert_with(|| Value::Array(Vec::new()));
        nodes.as_array_mut().expect("each host has an array").push(Value::from(&**node));
    }
    Table::from_iter([("hosts".to_owned(), hosts.into())])
}

fn seed_of(seed: &Value) -> Option<u64> {
    match seed {
        Value::Integer(number) => u64::try_from(*number).ok(),
        Value::String(text) => seed::parse(text).ok(),
        _ => None,
    }
}

/// Converts a seed to TOML. A seed that is too large for a TOML integer becomes a string.
fn seed_value(seed: u64) -> Value {
    match i64::try_from(seed) {
        Ok(number) => Value::Integer(number),
        Err(_) => Value::String(seed.to_string()),
    }
}

/// A generated or imported network.
struct Network {
    topology: Topology,
    placement: Placement,
    /// The new name of each imported host whose name an experiment does not allow.
    renamed_hosts: BTreeMap<String, String>,
}

/// Adds the topology to the experiment, and validates it with the same parser that reads it when the
/// experiment runs.
fn network(args: &Args, workspace: &Workspace, experiment: &mut Table) -> Result<Network> {
    let mut renamed_hosts = BTreeMap::new();
    let mut topology = match &args.import {
        Some(file) if python::is_python(file) => {
            ensure!(
                !args.one_way && args.sites.is_empty(),
                "--one-way and --sites apply only to a latency matrix or list, but {} is Python",
                file.display()
            );
            let spec = args.shape.topo.as_deref().unwrap_or_default();
            let converted = python::topology(workspace, file, spec, &args.script_arguments)?;
            renamed_hosts = converted.renamed_hosts;
            converted.topology
        }
        Some(file) => {
            ensure!(
                args.shape.topo.is_none() && args.script_arguments.is_empty(),
                "--topo and arguments after `--` can be used with --import only for a .py file, got {}",
                file.display()
            );
            let options = import::Options {
                is_one_way: args.one_way,
                has_default_delay: args.delay.is_some(),
                rate: args.rate.as_deref(),
                sites: &args.sites,
            };
            import::topology(file, options)?
        }
        None => args.shape.topology(args.lab.is_some() || args.middleware.roles().is_some())?,
    };
    // No link can opt out of `topology.rate`, so the import of sites has set the rate of single links instead.
    let common_rate = if args.has_sites() { &None } else { &args.rate };
    for (key, value) in [("delay", &args.delay), ("loss", &args.loss), ("rate", common_rate)] {
        if let Some(value) = value {
            warn_if_unused(key, &topology);
            topology.insert(key.to_owned(), Value::from(value.as_str()));
        }
    }
    experiment.insert("topology".into(), topology.clone().into());
    // The old placement refers to hosts that no longer exist.
    experiment.remove("placement");
    let mut placement = Table::new();
    if args.random {
        placement.insert("order".into(), "random".into());
        experiment.insert("placement".into(), placement.clone().into());
    }
    Ok(Network { topology: topology.try_into()?, placement: placement.try_into()?, renamed_hosts })
}

/// Warns if the flag for `key`, such as `--delay`, applies to no link of an imported `topology`.
fn warn_if_unused(key: &str, topology: &Table) {
    if let Some(Value::Array(links)) = topology.get("links")
        && links.iter().all(|link| link.get(key).is_some())
    {
        warn(format_args!("--{key} has no effect, because the file gives every link its own {key}"));
    }
}

/// Formats a summary of the topology, and the commands that use the generated files.
fn summary(
    graph: &Graph,
    places: &[Place],
    lab_and_world: &str,
    folder: &Path,
    controller: Option<&str>,
) -> String {
    let file = |name: &str| simnet::text::quoted(&folder.join(name)).into_owned();
    let routers = match graph.routers.len() {
        0 => String::new(),
        count => format!(", {}", show::count(count, "router")),
    };
    let nodes = match places.len() {
        0 => String::new(),
        count => format!("; {} placed", show::count(count, "node")),
    };
    let is_impaired = |link: &Link| {
        link.delay_us > 0 || link.jitter_us > 0 || link.loss_ppm > 0 || link.bits_per_second.is_some()
    };
    let prompt = match controller {
        // Only plain `mn` can reach a controller, because the prompt's own network namespace is private.
        Some(remote) => format!(
            "mn --custom mininet/topo.py --topo experiment,{} --switch ovsk --controller {remote}",
            file("network.json")
        ),
        None => format!("mininet/prompt.py {}", file("network.json")),
    };
    let cli_note = if controller.is_some() && graph.links.iter().any(is_impaired) {
        "\n  (these links have no delay, loss or rate limit; `--on mininet` applies them)"
    } else {
        ""
    };
    format!(
        "{}, {} {}{routers}{nodes}\n\n\
         as an experiment, in any world:\n  cargo course run {lab_and_world} --experiment {}\n\
         in the Mininet CLI, from the workspace root:\n  sudo {prompt}\n  \
         mininet> source {}{cli_note}\n\
         as a diagram:\n  {}\n  {}\n",
        show::count(graph.hosts.len(), "host"),
        graph.switches.len(),
        if graph.switches.len() == 1 { "switch" } else { "switches" },
        file("experiment.toml"),
        file("commands"),
        file("network.svg"),
        file("network.dot"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controller_address_is_converted_to_mininet_syntax() {
        assert_eq!(controller("10.0.0.9").unwrap(), "remote,ip=10.0.0.9");
        assert_eq!(controller("10.0.0.9:6653").unwrap(), "remote,ip=10.0.0.9,port=6653");
        for wrong in ["", "10.0.0", "10.0.0.9:", "10.0.0.9:x", "10.0.0.9,port=1"] {
            assert!(controller(wrong).unwrap_err().contains(&format!("got `{wrong}`")));
        }
    }
}
