//! Whether this host resolves the names of other members.

use std::time::Duration;

use futures::future::join_all;
use tokio::task;

use crate::{files::root::Root, system::command};

/// Long enough for the resolver to give up on its first name server, which takes five seconds.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The names that do not resolve, sorted. A static binary cannot use the host's name service, so
/// this runs `getent`. If that is not installed, nothing is reported.
pub(super) async fn unresolved(root: &Root, names: &[String]) -> Vec<String> {
    let Some(getent) = getent(root) else {
        return Vec::new();
    };
    let lookups = names.iter().cloned().map(|name| {
        let getent = getent.clone();
        task::spawn_blocking(move || {
            let result = command::run_with(&getent, &["ahosts", "--", &name], &[], TIMEOUT);
            result.is_err().then_some(name)
        })
    });
    let mut names: Vec<String> = join_all(lookups)
        .await
        .into_iter()
        .flatten()
        .flatten()
        .collect();
    names.sort();
    names
}

fn getent(root: &Root) -> Option<String> {
    let mut paths = command::PATH
        .split(':')
        .map(|directory| root.at(&format!("{directory}/getent")));
    Some(paths.find(|path| path.exists())?.display().to_string())
}
