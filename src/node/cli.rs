//! The `etcd-node` command line.

use std::{
    io::{self, Write},
    process::ExitCode,
    time::Duration,
};

use formats::duration;

use crate::{
    backup,
    etcd::{defragment, drain, stop},
    files::record::VERSION_LINE,
    pki::{ca, renew},
    proxy, remove, server, status,
};

const USAGE: &str = "\
etcd-node, the helper of terraform-provider-etcd on this host

  etcd-node status         list the managed resources on this host and their state
  etcd-node drain [--wait DURATION]
                           before a reboot: stop the members on this host, if their clusters can \
                     spare them
  etcd-node resume [--wait DURATION]
                           end a drain, and wait until the members on this host are healthy
  etcd-node renew --certificate FILE --key FILE --issuer FILE [--force]
                           renew a certificate once two thirds of its lifetime have passed
  etcd-node issue --cluster NAME --ca NAME
                           sign the CSR on standard input, and print a one-hour client certificate
  etcd-node backup NAME [--now]
                           run a backup schedule; with --now, even if another host was elected
  etcd-node delta NAME [--now]
                           save the changes since a schedule's last delta; with --now, without \
                     waiting for other hosts
  etcd-node defragment CONFIGURATION
                           defragment a member's database, if it is needed and all members are \
                     healthy
  etcd-node stop CONFIGURATION
                           for systemd: transfer leadership, and stop the member within seconds
  etcd-node rehearse NAME  test the schedule's newest backup by restoring it into a temporary \
                     member
  etcd-node leave OWNER ID remove a resource that `status` lists from this host, and move its data \
                     aside
  etcd-node proxy ADDRESS FROM=TO...
                           connect a member to peers that have new addresses, during an apply
  etcd-node serve NONCE    serve the provider on standard input and output
  etcd-node --version      print the version
";

/// `EX_USAGE` of sysexits(3).
const USAGE_ERROR: u8 = 64;

enum Command<'a> {
    Status,
    Drain(Option<Duration>),
    /// The command of the unit that `drain` starts.
    HoldDrain,
    Resume(Option<Duration>),
    Backup {
        name: &'a str,
        is_forced: bool,
    },
    Delta {
        name: &'a str,
        is_forced: bool,
    },
    Issue {
        cluster: &'a str,
        ca: &'a str,
    },
    Proxy(&'a str, Vec<&'a str>),
    Rehearse(&'a str),
    Defragment(&'a str),
    Stop(&'a str),
    Leave {
        owner: &'a str,
        id: &'a str,
    },
    Serve(&'a str),
    Renew {
        certificate: &'a str,
        key: &'a str,
        issuer: &'a str,
        force: bool,
    },
    Version,
    Help,
}

fn parse<'a>(args: &[&'a str]) -> Result<Command<'a>, String> {
    match args {
        ["status"] => Ok(Command::Status),
        [] | ["--help" | "-h" | "help"] | [_, "--help" | "-h"] => Ok(Command::Help),
        ["drain", options @ ..] => parse_wait(options).map(Command::Drain),
        ["hold-drain"] => Ok(Command::HoldDrain),
        ["resume", options @ ..] => parse_wait(options).map(Command::Resume),
        ["leave", owner, id] => Ok(Command::Leave { owner, id }),
        ["backup", name] => Ok(Command::Backup { name, is_forced: false }),
        ["backup", name, "--now"] => Ok(Command::Backup { name, is_forced: true }),
        ["delta", name, options @ ..] if matches!(options, [] | ["--now"]) => {
            Ok(Command::Delta { name, is_forced: !options.is_empty() })
        }
        ["issue", "--cluster", cluster, "--ca", ca] => Ok(Command::Issue { cluster, ca }),
        ["proxy", address, routes @ ..] => Ok(Command::Proxy(address, routes.to_vec())),
        ["rehearse", name] => Ok(Command::Rehearse(name)),
        ["defragment", configuration] => Ok(Command::Defragment(configuration)),
        ["stop", configuration] => Ok(Command::Stop(configuration)),
        ["serve", nonce] => Ok(Command::Serve(nonce)),
        ["renew", options @ ..] => parse_renewal(options),
        ["--version" | "-V"] => Ok(Command::Version),
        [first, ..] => Err(format!("unknown command or wrong number of arguments: {first}")),
    }
}

fn parse_wait(options: &[&str]) -> Result<Option<Duration>, String> {
    let text = match options {
        [] => return Ok(None),
        ["--wait", text] => text,
        [option] if option.starts_with("--wait=") => &option["--wait=".len()..],
        _ => return Err("the only option is --wait, with a duration such as 30m".to_owned()),
    };
    let invalid = || format!("{text:?} is not a duration such as 30m.{}", duration::spelling(text));
    duration::milliseconds(text).map(Duration::from_millis).map(Some).ok_or_else(invalid)
}

