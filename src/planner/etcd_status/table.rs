//! The answer to "is everything well?" in a terminal.

use super::{
    authority::Authority,
    cluster::{Cluster, Member},
    fleet::Fleet,
    grid::grid,
    health::Problem,
    words::{ago, count, size, span, until},
};

/// A row for each cluster and CA, and below them what is not well.
pub fn table(fleet: &Fleet) -> String {
    let now_ms = fleet.seen_at.0;
    let mut parts = Vec::new();
    if !fleet.clusters.is_empty() {
        let head = [
            "HEALTH",
            "CLUSTER",
            "MEMBERS",
            "LEADER",
            "VERSION",
            "DATABASE",
            "ALARMS",
            "CERTIFICATES",
            "LAST BACKUP",
            "DRIFT",
        ];
        let rows = fleet.clusters.iter().map(|cluster| row(cluster, now_ms));
        parts.push(rows_below(&head, rows));
    }
    if !fleet.authorities.is_empty() {
        let head = ["HEALTH", "CA", "HOST", "SERVES", "EXPIRES"];
        let rows = fleet.authorities.iter().map(|one| authority(one, now_ms));
        parts.push(rows_below(&head, rows));
    }
    parts.extend(listed(&fleet.named_problems()));
    if parts.is_empty() {
        return "There is no cluster and no CA.\n".to_owned();
    }
    parts.join("\n")
}

/// Problems below each other; none if there are none.
fn listed(problems: &[Problem]) -> Option<String> {
    let told = |problem: &Problem| vec![problem.health.to_string(), problem.sentence.clone()];
    let rows: Vec<Vec<String>> = problems.iter().map(told).collect();
    (!rows.is_empty()).then(|| grid(&rows))
}

fn rows_below(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let head = head.iter().map(|title| (*title).to_owned()).collect();
    let rows: Vec<Vec<String>> = std::iter::once(head).chain(rows).collect();
    grid(&rows)
}

/// The cells of a cluster.
pub(super) fn row(cluster: &Cluster, now_ms: i64) -> Vec<String> {
    let or_none = |text: String| {
        if text.is_empty() {
            "none".to_owned()
        } else {
            text
        }
    };
    vec![
        cluster.health.to_string(),
        cluster.name.clone(),
        format!("{} of {}", cluster.healthy_members, cluster.members.len()),
        or_none(cluster.leader.clone().unwrap_or_default()),
        match cluster.versions.join(", ") {
            versions if versions.is_empty() => "unknown".to_owned(),
            versions => versions,
        },
        if cluster.database_bytes == 0 {
            "unknown".to_owned()
        } else {
            format!(
                "{}, {} %",
                size(cluster.database_bytes),
                cluster.used_percent()
            )
        },
        or_none(cluster.alarms.join(", ")),
        expiry(cluster, now_ms),
        backup(cluster, now_ms),
        match cluster.drift.len() {
            0 => "none".to_owned(),
            number => number.to_string(),
        },
    ]
}

fn expiry(cluster: &Cluster, now_ms: i64) -> String {
    let next = cluster.next_expiry.as_ref();
    next.map_or_else(|| "unknown".to_owned(), |next| until(next.at.0, now_ms))
}

/// The newest of all schedules.
fn backup(cluster: &Cluster, now_ms: i64) -> String {
    let newest = cluster
        .backups
        .iter()
        .filter_map(|backup| backup.verified_at);
    newest
        .max()
        .map_or_else(|| "none".to_owned(), |at| ago(at.0, now_ms))
}

/// The cells of a CA.
pub(super) fn authority(authority: &Authority, now_ms: i64) -> Vec<String> {
    let expires = authority.expires_at;
    vec![
        authority.health.to_string(),
        authority.name.clone(),
        authority.host.clone(),
        authority.consumers.len().to_string(),
        expires.map_or_else(|| "unknown".to_owned(), |at| until(at.0, now_ms)),
    ]
}

/// The cells of a member.
pub(super) fn member(member: &Member, now_ms: i64) -> Vec<String> {
    let since = member.up_since.map(|at| span(now_ms - at.0));
    let database = match member.database_bytes {
        0 => String::new(),
        bytes => size(bytes),
    };
    vec![
        member.node.clone(),
        member.host.clone(),
        member.role.to_owned(),
        member.version.clone(),
        database,
        since.unwrap_or_default(),
        member.client_url.clone(),
    ]
}

/// One cluster with its members.
pub fn details(cluster: &Cluster, now_ms: i64) -> String {
    let line = |name: &str, value: String| vec![name.to_owned(), value];
    let tolerated = count(cluster.tolerated_failures, "further failure");
    let next = cluster.next_expiry.as_ref();
    let next = next.map(|next| format!(" ({} of {})", next.role, next.node));
    let mut lines = vec![
        line("Cluster", cluster.name.clone()),
        line("Health", cluster.health.to_string()),
        line(
            "Members",
            format!(
                "{} of {} healthy; {tolerated} tolerated",
                cluster.healthy_members,
                cluster.members.len()
            ),
        ),
        line(
            "Database",
            format!(
                "{} of {}",
                size(cluster.database_bytes),
                size(cluster.quota_bytes)
            ),
        ),
        line(
            "Certificates",
            format!("{}{}", expiry(cluster, now_ms), next.unwrap_or_default()),
        ),
    ];
    for backup in &cluster.backups {
        let taken = backup
            .verified_at
            .map_or_else(|| "none yet".to_owned(), |at| ago(at.0, now_ms));
        lines.push(line(
            "Backup",
            format!(
                "{taken}, by schedule {}, in {}",
                backup.schedule, backup.location
            ),
        ));
    }
    if cluster.backups.is_empty() {
        lines.push(line("Backup", "none: it has no schedule".to_owned()));
    }
    let head = [
        "NODE", "HOST", "ROLE", "VERSION", "DATABASE", "UP FOR", "CLIENTS",
    ];
    let members = cluster.members.iter().map(|one| member(one, now_ms));
    let mut parts = vec![grid(&lines), rows_below(&head, members)];
    parts.extend(listed(&cluster.problems));
    parts.join("\n")
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
