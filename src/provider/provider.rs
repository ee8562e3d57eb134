//! The provider itself: its configuration block and its resources.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use etcd_resources::{Etcd, EtcdConfig};
use futures::future::BoxFuture;
use host::{Dial, HelperSource};
use model::{Diagnostic, Diagnostics, Model, Path, Schema, Value};
use parking_lot::Mutex;
use runtime::{
    session::Session,
    ssh::{Logins, SshConfig},
};
use talos_resources::{Talos, TalosConfig};
use tf_plugin::provider::{Action, DataSource, Function, ListResource, Provider, Resource};

use crate::helper;

/// Manages production etcd clusters on your own Linux hosts, together with their certificate
/// authorities, client certificates and backups. It also builds and distributes Talos Linux images.
///
/// Hosts need only SSH, systemd, and root or sudo. No agent runs between applies: systemd timers
/// renew certificates and take backups. To create your first cluster, see [Getting
/// started](guides/getting-started.md).
///
/// ## Authentication
///
/// The provider logs in to hosts with the settings in the `ssh` block: a private key, the SSH
/// agent, a user certificate or a password. In CI, you can use environment variables such as
/// `ETCD_SSH_USER`, `ETCD_SSH_PRIVATE_KEY` and `ETCD_SSH_KNOWN_HOSTS` instead. The [SSH
/// guide](guides/ssh.md) lists all of them, and covers jump hosts and new VMs.
///
/// **Note:** Host keys are always verified. Add them to `known_hosts`, set `host_key` on each
/// node, or enable `trust_on_first_use`.
#[derive(Clone, Default, PartialEq, Model)]
struct Config {
    #[tf(flatten)]
    ssh: SshConfig,
    #[tf(flatten)]
    talos: TalosConfig,
    #[tf(flatten)]
    etcd: EtcdConfig,
}

/// Production etcd as infrastructure code.
#[derive(Default)]
pub struct EtcdProvider {
    etcd: Etcd,
    talos: Talos,
    session: Mutex<Option<Arc<Session>>>,
    is_read_only: AtomicBool,
    /// How hosts are reached, if not by SSH.
    dial: Option<Arc<dyn Dial>>,
}

impl EtcdProvider {
    /// Not configured yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// A provider that reaches hosts without SSH, so that tests can run it against simulated hosts.
    pub fn over(dial: Arc<dyn Dial>) -> Self {
        Self { dial: Some(dial), ..Self::new() }
    }

    fn open_session(&self, config: &Config, diagnostics: &mut Diagnostics) -> Session {
        let helpers = helper::source().unwrap_or_else(|error| {
            diagnostics
                .error(Path::NONE, "The helper for hosts cannot be read", format!("{error}."))
                .hint("Check that ETCD_NODE_PATH points to the etcd-node binary.");
            HelperSource::default()
        });
        Session::new(
            Logins::read(&config.ssh, diagnostics),
            helpers,
            Etcd::relays_helper(&config.etcd),
            self.dial.clone(),
        )
    }
}

impl Provider for EtcdProvider {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn resources(&self) -> Vec<Arc<dyn Resource>> {
        [self.etcd.resources(), self.talos.resources()].concat()
    }

    fn data_sources(&self) -> Vec<Arc<dyn DataSource>> {
        self.etcd.data_sources()
    }

    fn ephemeral_resources(&self) -> Vec<Arc<dyn DataSource>> {
        self.etcd.ephemeral_resources()
    }

    fn list_resources(&self) -> Vec<Arc<dyn ListResource>> {
        self.etcd.list_resources()
    }

    fn actions(&self) -> Vec<Arc<dyn Action>> {
        self.etcd.actions()
    }

    fn functions(&self) -> Vec<Arc<dyn Function>> {
        [self.etcd.functions(), Talos::functions()].concat()
    }

    fn validate<'a>(&'a self, values: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            if values.is_wholly_known() {
                let config = Config::from_value(values, &mut diagnostics);
                Logins::read(&config.ssh, &mut diagnostics);
                Etcd::validate(&config.etcd, &mut diagnostics);
                Talos::validate(&config.talos, &mut diagnostics);
            }
            diagnostics
        })
    }

    fn configure(&self, values: Value) -> BoxFuture<'_, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            let config = Config::from_value(&values, &mut diagnostics);
            let session = values
                .is_wholly_known()
                .then(|| Arc::new(self.open_session(&config, &mut diagnostics)));
            self.etcd.configure(session.clone(), &config.etcd, &mut diagnostics);
            self.talos.configure(session.clone(), &config.talos, &mut diagnostics);
            *self.session.lock() = session;
            self.is_read_only.store(config.ssh.is_read_only(), Ordering::Relaxed);
            diagnostics
        })
    }

    fn refuses_changes(&self) -> Option<Diagnostic> {
        self.is_read_only.load(Ordering::Relaxed).then(|| {
            Diagnostic::error(
                "The provider is read-only",
                "With read_only or ETCD_READ_ONLY, no resource is created, changed or destroyed. \
                 Nothing was changed.",
            )
            .with_hint("Unset it, and apply with the full login.")
        })
    }

    fn stop(&self) {
        // Calls in progress continue to the next safe point; only new connections are refused.
        if let Some(session) = &*self.session.lock() {
            session.stop.send_replace(true);
            session.pool.stop();
        }
    }
}
