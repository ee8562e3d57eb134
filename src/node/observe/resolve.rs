//! How this host resolves the names of other members.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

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
    let lookups = names
        .iter()
        .map(|name| async { lookup(&getent, name).await.is_none().then(|| name.clone()) });
    let mut names: Vec<String> = join_all(lookups).await.into_iter().flatten().collect();
    names.sort();
    names
}

/// The addresses behind "host:port". `None` if the host is a name that cannot be resolved.
pub(super) async fn endpoint(root: &Root, text: &str) -> Option<Vec<SocketAddr>> {
    if let Ok(address) = text.parse() {
        return Some(vec![address]);
    }
    let (name, port) = text.rsplit_once(':')?;
    let port = port.parse().ok()?;
    let addresses = lookup(&getent(root)?, name).await?;
    Some(addresses.into_iter().map(|address| SocketAddr::new(address, port)).collect())
}

async fn lookup(getent: &str, name: &str) -> Option<BTreeSet<IpAddr>> {
    let getent = getent.to_owned();
    let name = name.to_owned();
    let output = task::spawn_blocking(move || {
        command::run_with(&getent, &["ahosts", "--", &name], &[], TIMEOUT)
    });
    let output = output.await.ok()?.ok()?;
    Some(output.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect())
}

fn getent(root: &Root) -> Option<String> {
    let mut paths =
        command::PATH.split(':').map(|directory| root.at(&format!("{directory}/getent")));
    Some(paths.find(|path| path.exists())?.display().to_string())
}
