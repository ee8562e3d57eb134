//! The provider itself: its configuration block and its resources.

use std::{
    env,
    sync::{Arc, Mutex, PoisonError, RwLock},
};

use async_trait::async_trait;
use host::{Dial, Pool};
use planner::release::checksums::Archives;
use tf_plugin::{
    Attribute, Block, Diagnostic, Diagnostics, NestedBlock, Nesting, Path, Schema, Type, Value,
    provider::{Action, DataSource, Function, ListResource, Provider, Resource},
};
use tokio::sync::watch;

use crate::{
    config::{
        services,
        ssh::{self, Logins, Role, WithSsh},
    },
    context::{Context, Names, Setup},
    download::{Delivery, Downloads, Source},
    etcd_backup_key::EtcdBackupKey,
    etcd_backup_schedule::EtcdBackupSchedule,
    etcd_backups::EtcdBackups,
    etcd_client_certificate::{EphemeralCertificate, EtcdClientCertificate},
    etcd_cluster::{EtcdCluster, actions},
    etcd_discovery::{EtcdDiscovery, ListOnHosts},
    etcd_rbac::EtcdRbac,
    etcd_signed_certificate::EtcdSignedCertificate,
    etcd_snapshot::EtcdSnapshot,
    etcd_status::EtcdStatus,
    etcd_step_ca::EtcdStepCa,
    lifecycle::state_index::InState,
    on_hosts::HostResource,
    pki::external::Signers,
    remote::helper,
    talos_artifact::{Claims, SchematicId, TalosArtifact},
};

const DESCRIPTION: &str = "Manages production etcd clusters on your own Linux hosts, together with \
    their certificate authorities, client certificates and backups. It also builds and distributes \
    Talos Linux images.\n\n\
    Hosts need only SSH, systemd, and root or sudo. No agent runs between applies: systemd timers \
    renew certificates and take backups. To create your first cluster, see \
    [Getting started](guides/getting-started.md).\n\n\
    ## Authentication\n\n\
    The provider logs in to hosts with the settings in the `ssh` block: a private key, the SSH \
    agent, a user certificate or a password. In CI, you can use environment variables such as \
    `ETCD_SSH_USER`, `ETCD_SSH_PRIVATE_KEY` and `ETCD_SSH_KNOWN_HOSTS` instead. The \
    [SSH guide](guides/ssh.md) lists all of them, and covers jump hosts and new VMs.\n\n\
    ~> **Note:** Host keys are always verified. Add them to `known_hosts`, set `host_key` on each \
    node, or enable `trust_on_first_use`.";

/// The setup that all resources share.
pub(crate) struct Shared(RwLock<Setup>);

