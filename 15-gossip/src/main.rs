//! The `gossip` command line. Provided code.

use gossip::Service;
use simnet::campaign::failures_dir;
use simnet::text::print_line;
use simnet::{Judgement, text};
use std::process::ExitCode;

/// The subcommands that this lab adds to the shared command line.
#[derive(clap::Subcommand)]
enum Command {
    /// Test your node, in Rust or as selected in external/commands.toml, with simtest's flags
    #[command(
        about = "Test your node, in Rust or as selected in external/commands.toml, with simtest's flags"
    )]
    // The defaults are those of the graded tests.
    #[command(mut_arg("availability", |arg| arg.default_value("total")))]
    #[command(mut_arg("recovery_time", |arg| arg.default_value("5")))]
    #[command(mut_arg("consistency_models", |arg| arg.default_value("read-committed")))]
    Test {
        #[command(flatten)]
        options: Box<simtest::Options>,
    },
    /// Run one Rust node on stdin and stdout, for simtest or Maelstrom
    Serve {
        /// The workload to serve
        service: Service,
    },
}

pub(crate) fn main() -> ExitCode {
    simtest::run_launcher_if_requested();
    gossip::shell().main(|command| match command {
        Command::Test { mut options } => {
            if options.workload == simtest::Workload::TxnRwRegister {
                options.convergence = true;
            }
            options.allow_extra_fields = true;
            options.store.get_or_insert_with(|| failures_dir("15-gossip"));
            let report = gossip::runner::test(&options, &std::env::current_exe()?)?;
            print_line(&report);
            match report.verdict {
                Judgement::Held => {
                    print_line(format_args!("no rule was broken in {}", text::plural(options.seeds, "seed")));
                    Ok(ExitCode::SUCCESS)
                }
                Judgement::Broken(_) => Ok(ExitCode::FAILURE),
                Judgement::Unknown(_) => Ok(ExitCode::from(3)),
            }
        }
        Command::Serve { service } => gossip::stdio::serve(service).map(|()| ExitCode::SUCCESS),
    })
}
