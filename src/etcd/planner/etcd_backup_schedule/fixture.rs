//! Test fixtures: a backup schedule's configuration, and the facts that an apply leaves.

use std::collections::BTreeMap;

use model::{Diagnostic, Diagnostics};

use super::{
    config::{Config, RetentionConfig},
    desired::{Cluster, Desired, Member},
    install::{files, job, timers},
    manifest::Manifest,
};
pub(super) use crate::fixture::key;
use crate::{
    backup::{RECORD_FORMAT, Record, S3Upload, Storage, Tls, record_file, secrets_file},
    config::common::Common,
    fixture::{nodes, running, written},
    name::{Name, NodeKey},
    observation::{
        facts::{Fact, FileFact, HostFacts, OwnerFact},
        observed::Observed,
    },
};

pub(super) fn config() -> Config {
    let (mut storage, mut s3) = (Storage::default(), S3Upload::default());
    s3.place.bucket = "acme".into();
    s3.place.region = "eu-central-1".into();
    storage.s3 = s3.into();
    storage.keys.recipients = ["age1recipient"].into_iter().collect();
    Config {
        common: Common { name: "k8s".into(), nodes: nodes(3).into(), ..Common::default() },
        storage,
        secrets_version: 1.into(),
        ..Config::default()
    }
}

/// The `retention` block, which is added if it is missing.
pub(super) fn retention(config: &mut Config) -> &mut RetentionConfig {
    config.retention = config.retention.or_default().into();
    config.retention.known_mut().expect("a block")
}

fn read(config: &Config) -> (Option<Desired>, Diagnostics) {
    let member = |node: usize| {
        let member = Member {
            host: format!("10.0.1.{}", 10 + node),
            url: format!("https://10.0.1.{}:2379", 10 + node),
            tls: Tls::default(),
            configuration_file: format!("/etc/etcd/etcd-k8s-{node}-conf.yaml"),
            data_directory: format!("/var/lib/etcd-members/etcd-k8s-{node}"),
        };
        (key(&node.to_string()), member)
    };
    let cluster = Cluster {
        name: Name::parse("k8s").expect("a name"),
        id: "0123456789abcdef".to_owned(),
        client_name: "0123456789abcdef.k8s.client.etcd.internal".to_owned(),
        members: (1..=3).map(member).collect(),
        ca_directory: None,
        talos: None,
    };
    let mut diagnostics = Diagnostics::default();
    let desired = Desired::read(config, cluster, &mut diagnostics);
    (desired, diagnostics)
}

pub(super) fn validate(config: &Config) -> Vec<Diagnostic> {
    read(config).1.0
}

pub(crate) fn desired() -> Desired {
    read_valid(&config())
}

pub(super) fn read_valid(config: &Config) -> Desired {
    let (desired, diagnostics) = read(config);
    Desired {
        id: "1111111111111111".to_owned(),
        ..desired.unwrap_or_else(|| panic!("{diagnostics:?}"))
    }
}

pub(super) fn set_record(host: &mut HostFacts, record: &Record) {
    let file = FileFact {
        content: Some(serde_json::to_string(record).expect("JSON")),
        ..FileFact::default()
    };
    host.files.insert(record_file(&desired().name), file);
}

/// Hosts after an apply and its first backup.
pub(super) fn applied(desired: &Desired) -> BTreeMap<NodeKey, HostFacts> {
    let host = |key: &NodeKey| {
        let mut host = HostFacts::default();
        for rendered in
            files(desired, key).into_iter().chain([super::install::schedule_metrics(desired)])
        {
            host.files.insert(
                rendered.path,
                FileFact { mode: rendered.mode, ..written(&rendered.content) },
            );
        }
        host.files.insert(secrets_file(&desired.name), FileFact { mode: 0o400, ..written("{}") });
        host.files.extend(desired.directory.clone().map(|path| (path, written(""))));
        for timer in timers(desired, key) {
            host.units.insert(timer, running());
        }
        let manifest = Manifest::of(desired, key);
        host.owner = Some(OwnerFact { id: desired.id.clone(), manifest: manifest.to_json() });
        let record = Record {
            format: RECORD_FORMAT,
            verified_ms: 1_797_845_400_000,
            fingerprint: job(desired, key).expect("a job").fingerprint(),
            object: format!(
                "{}2026/12/20261221T093000Z-0123456789abcdef.db.age",
                desired.location()
            ),
            ..Record::default()
        };
        set_record(&mut host, &record);
        (key.clone(), host)
    };
    desired.nodes.keys().map(host).collect()
}

pub(super) fn observe(hosts: BTreeMap<NodeKey, HostFacts>) -> Observed {
    Observed::of(hosts.into_iter().map(|(key, host)| (key, Fact::Known(host))).collect())
}
