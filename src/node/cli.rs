//! The `etcd-node` command line.

use std::{
    io::{self, Write},
    process::ExitCode,
    time::Duration,
};

use clap::{CommandFactory as _, Parser, error::ErrorKind};
use formats::duration;
use formats::terminal::printable_lines;

use crate::{
    backup, ensure,
    etcd::{compact, defragment, drain, etcdctl, stop},
    files::{record::VERSION_LINE, root::Root},
    pki::{ca, renew},
    proxy, remove, report, server,
    state::loaded,
    status,
};

/// `EX_USAGE` of sysexits(3).
const USAGE_ERROR: u8 = 64;

/// The helper of terraform-provider-etcd on this host
#[derive(Debug, PartialEq, Parser)]
#[command(bin_name = "etcd-node", no_binary_name = true, after_help = MORE_HELP)]
#[command(disable_help_flag = true, disable_help_subcommand = true)]
enum Command {
    /// List the managed resources on this host and their state
    Status,
    /// For the read-only login: print the facts that a plan needs, in the provider's encoding
    Report,
    /// Run etcdctl against a cluster's member on this host, with this host's client certificate
    Etcdctl {
        /// The name of the cluster
        cluster: String,
        /// The arguments of etcdctl
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Before a reboot: stop the members on this host, if their clusters can spare them
    Drain(Wait),
    /// The command of the unit that `drain` starts
    #[command(hide = true)]
    HoldDrain,
    /// End a drain, and wait until the members on this host are healthy
    Resume(Wait),
    /// Renew a certificate once two thirds of its lifetime have passed
    #[command(args_override_self = true)]
    Renew {
        /// The certificate, which is replaced
        #[arg(long, value_name = "FILE")]
        certificate: String,
        /// Its private key
        #[arg(long, value_name = "FILE")]
        key: String,
        /// The description of its CA, such as /etc/etcd/issuers/main.json
        #[arg(long, value_name = "FILE")]
        issuer: String,
        /// Renew it now
        #[arg(long)]
        force: bool,
    },
    // A sudo rule names the cluster, so a repeated option must stay an error.
    /// Sign the CSR on standard input, and print a one-hour client certificate
    Issue {
        /// The name of the cluster that is to accept it
        #[arg(long)]
        cluster: String,
        /// The name of the CA on this host
        #[arg(long)]
        ca: String,
    },
    /// Run a backup schedule
    Backup(Schedule),
    /// Save the changes since a schedule's last delta
    Delta(Schedule),
    /// Compact a cluster's history if it is close to its quota, and clear a NOSPACE alarm
    Compact {
        /// The cluster's name
        cluster: String,
    },
    /// Defragment a member's database, if it is needed and all members are healthy
    Defragment {
        /// The member's configuration file, such as /etc/etcd/etcd-k8s-1-conf.yaml
        configuration: String,
        /// Defragment even if little space can be reclaimed
        #[arg(long)]
        force: bool,
    },
    /// For systemd: rebuild a cluster's certificate revocation list if it is missing or damaged
    RestoreCrl { cluster: String },
    /// For systemd: transfer leadership, and stop the member within seconds
    Stop { configuration: String },
    /// For systemd: note the edited files that a unit is about to load
    RecordStart { unit: String },
    /// Test a schedule's newest backup by restoring it into a temporary member
    Rehearse {
        /// The name of the schedule
        name: String,
    },
    /// Remove resources from this host without a quorum check, and move their data aside
    Leave {
        /// The name and the ID of each resource, as `status` prints them. A printed command adds
        /// `as-of TIME` or sets `ETCD_NODE_AS_OF`, and is refused after a later apply to this host
        #[arg(required = true, num_args = 2.., value_names = ["OWNER", "ID"])]
        resources: Vec<String>,
        /// The host was replaced: also remove their backup schedules, and a CA that lists clusters
        #[arg(long)]
        forgotten: bool,
    },
    /// During an apply: connect a member to peers that have new addresses, each given as FROM=TO
    Proxy { address: String, routes: Vec<String> },
    /// Serve the provider on standard input and output
    Serve { nonce: String },
}

const MORE_HELP: &str = "Run `etcd-node COMMAND --help` for its options, or `etcd-node --version`.";

#[derive(Debug, PartialEq, clap::Args)]
struct Wait {
    /// How long to wait, such as 30m
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
}

#[derive(Debug, PartialEq, clap::Args)]
struct Schedule {
    /// The name of the schedule
    name: String,
    /// Run on this host now, even if it is another host's turn
    #[arg(long)]
    now: bool,
}

/// The commands and flags, from which `docs/guides/etcd-node.md` is generated.
pub fn definition() -> clap::Command {
    Command::command()
}

fn parse_duration(text: &str) -> Result<Duration, String> {
    let invalid = || "it is not a duration such as 30m.".to_owned();
    duration::milliseconds(text).map(Duration::from_millis).ok_or_else(invalid)
}

/// The text that a request for help or the version prints. Elsewhere those flags are an error, so
/// that no command line exits with code 0 in place of its work.
fn help_or_version(args: &[&str]) -> Option<String> {
    let name = match args {
        ["--version" | "-V"] => return Some(VERSION_LINE.to_owned()),
        [] | ["--help" | "-h" | "help"] => "",
        [name, "--help" | "-h"] => name,
        _ => return None,
    };
    let mut all = definition();
    all.build();
    Some(all.find_subcommand(name).cloned().unwrap_or(all).render_help().to_string())
}

fn read_command(args: &[&str]) -> Result<Command, clap::Error> {
    match Command::try_parse_from(args)? {
        Command::Leave { resources, .. } if resources.len() % 2 == 1 => {
            Err(clap::Error::raw(ErrorKind::TooFewValues, "each resource needs its ID"))
        }
        command => Ok(command),
    }
}

/// Runs the command in the arguments of this process.
pub fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = arguments.iter().map(String::as_str).collect();
    if let Some(text) = help_or_version(&args) {
        return finish(Ok(text));
    }
    let command = match read_command(&args) {
        Ok(command) => command,
        Err(error) => {
            print_error(&format!("{}\n{MORE_HELP}", printable_lines(&error.to_string())));
            return ExitCode::from(USAGE_ERROR);
        }
    };
    let runtime =
        match tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => {
                return finish(Err(format!("starting the async runtime failed: {error}")));
            }
        };
    let result = runtime.block_on(run(command));
    // A thread that still reads standard input must not keep the process alive.
    runtime.shutdown_background();
    finish(result)
}

