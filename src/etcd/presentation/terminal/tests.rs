use expect_test::expect;
use planner::etcd_status::{Check, Dependent, Health, TalosCluster};

use super::*;
use crate::fixture::{NOW, degraded, fleet, healthy, problem};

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
    expect![[r#"
        HEALTH    CLUSTER  MEMBERS  LEADER  VERSION  DATABASE      ALARMS   CERTS EXPIRE  LAST BACKUP  DRIFT
        warning   events   2 of 3   1       3.5.37   21 MiB (1%)   none     729 days      25 min ago   1
        critical  full     3 of 3   1       3.5.37   2 GiB (100%)  NOSPACE  729 days      25 min ago   none
        ready     k8s      3 of 3   1       3.5.37   21 MiB (1%)   none     729 days      25 min ago   none
        unknown   remote   0 of 3   none    unknown  unknown       none     unknown       none         none

        HEALTH  CA    HOST       CONSUMERS  EXPIRES    STANDBY            LAST BACKUP
        ready   main  10.0.1.10  1          3650 days  10.0.1.11 (ready)  no schedule

        critical  full: the database is full
        unknown   remote: no host is reachable
        warning   events: member 2 is stopped
    "#]].assert_eq(&summary(&fleet, Style::Plain));
}

#[test]
fn a_single_cluster_lists_its_members() {
    expect![[r#"
        Cluster      k8s
        Health       warning
        Members      2 of 3 healthy; fault tolerance 0
        Database     21 MiB of 2 GiB
        Next expiry  729 days (client certificate of node 1)
        Last backup  25 min ago (schedule k8s, s3://acme-backups/k8s/)

        NODE  HOST       ROLE      VERSION  DATABASE  UPTIME  CLIENT URL
        1     10.0.1.11  leader    3.5.37   21 MiB    59 min  https://10.0.1.11:2379
        2     10.0.1.12  down                                 https://10.0.1.12:2379
        3     10.0.1.13  follower  3.5.37   21 MiB    59 min  https://10.0.1.13:2379

        warning  member 2 is stopped
    "#]]
    .assert_eq(&cluster(&degraded("k8s"), NOW, Style::Plain));
}

#[test]
fn a_talos_cluster_has_a_row_and_counts_towards_the_health() {
    let problems = vec![problem(Health::Warning, "backups fail")];
    let luna = TalosCluster::new("luna", &[Dependent { problems, ..Dependent::default() }]);
    let fleet = Fleet::default().with_talos(vec![luna]);
    assert_eq!(fleet.health, Health::Warning);
    expect![[r"
        BACKUPS  TALOS CLUSTER  LAST BACKUP
        warning  luna           unknown

        warning  luna: backups fail
    "]]
    .assert_eq(&summary(&fleet, Style::Plain));
}

#[test]
fn an_unreachable_ca_may_have_a_schedule() {
    let mut fleet = fleet(Vec::new());
    fleet.authorities[0].health = Health::Unknown;
    let text = summary(&fleet, Style::Plain);
    assert!(text.contains("(ready)  unknown\n"), "{text}");
}

#[test]
fn an_empty_report_has_no_tables() {
    let empty = Fleet::new(NOW, Vec::new(), Vec::new(), Vec::new());
    assert_eq!(summary(&empty, Style::Plain), "No cluster or CA was found.\n");
    let problems = vec![problem(Health::Unknown, "10.0.1.9 is unreachable")];
    let empty = Fleet::new(NOW, Vec::new(), Vec::new(), problems);
    assert_eq!(empty.health.exit_code(), 3);
    assert_eq!(summary(&empty, Style::Plain), "unknown  10.0.1.9 is unreachable\n");
}

#[test]
fn color_marks_only_the_health_and_keeps_the_alignment() {
    let fleet = fleet(vec![healthy("ready")]);
    let colored = summary(&fleet, Style::Color);
    assert!(colored.contains("\x1b[38;5;2mready\x1b[39m   ready "), "{colored}");
    let stripped = colored.replace("\x1b[38;5;2m", "").replace("\x1b[39m", "");
    assert_eq!(stripped, summary(&fleet, Style::Plain));
}

#[test]
fn diagnosis_prints_the_commands_of_the_given_cli() {
    let ssh = |host: &str| format!("ssh ops@{host}");
    let inspect = Action::OnHost {
        host: "10.0.1.11".to_owned(),
        command: "cat /proc/pressure/io".to_owned(),
    };
    let findings = [
        (Health::Critical, "quorum is lost", Some(Action::RecoverQuorum)),
        (Health::Warning, "a unit is stopped", Some(Action::PlanAndApply)),
        (Health::Warning, "a host is down", Some(Action::CheckSsh("10.0.1.13".to_owned()))),
        (Health::Warning, "a disk is slow", Some(inspect)),
        (Health::Warning, "a file was edited", None),
    ]
    .map(|(health, sentence, action)| {
        action.into_iter().fold(problem(health, sentence), Problem::action)
    });
    let checks = [("members", None), ("backups", Some("the listing failed".to_owned()))]
        .map(|(subject, obstacle)| Check { subject: subject.to_owned(), obstacle });
    let findings =
        DoctorReport { problems: findings.into(), checks: checks.into(), recoveries: Vec::new() };
    expect![[r#"
        critical  quorum is lost
                    See docs/guides/when-hosts-die.md#quorum-is-lost
        warning   a unit is stopped
                    terraform plan
                    terraform apply
        warning   a host is down
                    ssh ops@10.0.1.13 uptime
        warning   a disk is slow
                    ssh ops@10.0.1.11 sudo cat /proc/pressure/io
        warning   a file was edited
                    Review a plan, and apply it.

        Checked members.
        Could not check backups: the listing failed.
    "#]]
    .assert_eq(&diagnosis("k8s", &findings, "terraform", &ssh, Style::Plain));
    assert!(
        diagnosis("k8s", &DoctorReport::default(), "tofu", &ssh, Style::Plain)
            .starts_with("No problems found")
    );
}