fn parse_renewal<'a>(options: &[&'a str]) -> Result<Command<'a>, String> {
    let (mut certificate, mut key, mut issuer, mut force) = (None, None, None, false);
    let mut rest = options.iter();
    while let Some(option) = rest.next() {
        let value = match *option {
            "--certificate" => &mut certificate,
            "--key" => &mut key,
            "--issuer" => &mut issuer,
            "--force" => {
                force = true;
                continue;
            }
            other => return Err(format!("unknown option for renew: {other}")),
        };
        *value = Some(*rest.next().ok_or_else(|| format!("{option} requires a file"))?);
    }
    match (certificate, key, issuer) {
        (Some(certificate), Some(key), Some(issuer)) => {
            Ok(Command::Renew { certificate, key, issuer, force })
        }
        _ => Err("renew requires --certificate, --key and --issuer".to_owned()),
    }
}

/// Runs the command in the arguments of this process.
pub fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let command = match parse(&args) {
        Ok(Command::Help) => return finish(Ok(USAGE.to_owned())),
        Ok(Command::Version) => return finish(Ok(VERSION_LINE.to_owned())),
        Ok(command) => command,
        Err(why) => {
            print_error(&format!("{why}\n\n{USAGE}"));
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

async fn run(command: Command<'_>) -> Result<String, String> {
    match command {
        Command::Serve(nonce) => {
            server::serve(nonce).await.map(|()| String::new()).map_err(|error| error.to_string())
        }
        Command::Backup { name, is_forced } => Box::pin(backup::run(name, is_forced)).await,
        Command::Delta { name, is_forced } => Box::pin(backup::save_delta(name, is_forced)).await,
        Command::Drain(wait) => drain::drain(wait).await,
        Command::HoldDrain => Box::pin(drain::hold()).await,
        Command::Resume(wait) => Box::pin(drain::resume(wait)).await,
        Command::Issue { cluster, ca } => ca::issue(cluster, ca),
        Command::Proxy(address, routes) => proxy::run(address, &routes).await,
        Command::Rehearse(name) => Box::pin(backup::rehearse(name)).await,
        Command::Stop(configuration) => Box::pin(stop::run(configuration)).await,
        Command::Defragment(configuration) => Box::pin(defragment::run(configuration)).await,
        Command::Renew { certificate, key, issuer, force } => {
            renew::run(certificate, key, issuer, force).await
        }
        Command::Status => tokio::task::spawn_blocking(status::status)
            .await
            .unwrap_or_else(|error| Err(error.to_string())),
        Command::Leave { owner, id } => {
            let (owner, id) = (owner.to_owned(), id.to_owned());
            tokio::task::spawn_blocking(move || remove::leave(&owner, &id))
                .await
                .unwrap_or_else(|error| Err(error.to_string()))
        }
        Command::Version | Command::Help => Ok(String::new()),
    }
}

/// Replaces control characters, because the text may include output from a CA or a service user.
fn printable(text: &str) -> String {
    text.replace(|letter: char| letter.is_control() && letter != '\n', " ")
}

fn finish(result: Result<String, String>) -> ExitCode {
    match result {
        // Ignore a closed pipe, as with `| head`.
        Ok(text) => {
            let _ = io::stdout().write_all(printable(&text).as_bytes());
            ExitCode::SUCCESS
        }
        Err(why) => {
            print_error(&printable(&why));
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
        assert_eq!(printable(text), "403  [2J 1;1Hrenewed \nall is well\n");
    }

    #[test]
    fn renew_accepts_only_its_options_in_any_order() {
        let good = ["renew", "--force", "--key", "k", "--issuer", "i", "--certificate", "c"];
        assert!(matches!(
            parse(&good),
            Ok(Command::Renew { certificate: "c", key: "k", issuer: "i", force: true })
        ));
        for bad in [
            &["renew", "--key", "k"][..],
            &["renew", "--key"],
            &["renew", "--certificate", "c", "--key", "k", "--issuer", "i", "--fast"],
            &["serve"],
            &["serve", "a", "b"],
            &["leave", "etcd_cluster/k8s"],
            &["issue", "--cluster", "a", "--ca", "main", "--cluster", "b"],
            &["remove"],
            &["drain", "--wait"],
            &["drain", "--wait", "30"],
            &["resume", "k8s"],
        ] {
            assert!(parse(bad).is_err(), "{bad:?}");
        }
    }
}
