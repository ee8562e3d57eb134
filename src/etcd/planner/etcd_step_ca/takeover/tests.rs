use expect_test::expect;
use model::Attr;

use super::*;
use crate::{
    etcd_step_ca::{
        Config, Observed,
        fixture::{bare, config, describe_plan, host, observation_of, pair, read, two, validate},
    },
    fixture::running,
    host::rendered_file::sha256,
    lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
    observation::facts::{JournalFact, PortFact},
};

const UNIT: &str = "step-ca.service";

fn adopting(config: Config) -> Config {
    Config {
        instance: "k8s".into(),
        provisioner_name: "terraform".into(),
        take_over_unit: UNIT.into(),
        ..config
    }
}

/// Adds a running step-ca of etcd-ansible with this root.
fn with_previous(mut host: HostFacts, root: &[u8]) -> HostFacts {
    host.ca.as_mut().expect("a CA").previous = Some(PreviousCa {
        root_fingerprint: sha256(root),
        port: 9000,
        provisioners: vec!["etcd-provisioner".to_owned()],
        ..PreviousCa::default()
    });
    host.units.insert(UNIT.to_owned(), running());
    let port = PortFact { listening: true, unit: UNIT.to_owned(), ..PortFact::default() };
    host.ports.insert(9000, port);
    host
}

/// The attributes with errors in the plan of a creation.
fn errors(config: &Config, observed: Observed) -> Vec<String> {
    let found = Desired::check(CheckStage::PlanCreation, &View::of(read(config), observed)).0;
    let errors = found.into_iter().filter(model::Diagnostic::is_error);
    errors.map(|diagnostic| diagnostic.path.dotted()).collect()
}

#[test]
fn stops_the_previous_unit_only_when_its_replacement_is_ready() {
    let desired = read(&adopting(config()));
    let mut host = with_previous(bare(), b"root");
    host.journal = Some(JournalFact { id: desired.id.clone(), ..JournalFact::default() });
    assert!(is_port_held(&desired, &host));
    let plan = describe_plan(&desired, &observation_of(host));
    let steps = plan.lines().filter(|line| !line.starts_with("drift"));
    expect![[r#"
        prepare the host of node 1
        install step-ca and step on node 1
        create or update the CA's keys and configuration on node 1
        write the systemd unit on node 1
        stop and disable step-ca.service of the previous tool on node 1
        enable the systemd unit on node 1
        start step-ca on node 1
        wait until step-ca on node 1 responds
        mark the creation as complete on node 1"#]]
    .assert_eq(&steps.collect::<Vec<_>>().join("\n"));
}

#[test]
fn a_previous_unit_that_returns_is_drift_unless_it_runs_another_ca() {
    let desired = read(&adopting(config()));
    let plan = |root| describe_plan(&desired, &observation_of(with_previous(host(&desired), root)));
    expect![[r#"
        drift: node 1 (10.0.1.10): step-ca.service of the previous tool is running or enabled
        stop and disable step-ca.service of the previous tool on node 1"#]]
    .assert_eq(&plan(b"root"));
    assert_eq!(plan(b"else"), "");
}

#[test]
fn refuses_a_takeover_that_would_break_clients() {
    let found = || observation_of(with_previous(bare(), b"root"));
    let mut config = adopting(config());
    assert_eq!(errors(&config, found()).len(), 0);
    let mut unsupported = with_previous(bare(), b"root");
    let ca = unsupported.ca.as_mut().and_then(|ca| ca.previous.as_mut());
    ca.expect("a CA").obstacle = "its setting kms is not supported".to_owned();
    assert_eq!(errors(&config, observation_of(unsupported)), ["take_over_unit"]);
    config.provisioner_name = Attr::Null;
    assert_eq!(errors(&config, found()), ["provisioner_name"]);
    config.port = 9001.into();
    assert_eq!(errors(&config, found()), ["port"]);
}

#[test]
fn a_standby_may_have_another_ca_only_while_that_is_disabled() {
    let with_standby =
        |standby| errors(&adopting(two()), pair(with_previous(bare(), b"root"), standby));
    assert_eq!(with_standby(with_previous(bare(), b"root")).len(), 0);
    let mut other = with_previous(bare(), b"else");
    assert_eq!(with_standby(other.clone()), ["nodes.2.host"]);
    other.units.clear();
    other.ports.clear();
    assert_eq!(with_standby(other).len(), 0);
}

#[test]
fn validates_the_unit_without_a_host() {
    let place = |edit: fn(&mut Config)| {
        let mut config = adopting(config());
        edit(&mut config);
        validate(&config)[0].path.dotted()
    };
    assert_eq!(place(|config| config.instance = Attr::Null), "instance");
    assert_eq!(place(|config| config.take_over_unit = "step-ca".into()), "take_over_unit");
    assert_eq!(place(|config| config.import_key_file = "/key".into()), "take_over_unit");
}

#[test]
fn only_an_adopted_ca_can_get_the_attribute_later() {
    let with = read(&adopting(config()));
    let without = Desired { previous_unit: None, ..with.clone() };
    assert_ne!(with.configuration_hash(), without.configuration_hash());
    let change = |before: &Desired, desired: &Desired, host: &HostFacts| {
        let mut view = View::of(desired.clone(), observation_of(host.clone()));
        view.before = Some(before.clone());
        let found = Desired::check(CheckStage::PlanChange, &view).0;
        found.iter().map(model::Diagnostic::is_error).collect::<Vec<_>>()
    };
    let mut host = host(&with);
    assert_eq!(change(&without, &with, &host), [true]);
    assert_eq!(change(&with, &without, &host), [false]);
    let parts = &mut host.ca.as_mut().expect("a CA").parts;
    parts.insert(Part::Previous.key().to_owned(), "1".to_owned());
    assert_eq!(change(&without, &with, &host), [false]);
}