async fn run(command: Command) -> Result<String, String> {
    match command {
        Command::Serve { nonce } => {
            server::serve(&nonce).await.map(|()| String::new()).map_err(|error| error.to_string())
        }
        Command::Backup(Schedule { name, now }) => {
            let occasion = if now { backup::Occasion::OnDemand } else { backup::Occasion::Timer };
            Box::pin(backup::run(&name, occasion)).await
        }
        Command::Delta(Schedule { name, now }) => Box::pin(backup::save_delta(&name, now)).await,
        Command::Drain(Wait { wait }) => drain::drain(wait).await,
        Command::HoldDrain => Box::pin(drain::hold()).await,
        Command::Resume(Wait { wait }) => Box::pin(drain::resume(wait)).await,
        Command::Issue { cluster, ca } => ca::issue(&cluster, &ca),
        Command::Proxy { address, routes } => proxy::run(&address, &routes).await,
        Command::Rehearse { name } => Box::pin(backup::rehearse(&name)).await,
        Command::Stop { configuration } => Box::pin(stop::run(&configuration)).await,
        Command::Compact { cluster } => Box::pin(compact::run(&cluster)).await,
        Command::Defragment { configuration, force } => {
            Box::pin(defragment::run(&configuration, force)).await
        }
        Command::Renew { certificate, key, issuer, force } => {
            renew::run(&certificate, &key, &issuer, force).await
        }
        Command::RestoreCrl { cluster } => {
            ensure::restore_crl(&Root::host(), &cluster).map_err(|failed| failed.to_string())
        }
        Command::Report => Box::pin(report::run()).await.map_err(|failed| failed.to_string()),
        Command::RecordStart { unit } => record_start(unit).await,
        Command::Status => tokio::task::block_in_place(status::status),
        Command::Etcdctl { cluster, arguments } => {
            Err(etcdctl::run(&cluster, &arguments).with_hint())
        }
        Command::Leave { resources, forgotten } => {
            tokio::task::block_in_place(|| remove::leave(&resources, forgotten))
        }
    }
}

/// The unit's start waits for this command, so it has a time limit. systemd ignores its failure.
async fn record_start(unit: String) -> Result<String, String> {
    let invocation =
        std::env::var("INVOCATION_ID").map_err(|_| "only systemd runs this command")?;
    let work = move || loaded::record_start(&Root::host(), &unit, &invocation);
    match tokio::time::timeout(Duration::from_secs(5), tokio::task::spawn_blocking(work)).await {
        Ok(Ok(result)) => result.map(|()| String::new()).map_err(|failed| failed.to_string()),
        _ => Err("the loaded files were not recorded in time".to_owned()),
    }
}