impl Shared {
    pub(crate) fn get(&self) -> Setup {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

/// Production etcd as infrastructure code.
pub struct EtcdProvider {
    shared: Arc<Shared>,
    /// How hosts are reached, if not by SSH.
    dial: Option<Arc<dyn Dial>>,
}

impl EtcdProvider {
    /// Not configured yet.
    pub fn new() -> Self {
        Self {
            shared: Arc::new(Shared(RwLock::new(Setup::Missing))),
            dial: None,
        }
    }

    /// A provider that reaches hosts without SSH, so that tests can run it against simulated hosts.
    pub fn over(dial: Arc<dyn Dial>) -> Self {
        Self {
            dial: Some(dial),
            ..Self::new()
        }
    }

    fn read(&self, config: &Value, diagnostics: &mut Diagnostics) -> Setup {
        if !config.is_wholly_known() {
            return Setup::Unknown;
        }
        let cache = config
            .get("download")
            .get("cache")
            .as_str()
            .map(ssh::at_home);
        let helpers = helper::source().unwrap_or_else(|error| {
            diagnostics.error(
                "The helper for hosts cannot be read",
                format!("{error}. Hint: check that ETCD_NODE_PATH points to the etcd-node binary."),
            );
            host::HelperSource::default()
        });
        let user = user();
        let operator = operator(&user);
        Setup::Ready(Arc::new(Context {
            pool: match &self.dial {
                Some(dial) => Pool::over(Arc::clone(dial), &operator),
                None => Pool::new(helpers, &operator),
            },
            downloads: Downloads::new(read_source(config), cache)
                .with_delivery(read_delivery(config, diagnostics)),
            archives: read_archives(config, diagnostics),
            services: services::read(config, diagnostics),
            logins: Logins::read(config, diagnostics),
            waits_for_boot: self.dial.is_none(),
            operator,
            origin: origin(&user),
            stop: watch::Sender::new(false),
            names: Names::default(),
            in_state: InState::default(),
            wrong_keys: Mutex::default(),
            claims: Claims::default(),
            signers: Signers::default(),
            authorities: Mutex::default(),
        }))
    }
}

impl Default for EtcdProvider {
    fn default() -> Self {
        Self::new()
    }
}

/// An attribute of `download`, or else its environment variable.
fn of_download(config: &Value, name: &str, variable: &str) -> Option<String> {
    let text = config.get("download").get(name).as_str().map(str::to_owned);
    text.or_else(|| env::var(variable).ok().filter(|text| !text.is_empty()))
}

/// Where archives come from.
pub(crate) fn read_source(config: &Value) -> Source {
    let mirror = of_download(config, "mirror", "ETCD_DOWNLOAD_MIRROR");
    mirror.map_or(Source::Upstream, |mirror| match Source::parse(&mirror) {
        Source::Directory(path) => Source::Directory(ssh::at_home(&path.display().to_string())),
        source => source,
    })
}

/// How archives reach hosts.
fn read_delivery(config: &Value, diagnostics: &mut Diagnostics) -> Delivery {
    let text = of_download(config, "delivery", "ETCD_DOWNLOAD_DELIVERY");
    let delivery = text.as_deref().unwrap_or("upload").parse();
    delivery.unwrap_or_else(|detail: String| {
        let error = Diagnostic::error(
            "Invalid download.delivery or ETCD_DOWNLOAD_DELIVERY",
            detail,
        );
        diagnostics.push(error.at(Path::attribute("download").member("delivery")));
        Delivery::default()
    })
}

/// Reads the checksums that installed archives must match.
pub(crate) fn read_archives(config: &Value, diagnostics: &mut Diagnostics) -> Archives {
    let path = of_download(config, "sha256sums", "ETCD_DOWNLOAD_SHA256SUMS");
    let Some(path) = path.as_deref().map(ssh::at_home) else {
        return Archives::trusting("").unwrap_or_default();
    };
    let text = input::read(&path, input::TEXT_FILE_BYTES)
        .map(planner::text::decode)
        .map_err(|error| format!("{error}."));
    let archives = text.and_then(|text| {
        Archives::trusting(&text).map_err(|line| {
            // An archive that was named by mistake has very long lines.
            let line: String = line.chars().take(200).collect();
            let line = host::shown(&line);
            format!("\"{line}\" is not a valid line of a checksum file. Use the format of sha256sum: the SHA-256, then the file name.")
        })
    });
    archives.unwrap_or_else(|why| {
        let summary = format!("The checksum file cannot be read from {}", path.display());
        let place = Path::attribute("download").member("sha256sums");
        diagnostics.push(Diagnostic::error(summary, why).at(place));
        Archives::default()
    })
}

/// "root@ci": this process's user.
fn user() -> String {
    let user = ["LOGNAME", "USER"]
        .iter()
        .find_map(|name| env::var(name).ok().filter(|user| !user.is_empty()))
        .unwrap_or_else(|| format!("uid {}", rustix::process::geteuid().as_raw()));
    let system = rustix::system::uname();
    format!("{user}@{}", system.nodename().to_string_lossy())
}

/// "apply by root@ci pid 4711", for runs that wait for a lock.
fn operator(user: &str) -> String {
    format!("apply by {user} pid {}", std::process::id())
}

/// "root@ci in /live/clusters/k8s", for runs that meet a creation that was not finished.
fn origin(user: &str) -> String {
    match env::current_dir() {
        Ok(directory) => format!("{user} in {}", directory.display()),
        Err(_) => user.to_owned(),
    }
}

#[async_trait]
impl Provider for EtcdProvider {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn schema(&self) -> Schema {
        let text = |name, description: &str| Attribute::optional(name, Type::String, description);
        let mut blocks = ssh::blocks();
        blocks.extend(services::blocks());
        blocks.push(NestedBlock {
            name: "download",
            nesting: Nesting::Single,
            block: Block {
                description: "Controls how the release archives of etcd, step-ca and step are downloaded \
                     and delivered to hosts.".to_owned(),
                attributes: vec![
                    text(
                        "mirror",
                        "URL or local directory of a mirror with the archives and their checksum \
                         files, at paths such as `etcd/v3.5.35/etcd-v3.5.35-linux-amd64.tar.gz`. \
                         Default: `ETCD_DOWNLOAD_MIRROR`, otherwise the projects' release pages.",
                    ),
                    text(
                        "sha256sums",
                        "Path of a checksum file in the format of `sha256sum`, for custom builds \
                         and for versions that the provider does not know yet. An archive that is \
                         neither listed nor known is verified against its release's checksum \
                         file. Default: `ETCD_DOWNLOAD_SHA256SUMS`.",
                    ),
                    text(
                        "delivery",
                        "How archives reach hosts. `upload` sends them to every host over SSH. `relay` sends each archive to \
                         one host, and the others fetch it from that host. `direct` lets hosts download from the mirror or \
                         the release pages. With both, hosts also pass the helper to each other. If a route fails, the provider falls back to the previous one in this list. Hosts always verify the SHA-256. \
                         Default: `ETCD_DOWNLOAD_DELIVERY`, otherwise `upload`.",
                    ),
                    text(
                        "cache",
                        "Directory in which downloaded archives are cached. Default: \
                         `$XDG_CACHE_HOME/terraform-provider-etcd`.",
                    ),
                ],
                blocks: Vec::new(),
            },
        });
        Schema {
            version: 0,
            block: Block {
                description: DESCRIPTION.to_owned(),
                attributes: Vec::new(),
                blocks,
            },
        }
    }

    fn resources(&self) -> Vec<Arc<dyn Resource>> {
        let shared = || Arc::clone(&self.shared);
        vec![
            WithSsh::wrap(
                HostResource::<EtcdCluster>::new(shared()),
                Role::Cluster,
                &self.shared,
            ),
            WithSsh::wrap(
                HostResource::<EtcdStepCa>::new(shared()),
                Role::Authority,
                &self.shared,
            ),
            WithSsh::wrap(
                HostResource::<EtcdBackupSchedule>::new(shared()),
                Role::Dependent,
                &self.shared,
            ),
            WithSsh::wrap(EtcdRbac(shared()), Role::Dependent, &self.shared),
            WithSsh::wrap(
                HostResource::<EtcdClientCertificate>::new(shared()),
                Role::Dependent,
                &self.shared,
            ),
            Arc::new(EtcdSignedCertificate(shared())),
            Arc::new(EtcdBackupKey),
            WithSsh::wrap(EtcdSnapshot::new(shared()), Role::Snapshot, &self.shared),
            Arc::new(TalosArtifact::new(Arc::clone(&self.shared))),
            Arc::new(TalosArtifact::copy(Arc::clone(&self.shared))),
        ]
    }

    fn data_sources(&self) -> Vec<Arc<dyn DataSource>> {
        vec![
            Arc::new(EtcdBackups),
            Arc::new(EtcdStatus(Arc::clone(&self.shared))),
            Arc::new(EtcdDiscovery(Arc::clone(&self.shared))),
        ]
    }

    fn ephemeral_resources(&self) -> Vec<Arc<dyn DataSource>> {
        vec![Arc::new(EphemeralCertificate(Arc::clone(&self.shared)))]
    }

    fn list_resources(&self) -> Vec<Arc<dyn ListResource>> {
        vec![
            Arc::new(ListOnHosts::clusters(&self.shared)),
            Arc::new(ListOnHosts::authorities(&self.shared)),
        ]
    }

    fn actions(&self) -> Vec<Arc<dyn Action>> {
        actions::all(&self.shared)
    }

    fn functions(&self) -> Vec<Arc<dyn Function>> {
        vec![Arc::new(SchematicId)]
    }

    async fn validate(&self, config: &Value) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        if config.is_wholly_known() {
            Logins::read(config, &mut diagnostics);
            read_delivery(config, &mut diagnostics);
            services::read(config, &mut diagnostics);
        }
        diagnostics
    }

    async fn configure(&self, config: Value) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        let setup = self.read(&config, &mut diagnostics);
        *self
            .shared
            .0
            .write()
            .unwrap_or_else(PoisonError::into_inner) = setup;
        diagnostics
    }

    fn stop(&self) {
        // Calls in progress continue to the next safe point; only new connections are refused.
        if let Setup::Ready(context) = self.shared.get() {
            context.stop.send_replace(true);
            context.pool.stop();
        }
    }
}
