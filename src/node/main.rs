//! `etcd-node`: serves one provider over standard input and output, renews certificates for timers,
//! and tells a person what is on the host.

use std::{
    io::{self, Write},
    process::ExitCode,
};

const USAGE: &str = "\
etcd-node, the helper of terraform-provider-etcd on this host

  etcd-node status         what was made here, and how it is
  etcd-node renew --certificate FILE --key FILE --issuer FILE [--force]
                           renew a certificate if two thirds of its life are over
  etcd-node issue --cluster NAME --ca NAME
                           print a client certificate of one hour for the signing request on standard input
  etcd-node backup NAME [--now]
                           take a backup of this schedule, if it is this host's turn or with --now
  etcd-node defragment CONFIGURATION
                           give free space in the database of a member back to the disk, if all members are healthy
  etcd-node rehearse NAME  restore the newest backup of this schedule into a member of its own, to see that it can be
  etcd-node leave OWNER ID take a resource of status off this host, and keep its data aside
  etcd-node serve NONCE    speak with the provider on standard input and output
  etcd-node --version      print the version
";

/// `EX_USAGE` of sysexits(3).
const WRONG_USE: u8 = 64;

enum Command<'a> {
    Status,
    Backup {
        name: &'a str,
        is_forced: bool,
    },
    Issue {
        cluster: &'a str,
        ca: &'a str,
    },
    Rehearse(&'a str),
    Defragment(&'a str),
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

fn parse<'a>(words: &[&'a str]) -> Result<Command<'a>, String> {
    match words {
        ["status"] => Ok(Command::Status),
        ["leave", owner, id] => Ok(Command::Leave { owner, id }),
        ["backup", name] => Ok(Command::Backup {
            name,
            is_forced: false,
        }),
        ["backup", name, "--now"] => Ok(Command::Backup {
            name,
            is_forced: true,
        }),
        ["issue", "--cluster", cluster, "--ca", ca] => Ok(Command::Issue { cluster, ca }),
        ["rehearse", name] => Ok(Command::Rehearse(name)),
        ["defragment", configuration] => Ok(Command::Defragment(configuration)),
        ["serve", nonce] => Ok(Command::Serve(nonce)),
        ["renew", options @ ..] => parse_renewal(options),
        ["--version" | "-V"] => Ok(Command::Version),
        ["--help" | "-h" | "help"] | [] => Ok(Command::Help),
        [first, ..] => Err(format!(
            "{first} is not a command, or has too many or too few words"
        )),
    }
}

fn parse_renewal<'a>(options: &[&'a str]) -> Result<Command<'a>, String> {
    let (mut certificate, mut key, mut issuer, mut force) = (None, None, None, false);
    let mut rest = options.iter();
    while let Some(option) = rest.next() {
        let place = match *option {
            "--certificate" => &mut certificate,
            "--key" => &mut key,
            "--issuer" => &mut issuer,
            "--force" => {
                force = true;
                continue;
            }
            other => return Err(format!("{other} is not an option of renew")),
        };
        *place = Some(
            *rest
                .next()
                .ok_or_else(|| format!("{option} needs a file"))?,
        );
    }
    match (certificate, key, issuer) {
        (Some(certificate), Some(key), Some(issuer)) => Ok(Command::Renew {
            certificate,
            key,
            issuer,
            force,
        }),
        _ => Err("renew needs --certificate, --key and --issuer".to_owned()),
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let command = match parse(&words) {
        Ok(Command::Help) => return answer(Ok(USAGE.to_owned())),
        Ok(Command::Version) => return answer(Ok(node::VERSION_LINE.to_owned())),
        Ok(command) => command,
        Err(why) => {
            complain(&format!("{why}\n\n{USAGE}"));
            return ExitCode::from(WRONG_USE);
        }
    };
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => return answer(Err(format!("no runtime: {error}"))),
    };
    let result = runtime.block_on(run(command));
    // A thread that still reads standard input must not keep the process alive.
    runtime.shutdown_background();
    answer(result)
}

async fn run(command: Command<'_>) -> Result<String, String> {
    match command {
        Command::Serve(nonce) => node::serve(nonce)
            .await
            .map(|()| String::new())
            .map_err(|error| error.to_string()),
        Command::Backup { name, is_forced } => Box::pin(node::backup(name, is_forced)).await,
        Command::Issue { cluster, ca } => node::issue(cluster, ca),
        Command::Rehearse(name) => Box::pin(node::rehearse(name)).await,
        Command::Defragment(configuration) => Box::pin(node::defragment(configuration)).await,
        Command::Renew {
            certificate,
            key,
            issuer,
            force,
        } => node::renew(certificate, key, issuer, force).await,
        Command::Status => tokio::task::spawn_blocking(node::status)
            .await
            .unwrap_or_else(|error| Err(error.to_string())),
        Command::Leave { owner, id } => {
            let (owner, id) = (owner.to_owned(), id.to_owned());
            tokio::task::spawn_blocking(move || node::leave(&owner, &id))
                .await
                .unwrap_or_else(|error| Err(error.to_string()))
        }
        Command::Version | Command::Help => Ok(String::new()),
    }
}

/// Without control characters: a part may be what a CA or a service's user wrote.
fn printable(text: &str) -> String {
    text.replace(|letter: char| letter.is_control() && letter != '\n', " ")
}

fn answer(result: Result<String, String>) -> ExitCode {
    match result {
        // The reader may have seen enough.
        Ok(text) => {
            let _ = io::stdout().write_all(printable(&text).as_bytes());
            ExitCode::SUCCESS
        }
        Err(why) => {
            complain(&printable(&why));
            ExitCode::FAILURE
        }
    }
}

fn complain(why: &str) {
    let _ = writeln!(io::stderr(), "etcd-node: {why}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_gets_lines_and_no_commands() {
        let text = "403 \u{1b}[2J\u{9b}1;1Hrenewed\r\nall is well\n";
        assert_eq!(printable(text), "403  [2J 1;1Hrenewed \nall is well\n");
    }

    #[test]
    fn renewal_takes_its_options_in_any_order_and_no_others() {
        let good = [
            "renew",
            "--force",
            "--key",
            "k",
            "--issuer",
            "i",
            "--certificate",
            "c",
        ];
        assert!(matches!(
            parse(&good),
            Ok(Command::Renew {
                certificate: "c",
                key: "k",
                issuer: "i",
                force: true
            })
        ));
        for bad in [
            &["renew", "--key", "k"][..],
            &["renew", "--key"],
            &[
                "renew",
                "--certificate",
                "c",
                "--key",
                "k",
                "--issuer",
                "i",
                "--fast",
            ],
            &["serve"],
            &["serve", "a", "b"],
            &["leave", "etcd_cluster/k8s"],
            &["issue", "--cluster", "a", "--ca", "main", "--cluster", "b"],
            &["remove"],
        ] {
            assert!(parse(bad).is_err(), "{bad:?}");
        }
    }
}
