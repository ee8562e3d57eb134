//! What clients notice of rolling restarts.

use std::path::Path;

use super::{Error, Figures, Goal, place};
use crate::{
    containers::base::Release,
    containers::clients,
    containers::lab::Lab,
    containers::spec::{HostSpec, Spec},
    home::Home,
    peers::provider::Provider,
};

const TLS: [&str; 3] = [
    "/etc/etcd/ssl/main-root_ca.crt",
    "/etc/etcd/ssl/etcd-first-1-client.crt",
    "/etc/etcd/ssl/etcd-first-1-client.key",
];

/// etcd's timers determine this time, not the machine. The baseline scales with the election
/// timeout, so a ratio would change with that default.
const STATUS_503: Goal = Goal::Limit(3.0);

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let host = HostSpec { sorts_after_loopback: true, ..HostSpec::new(Release::Bookworm) };
    let lab =
        Lab::up(home, &Spec::ephemeral(&format!("bench-{}", std::process::id()), vec![host; 3]))?;
    let (hosts, directory) = (lab.hosts(), lab.directory().join("restarts"));
    let place = place::Place::new(
        home,
        provider,
        directory,
        "clusters.tf",
        &place::variables(hosts, archives),
    )?;
    let apply = |count: u32| {
        place
            .apply(
                "a cluster",
                &[&format!("-var=desired={{http_gateway=true,snapshot_count={count}}}")],
            )
            .map(drop)
    };
    let on_all = |script: &str| {
        hosts.iter().try_for_each(|host| {
            host.root_text(&["sh", "-ec", script, &host.name()]).map(drop).map_err(Error::from)
        })
    };
    // The pause lets the clients watch the restarted member again.
    let restart = || on_all("systemctl restart etcd-first-$0; sleep 2");
    let noticed = |work: &dyn Fn() -> Result<(), Error>| {
        let (result, report) =
            clients::during(&hosts[0], TLS, hosts, work).map_err(Error::Clients)?;
        result.map(|()| report)
    };
    apply(10_000)?;
    let (applied, manual) = (noticed(&|| apply(20_000))?, noticed(&restart)?);
    on_all(
        "sed -i /^ExecStop=/d /etc/systemd/system/etcd-first-$0.service; systemctl daemon-reload",
    )?;
    let plain = noticed(&restart)?;
    for (what, goal, seconds, baseline) in [
        (
            "Longest time with status 503, in an apply",
            STATUS_503,
            applied.longest_503_s,
            plain.longest_503_s,
        ),
        (
            "Longest time with status 503, with systemctl restart",
            STATUS_503,
            manual.longest_503_s,
            plain.longest_503_s,
        ),
        ("Slowest write, in an apply", Goal::None, applied.slowest_write_s, plain.slowest_write_s),
        (
            "Slowest write, with systemctl restart",
            Goal::None,
            manual.slowest_write_s,
            plain.slowest_write_s,
        ),
    ] {
        figures.seconds(
            what,
            goal,
            seconds,
            Some(("systemctl restart of a unit without ExecStop", baseline)),
        );
    }
    Ok(lab.down()?)
}
