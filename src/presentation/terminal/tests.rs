use expect_test::expect;
use planner::etcd_status::{Cause, Health};

use super::*;
use crate::fixture::{NOW, degraded, fleet, healthy};

fn problem(health: Health, sentence: &str) -> Problem {
    Problem::new(health, Cause::Resource, sentence)
}

#[test]
fn summary_lists_problems_below_the_tables_by_severity() {
    let full = Cluster {
        health: Health::Critical,
        database_bytes: 2 << 30,
        alarms: vec!["NOSPACE".to_owned()],
        problems: vec![problem(Health::Critical, "the database is full")],
        ..healthy("full")
    };
    let unreachable = Cluster {
        name: "remote".to_owned(),
        health: Health::Unknown,
        members: healthy("").members,
        problems: vec![problem(Health::Unknown, "no host is reachable")],
        ..Cluster::default()
    };
    let fleet = fleet(vec![healthy("k8s"), degraded("events"), full, unreachable]);
    expect![[r#""#]].assert_eq(&summary(&fleet, Style::Plain));
}

#[test]
fn a_single_cluster_lists_its_members() {
    expect![[r#""#]].assert_eq(&cluster(&degraded("k8s"), NOW, Style::Plain));
}

#[test]
fn an_empty_report_has_no_tables() {
    let empty = Fleet::new(NOW, Vec::new(), Vec::new(), Vec::new());
    assert_eq!(
        summary(&empty, Style::Plain),
        "No cluster or CA was found.\n"
    );
    let problems = vec![problem(Health::Unknown, "10.0.1.9 is unreachable")];
    let empty = Fleet::new(NOW, Vec::new(), Vec::new(), problems);
    assert_eq!(empty.health.exit_code(), 3);
    assert_eq!(
        summary(&empty, Style::Plain),
        "unknown  10.0.1.9 is unreachable\n"
    );
}

#[test]
fn color_marks_only_the_health_and_keeps_the_alignment() {
    let fleet = fleet(vec![healthy("ready")]);
    let colored = summary(&fleet, Style::Color);
    assert!(
        colored.contains("\x1b[32mready\x1b[0m   ready "),
        "{colored}"
    );
    let stripped = colored.replace("\x1b[32m", "").replace("\x1b[0m", "");
    assert_eq!(stripped, summary(&fleet, Style::Plain));
}

#[test]
fn diagnosis_prints_the_commands_of_the_given_cli() {
    let inspect = Action::Inspect {
        host: "10.0.1.11".to_owned(),
        command: "iostat -x 5 2".to_owned(),
    };
    let findings = [
        (
            Health::Critical,
            "quorum is lost",
            Some(Action::RecoverQuorum),
        ),
        (
            Health::Warning,
            "a unit is stopped",
            Some(Action::PlanAndApply),
        ),
        (
            Health::Warning,
            "a host is down",
            Some(Action::CheckSsh("10.0.1.13".to_owned())),
        ),
        (Health::Warning, "a disk is slow", Some(inspect)),
        (
            Health::Warning,
            "renewal fails",
            Some(Action::OpenCaPort(9000)),
        ),
        (Health::Warning, "no backups", None),
    ]
    .map(|(health, sentence, action)| Finding {
        problem: problem(health, sentence),
        action,
    });
    expect![[r#""#]].assert_eq(&diagnosis("k8s", &findings, "terraform", Style::Plain));
    assert!(diagnosis("k8s", &[], "tofu", Style::Plain).starts_with("No problems found"));
}
