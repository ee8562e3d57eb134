//! `terraform-provider-etcd status`: how all clusters are, in one table.

use std::{
    error::Error,
    fs,
    io::{self, IsTerminal as _, Read as _, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use planner::{
    etcd_status::{Fleet, Health, details, page, table},
    node::NodeConfig,
};

use super::{
    Said,
    login::reach,
    options::{Flag, Given},
};
use crate::etcd_status::{Asked, Depth, StateError, gather, objects_of_state};

/// Options that say what is looked at.
pub(super) const SOURCES: &[Flag] = &[
    Flag {
        name: "state",
        value: "PATH",
        about: "state file, directory with state files, or - for standard input (default: terraform.tfstate here)",
    },
    Flag {
        name: "host",
        value: "HOST[,HOST...]",
        about: "hosts to ask for what the provider made there, instead of a state",
    },
];

/// Options that say how the answer looks.
pub(super) const FLAGS: &[Flag] = &[
    Flag {
        name: "json",
        value: "",
        about: "print all facts as JSON",
    },
    Flag {
        name: "html",
        value: "",
        about: "print them as a page for a browser, which needs nothing else",
    },
    Flag {
        name: "watch",
        value: "",
        about: "look again every two seconds, until Ctrl-C",
    },
];

/// Pause between two polls of `--watch`.
const PAUSE: Duration = Duration::from_secs(2);

/// The state that the CLIs write without a backend.
const STATE: &str = "terraform.tfstate";

/// Why nothing can be looked at.
#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error(
        "there is no {STATE} here. Say where the clusters are: --state PATH, --host HOST, or, for a state in a backend, \
         `tofu state pull | terraform-provider-etcd status --state -`"
    )]
    NoState,
    #[error("{} has no state file", .0.display())]
    EmptyDirectory(PathBuf),
    #[error("reading {}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("reading the state {}", path.display())]
    State { path: PathBuf, source: StateError },
    #[error("there is no cluster {name} (there is: {known})")]
    Unknown { name: String, known: String },
}

pub(super) fn run(given: &Given<'_>) -> Result<Said, Box<dyn Error>> {
    let asked = asked(given)?;
    let reach = reach(given)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let said = loop {
            let seen = gather(&reach, &asked, Depth::Facts).await;
            let fleet = only(seen.fleet(), &given.words)?;
            let said = Said {
                text: text(given, &fleet)?,
                code: fleet.health.exit_code(),
            };
            if !given.has("watch") {
                break said;
            }
            let mut stdout = io::stdout();
            let clear = if stdout.is_terminal() {
                "\x1b[H\x1b[2J\x1b[3J"
            } else {
                "\n"
            };
            // The reader may have gone.
            let steps = seen.steps.join(
                "
",
            );
            if writeln!(stdout, "{clear}{}\n{steps}", said.text)
                .and_then(|()| stdout.flush())
                .is_err()
            {
                break Said::default();
            }
            tokio::time::sleep(PAUSE).await;
        };
        reach.pool.close().await;
        Ok(said)
    })
}

/// What is looked at, by the options.
pub(super) fn asked(given: &Given<'_>) -> Result<Asked, Box<dyn Error>> {
    let host = |host: &str| NodeConfig {
        host: host.to_owned(),
        ..NodeConfig::default()
    };
    let mut asked = Asked {
        hosts: given.values("host").map(host).collect(),
        ..Asked::default()
    };
    let mut paths: Vec<PathBuf> = given.values("state").map(PathBuf::from).collect();
    if paths.is_empty() && asked.hosts.is_empty() {
        if !Path::new(STATE).is_file() {
            return Err(Problem::NoState.into());
        }
        paths.push(STATE.into());
    }
    for path in paths {
        for (path, text) in states(&path)? {
            let objects = objects_of_state(planner::text::decode(text).as_bytes());
            let objects = objects.map_err(|source| Problem::State { path, source })?;
            asked.objects.extend(objects.into_iter().map(Arc::new));
        }
    }
    Ok(asked)
}

/// The text of each state file that a path stands for.
fn states(path: &Path) -> Result<Vec<(PathBuf, Vec<u8>)>, Problem> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        |source| Problem::File { path, source }
    };
    if path == Path::new("-") {
        let mut text = Vec::new();
        io::stdin().read_to_end(&mut text).map_err(failed(path))?;
        return Ok(vec![("standard input".into(), text)]);
    }
    let mut files = Vec::new();
    if path.is_dir() {
        find(path, &mut files).map_err(failed(path))?;
        if files.is_empty() {
            return Err(Problem::EmptyDirectory(path.to_owned()));
        }
    } else {
        files.push(path.to_owned());
    }
    files.sort();
    let read = |file: PathBuf| {
        let text = fs::read(&file).map_err(failed(&file))?;
        Ok((file, text))
    };
    files.into_iter().map(read).collect()
}

