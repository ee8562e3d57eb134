//! What the provider registers for etcd.

use std::sync::{Arc, atomic::AtomicBool};

use model::Diagnostics;
use parking_lot::Mutex;
use planner::config::endpoint::check_base;
use runtime::{session::Session, ssh::expand_home};
use tf_plugin::{
    Typed,
    provider::{Action, DataSource, Function, ListResource, Resource},
};

use crate::{
    argument_errors::ArgumentErrors,
    config::ssh::{Role, WithSsh},
    context::{Context, Names, Shared, Signers},
    download::{
        Downloads, Source,
        settings::{EtcdConfig, read_archives, read_delivery, read_source, read_state_name},
    },
    etcd_backup_key::EtcdBackupKey,
    etcd_backup_schedule::EtcdBackupSchedule,
    etcd_backups::EtcdBackups,
    etcd_client_certificate::{EphemeralCertificate, EtcdClientCertificate},
    etcd_cluster::{EtcdCluster, actions},
    etcd_discovery::{EtcdDiscovery, ListOnHosts},
    etcd_rbac::EtcdRbac,
    etcd_secrets_backup::EtcdSecretsBackup,
    etcd_signed_certificate::EtcdSignedCertificate,
    etcd_snapshot::EtcdSnapshot,
    etcd_status::EtcdStatus,
    etcd_step_ca::EtcdStepCa,
    on_hosts::HostResource,
    state_index::StateIndex,
};

/// The resources, data sources and actions for etcd.
#[derive(Default)]
pub struct Etcd {
    shared: Arc<Shared>,
}

#[allow(missing_docs, reason = "most methods have the names of those of `Provider`")]
impl Etcd {
    pub fn validate(config: &EtcdConfig, diagnostics: &mut Diagnostics) {
        let download = config.download.or_default();
        read_delivery(&download, diagnostics);
        if let Source::Mirror(url) = read_source(&download) {
            check_base(EtcdConfig::DOWNLOAD, &url, diagnostics);
        }
    }

    pub fn functions(&self) -> Vec<Arc<dyn Function>> {
        vec![Arc::new(ArgumentErrors(self.resources()))]
    }

    /// Whether `download.delivery` lets hosts pass the helper to each other.
    pub fn relays_helper(config: &EtcdConfig) -> bool {
        read_delivery(&config.download.or_default(), &mut Diagnostics::new()).relays()
    }

    /// There is no session while the configuration is unknown.
    pub fn configure(
        &self,
        session: Option<Arc<Session>>,
        config: &EtcdConfig,
        diagnostics: &mut Diagnostics,
    ) {
        let download = &config.download.or_default();
        let cache = download.cache.as_deref().map(expand_home);
        self.shared.configure(session.map(|session| {
            Context {
                session,
                downloads: Downloads::new(read_source(download), cache)
                    .with_delivery(read_delivery(download, diagnostics)),
                archives: read_archives(download, diagnostics),
                state_name: read_state_name(config),
                has_refreshed: AtomicBool::new(false),
                names: Names::default(),
                in_state: StateIndex::default(),
                wrong_keys: Mutex::default(),
                dead_hosts: Mutex::default(),
                signers: Signers::default(),
                issued: Mutex::default(),
                recording: tokio::sync::Mutex::default(),
                authorities: Mutex::default(),
                revoked: Mutex::default(),
                snapshots: Mutex::default(),
            }
        }));
    }

    pub fn resources(&self) -> Vec<Arc<dyn Resource>> {
        let shared = || Arc::clone(&self.shared);
        vec![
            WithSsh::wrap(
                Typed::new(HostResource::<EtcdCluster>::new(shared())),
                Role::Cluster,
                &self.shared,
            ),
            WithSsh::wrap(
                Typed::new(HostResource::<EtcdStepCa>::new(shared())),
                Role::Authority,
                &self.shared,
            ),
            WithSsh::wrap(
                Typed::new(HostResource::<EtcdBackupSchedule>::new(shared())),
                Role::Dependent,
                &self.shared,
            ),
            WithSsh::wrap(Typed::new(EtcdRbac(shared())), Role::Dependent, &self.shared),
            WithSsh::wrap(
                Typed::new(HostResource::<EtcdClientCertificate>::new(shared())),
                Role::Dependent,
                &self.shared,
            ),
            Arc::new(Typed::new(EtcdSignedCertificate(shared()))),
            Arc::new(Typed::new(EtcdBackupKey)),
            Arc::new(Typed::new(EtcdSecretsBackup)),
            WithSsh::wrap(Typed::new(EtcdSnapshot::new(shared())), Role::Snapshot, &self.shared),
        ]
    }

    pub fn data_sources(&self) -> Vec<Arc<dyn DataSource>> {
        vec![
            Arc::new(Typed::new(EtcdBackups)),
            Arc::new(Typed::new(EtcdStatus(Arc::clone(&self.shared)))),
            Arc::new(Typed::new(EtcdDiscovery(Arc::clone(&self.shared)))),
        ]
    }

    pub fn ephemeral_resources(&self) -> Vec<Arc<dyn DataSource>> {
        vec![Arc::new(Typed::new(EphemeralCertificate(Arc::clone(&self.shared))))]
    }

    pub fn list_resources(&self) -> Vec<Arc<dyn ListResource>> {
        vec![
            Arc::new(ListOnHosts::clusters(&self.shared)),
            Arc::new(ListOnHosts::authorities(&self.shared)),
        ]
    }

    pub fn actions(&self) -> Vec<Arc<dyn Action>> {
        actions::all(&self.shared)
    }
}
