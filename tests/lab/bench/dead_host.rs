//! A host with a member, the CA's standby, a backup schedule and a client certificate, which drops
//! all packets.

use std::path::Path;

use serde_json::json;

use super::{Error, Figures, Goal, backup, place};
use crate::{
    containers::{
        base::Release,
        lab::Lab,
        spec::{HostSpec, Spec},
    },
    home::Home,
    peers::provider::Provider,
};

/// The host still answers ARP, like one behind a router, so no error ends a connection early.
const DROP: &str = "add table inet bench
add chain inet bench input { type filter hook input priority 0; }
add chain inet bench output { type filter hook output priority 0; }
add rule inet bench input iif != lo drop
add rule inet bench output oif != lo drop";

/// A refresh's one attempt to connect.
const ATTEMPT_SECONDS: f64 = 4.0;

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let host = HostSpec::new(Release::Bookworm).with_packages(&["nftables"]);
    let name = format!("bench-{}", std::process::id());
    let lab = Lab::up(home, &Spec::ephemeral(&name, vec![host; 5]))?;
    let hosts = lab.hosts();
    let directory = lab.directory().join("dead");
    let mut variables = place::variables(hosts, archives);
    let [_, recipient] = backup::key(home)?;
    variables["desired"] = json!({ "ca_nodes": ["1", "3"], "dependents_recipient": recipient });
    let place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    let with_third = |third: usize| {
        let addresses = [0, 1, third].map(|index| hosts[index].address().to_string());
        format!("-var=hosts={}", json!(addresses))
    };
    place.apply("a cluster with dependents", &[&with_third(2)])?;
    let what = "Replace a dead host";
    let alive = place.apply(what, &[&with_third(3)])?;

    let plan = "Plan with one dead host";
    // The first refresh also closes journals.
    place.plan(plan, &[&with_third(3)])?;
    let healthy = place.plan(plan, &[&with_third(3)])?;
    // An election is not the provider's time.
    hosts[3].root_text(&["systemctl", "restart", "etcd-first-3"])?;
    hosts[3].root_text(&["nft", DROP])?;
    let seconds = place.plan(plan, &[&with_third(3)])?;
    let baseline = ("the healthy plan, plus one attempt of 4 s", healthy + ATTEMPT_SECONDS);
    figures.seconds(plan, Goal::Ratio(1.2), seconds, Some(baseline));
    let seconds = place.apply(what, &[&with_third(4)])?;
    figures.seconds(what, Goal::Ratio(3.0), seconds, Some(("the same while it is alive", alive)));
    Ok(lab.down()?)
}
