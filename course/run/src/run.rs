//! `cargo course run`, which runs a lab's binary in one world and displays the run.

use crate::evidence::{self, Intended};
use crate::failures::Failures;
use crate::link_defaults::LinkDefaults;
use crate::picture::{self, Size};
use crate::program::{Ended, Profile, Run};
use crate::shape::Shape;
use crate::subject::{self, Subject};
use crate::workspace::{Workspace, files};
use crate::{default_experiment, kubernetes, links, measures, network, seed, show, study};
use anyhow::{Context, Result, anyhow, bail};
use serde_json::{Map, Value};
use simnet::WorldKind;
use simnet::lab::NodeList;
use simnet::lab::experiment::support::has_skipped_fault;
use simnet::lab::experiment::{self, Claims};
use simnet::lab::links::LinkCounts;
use simnet::lab::result::outcome::{self, Outcome};
use simnet::lab::result::{self, timeline};
use simnet::local::kubernetes::Resources;
use simnet::page::Explained;
use simnet::report::USAGE_ERROR;
use simnet::text::{quoted, warn};
use simnet::topology::Topology;
use std::path::{Path, PathBuf, absolute};
use std::process::Output;
use tempfile::NamedTempFile;

/// The arguments of `cargo course run`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`. Or a system file, whose nodes are your own programs: `pubsub.toml`
    pub lab: String,
    /// Where to run: `sim`, `local`, … [default: the first world in `lab.toml`, and `local` for a system]
    #[arg(long, value_name = "WORLD")]
    pub on: Option<WorldKind>,
    /// The transport: tcp, udp, zmq or datagram [default: the protocol's own]. In the simulation, it sets the maximum
    /// message size, and whether the links of a topology retransmit
    #[arg(long, value_name = "TRANSPORT", help_heading = "Real worlds")]
    pub transport: Option<String>,
    /// The experiment file [default: the lab's experiments/default.toml, or its real.toml if that is too large for the world]
    #[arg(long, value_name = "FILE")]
    pub experiment: Option<PathBuf>,
    /// Replace the shape of the experiment's topology, as for `mn --topo`: `single`, `linear,8` or
    /// `tree,depth=2,fanout=4`. Repeat the flag to compare shapes
    #[arg(long, value_name = "SHAPE")]
    pub topo: Vec<Shape>,
    /// Set the defaults of the topology's links, as for `mn --link`: `tc,bw=10,delay=5ms,jitter=1ms,loss=1`, with
    /// `bw` in Mbit/s and `loss` in percent
    #[arg(long, value_name = "tc,NAME=VALUE,…")]
    pub link: Option<LinkDefaults>,
    /// The seed, decimal or 0x… [default: the experiment's, or else 7]
    #[arg(long, value_name = "SEED", value_parser = seed::parse, allow_hyphen_values = true)]
    pub seed: Option<u64>,
    /// On Mininet: also run a shell command on a host until the run ends, as in 'h2 ping h4'. Repeat the flag for
    /// more commands
    #[arg(long, value_name = "'HOST COMMAND'", help_heading = "Real worlds")]
    pub exec: Vec<String>,
    /// On Kubernetes: the container image with the lab's program, as built by `docker/build` [default: course]
    #[arg(long, value_name = "IMAGE", help_heading = "Real worlds")]
    pub image: Option<String>,
    /// On Kubernetes: the requests and limits of each pod, as in requests.cpu=100m,limits.memory=128Mi
    #[arg(long, value_name = "KEY=QUANTITY,…", help_heading = "Real worlds")]
    pub resources: Option<Resources>,
    /// The Cargo profile. `release` compiles more slowly but runs faster
    #[arg(long, value_enum, default_value_t = Profile::Dev)]
    pub profile: Profile,
    /// Print only the JSON report
    #[arg(long, help_heading = "Results")]
    pub json: bool,
    /// Write the run as an interactive HTML page [default: next to the trace]
    // Without the required `=`, `run --page 07` would parse the lab as the file name.
    #[arg(long, value_name = "FILE", num_args = 0..=1, require_equals = true, help_heading = "Diagram")]
    page: Option<Option<PathBuf>>,
    /// Write the space-time diagram as SVG. For a long run, it shows the beginning and the end
    #[arg(long, value_name = "FILE", help_heading = "Diagram")]
    svg: Option<PathBuf>,
    /// Write each request and delivery of the run or study to this CSV file, with its times and its outcome
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    pub operations: Option<PathBuf>,
    /// Write each request and delivery of the run or study to this file as line protocol, for InfluxDB
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    pub points: Option<PathBuf>,
    /// Do not print the diagram
    #[arg(long, help_heading = "Diagram")]
    no_diagram: bool,
    /// Also print the message counts per sender and receiver and, with a topology, the traffic on each link
    #[arg(long, help_heading = "Results")]
    links: bool,
    #[command(flatten)]
    size: Size,
    /// Run the experiment in two worlds, such as `sim,local`, and compare the first world's predictions with
    /// the second's measurements
    #[arg(long, value_name = "WORLD,WORLD", value_parser = study::worlds, conflicts_with_all = ["on", "page", "svg", "links", "no_diagram"], help_heading = "Studies")]
    pub compare: Option<[String; 2]>,
    /// The flags for repeated runs and parameter sweeps.
    #[command(flatten)]
    pub study: study::Flags,
}

