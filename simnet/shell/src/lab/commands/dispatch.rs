//! The entry point of a lab's binary, which combines the shared commands with the lab's own.

use super::shell::Shell;
use super::{check, node, nodes, position, run, search, simulate};
use crate::lab::commands::run_arguments;
use crate::local::process::todo;
use crate::local::run::kubernetes::agent;
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, ArgMatches, Command, FromArgMatches, Subcommand, value_parser};
use simnet_core::report::{USAGE_ERROR, print_error};
use std::process::ExitCode;

/// The commands that all labs have.
#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "only one value is ever created")]
enum Shared {
    /// Run one experiment in one world and report the result
    Run(run_arguments::Arguments),
    /// Run many seeds with random faults, checking safety throughout and liveness once the faults stop
    Simulate(simulate::Arguments),
    /// Model check a small cluster: explore every schedule within the stated bounds
    Check(check::Arguments),
    /// Search adversarial schedules for a safety violation, and shrink the first one
    Search(search::Arguments),
    /// Run one node of a cluster that spans terminals, containers or machines
    Node(node::Arguments),
    /// List the nodes of an experiment and the resources that they need
    Nodes(nodes::Arguments),
    /// Replay a scenario for `cargo course explore`
    #[command(hide = true)]
    Position(position::Arguments),
    /// Host a node in a pod of the kubernetes world
    #[command(name = agent::COMMAND, hide = true)]
    Pod(agent::Arguments),
}

impl Shell {
    /// Parses the command line and runs the selected command. `own` handles the lab-specific commands, which
    /// replace any shared command of the same name.
    ///
    /// If the command reaches a `todo!`, the program names it in one line and exits with status 2.
    ///
    /// # Panics
    /// Panics if no protocol was added. The commands also panic inside `#[tokio::main]`, because they start their own
    /// runtime. Call this from a plain `fn main`, or use a [`NodeHandle`](crate::local::NodeHandle) in an async program.
    pub fn main<C: Subcommand>(self, own: impl FnOnce(C) -> anyhow::Result<ExitCode>) -> ExitCode {
        // The explorer shows a `todo!` as the result of a step, from which the user can go back.
        if std::env::args_os().nth(1).is_none_or(|command| command != "position") {
            todo::exit_at_todo();
        }
        let matches = self.command(C::has_subcommand, C::augment_subcommands).get_matches();
        let done = if matches.subcommand_name().is_some_and(C::has_subcommand) {
            C::from_arg_matches(&matches).map_err(anyhow::Error::from).and_then(own)
        } else {
            self.shared(&matches)
        };
        done.unwrap_or_else(|error| {
            print_error(format_args!("{error:#}"));
            ExitCode::from(USAGE_ERROR)
        })
    }

    /// Builds the command line from the lab's own subcommands, which `add_own` adds, and then the shared ones. Omits the
    /// shared ones whose name satisfies `is_own`.
    fn command(&self, is_own: fn(&str) -> bool, add_own: fn(Command) -> Command) -> Command {
        let command = Command::new(self.name).version(env!("CARGO_PKG_VERSION"));
        let mut command = add_own(command.subcommand_required(true).arg_required_else_help(true));
        let has_search = self.protocols.iter().any(|protocol| protocol.searched.is_some());
        let has_several_protocols = self.protocols.len() > 1;
        let names = self
            .protocols
            .iter()
            .map(|protocol| PossibleValue::new(protocol.name).aliases(protocol.aliases.iter().copied()));
        let names = PossibleValuesParser::new(names);

        let shared = Shared::augment_subcommands(Command::new(self.name));
        for subcommand in shared.get_subcommands() {
            let name = subcommand.get_name();
            if is_own(name) || (name == "search" && !has_search) {
                continue;
            }
            let mut subcommand = subcommand.clone().display_order(command.get_subcommands().count());
            if name == "check" {
                subcommand = self.add_parameter_flags(subcommand);
            }
            if name != agent::COMMAND {
                subcommand = subcommand.mut_arg("protocol", |flag| {
                    flag.value_parser(names.clone()).hide(!has_several_protocols)
                });
            }
            command = command.subcommand(subcommand);
        }

        // Set the description last, because clap would otherwise use the doc comment of the lab's subcommand
        // enum.
        command.about(self.about).long_about(None)
    }

    /// Adds a flag to the `check` command for each numeric parameter of the small clusters that the protocols
    /// define for model checking.
    fn add_parameter_flags(&self, mut check: Command) -> Command {
        for (name, number) in self.protocols.iter().flat_map(check::numeric_parameters) {
            let flag = name.replace('_', "-");
            if check.get_arguments().any(|known| known.get_long() == Some(&flag)) {
                continue;
            }
            let help = format!("Override `{name}` for model checking [default: {number}]");
            // clap requires `'static` names.
            let name: &str = name.leak();
            let flag: &str = flag.leak();
            check = check
                .arg(Arg::new(name).long(flag).help(help).value_name("N").value_parser(value_parser!(u64)));
        }
        check
    }

    fn shared(&self, matches: &ArgMatches) -> anyhow::Result<ExitCode> {
        let (_, flags) = matches.subcommand().expect("clap requires a subcommand");
        match &Shared::from_arg_matches(matches)? {
            Shared::Run(arguments) => run::run(self, arguments),
            Shared::Simulate(arguments) => simulate::simulate(self, arguments),
            Shared::Check(arguments) => check::check(self, arguments, flags),
            Shared::Search(arguments) => search::search(self, arguments),
            Shared::Node(arguments) => node::node(self, arguments),
            Shared::Nodes(arguments) => nodes::nodes(self, arguments),
            Shared::Position(arguments) => position::position(self, arguments),
            Shared::Pod(arguments) => Ok(agent::run(arguments).map(|()| ExitCode::SUCCESS)?),
        }
    }
}
