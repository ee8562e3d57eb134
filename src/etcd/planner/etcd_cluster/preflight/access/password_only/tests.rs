use expect_test::expect;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            self, desired, etcd_mut, file_mut, host_mut, key, lose, observed, plan, planned,
            run_check,
        },
        render::token_key::{TokenKeyAction, token_key_action},
        spec::{config::Config, restore::Restore},
        state::cluster::ClusterState,
        step::Step,
    },
    fixture::written,
    observation::{
        facts::{Authentication, FileFact},
        observed::Observed,
    },
};

const NODES: [&str; 3] = ["1", "2", "3"];

fn off() -> Desired {
    desired(3).with(|next| next.admin_user = Some("root".to_owned()))
}

fn on() -> Desired {
    off().with(|next| next.is_password_only = true)
}

fn path(node: &str) -> String {
    on().token_key_path(&key(node))
}

fn give_key(facts: &mut Observed, node: &str, content: &str) {
    let file = FileFact {
        mode: 0o400,
        user: on().user.clone(),
        group: names::GROUP.to_owned(),
        owner: names::owner(&on().name),
        ..written(content)
    };
    host_mut(facts, node).files.insert(path(node), file);
}

/// A cluster with authentication that has converged to `desired`.
fn running(desired: &Desired) -> Observed {
    let mut facts = observed(desired);
    for node in NODES {
        etcd_mut(&mut facts, node).authentication = Authentication::Enabled;
        if desired.is_password_only {
            give_key(&mut facts, node, "key");
        }
    }
    facts
}

fn disabled(mut facts: Observed) -> Observed {
    for node in NODES {
        let etcd = etcd_mut(&mut facts, node);
        etcd.authentication = Authentication::Disabled;
    }
    facts
}

fn errors(before: Option<&Desired>, desired: &Desired, facts: &Observed) -> String {
    let mut diagnostics = Diagnostics::default();
    run_check(check, before, desired, facts, &mut diagnostics);
    diagnostics.0.into_iter().map(|found| found.detail()).collect()
}