impl Args {
    /// Prints text meant for people. With `--json`, it goes to stderr, so that stdout contains only the
    /// report.
    pub fn print(&self, text: &str) {
        if self.json { eprint!("{text}") } else { show::out(text) }
    }

    /// Returns whether a flag requests output that exists only for a single run.
    pub fn shows_one_run(&self) -> bool {
        self.page.is_some() || self.svg.is_some() || self.links
    }

    /// Returns whether `--topo` or `--link` is given.
    fn changes_topology(&self) -> bool {
        !self.topo.is_empty() || self.link.is_some()
    }

    /// Formats `--topo` and `--link` for a command line, each after a space.
    fn topology_flags(&self) -> String {
        let mut flags: String = self.topo.iter().map(|shape| format!(" --topo {shape}")).collect();
        if let Some(link) = &self.link {
            flags += &format!(" --link {link}");
        }
        flags
    }

    /// Returns the files that the flags ask for.
    pub fn output_files(&self) -> impl Iterator<Item = &Path> {
        let study::Flags { csv, plot, cdf, timeline, .. } = &self.study;
        let files = [csv, plot, cdf, timeline, &self.svg, &self.operations, &self.points];
        files.into_iter().chain(&self.page).filter_map(Option::as_deref)
    }

    /// Returns whether a flag needs a checkout of the course, because an installed lab binary cannot handle
    /// it alone. Examples are `--compare`, sweeps and the diagram options.
    pub fn needs_sources(&self) -> bool {
        let draws = self.shows_one_run() || self.no_diagram;
        self.compare.is_some()
            || self.study.is_requested()
            || self.study.timeline.is_some()
            || self.points.is_some()
            || self.changes_topology()
            || draws
            || self.size.is_requested()
            || self.profile == Profile::Release
    }
}

/// The seed to use if neither the command line nor the experiment gives one.
pub const SEED: u64 = 7;
/// The number of node processes or containers above which a typical machine is overloaded.
pub const MAX_REAL_NODES: usize = 250;
/// The directory for the files of runs, relative to the workspace root.
const RUNS: &str = "target/course/runs";
/// A simulated run suggests repeating it with real processes only if it has at most this many nodes.
const MAX_SUGGESTED_PROCESSES: usize = 30;
/// It must also be this short, because real processes need as long as the virtual time.
const MAX_SUGGESTED_US: u64 = 20_000_000;

