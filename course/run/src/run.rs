//! `cargo course run`: runs a lab's program in a world, and draws the run.

use crate::lab::Lab;
use crate::outcome::{self, Outcome};
use crate::picture::Size;
use crate::program::{self, Ended, Profile, Run};
use crate::workspace::Workspace;
use crate::{lab, measures, network, picture, seed, show, study, table};
use anyhow::{Result, bail};
use simnet::lab::experiment::{self, Claims};
use simnet::lab::result::{self, timeline};
use simnet::page::Explained;
use simnet::text::quoted;
use std::path::{Path, PathBuf};

/// The command line of `run`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`
    pub lab: String,
    /// The world: `sim`, `local`, … [default: the first that `lab.toml` names]
    #[arg(long, value_name = "WORLD")]
    pub on: Option<String>,
    /// Run the experiment in two worlds, such as `sim,local`, and compare the predictions of the first with the measurements of the second
    #[arg(long, value_name = "WORLD,WORLD", value_parser = study::worlds, conflicts_with_all = ["on", "page", "svg", "links", "no_diagram"])]
    pub compare: Option<[String; 2]>,
    /// The flags of many runs.
    #[command(flatten)]
    pub study: study::Flags,
    /// The transport in the world `local`; a lab names those that it has
    #[arg(long, value_name = "TRANSPORT")]
    pub transport: Option<String>,
    /// An experiment file [default: experiments/default.toml of the lab, when there is one]
    #[arg(long, value_name = "FILE")]
    pub experiment: Option<PathBuf>,
    /// The seed, decimal or 0x… [default: the experiment's, else 7]
    #[arg(long, value_name = "SEED", value_parser = seed::parse, allow_hyphen_values = true)]
    pub seed: Option<u64>,
    /// How the program is built: `dev` shares its build with `cargo test`; `release` takes longer to build, and less long to run
    #[arg(long, value_enum, default_value_t = Profile::Dev)]
    pub profile: Profile,
    /// Print only the lab's JSON line
    #[arg(long)]
    pub json: bool,
    /// Write the run as a page for a browser [default file: beside the trace]
    // Without `=`, `run --page 07` would take the lab for the file.
    #[arg(long, value_name = "FILE", num_args = 0..=1, require_equals = true)]
    page: Option<Option<PathBuf>>,
    /// Write the run as a picture for a browser or a document; of a long run, its beginning and its end
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Leave the diagram out
    #[arg(long)]
    no_diagram: bool,
    /// Also print the messages by sender and reader, below the diagram
    #[arg(long)]
    links: bool,
    #[command(flatten)]
    size: Size,
}

impl Args {
    /// Prints for people: a program that reads the JSON line must get nothing else on standard output.
    pub fn tell(&self, text: &str) {
        if self.json { eprint!("{text}") } else { show::out(text) }
    }

    /// Whether a flag asks for a view of one run.
    pub fn shows_one_run(&self) -> bool {
        self.page.is_some() || self.svg.is_some() || self.links
    }

    /// Whether a flag asks for more than a lab's own program does.
    pub fn needs_sources(&self) -> bool {
        let draws = self.shows_one_run() || self.no_diagram;
        self.compare.is_some()
            || self.study.is_asked()
            || draws
            || self.size.is_asked()
            || self.profile == Profile::Release
    }
}

/// The default seed of a run.
pub const SEED: u64 = 7;

/// A command line of `run`, with its lab found and its experiment file read.
pub struct Request<'a> {
    /// The command line.
    pub args: &'a Args,
    /// The workspace.
    pub workspace: &'a Workspace,
    /// The lab.
    pub lab: Lab,
    /// The seed; of a study, the first.
    pub seed: u64,
    /// The experiment's measures, and their bounds.
    pub claims: Claims,
    file: Option<PathBuf>,
}

impl<'a> Request<'a> {
    /// Finds the lab, and reads the experiment file.
    pub fn read(args: &'a Args, workspace: &'a Workspace) -> Result<Self> {
        let lab = lab::find(workspace, &args.lab)?;
        let file = lab.experiment(args.experiment.as_deref());
        let named = file.as_deref().map(experiment::seed).transpose()?.flatten();
        let seed = args.seed.or(named).unwrap_or(SEED);
        let claims = file.as_deref().map(experiment::read).transpose()?.unwrap_or_default();
        Ok(Request { args, workspace, lab, seed, claims, file })
    }

    /// Whether the flags or the experiment ask for many runs.
    pub fn is_study(&self) -> bool {
        self.args.compare.is_some() || self.args.study.is_asked() || !self.claims.measure.sweep.is_empty()
    }
}

