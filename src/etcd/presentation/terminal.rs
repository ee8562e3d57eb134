//! The text output of `status` and `doctor`.

use planner::{
    etcd_cluster::names::TIMER_HELPER,
    etcd_status::{Action, Cluster, DoctorReport, Fleet, Problem, Timestamp},
    problem::worst,
    units::{ago, size, until},
};

pub use crate::grid::Style;
use crate::{
    grid::grid,
    tables::{self, Cell, Table},
};

/// The first lines of a report with a problem: the worst one, and what to do.
pub fn headline(fleet: &Fleet) -> String {
    let text = |worst: Problem| format!("{}.\n{}", worst.sentence, worst.remedy());
    fleet.headline().map_or_else(String::new, |worst| format!("{}\n\n", text(worst).trim_end()))
}

/// One row for each cluster and CA, followed by their problems.
pub fn summary(fleet: &Fleet, style: Style) -> String {
    let tables = [
        tables::clusters(fleet),
        tables::authorities(fleet),
        tables::client_certificates(&fleet.clusters, fleet.seen_at),
        tables::talos_clusters(fleet),
    ];
    let tables = tables.into_iter().filter(|table| !table.rows.is_empty());
    let mut sections: Vec<String> = tables.map(|one| table(one, style)).collect();
    sections.extend(problems(&fleet.all_problems(), style));
    if sections.is_empty() {
        return "No cluster or CA was found.\n".to_owned();
    }
    sections.join("\n")
}

/// One cluster with its members and problems.
pub fn cluster(cluster: &Cluster, now: Timestamp, style: Style) -> String {
    let field = |name: &str, value: String| vec![Cell::from(name), Cell::from(value)];
    let members = format!(
        "{} of {} healthy; fault tolerance {}",
        cluster.healthy_members,
        cluster.members.len(),
        cluster.tolerated_failures
    );
    let database = format!("{} of {}", size(cluster.database_bytes), size(cluster.quota_bytes));
    let expiry = cluster.next_expiry.as_ref().map_or_else(
        || "unknown".to_owned(),
        |next| {
            format!("{} ({} certificate of node {})", until(next.at.0, now.0), next.role, next.node)
        },
    );
    let mut fields = vec![
        field("Cluster", cluster.name.clone()),
        vec!["Health".into(), Cell::Health(cluster.health)],
        field("Members", tables::with_zones(members, &cluster.zones)),
        field("Database", database),
        field("Next expiry", expiry),
    ];
    for backup in &cluster.backups {
        let age = backup
            .verified_at
            .map_or_else(|| cluster.without_backup("none yet").to_owned(), |at| ago(at.0, now.0));
        let value = format!("{age} (schedule {}, {})", backup.schedule, backup.location);
        fields.push(field("Last backup", value));
        if let Some(point) = backup.recovery_point {
            let value = format!("{} (revision {})", ago(point.at.0, now.0), point.revision);
            fields.push(field("Recovery point", value));
        }
    }
    if cluster.backups.is_empty() {
        fields.push(field(
            "Last backup",
            cluster.without_backup("none (no backup schedule)").to_owned(),
        ));
    }
    let mut sections = vec![grid(&fields, style), table(tables::members(cluster, now), style)];
    if !cluster.client_certificates.is_empty() {
        sections
            .push(table(tables::client_certificates(std::slice::from_ref(cluster), now), style));
    }
    sections.extend(problems(&cluster.problems, style));
    sections.join("\n")
}

/// The findings of `doctor`, each followed by its commands. `cli` is `tofu` or `terraform`,
/// and `ssh` returns the command that logs in to a host.
pub fn diagnosis(
    cluster: &str,
    DoctorReport { problems, checks, recoveries }: &DoctorReport,
    cli: &str,
    ssh: &dyn Fn(&str) -> String,
    style: Style,
) -> String {
    let mut rows = Vec::new();
    for problem in problems {
        rows.push(problem_row(problem));
        // The recovery advice at the end replaces the actions that point to a guide or to an apply.
        let is_replaced = matches!(
            problem.action,
            Some(Action::RecoverQuorum | Action::RestoreBackup | Action::PlanAndApply)
        );
        if is_replaced && !recoveries.is_empty() {
            continue;
        }
        let commands = problem.action.iter().flat_map(|action| instructions(action, cli, ssh));
        let lines = problem.advice().into_iter().chain(commands);
        rows.extend(lines.map(|line| vec!["".into(), format!("  {line}").into()]));
    }
    let mut lines = vec![if rows.is_empty() {
        format!("No problems found in cluster {cluster}.")
    } else {
        grid(&rows, style)
    }];
    let checked = checks.iter().filter(|check| check.obstacle.is_none());
    let checked: Vec<&str> = checked.map(|check| check.subject.as_str()).collect();
    if !checked.is_empty() {
        lines.push(format!("Checked {}.", checked.join(", ")));
    }
    lines.extend(checks.iter().filter_map(|check| {
        Some(format!("Could not check {}: {}.", check.subject, check.obstacle.as_ref()?))
    }));
    lines.extend(recoveries.iter().map(|advice| format!("\n{}", advice.render(cli, ssh))));
    lines.join("\n") + "\n"
}

/// The findings of `doctor`, for `--json`.
pub fn diagnosis_json(
    cluster: &str,
    DoctorReport { problems, checks, recoveries }: &DoctorReport,
    cli: &str,
    ssh: &dyn Fn(&str) -> String,
) -> serde_json::Value {
    let recoveries: Vec<_> = recoveries.iter().map(|advice| advice.render(cli, ssh)).collect();
    serde_json::json!({
        "cluster": cluster,
        "health": worst(problems),
        "problems": problems,
        "checks": checks,
        "recoveries": recoveries,
    })
}

fn instructions(action: &Action, cli: &str, ssh: &dyn Fn(&str) -> String) -> Vec<String> {
    match action {
        Action::Run(command) => vec![command.clone()],
        Action::PlanAndApply => vec![format!("{cli} plan"), format!("{cli} apply")],
        Action::RecoverQuorum => vec!["See docs/guides/when-hosts-die.md#quorum-is-lost".into()],
        Action::RestoreBackup => vec!["See docs/guides/backup-and-restore.md#5-restore".into()],
        Action::Resume(host) => vec![format!("{} sudo {TIMER_HELPER} resume", ssh(host))],
        Action::CheckSsh(host) => vec![format!("{} uptime", ssh(host))],
        Action::OnHost { host, command } => vec![format!("{} sudo {command}", ssh(host))],
    }
}

fn table(Table { columns, mut rows }: Table, style: Style) -> String {
    let header = columns.iter().map(|column| column.to_uppercase().into());
    rows.insert(0, header.collect());
    grid(&rows, style)
}

fn problems(problems: &[Problem], style: Style) -> Option<String> {
    let rows: Vec<_> = problems.iter().map(problem_row).collect();
    (!rows.is_empty()).then(|| grid(&rows, style))
}

fn problem_row(problem: &Problem) -> Vec<Cell> {
    vec![Cell::Health(problem.health), problem.sentence.as_str().into()]
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