/// The arguments of `run`, after the lab has been found and the experiment file has been read.
pub struct Request<'a> {
    /// The parsed command line.
    pub args: &'a Args,
    /// The workspace that contains the lab.
    pub workspace: &'a Workspace,
    /// The lab or system that `args.lab` refers to.
    pub subject: Box<dyn Subject>,
    /// The seed of the run, or the first seed if several runs are requested.
    pub seed: u64,
    /// The metrics to report and the bounds that they must meet: the `[measure]` and `[hold]` tables of the
    /// experiment file.
    pub claims: Claims,
    /// The experiment file, if there is one.
    pub file: Option<PathBuf>,
    #[cfg(unix)]
    _outputs: Option<crate::sudo::Outputs>,
}

impl<'a> Request<'a> {
    /// Finds the lab, and reads the experiment file.
    pub fn read(args: &'a Args, workspace: &'a Workspace) -> Result<Self> {
        let subject = subject::find(workspace, &args.lab, args.profile)?;
        if subject.system_file().is_some()
            && (args.transport.is_some() || args.page.is_some() || args.svg.is_some())
        {
            bail!(
                "--transport, --page and --svg need a lab, because a system's messages are unknown; next: use --timeline"
            );
        }
        let file = choose_experiment(args, workspace, subject.as_ref())?;
        let named = file.as_deref().map(experiment::seed).transpose()?.flatten();
        let seed = args.seed.or(named).unwrap_or(SEED);
        let claims = file.as_deref().map(experiment::read).transpose()?.unwrap_or_default();
        Ok(Request {
            args,
            workspace,
            subject,
            seed,
            claims,
            file,
            #[cfg(unix)]
            _outputs: crate::sudo::Outputs::under_sudo(
                workspace,
                &workspace.root.join(RUNS),
                args.output_files(),
            ),
        })
    }

    /// Returns whether the flags or the experiment request a study, that is, more than a single run.
    pub fn is_study(&self) -> bool {
        let Args { compare, study, topo, .. } = self.args;
        compare.is_some() || study.is_requested() || topo.len() > 1 || !self.claims.measure.sweep.is_empty()
    }

    /// Returns the keys of the experiment file, with `--link`, and with the shape of `--topo` if there is exactly one.
    pub fn experiment(&self) -> Result<Map<String, Value>> {
        let mut keys = self.file.as_deref().map(experiment::read).transpose()?.unwrap_or_default();
        if let [shape] = &self.args.topo[..] {
            shape.apply(&mut keys)?;
        }
        if let Some(link) = &self.args.link {
            link.apply(&mut keys)?;
        }
        Ok(keys)
    }

    /// Writes the experiment of a single run with `--topo` or `--link` to a temporary file, and adds the warnings
    /// about those flags to `notes`. Returns `None` without them.
    fn reshaped_file(&self, program: &Path, notes: &mut Vec<String>) -> Result<Option<NamedTempFile>> {
        if !self.args.changes_topology() {
            return Ok(None);
        }
        let mut keys = self.experiment()?;
        let flags = self.args.topology_flags();

        // An error of the run itself would name the temporary file, and no line of the user's.
        if let Some(file) = self.file.as_deref().filter(|file| file.is_file()) {
            let listed = list_nodes(self.subject.as_ref(), program, file)?;
            let Ok(NodeList { nodes, .. }) = serde_json::from_slice(&listed.stdout) else {
                bail!("{}", String::from_utf8_lossy(&listed.stderr).trim().trim_start_matches("error: "));
            };
            let topology: Topology = serde_json::from_value(keys["topology"].clone())?;
            let entries = topology.links.clone();
            let placement = keys.get("placement").cloned().map(serde_json::from_value).transpose()?;
            let placed =
                experiment::place(Some(topology), placement, nodes.iter().map(|node| &node.name), self.seed)
                    .map_err(|error| anyhow!("{} with{flags}: {error}", self.workspace.shown(file)))?;
            if let (Some(link), Some(placed)) = (&self.args.link, placed)
                && world(self.args, self.subject.as_ref()).has_links()
            {
                notes.extend(link.warnings(&entries, placed.graph()));
            }
        }

        if self.moves_default_experiment() {
            default_experiment::remove_network(&mut keys);
            let listed = list_nodes(self.subject.as_ref(), program, temporary_file(&keys)?.path())?;
            // The run reports an invalid experiment.
            if let Ok(NodeList { timeouts, .. }) = serde_json::from_slice(&listed.stdout) {
                default_experiment::remove_timers(&mut keys, &timeouts.stated_timers, timeouts.needed_factor);
            }
        }
        temporary_file(&keys).map(Some)
    }

