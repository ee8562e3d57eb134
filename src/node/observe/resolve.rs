//! How this host resolves the names of other members.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use futures::future::join_all;
use tokio::task;

use crate::{files::root::Root, proto::ResolvedName, system::command};

/// Long enough for the resolver to give up on its first name server, which takes five seconds.
const TIMEOUT: Duration = Duration::from_secs(8);

/// The names that resolve, and those that do not, each sorted. A static binary cannot use the
/// host's name service, so this runs `getent`. If that is not installed, nothing is reported.
pub(super) async fn all(root: &Root, names: &[String]) -> (Vec<ResolvedName>, Vec<String>) {
    let (mut resolved, mut unresolved) = (Vec::new(), Vec::new());
    let Some(getent) = getent(root) else {
        return (resolved, unresolved);
    };
    let names: BTreeSet<&String> = names.iter().collect();
    let results = join_all(names.iter().map(|name| lookup(&getent, name))).await;
    for (name, addresses) in names.into_iter().cloned().zip(results) {
        match addresses {
            Some(addresses) => {
                let addresses = addresses.iter().map(ToString::to_string).collect();
                resolved.push(ResolvedName { name, addresses });
            }
            None => unresolved.push(name),
        }
    }
    (resolved, unresolved)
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