/// Builds and runs the program, and prints the result. The status is the lab's own.
pub fn once(request: Request) -> Result<u8> {
    let Request { args, workspace, lab, seed, claims, file } = request;
    if args.study.measure.is_some() {
        bail!("--measure chooses what a study shows: add --runs, --sweep or --compare");
    }
    let world = world(args, &lab);
    let program = program::build(workspace, &lab, args.profile)?;
    let transport = args.transport.as_deref();
    let trace = path(&lab, world, transport, seed, "jsonl");
    let kept = workspace.root.join(&trace);
    let run = Run { world, transport, seed, experiment: file.as_deref(), trace: Some(&trace), quiet: false };
    let (status, line) = match run.of(workspace, &lab, &program)? {
        Ended::Reported { status, line } => (status, line),
        Ended::Refused { status, .. } => return Ok(status),
    };
    let outcome = outcome::parse(&line)?;
    // A lab may have written the trace elsewhere than asked, and reports that path.
    let told = outcome.trace.as_ref().map(|told| workspace.root.join(told));
    let written = [told.as_deref(), Some(&kept)].into_iter().flatten().find(|path| path.is_file());
    let recorded = || match written {
        Some(path) => picture::read(path),
        None => bail!("there is nothing to draw: the program of lab {} wrote no trace", lab.folder.name),
    };

    if args.json {
        show::out(&format!("{line}\n"));
    } else {
        show::out(&result::page(&lab.title(), &outcome, status));
        if let Some(file) = &file {
            show::out(&network::drawn(file, &outcome)?);
        }
        show::out(&drawn(args, workspace, &outcome, written)?);
    }
    let (held, told) = measures::hold(&claims.hold, &measures::of(&outcome))?;
    args.tell(&told);
    if let Some(file) = &args.page {
        let file = file.clone().unwrap_or_else(|| kept.with_extension("html"));
        picture::write_page(&Explained::of(&recorded()?).replayed_by(&command(args, &lab, &outcome)), &file)?;
        args.tell(&format!("page: {}\n", workspace.shown(&file)));
    }
    if let Some(to) = &args.svg {
        let title = file.as_deref().map(picture::title).transpose()?.flatten();
        args.tell(&picture::write_svg(&recorded()?, title.as_deref(), to, workspace)?);
    }
    Ok(if held { status } else { 1 })
}

/// The requested world, or the lab's first.
pub fn world<'a>(args: &'a Args, lab: &'a Lab) -> &'a str {
    args.on.as_deref().or(lab.sheet.worlds.first().map(String::as_str)).unwrap_or("sim")
}

/// The path of a file of a run, such as its trace, from the workspace's root. It has the world, so that runs of two worlds under one seed do not replace each other.
pub fn path(lab: &Lab, world: &str, transport: Option<&str>, seed: u64, ending: &str) -> PathBuf {
    // The typed text is not yet checked to be a world or a transport, and may have a `/` in it.
    let part = |text: &str| -> String {
        text.chars().map(|letter| if letter.is_alphanumeric() { letter } else { '_' }).collect()
    };
    let transport = transport.map(|transport| format!("-{}", part(transport))).unwrap_or_default();
    format!("target/course/runs/{}-{}{transport}-{seed}.{ending}", lab.folder.name, part(world)).into()
}

/// Messages by sender, reader and name: many lines, so they are shown on request only.
fn links(outcome: &Outcome) -> String {
    if outcome.links.is_empty() {
        return "\nthe lab's program does not report messages by sender and reader\n".to_owned();
    }
    let mut links = table::headed(&["from", "to", "message", ">count", ">bytes"]);
    for link in &outcome.links {
        let (count, bytes) = (link.count.count.to_string(), link.count.bytes.to_string());
        links.add_row([link.from.clone(), link.to.clone(), link.message.clone(), count, bytes]);
    }
    format!("\n{}", table::text(&links))
}

/// The picture, the table of links on request, and the path of the trace.
fn drawn(args: &Args, workspace: &Workspace, outcome: &Outcome, trace: Option<&Path>) -> Result<String> {
    let links = if args.links { links(outcome) } else { String::new() };
    let Some(path) = trace else { return Ok(format!("{links}\nno trace was written\n")) };
    let mut diagram = String::new();
    if !args.no_diagram {
        let trace = picture::read(path)?;
        diagram = timeline::timeline(outcome, Some(&trace)) + "\n" + &picture::draw(&trace, &args.size);
    }
    let (shown, word) = (workspace.shown(path), workspace.word(path));
    Ok(format!("{diagram}{links}\ntrace: {shown}\nagain: cargo course replay {word}\n"))
}

/// The command that repeats the run.
fn command(args: &Args, lab: &Lab, outcome: &Outcome) -> String {
    let mut command = format!("cargo course run {} --on {}", lab.short(), world(args, lab));
    // The transport used, even when none was requested.
    if let Some(transport) = outcome.transport.as_ref().or(args.transport.as_ref()) {
        command.push_str(&format!(" --transport {transport}"));
    }
    command.push_str(&format!(" --seed {}", outcome.seed));
    if let Some(experiment) = &args.experiment {
        command.push_str(&format!(" --experiment {}", quoted(experiment)));
    }
    command
}