    /// Fails if the experiment has bounds, and a single run would skip one of its faults.
    fn check_faults(&self, program: &Path) -> Result<()> {
        let subject = self.subject.as_ref();
        let world = world(self.args, subject);
        if self.claims.hold.is_empty() || *world == WorldKind::Sim {
            return Ok(());
        }

        let keys = self.experiment()?;
        let listed = list_nodes(subject, program, temporary_file(&keys)?.path())?;
        // The run reports an invalid experiment.
        let Ok(list) = serde_json::from_slice(&listed.stdout) else { return Ok(()) };
        match Intended::new(subject, &keys, world, self.args.transport.as_deref(), &list) {
            Some(intended) => intended.check_faults(),
            None => Ok(()),
        }
    }

    /// Returns whether the run uses a lab's default experiment on a network for which it was not written.
    fn moves_default_experiment(&self) -> bool {
        self.args.changes_topology() && self.args.experiment.is_none() && self.file.is_some()
    }
}

/// Writes an experiment with these `keys` to a temporary file.
fn temporary_file(keys: &Map<String, Value>) -> Result<NamedTempFile> {
    let copy = tempfile::Builder::new().prefix("experiment-with-topo-").suffix(".json").tempfile()?;
    std::fs::write(&copy, serde_json::to_string(keys)?)?;
    Ok(copy)
}

/// Has `program` validate the experiment in `file`, and list its nodes.
fn list_nodes(subject: &dyn Subject, program: &Path, file: &Path) -> Result<Output> {
    Ok(subject.command(program).args(["nodes", "--json", "--experiment"]).arg(absolute(file)?).output()?)
}

/// Returns the requested experiment, or else the default one. If a real world would refuse that for its size, returns
/// the lab's smaller one, and says so.
fn choose_experiment(args: &Args, workspace: &Workspace, subject: &dyn Subject) -> Result<Option<PathBuf>> {
    let file = subject.experiment_file(args.experiment.as_deref());
    let is_simulated = args.compare.is_none() && *world(args, subject) == WorldKind::Sim;
    if is_simulated || args.experiment.is_some() {
        return Ok(file);
    }
    let (Some(default), Some(real)) = (&file, subject.real_experiment()) else { return Ok(file) };

    let listed = list_nodes(subject, &subject.program(workspace, args.profile)?, default)?;
    // The run reports an invalid experiment.
    let Ok(NodeList { nodes, .. }) = serde_json::from_slice(&listed.stdout) else { return Ok(file) };
    if nodes.len() <= MAX_REAL_NODES {
        return Ok(file);
    }

    let problem = format!("the default experiment has {} nodes, too many for real processes", nodes.len());
    let flag = format!("--experiment {}", workspace.quoted_path(&real));
    if args.study.sweep.iter().any(|sweep| sweep.key.starts_with("roles.")) {
        warn(format_args!("{problem}; unless the sweep reduces them, add {flag}"));
        return Ok(file);
    }
    warn(format_args!("using {flag}, because {problem}"));
    Ok(Some(real))
}