/// State files below a directory. In `.terraform` the CLIs keep files of this name that are none.
fn find(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = entry.path();
        let is_state = path.extension().is_some_and(|end| end == "tfstate");
        // Links are not followed: they may lead in a circle.
        let kind = entry.file_type()?;
        if kind.is_dir() && entry.file_name() != ".terraform" {
            find(&path, files)?;
        } else if kind.is_file() && is_state {
            files.push(path);
        }
    }
    Ok(())
}

/// The clusters that the user names, or all.
fn only(fleet: Fleet, names: &[&str]) -> Result<Fleet, Problem> {
    if names.is_empty() {
        return Ok(fleet);
    }
    let known: Vec<&str> = fleet
        .clusters
        .iter()
        .map(|cluster| &*cluster.name)
        .collect();
    if let Some(name) = names.iter().find(|name| !known.contains(name)) {
        return Err(Problem::Unknown {
            name: (*name).to_owned(),
            known: if known.is_empty() {
                "none".to_owned()
            } else {
                known.join(", ")
            },
        });
    }
    let clusters = fleet.clusters.into_iter();
    let clusters = clusters
        .filter(|cluster| names.contains(&&*cluster.name))
        .collect();
    Ok(Fleet::new(fleet.seen_at, clusters, Vec::new(), Vec::new()))
}

/// Colours on a terminal, unless turned off.
pub(super) fn painted(text: String) -> String {
    let has_colours = io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none();
    if has_colours { coloured(&text) } else { text }
}

fn text(given: &Given<'_>, fleet: &Fleet) -> Result<String, serde_json::Error> {
    if given.has("json") {
        return Ok(serde_json::to_string_pretty(fleet)? + "\n");
    }
    if given.has("html") {
        return Ok(page(fleet));
    }
    let text = match (&given.words[..], &fleet.clusters[..]) {
        ([_], [cluster]) => details(cluster, fleet.seen_at.0),
        _ => table(fleet),
    };
    Ok(painted(text))
}

/// With the word for the health in its colour, where a line begins with it.
fn coloured(text: &str) -> String {
    let colour = |health| match health {
        Health::Ready => "32",
        Health::Warning => "33",
        Health::Unknown => "35",
        Health::Critical => "1;31",
    };
    let line = |line: &str| {
        let health = Health::ALL.into_iter().find(|health| {
            let rest = line.strip_prefix(health.as_str());
            rest.is_some_and(|rest| rest.starts_with(' '))
        });
        health.map_or_else(
            || line.to_owned(),
            |health| {
                let (word, rest) = line.split_at(health.as_str().len());
                format!("\x1b[{}m{word}\x1b[0m{rest}", colour(health))
            },
        )
    };
    text.split_inclusive('\n').map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_word_for_the_health_is_coloured() {
        let text = "HEALTH  CLUSTER\nready   ready\nreadyish\n";
        let wanted = "HEALTH  CLUSTER\n\u{1b}[32mready\u{1b}[0m   ready\nreadyish\n";
        assert_eq!(coloured(text), wanted);
    }

    #[test]
    fn finds_states_below_a_directory_but_not_those_of_backends() {
        let directory = tempfile::tempdir().expect("a directory");
        let write = |path: &str| {
            let path = directory.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            fs::write(path, "{}").expect("written");
        };
        for path in [
            "b/terraform.tfstate",
            "a/x.tfstate",
            "a/.terraform/terraform.tfstate",
            "a/main.tf",
        ] {
            write(path);
        }
        let found = states(directory.path()).expect("states");
        let names = found
            .iter()
            .map(|(path, _)| path.strip_prefix(directory.path()));
        let names: Vec<_> = names
            .map(|name| name.expect("below").display().to_string())
            .collect();
        assert_eq!(names, ["a/x.tfstate", "b/terraform.tfstate"]);
        assert!(
            matches!(states(&directory.path().join("a/.terraform/..")), Ok(found) if found.len() == 1)
        );
        fs::create_dir(directory.path().join("empty")).expect("made");
        assert!(matches!(
            states(&directory.path().join("empty")),
            Err(Problem::EmptyDirectory(_))
        ));
    }
}