#[test]
fn the_rest_of_the_configuration_must_keep_the_port_safe() {
    let summaries = |change: &dyn Fn(&mut Config)| {
        let mut config = fixture::config(3);
        config.client_admission = "password".into();
        config.admin_user = "root".into();
        change(&mut config);
        let found = fixture::validate(&config).into_iter();
        let found = found.filter(Diagnostic::is_error);
        found.map(|found| found.summary).collect::<String>()
    };
    let with = |name: &str, value: &str| {
        summaries(&|config| config.options.extra_options = [(name, value)].into_iter().collect())
    };
    assert_eq!(with("auth-token-ttl", "60") + &with("log-level", "warn"), "");
    let found = [
        summaries(&|config| config.admin_user = model::Attr::Null),
        summaries(&|config| config.take_over = true.into()),
        with("auth-token", "simple"),
        with("enable-pprof", "true"),
        with("log-level", "debug"),
    ];
    let plaintext = summaries(&|config| config.plaintext_client_port = 2378.into());
    assert!(plaintext.contains("plaintext_client_port"), "{plaintext}");
    expect![[r#"
        client_admission = "password" requires authentication
        client_admission = "password" requires authentication
        client_admission = "password" cannot be set together with auth-token
        client_admission = "password" cannot be set together with enable-pprof = "true"
        client_admission = "password" cannot be set together with log-level = "debug""#]]
    .assert_eq(&found.join("\n"));
}

#[test]
fn a_vulnerable_version_is_refused_only_where_it_is_new() {
    let cluster = |is_password_only, patch| {
        desired(3)
            .with(|next| (next.is_password_only, next.version.patch) = (is_password_only, patch))
    };
    let is_refused = |before: Option<Desired>, desired: Desired| {
        let mut found = Diagnostics::new();
        run_check(check, before.as_ref(), &desired, &observed(&desired), &mut found);
        found.iter().any(|one| one.summary.ends_with("requires etcd 3.5.37 or later"))
    };
    assert!(is_refused(Some(cluster(false, 35)), cluster(true, 35)));
    assert!(is_refused(Some(cluster(true, 37)), cluster(true, 35)));
    assert!(is_refused(None, cluster(true, 35).with(|next| next.id.clear())));
    assert!(!is_refused(Some(cluster(true, 35)), cluster(true, 35)));
    assert!(!is_refused(None, cluster(true, 35)), "a recovery keeps the cluster's ID");
}

#[test]
fn switching_on_needs_proof_of_authentication_and_every_host() {
    let refused = |facts: &Observed| errors(Some(&off()), &on(), facts);
    let mut facts = running(&off());
    assert_eq!(refused(&facts), "");
    assert!(refused(&disabled(facts.clone())).contains("authentication is disabled"));
    assert!(refused(&observed(&off())).contains("no member of cluster k8s confirms"));
    let upgraded = on().with(|next| next.version.minor += 1);
    assert!(errors(Some(&off()), &upgraded, &facts).contains("an apply of its own"));
    lose(&mut facts, "2");
    assert!(refused(&facts).contains("is unreachable"));
}

#[test]
fn a_new_cluster_needs_a_backup_with_authentication() {
    let nothing = Observed::default();
    assert!(errors(None, &on(), &nothing).contains("a new cluster has no users"));
    let restored = on().with(|next| next.restore = Some(Restore::default()));
    assert_eq!(errors(None, &restored, &nothing), "");
    assert!(check_snapshot(&restored, false).is_some());
    assert!(check_snapshot(&restored, true).is_none());
    assert!(check_snapshot(&off(), false).is_none());
}

#[test]
fn the_hosts_decide_whether_a_port_would_be_opened() {
    // An apply without the mode restored a backup without authentication, and failed before it
    // stored the state.
    let restored = disabled(running(&off()));
    assert!(errors(Some(&on()), &on(), &restored).contains("authentication is disabled"));
}

#[test]
fn disabled_authentication_is_a_warning_that_blocks_no_repair() {
    let facts = disabled(running(&on()));
    assert_eq!(errors(Some(&on()), &on(), &facts), "");
    assert_eq!(errors(Some(&on()), &off(), &facts), "");
    assert!(fixture::warned(&on(), &facts).contains("is unprotected"));
    assert!(fixture::warned(&off(), &facts).contains("is unprotected"));
    assert_eq!(fixture::warned(&on(), &running(&on())), "");
    assert_eq!(fixture::warned(&off(), &disabled(running(&off()))), "");
}

#[test]
fn all_hosts_get_the_key_before_the_first_restart() {
    let steps = plan(&on(), &running(&off())).steps;
    let is_preparation = |step: &Step| matches!(step, Step::PrepareHost { .. });
    assert!(steps[..3].iter().all(is_preparation), "{steps:?}");
    let is_restart = |step: &&Step| matches!(step, Step::RestartMember { .. });
    assert_eq!(steps.iter().filter(is_restart).count(), 3);
    assert_eq!(planned(&on(), &running(&on())), "");
}

#[test]
fn the_key_is_removed_only_after_the_last_restart() {
    let mut facts = running(&on());
    let action = |facts: &Observed| token_key_action(&ClusterState::new(&off(), facts), &key("1"));
    for node in NODES {
        assert_eq!(action(&facts), TokenKeyAction::Keep);
        *host_mut(&mut facts, node) = fixture::host(&off(), &key(node));
        give_key(&mut facts, node, "key");
    }
    assert_eq!(action(&facts), TokenKeyAction::Remove);
    assert_eq!(planned(&off(), &facts).lines().count(), 3);
    lose(&mut facts, "3");
    assert_eq!(action(&facts), TokenKeyAction::Keep);
}

#[test]
fn a_host_gets_the_key_that_the_other_members_run_with() {
    let damages: [fn(&mut Observed); 3] = [
        |facts| drop(host_mut(facts, "1").files.remove(&path("1"))),
        |facts| file_mut(facts, "1", &path("1")).sha256.push('0'),
        |facts| give_key(facts, "1", "another key"),
    ];
    for damage in damages {
        let mut facts = running(&on());
        damage(&mut facts);
        assert_eq!(
            token_key_action(&ClusterState::new(&on(), &facts), &key("1")),
            TokenKeyAction::CopyFrom(key("2"))
        );
        assert_eq!(planned(&on(), &facts).lines().count(), 1);
    }
}