/// Builds and runs the lab's binary once, and prints the result. Returns the binary's exit status, or 1 if a
/// metric violates a bound in the experiment's `[hold]` table. The log of operations is saved at `operations`, and
/// `draw_more` receives the run's report last.
pub fn once(
    request: &Request,
    operations: Option<&Path>,
    draw_more: impl FnOnce(&Outcome) -> Result<()>,
) -> Result<u8> {
    let &Request { args, workspace, ref subject, seed, ref file, .. } = request;
    let subject = subject.as_ref();
    if !args.study.measure.is_empty() {
        bail!("--measure applies only to a study; next: add --runs, --sweep or --compare");
    }
    if let Some(path) = &args.operations {
        check_output_path("--operations", path)?;
    }
    let world = world(args, subject);
    let program = subject.program(workspace, args.profile)?;
    if (args.page.is_some() || args.svg.is_some()) && opens_own_sockets(subject, &program) {
        bail!(
            "--page and --svg need a trace, and lab {0} records none; next: use --timeline, as in cargo course run {0} --timeline target/timeline.svg",
            subject.argument()
        );
    }
    request.check_faults(&program)?;
    let transport = args.transport.as_deref();
    let trace = files::reserve(&workspace.root, &path(subject, world, transport, seed, "jsonl"))?;
    let trace_path = workspace.root.join(&*trace);
    let mut notes = Vec::from_iter(note_on_runs(&request.claims));
    let reshaped = request.reshaped_file(&program, &mut notes)?;
    let experiment = reshaped.as_ref().map(NamedTempFile::path).or(file.as_deref());
    let time_series = args.study.timeline.is_some();
    let kubernetes = kubernetes::prepare(args, workspace, subject, &[world])?;
    let run = Run {
        world,
        transport,
        seed,
        experiment,
        exec: &args.exec,
        kubernetes: &kubernetes,
        trace: Some(&trace),
        time_series,
        operations,
        is_in_study: request.moves_default_experiment(),
        quiet: false,
    };
    let (status, mut line) = match run.of(workspace, subject, &program)? {
        Ended::Reported { status, line } => (status, line),
        Ended::Refused { status, .. } => return Ok(status),
    };
    let mut outcome = outcome::parse(&line)?;
    if !notes.is_empty() {
        outcome.notes.extend(notes);
        let mut report: Map<String, Value> = serde_json::from_str(&line)?;
        report.insert("notes".to_owned(), outcome.notes.clone().into());
        line = serde_json::to_string(&report)?;
    }
    let link_counts = links::counts(&line)?;
    // The binary may have written the trace to a different path, which it then reports.
    let reported = outcome.trace.as_ref().map(|reported| workspace.root.join(reported));
    let written = [reported.as_deref(), Some(&trace_path)].into_iter().flatten().find(|path| path.is_file());
    let recorded = || match written {
        Some(path) => picture::read(path),
        None => bail!("cannot draw the run: the binary of lab {} wrote no trace", subject.name()),
    };

    let failures = Failures::of(&line)?;
    // An error in the claims must not lose the files of the run.
    let verdicts = check_claims(request, &outcome, &link_counts, status, &failures);
    let mut is_too_large = false;
    if args.json {
        if *world != WorldKind::Sim {
            for note in &outcome.notes {
                warn(format_args!("warning: {note}"));
            }
        }
        show::out(&format!("{line}\n"));
    } else {
        // The drawings come first, so that they do not push the verdict off the screen.
        if let Some(file) = experiment {
            show::out(&network::drawn(file, &outcome)?);
        }
        if let Some(path) = written
            && !args.no_diagram
        {
            let may_omit = status == 0 && !args.size.is_requested();
            let drawing = picture::of_run(path, &args.size, may_omit)?;
            match drawing.diagram {
                Some(diagram) => show::out(&format!("\n{diagram}")),
                None => is_too_large = true,
            }
            show::out(&timeline::timeline(&outcome, Some(&drawing.trace)));
        }
        if args.links {
            show::out(&links::tables(&outcome, &link_counts));
        }
        outcome.notes.retain(|note| !failures.include(note));
        let has_missed_bound = verdicts.as_ref().is_ok_and(|verdicts| !verdicts.held());
        show::out(&results(request, &outcome, status, has_missed_bound));
    }
    if let Ok(verdicts) = &verdicts {
        args.print(&verdicts.others);
    }
    if !args.json && subject.system_file().is_none() {
        show::out(&next_steps(request, &outcome, status, written));
    }
    if is_too_large {
        show::out(&too_large_to_draw(request));
    }
    if let Some(file) = &args.page {
        let file = file.clone().unwrap_or_else(|| trace_path.with_extension("html"));
        picture::write_page(
            &Explained::of(&recorded()?).replayed_by(&command(args, subject, &outcome)),
            &file,
        )?;
        args.print(&format!("page: {}\n", workspace.shown(&file)));
    }
    if let Some(to) = &args.svg {
        let title = experiment.map(picture::title).transpose()?.flatten();
        args.print(&picture::write_svg(&recorded()?, title.as_deref(), to, workspace)?);
    }
    if let Some(path) = &args.operations {
        args.print(&format!("operations: {}\n", workspace.shown(path)));
    }
    if operations.is_some() && outcome.times.operations.is_none() {
        warn(
            "warning: this run has no requests or deliveries to write; docs/experiments/operations.md says which runs do",
        );
    }
    let drawn = draw_more(&outcome);
    if let Ok(verdicts) = &verdicts {
        args.print(&verdicts.unmet);
    }
    if !args.json {
        show::out(&failures.text());
    }
    drawn?;
    Ok(if verdicts?.held() { status } else { 1 })
}

