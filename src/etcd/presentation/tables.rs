//! The columns and cells of the tables that the terminal and the HTML report share.

use planner::{
    etcd_status::{Authority, Backup, Cluster, Fleet, Health, Member, TalosCluster, Timestamp},
    units::{ago, count, duration, size, until},
    zones::ZoneTolerance,
};

pub(crate) struct Table {
    pub(crate) columns: &'static [&'static str],
    pub(crate) rows: Vec<Vec<Cell>>,
}

pub(crate) enum Cell {
    Health(Health),
    Text(String),
}

impl<T: Into<String>> From<T> for Cell {
    fn from(text: T) -> Self {
        Self::Text(text.into())
    }
}

pub(crate) fn clusters(fleet: &Fleet) -> Table {
    let now = fleet.seen_at;
    let row = |cluster: &Cluster| {
        let bytes = cluster.database_bytes;
        let drift = cluster.drift.len();
        let database =
            (bytes > 0).then(|| format!("{} ({}%)", size(bytes), cluster.used_percent()));
        let is_observed = cluster.members.iter().any(|member| member.role != "unknown");
        let members = format!("{} of {}", cluster.healthy_members, cluster.members.len());
        let members = with_zones(members, &cluster.zones);
        let nothing = if is_observed { "none" } else { "unknown" };
        vec![
            Cell::Health(cluster.health),
            cluster.name.as_str().into(),
            text_or(is_observed.then_some(members), "unknown"),
            text_or(cluster.leader.clone(), nothing),
            text_or(joined(&cluster.versions), "unknown"),
            text_or(database, "unknown"),
            text_or(joined(&cluster.alarms), nothing),
            text_or(cluster.next_expiry.as_ref().map(|next| until(next.at.0, now.0)), "unknown"),
            text_or(last_backup(&cluster.backups, fleet), cluster.without_backup("none")),
            text_or((drift > 0).then(|| drift.to_string()), nothing),
        ]
    };
    Table {
        columns: &[
            "Health",
            "Cluster",
            "Members",
            "Leader",
            "Version",
            "Database",
            "Alarms",
            "Certs expire",
            "Last backup",
            "Drift",
        ],
        rows: fleet.clusters.iter().map(row).collect(),
    }
}

pub(crate) fn authorities(fleet: &Fleet) -> Table {
    let row = |authority: &Authority| {
        let standbys = authority.standbys.iter().map(|one| format!("{} ({})", one.host, one.state));
        let standbys = joined(&standbys.collect::<Vec<_>>()).unwrap_or_else(|| "none".to_owned());
        // Only the host that took a backup has a record of it.
        let lacks_schedule = authority.backups.is_empty() && authority.health != Health::Unknown;
        let without_backup = if lacks_schedule { "no schedule" } else { "unknown" };
        vec![
            Cell::Health(authority.health),
            authority.name.as_str().into(),
            authority.host.as_str().into(),
            text_or(authority.consumers.as_ref().map(|names| names.len().to_string()), "unknown"),
            text_or(authority.expires_at.map(|at| until(at.0, fleet.seen_at.0)), "unknown"),
            with_zones(standbys, &authority.zones).into(),
            text_or(last_backup(&authority.backups, fleet), without_backup),
        ]
    };
    Table {
        columns: &["Health", "CA", "Host", "Consumers", "Expires", "Standby", "Last backup"],
        rows: fleet.authorities.iter().map(row).collect(),
    }
}

pub(crate) fn talos_clusters(fleet: &Fleet) -> Table {
    let row = |cluster: &TalosCluster| {
        let without_backup = if cluster.backups.is_empty() && cluster.problems.is_empty() {
            "disabled"
        } else {
            "unknown"
        };
        vec![
            Cell::Health(cluster.health),
            cluster.name.as_str().into(),
            text_or(last_backup(&cluster.backups, fleet), without_backup),
        ]
    };
    Table {
        columns: &["Backups", "Talos cluster", "Last backup"],
        rows: fleet.talos_clusters.iter().map(row).collect(),
    }
}

pub(crate) fn client_certificates(clusters: &[Cluster], now: Timestamp) -> Table {
    let rows = clusters.iter().flat_map(|cluster| {
        cluster.client_certificates.iter().map(move |certificate| {
            let user = Some(certificate.common_name.clone()).filter(|name| !name.is_empty());
            vec![
                Cell::Health(certificate.health),
                certificate.name.as_str().into(),
                cluster.name.as_str().into(),
                text_or(user, "none"),
                text_or(certificate.expires_at.map(|at| until(at.0, now.0)), "unknown"),
                match &certificate.hosts[..] {
                    [_, _, _, _, ..] => count(certificate.hosts.len(), "host").into(),
                    hosts => hosts.join(", ").into(),
                },
            ]
        })
    });
    Table {
        columns: &["Health", "Client certificate", "Cluster", "User", "Expires", "Hosts"],
        rows: rows.collect(),
    }
}

pub(crate) fn members(cluster: &Cluster, now: Timestamp) -> Table {
    let row = |member: &Member| {
        vec![
            member.node.as_str().into(),
            match &member.zone {
                Some(zone) => format!("{} ({zone})", member.host).into(),
                None => member.host.as_str().into(),
            },
            member.role.into(),
            member.version.as_str().into(),
            text_or((member.database_bytes > 0).then(|| size(member.database_bytes)), ""),
            text_or(member.up_since.map(|at| duration(now.0 - at.0)), ""),
            member.client_url.as_str().into(),
        ]
    };
    Table {
        columns: &["Node", "Host", "Role", "Version", "Database", "Uptime", "Client URL"],
        rows: cluster.members.iter().map(row).collect(),
    }
}

/// Appends which zones may fail, if nodes have any.
pub(crate) fn with_zones(text: String, zones: &ZoneTolerance) -> String {
    if zones.has_zones() { format!("{text}; {zones}") } else { text }
}

fn text_or(text: Option<String>, fallback: &str) -> Cell {
    Cell::Text(text.unwrap_or_else(|| fallback.to_owned()))
}

fn joined(items: &[String]) -> Option<String> {
    Some(items.join(", ")).filter(|text| !text.is_empty())
}

/// The age of the latest backup of any of these schedules.
fn last_backup(schedules: &[Backup], fleet: &Fleet) -> Option<String> {
    let latest = schedules.iter().filter_map(|schedule| schedule.verified_at).max()?;
    Some(ago(latest.0, fleet.seen_at.0))
}
