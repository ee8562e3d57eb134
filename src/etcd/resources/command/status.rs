//! The `status` command: reports the health of clusters and CAs.

use std::{
    io::{self, IsTerminal as _, Write as _},
    time::Duration,
};

use planner::etcd_status::Fleet;
use presentation::{
    html,
    terminal::{self, Style},
};

use super::{
    CommandResult, Output,
    arguments::StatusArguments,
    login::host_access,
    states::{Error, scope},
};
use crate::etcd_status::{Depth, Survey};

const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Moves the cursor home, then clears the screen and the scrollback.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J\x1b[3J";

pub(super) fn run(arguments: &StatusArguments) -> CommandResult {
    let mut known = scope(&arguments.sources)?;
    let access = host_access(&arguments.login, &known)?;
    tokio::runtime::Runtime::new()?.block_on(async {
        let output = loop {
            let depth = if arguments.watch { Depth::Watch } else { Depth::StatusCommand };
            let survey = Survey::run(&access, &known, depth).await;
            let fleet = select(survey.fleet(), &arguments.clusters)?;
            let text = render(arguments, &fleet)?;
            if !arguments.watch {
                let exit_code = fleet.health.exit_code();
                break Output { text, exit_code };
            }
            // A closed pipe ends the watch.
            if redraw(&text, &survey.recent_steps).is_err() {
                break Output::default();
            }
            tokio::time::sleep(WATCH_INTERVAL).await;
            if arguments.sources.states.iter().any(|path| path == "-") {
                known.is_stale = true;
            } else {
                // An apply may be writing the file.
                known = scope(&arguments.sources).unwrap_or(known);
            }
        };
        access.pool.close().await;
        Ok(output)
    })
}

fn redraw(report: &str, operations: &[String]) -> io::Result<()> {
    let mut stdout = io::stdout();
    let separator = if stdout.is_terminal() { CLEAR_SCREEN } else { "\n" };
    writeln!(stdout, "{separator}{report}\n{}", operations.join("\n"))?;
    stdout.flush()
}

/// Keeps the named clusters, or everything if no name is given.
fn select(fleet: Fleet, names: &[String]) -> Result<Fleet, Error> {
    if names.is_empty() {
        return Ok(fleet);
    }
    let mut known: Vec<&str> = fleet.clusters.iter().map(|cluster| &*cluster.name).collect();
    known.extend(fleet.talos_clusters.iter().map(|cluster| &*cluster.name));
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(Error::UnknownCluster {
            name: name.clone(),
            known: if known.is_empty() { "none".to_owned() } else { known.join(", ") },
        });
    }
    let clusters = fleet.clusters.into_iter();
    let clusters = clusters.filter(|cluster| names.contains(&cluster.name)).collect();
    let talos = fleet.talos_clusters.into_iter().filter(|cluster| names.contains(&cluster.name));
    Ok(Fleet::new(fleet.seen_at, clusters, Vec::new(), Vec::new()).with_talos(talos.collect()))
}

/// Color is used on a terminal, unless `NO_COLOR` is set.
pub(super) fn style() -> Style {
    if io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none() {
        Style::Color
    } else {
        Style::Plain
    }
}

fn render(arguments: &StatusArguments, fleet: &Fleet) -> Result<String, serde_json::Error> {
    Ok(match (&arguments.clusters[..], &fleet.clusters[..]) {
        _ if arguments.json => serde_json::to_string_pretty(fleet)? + "\n",
        _ if arguments.html => html::page(fleet),
        ([_], [cluster]) if fleet.talos_clusters.is_empty() => {
            terminal::headline(fleet) + &terminal::cluster(cluster, fleet.seen_at, style())
        }
        _ => terminal::headline(fleet) + &terminal::summary(fleet, style()),
    })
}