/// Returns the note for a single run of an experiment that asks for several.
fn note_on_runs(claims: &Claims) -> Option<String> {
    let runs = claims.measure.runs;
    if runs <= 1 {
        return None;
    }
    Some(format!("ignoring measure.runs, because this is a single run; next: add --runs {runs} for a study"))
}

/// Checks a run with the exit status `status` against the bounds of its experiment.
fn check_claims(
    request: &Request,
    outcome: &Outcome,
    link_counts: &LinkCounts,
    status: u8,
    failures: &Failures,
) -> Result<measures::Verdicts> {
    let claims = &request.claims;
    // Bounds say nothing about a run that was cut short.
    if status == USAGE_ERROR {
        return Ok(measures::Verdicts::default());
    }
    if status == 0 || measures::is_only_unverified(outcome) {
        measures::check_warmup(claims.measure.warmup, outcome)?;
    }
    let all = measures::with_counters(outcome, link_counts);
    let mut bounds = claims.hold.clone();
    if !failures.is_empty() {
        // A program that has failed may have produced nothing to measure, which is not a mistake in the experiment.
        bounds.retain(|name, _| measures::find(&all, "[hold]", name).is_ok());
    }
    let mut results = measures::Results::of_one_run(&all, &outcome.notes);
    results.runs_with_skipped_faults = usize::from(has_skipped_fault(&outcome.notes));
    measures::hold(&bounds, &results)
}

/// Returns whether the nodes of a lab are ordinary programs.
fn opens_own_sockets(subject: &dyn Subject, program: &Path) -> bool {
    let Ok(output) = subject.command(program).args(["nodes", "--json"]).output() else { return false };
    serde_json::from_slice::<NodeList>(&output.stdout)
        .is_ok_and(|list| evidence::opens_own_sockets(subject, &list))
}

/// Checks the `path` that `flag` writes to, so that a mistake is reported before the run.
pub fn check_output_path(flag: &str, path: &Path) -> Result<()> {
    let name = path.display();
    if path.is_dir() {
        bail!("{flag} must name a file, got the directory {name}");
    }
    std::fs::create_dir_all(path.parent().unwrap_or(path))
        .with_context(|| format!("could not create the directory of {name}; next: choose another path"))
}

/// Returns the world selected with `--on`, or else the lab's first world.
pub fn world<'a>(args: &'a Args, subject: &'a dyn Subject) -> &'a WorldKind {
    args.on.as_ref().or(subject.worlds().first()).unwrap_or(&WorldKind::Sim)
}

/// Returns the path of a run's output file, such as its trace, relative to the workspace root. The name
/// includes the world, so that runs with the same seed in different worlds do not overwrite each other.
pub fn path(
    subject: &dyn Subject,
    world: &WorldKind,
    transport: Option<&str>,
    seed: u64,
    extension: &str,
) -> PathBuf {
    // The world and the transport have not been validated yet, and could contain a `/`.
    let part =
        |text: &str| -> String { text.chars().map(|c| if c.is_alphanumeric() { c } else { '_' }).collect() };
    let transport = transport.map(|transport| format!("-{}", part(transport))).unwrap_or_default();
    let name = Path::new(subject.name()).file_stem().unwrap_or_default().display();
    format!("{RUNS}/{name}-{}{transport}-{seed}.{extension}", part(world.name())).into()
}

