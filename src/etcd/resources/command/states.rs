//! Finds and reads the states that a command works on.

use std::{
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
};

use planner::config::node::NodeConfig;
use tf_plugin::Cli;

use super::arguments::SourceArguments;
use crate::etcd_status::{Scope, StateError, resources_in_state};

/// Where the local backend stores the state.
const DEFAULT_STATE: &str = "terraform.tfstate";

/// The file at the top of a Terragrunt tree.
const TREE_ROOT: &str = "root.hcl";

/// Where the example tree stores its local states, beside that file.
const TREE_STATES: &str = ".state";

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
        for path in state_files(&path)? {
            let (path, text) = read_state(path)?;
            let resources = resources_in_state(planner::text::decode(text).as_bytes());
            let found = resources.map_err(|source| Error::State { path, source })?;
            scope.resources.extend(found.resources);
            scope.users.extend(found.users);
            scope.logins.extend(found.logins);
        }
    }
    Ok(scope)
}

/// The states that one `--state` value names.
fn state_files(path: &Path) -> Result<Vec<PathBuf>, Error> {
    if path == Path::new("-") || !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    find_states(path, &mut files).map_err(|source| Error::File { path: path.into(), source })?;
    if files.is_empty() {
        return Err(Error::EmptyDirectory(path.to_owned()));
    }
    files.sort();
    Ok(files)
}

/// The name of a state for messages, and its content.
fn read_state(path: PathBuf) -> Result<(PathBuf, Vec<u8>), Error> {
    let (text, path) = if path == Path::new("-") {
        (input::read_stream(io::stdin(), input::STATE_BYTES), "standard input".into())
    } else {
        (input::read(&path, input::STATE_BYTES), path)
    };
    match text {
        Ok(text) => Ok((path, text)),
        Err(source) => Err(Error::File { path, source }),
    }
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

#[cfg(test)]
mod tests {
    use std::assert_matches;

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
        let found = state_files(directory.path()).expect("states");
        let names = found.iter().map(|path| path.strip_prefix(directory.path()));
        let names: Vec<_> =
            names.map(|name| name.expect("inside the directory").display().to_string()).collect();
        assert_eq!(names, ["a/x.tfstate", "b/terraform.tfstate"]);
        assert_matches!(
            state_files(&directory.path().join("a/.terraform/..")),
            Ok(found) if found.len() == 1);
        fs::create_dir(directory.path().join("empty")).expect("created");
        assert_matches!(
            state_files(&directory.path().join("empty")),
            Err(Error::EmptyDirectory(_))
        );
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