fn finish(result: Result<String, String>) -> ExitCode {
    match result {
        // Ignore a closed pipe, as with `| head`.
        Ok(text) => {
            let _ = io::stdout().write_all(printable_lines(&text).as_bytes());
            ExitCode::SUCCESS
        }
        Err(why) => {
            print_error(&printable_lines(&why));
            ExitCode::FAILURE
        }
    }
}

fn print_error(why: &str) {
    let _ = writeln!(io::stderr(), "etcd-node: {why}");
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn strips_terminal_control_characters() {
        let text = "403 \u{1b}[2J\u{9b}1;1Hrenewed\r\nall is well\n";
        assert_eq!(printable_lines(text), "403  [2J 1;1Hrenewed \nall is well\n");
    }

    fn parse(line: &str) -> Result<Command, ErrorKind> {
        let args: Vec<&str> = line.split(' ').collect();
        assert_eq!(help_or_version(&args), None, "{line}");
        read_command(&args).map_err(|error| error.kind())
    }

    #[test]
    fn the_command_lines_of_units_and_runbooks_keep_their_meaning() {
        let [a, b, c] = ["a", "b", "c"].map(|text| move || text.to_owned());
        let minute = || Wait { wait: Some(Duration::from_mins(1)) };
        let renewal = |force| Command::Renew { certificate: a(), key: b(), issuer: c(), force };
        for (line, command) in [
            ("status", Command::Status),
            ("drain", Command::Drain(Wait { wait: None })),
            ("drain --wait 1m", Command::Drain(minute())),
            ("hold-drain", Command::HoldDrain),
            ("resume --wait=60s", Command::Resume(minute())),
            ("renew --certificate a --key b --issuer c", renewal(false)),
            ("renew --force --key a --issuer c --key b --certificate a --force", renewal(true)),
            ("issue --cluster a --ca b", Command::Issue { cluster: a(), ca: b() }),
            ("backup a", Command::Backup(Schedule { name: a(), now: false })),
            ("delta a --now", Command::Delta(Schedule { name: a(), now: true })),
            ("defragment a", Command::Defragment { configuration: a(), force: false }),
            ("stop a", Command::Stop { configuration: a() }),
            ("rehearse help", Command::Rehearse { name: "help".to_owned() }),
            ("leave a b", Command::Leave { resources: vec![a(), b()], forgotten: false }),
            (
                "leave a b c a --forgotten",
                Command::Leave { resources: vec![a(), b(), c(), a()], forgotten: true },
            ),
            ("etcdctl a -- b c", Command::Etcdctl { cluster: a(), arguments: vec![b(), c()] }),
            ("proxy a", Command::Proxy { address: a(), routes: Vec::new() }),
            ("proxy a b c", Command::Proxy { address: a(), routes: vec![b(), c()] }),
            ("serve a", Command::Serve { nonce: a() }),
        ] {
            assert_eq!(parse(line), Ok(command), "{line}");
        }
    }

    #[test]
    fn refuses_incomplete_and_ambiguous_command_lines() {
        for (line, kind) in [
            ("renew --key k", ErrorKind::MissingRequiredArgument),
            ("leave etcd_cluster/k8s", ErrorKind::TooFewValues),
            ("leave a b c", ErrorKind::TooFewValues),
            ("leave --forgotten", ErrorKind::MissingRequiredArgument),
            ("serve a b", ErrorKind::UnknownArgument),
            ("resume k8s", ErrorKind::UnknownArgument),
            ("drain --wait 1m --help", ErrorKind::UnknownArgument),
            ("issue --cluster a --ca main --cluster b", ErrorKind::ArgumentConflict),
            ("remove", ErrorKind::InvalidSubcommand),
            ("drain --wait", ErrorKind::InvalidValue),
            ("drain --wait 30", ErrorKind::ValueValidation),
        ] {
            assert_eq!(parse(line), Err(kind), "{line}");
        }
    }

    #[test]
    fn prints_help_and_the_version() {
        let text = |args: &[&str]| help_or_version(args).expect("no work");
        assert!(text(&[]).contains("rehearse") && !text(&[]).contains("hold-drain"));
        assert_eq!(text(&["remove", "-h"]), text(&["help"]));
        assert!(text(&["drain", "--help"]).contains("Usage: etcd-node drain"));
        assert_eq!(text(&["-V"]), VERSION_LINE);
    }
}
