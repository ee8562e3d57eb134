//! The `status` command: reports the health of clusters and CAs.

use std::{
    ffi::OsString,
    fs,
    io::{self, IsTerminal as _, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use planner::{config::node::NodeConfig, etcd_status::Fleet};
use presentation::{
    html,
    terminal::{self, Style},
};
use tf_plugin::Cli;

use super::{
    CommandResult, Output,
    arguments::{SourceArguments, StatusArguments},
    login::host_access,
};
use crate::etcd_status::{Depth, Scope, StateError, Survey, resources_in_state};

const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Where the local backend stores the state.
const DEFAULT_STATE: &str = "terraform.tfstate";

/// The file at the top of a Terragrunt tree.
const TREE_ROOT: &str = "root.hcl";

/// Where the example tree stores its local states, beside that file.
const TREE_STATES: &str = ".state";

/// Moves the cursor home, then clears the screen and the scrollback.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J\x1b[3J";

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(
        "no {DEFAULT_STATE} in the current directory. Pass --state PATH or --host HOST. For a \
         remote backend, pipe `{} state pull` into this command, and add `--state -`",
        Cli::current().command()
    )]
    NoState,
    #[error("no *.tfstate file found in {}", .0.display())]
    EmptyDirectory(PathBuf),
    #[error("failed to read {}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("failed to read the state from {}", path.display())]
    State { path: PathBuf, source: StateError },
    #[error("cluster {name} was not found (known clusters: {known})")]
    UnknownCluster { name: String, known: String },
}

pub(super) fn run(arguments: &StatusArguments) -> CommandResult {
    let mut known = scope(&arguments.sources)?;
    let access = host_access(&arguments.login)?;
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

/// Reads the states and hosts that `--state` and `--host` name.
pub(super) fn scope(sources: &SourceArguments) -> Result<Scope, Error> {
    let node = |host: &String| NodeConfig { host: host.clone(), ..NodeConfig::default() };
    // Empty items, as in `--host a,b,`, are ignored.
    let is_set = |item: &&String| !item.is_empty();
    let mut scope = Scope {
        hosts: sources.hosts.iter().filter(is_set).map(node).collect(),
        ..Scope::default()
    };
    let mut paths: Vec<PathBuf> = sources.states.iter().filter(is_set).map(PathBuf::from).collect();
    if paths.is_empty() && scope.hosts.is_empty() {
        let current = std::env::current_dir().unwrap_or_default();
        let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        paths.push(default_states(&current, variable).ok_or(Error::NoState)?);
    }
    for path in paths {
        for (path, text) in read_states(&path)? {
            let resources = resources_in_state(planner::text::decode(text).as_bytes());
            let found = resources.map_err(|source| Error::State { path, source })?;
            scope.resources.extend(found.resources);
            scope.users.extend(found.users);
        }
    }
    Ok(scope)
}

/// The path and content of each state that one `--state` value names.
fn read_states(path: &Path) -> Result<Vec<(PathBuf, Vec<u8>)>, Error> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        |source| Error::File { path, source }
    };
    if path == Path::new("-") {
        let text = input::read_stream(io::stdin(), input::STATE_BYTES).map_err(failed(path))?;
        return Ok(vec![("standard input".into(), text)]);
    }
    let mut files = Vec::new();
    if path.is_dir() {
        find_states(path, &mut files).map_err(failed(path))?;
        if files.is_empty() {
            return Err(Error::EmptyDirectory(path.to_owned()));
        }
    } else {
        files.push(path.to_owned());
    }
    files.sort();
    let read = |file: PathBuf| {
        let text = input::read(&file, input::STATE_BYTES).map_err(failed(&file))?;
        Ok((file, text))
    };
    files.into_iter().map(read).collect()
}

/// The state in `directory`, or else the states of the Terragrunt tree that contains it.
fn default_states(
    directory: &Path,
    variable: impl Fn(&str) -> Option<OsString>,
) -> Option<PathBuf> {
    let own = directory.join(DEFAULT_STATE);
    if own.is_file() {
        return Some(own);
    }
    let root = directory.ancestors().find(|ancestor| ancestor.join(TREE_ROOT).is_file())?;
    if variable("TG_STATE_BUCKET").is_some() {
        return None;
    }
    let states = root.join(variable("TG_STATE_DIRECTORY").unwrap_or_else(|| TREE_STATES.into()));
    states.is_dir().then_some(states)
}

/// Searches recursively, except in `.terraform`, where `terraform.tfstate` holds the backend
/// configuration.
fn find_states(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = entry.path();
        let is_state = path.extension().is_some_and(|extension| extension == "tfstate");
        // Symbolic links are not followed, because they can form a cycle.
        let kind = entry.file_type()?;
        if kind.is_dir() && entry.file_name() != ".terraform" {
            find_states(&path, files)?;
        } else if kind.is_file() && is_state {
            files.push(path);
        }
    }
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_states_recursively_and_skips_backend_configuration() {
        let directory = tempfile::tempdir().expect("a directory");
        let write = |path: &str| {
            let path = directory.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("created");
            fs::write(path, "{}").expect("written");
        };
        for path in
            ["b/terraform.tfstate", "a/x.tfstate", "a/.terraform/terraform.tfstate", "a/main.tf"]
        {
            write(path);
        }
        let found = read_states(directory.path()).expect("states");
        let names = found.iter().map(|(path, _)| path.strip_prefix(directory.path()));
        let names: Vec<_> =
            names.map(|name| name.expect("inside the directory").display().to_string()).collect();
        assert_eq!(names, ["a/x.tfstate", "b/terraform.tfstate"]);
        assert!(matches!(
            read_states(&directory.path().join("a/.terraform/..")),
            Ok(found) if found.len() == 1
        ));
        fs::create_dir(directory.path().join("empty")).expect("created");
        assert!(matches!(
            read_states(&directory.path().join("empty")),
            Err(Error::EmptyDirectory(_))
        ));
    }

    #[test]
    fn finds_the_states_of_a_tree_from_any_of_its_directories() {
        let directory = tempfile::tempdir().expect("a directory");
        let live = directory.path().join("live");
        let unit = live.join("etcd/k8s");
        fs::create_dir_all(&unit).expect("created");
        fs::create_dir(live.join(".state")).expect("created");
        assert_eq!(default_states(&unit, |_| None), None, "it is no Terragrunt tree");

        fs::write(live.join("root.hcl"), "").expect("written");
        for start in [&unit, &live] {
            assert_eq!(default_states(start, |_| None), Some(live.join(".state")));
        }
        assert_eq!(default_states(directory.path(), |_| None), None);

        let with = |set: &str| default_states(&unit, |name| (name == set).then(|| (&unit).into()));
        assert_eq!(with("TG_STATE_DIRECTORY"), Some(unit.clone()));
        assert_eq!(with("TG_STATE_BUCKET"), None);

        fs::write(unit.join("terraform.tfstate"), "{}").expect("written");
        assert_eq!(default_states(&unit, |_| None), Some(unit.join("terraform.tfstate")));
    }
}