/// Formats the tables and the verdict of a run.
fn results(request: &Request, outcome: &Outcome, status: u8, has_missed_bound: bool) -> String {
    let heading = request.subject.heading();
    let is_system = request.subject.system_file().is_some();
    if status == 0 && has_missed_bound {
        return result::missed_bound_page(&heading, outcome, is_system);
    }
    if !is_system {
        return result::page(&heading, outcome, status);
    }
    let mut text = result::system_page(&heading, outcome, status);
    if status == 0 && request.claims.hold.is_empty() {
        text += "A system file has no invariants, and the experiment has no bound, so nothing was checked.\n";
    }
    text
}

/// Explains why a run has no diagram, and how to get one.
fn too_large_to_draw(request: &Request) -> String {
    let Request { workspace, subject, file, .. } = request;
    let mut text =
        "\nThis run is too large to draw; `replay` or --lines 200 shows its start and its end.\n".to_owned();
    if let Some(small) = subject.small_experiment()
        && file.as_ref().and_then(|file| file.canonicalize().ok()).as_ref() != Some(&small)
    {
        let path = workspace.quoted_path(&small);
        text += &format!("draw a small one: cargo course run {} --experiment {path}\n", subject.argument());
    }
    text
}

/// Formats the path of the trace, and the commands to try next.
fn next_steps(request: &Request, outcome: &Outcome, status: u8, trace: Option<&Path>) -> String {
    let Request { args, workspace, subject, .. } = request;
    let subject = subject.as_ref();
    let Some(path) = trace else {
        return "\nno trace was written\nplot the latencies: add --timeline target/timeline.svg\n".to_owned();
    };
    let mut text = format!("\ntrace: {}\n", workspace.shown(path));
    text += &format!("replay: cargo course replay {}\n", workspace.quoted_path(path));
    if args.page.is_none() {
        text += "step through it in a browser: add --page\n";
    }
    if status != 0 || WorldKind::from(&*outcome.world) != WorldKind::Sim {
        return text;
    }

    let mut run = format!("cargo course run {}", subject.argument());
    if let Some(experiment) = &args.experiment {
        run += &format!(" --experiment {}", quoted(experiment));
    }
    run += &args.topology_flags();
    text += &format!("try another seed: {run} --seed {}\n", outcome.seed.wrapping_add(1));
    let is_small = outcome.nodes.len() <= MAX_SUGGESTED_PROCESSES && outcome.virtual_us <= MAX_SUGGESTED_US;
    // The local world has no links, so it would ignore the shape.
    let real_world = if args.changes_topology() { WorldKind::Mininet } else { WorldKind::Local };
    if is_small && subject.worlds().contains(&real_world) {
        text += &format!("try real processes: {run} --on {real_world}\n");
    }
    text
}

/// Returns the command that reproduces the run.
fn command(args: &Args, subject: &dyn Subject, outcome: &Outcome) -> String {
    let mut command = format!("cargo course run {} --on {}", subject.argument(), world(args, subject));
    // Name the transport that was actually used, even if it was the default.
    if let Some(transport) = outcome.transport.as_ref().or(args.transport.as_ref()) {
        command.push_str(&format!(" --transport {transport}"));
    }
    command.push_str(&format!(" --seed {}", outcome.seed));
    if let Some(experiment) = &args.experiment {
        command.push_str(&format!(" --experiment {}", quoted(experiment)));
    }
    command.push_str(&args.topology_flags());
    if let Some(image) = &args.image {
        command.push_str(&format!(" --image {}", quoted(image)));
    }
    if let Some(resources) = &args.resources {
        command.push_str(&format!(" --resources {resources}"));
    }
    for line in &args.exec {
        command.push_str(&format!(" --exec {}", quoted(line)));
    }
    command
}
