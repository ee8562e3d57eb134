//! Changes of a cluster and its CA, and twenty clusters on three hosts.

use std::path::Path;

use serde_json::{Value as Json, json};

use super::{Error, Figures, Goal, place, timed};
use crate::{home::Home, peers::provider::Provider};

/// Runs the benchmark on dedicated hosts.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 4)?;
    let variables = place::variables(lab.hosts(), archives);
    let place = place::Place::new(
        home,
        provider,
        lab.directory().join("changes"),
        "clusters.tf",
        &variables,
    )?;
    let mut expected = json!({ "ca_nodes": ["1", "2"] });
    // The changes are cumulative.
    let mut with = |name: &str, value: Json| {
        expected[name] = value;
        format!("-var=desired={expected}")
    };
    place.apply("a cluster", &[&with("version", json!("3.5.21"))])?;
    let restarts = timed(|| {
        for host in &lab.hosts()[..3] {
            host.root_text(&["systemctl", "restart", &format!("etcd-first-{}", host.name())])?;
        }
        Ok(())
    })?;
    let restarts = Some(("systemctl restart of 3 members, one after the other", restarts));
    for (what, baseline, name, value) in [
        ("Upgrade of 3 members within a minor version", restarts, "version", json!("3.5.37")),
        ("An option rolled through 3 members", restarts, "snapshot_count", json!(20_000)),
        ("Grow by one member on a clean host", None, "members", json!(4)),
        ("Shrink by one member", None, "members", json!(3)),
        (
            "Reissuing three certificates on 3 hosts, the whole apply",
            None,
            "renew_trigger",
            json!("now"),
        ),
        ("Failover of the CA", None, "active_node", json!("2")),
        ("19 more clusters on the same 3 hosts", None, "more_clusters", json!(19)),
    ] {
        let seconds = place.apply(what, &[&with(name, value)])?;
        figures.seconds(what, Goal::None, seconds, baseline);
    }
    let what = "Status of 20 clusters on 3 hosts";
    let seconds = place.on_call(what, &lab.hosts()[0], &["status"])?;
    figures.seconds(what, Goal::None, seconds, None);
    let what = "Removing 17 of them";
    figures.seconds(
        what,
        Goal::None,
        place.apply(what, &[&with("more_clusters", json!(2))])?,
        None,
    );
    Ok(lab.down()?)
}
