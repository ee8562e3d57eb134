//! The test environment: a factory, a registry, a Proxmox cluster and a working directory.

use std::{error::Error, sync::Arc};

use proxmox_server::{ROOT_TOKEN, Server, Spec};
use registries::{Catalog, Factory, Options, RegistryServer};
use serde_json::Value as Json;
use tests::{Run, Workdir};
use tokio::runtime::Runtime;

pub(crate) struct Scene {
    pub(crate) workdir: Workdir,
    pub(crate) proxmox: Server,
    pub(crate) factory: Factory,
    /// The user's own registry.
    pub(crate) registry: RegistryServer,
    pub(crate) runtime: Arc<Runtime>,
    /// Extra lines for the provider's blocks, in addition to the endpoints.
    pub(crate) lines: Lines,
}

pub(crate) struct Lines {
    /// Credentials and trust for the Proxmox cluster.
    pub(crate) proxmox: String,
    /// Credentials for the factory.
    pub(crate) factory: String,
    /// The source of registry credentials.
    pub(crate) registry: String,
}

/// The one storage that all nodes of the default cluster share.
pub(crate) const SHARED: &str = "resources";
/// A storage that is local to each node.
pub(crate) const LOCAL: &str = "local";
/// The resource's first line, to which a diagnostic points if its attribute is not set.
pub(crate) const RESOURCE: &str = "resource \"talos_artifact\" \"image\" {";
/// Name of the resource in the tests' configurations.
pub(crate) const IMAGE: &str = "talos_artifact.image";

impl Scene {
    pub(crate) fn new() -> Result<Self, Box<dyn Error>> {
        Self::with(Spec::default())
    }

    /// Uses a custom Proxmox cluster.
    pub(crate) fn with(spec: Spec) -> Result<Self, Box<dyn Error>> {
        let runtime = Arc::new(Runtime::new()?);
        let (factory, registry) = runtime.block_on(async {
            (
                Factory::start(&Catalog::default()).await,
                RegistryServer::start(Options::default()).await,
            )
        });
        let proxmox = Server::start(spec).map_err(|error| error.to_string())?;
        let scene = Self {
            workdir: Workdir::new(lab::Home::open()?)?,
            proxmox,
            factory,
            registry,
            runtime,
            lines: Lines {
                proxmox: format!("    api_token = \"{ROOT_TOKEN}\"\n    ca_file = \"ca.pem\"\n"),
                factory: String::new(),
                registry: "    config_file = \"auth.json\"\n".to_owned(),
            },
        };
        // Keep the developer's registry credentials and cache out of the test.
        scene.workdir.write("auth.json", "{}")?;
        let cache = scene.workdir.directory().join("cache");
        std::fs::write(scene.workdir.directory().join("ca.pem"), scene.proxmox.ca_pem())?;
        let mut scene = scene;
        scene.workdir.environment.push(("XDG_CACHE_HOME", cache));
        Ok(scene)
    }

    /// The `terraform` and `provider` blocks.
    pub(crate) fn head(&self) -> String {
        format!(
            r#"
terraform {{
  required_providers {{
    etcd = {{ source = "etcd-fleet/etcd" }}
  }}
}}
provider "etcd" {{
  proxmox {{
    endpoint = "{}"
{}  }}
  factory {{
    url = "{}"
{}  }}
  registry {{
{}  }}
}}
"#,
            self.proxmox.endpoint("pve01"),
            self.lines.proxmox,
            self.factory.url(),
            self.lines.factory,
            self.lines.registry,
        )
    }

    /// Writes an artifact with these lines in addition to the version.
    pub(crate) fn artifact(&self, lines: &str) -> Result<(), Box<dyn Error>> {
        self.write(&format!(
            "{RESOURCE}\n  provider      = etcd\n  talos_version = \"v1.11.5\"\n{lines}\n}}\n"
        ))
    }

    /// Writes the configuration: the provider blocks followed by `body`.
    pub(crate) fn write(&self, body: &str) -> Result<(), Box<dyn Error>> {
        self.workdir.write("main.tf", &format!("{}{body}", self.head()))
    }

    /// A scene in which an artifact with these lines has been applied.
    pub(crate) fn applied(lines: &str) -> Result<Self, Box<dyn Error>> {
        let scene = Self::new()?;
        scene.artifact(lines)?;
        scene.workdir.init()?;
        scene.workdir.apply()?.expect_ok();
        Ok(scene)
    }

    /// An attribute of the artifact in the state.
    pub(crate) fn state(&self, attribute: &str) -> Result<Json, Box<dyn Error>> {
        Ok(self.workdir.state(IMAGE)?[attribute].clone())
    }

    /// A plan that must change something.
    pub(crate) fn changes(&self) -> Result<Run, Box<dyn Error>> {
        let plan = self.workdir.plan()?;
        assert_eq!(plan.code, 2, "{plan}");
        Ok(plan)
    }
}

/// A `proxmox` block for the shared storage.
pub(crate) fn on_shared() -> String {
    format!(
        "  proxmox {{\n    storage = \"{SHARED}\"\n    nodes   = [\"pve01\", \"pve02\", \
         \"pve03\"]\n  }}\n"
    )
}

/// A `proxmox` block for each node's local storage.
pub(crate) fn on_local() -> String {
    format!(
        "  proxmox {{\n    storage = \"{LOCAL}\"\n    nodes   = [\"pve01\", \"pve02\", \
         \"pve03\"]\n  }}\n"
    )
}
