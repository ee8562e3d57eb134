//! A scene with a build host: real Podman on a lab host, which pulls a stand-in imager from a local
//! registry.

use std::{error::Error, path::Path};

use lab::{Host, HostSpec, Lab, Release, containers::bridge::Family, containers::build_host};
use registries::{Options, RegistryServer};
use serde_json::Value as Json;
use tests::{Workdir, footprint};

use crate::scene::{IMAGE, Scene};

/// Size of the ISOs that are built here.
const IMAGE_MIB: u32 = 3;

pub(crate) struct Workshop {
    pub(crate) scene: Scene,
    pub(crate) lab: Lab,
    /// The reference of the stand-in imager.
    pub(crate) imager: String,
    /// The registry that serves the imager.
    _images: RegistryServer,
    before: Vec<String>,
}

impl Workshop {
    /// A scene with the default build host.
    pub(crate) fn new(name: &str) -> Result<Self, Box<dyn Error>> {
        Self::on(name, vec![build_host::spec(Release::Bookworm)])
    }

    /// A scene with these hosts, of which the first is the build host.
    pub(crate) fn on(name: &str, hosts: Vec<HostSpec>) -> Result<Self, Box<dyn Error>> {
        let scene = Scene::new()?;
        let name = format!("{name}-{}", std::process::id());
        let lab = Lab::up(&lab::Home::open()?, &lab::Spec::ephemeral(&name, hosts))?;
        let host = &lab.hosts()[0];
        build_host::prepare(host, IMAGE_MIB)?;
        let network = lab.network().ok_or("a lab that is up has a network")?;
        let pulled_from = scene.runtime.block_on(RegistryServer::start(Options {
            address: Some(network.gateway(Family::V4)),
            ..Options::default()
        }));
        let imager = build_host::publish(host, pulled_from.host())?;
        let before = footprint::footprint(host)?;
        Ok(Self { scene, lab, imager, _images: pulled_from, before })
    }

    pub(crate) fn host(&self) -> &Host {
        &self.lab.hosts()[0]
    }

    /// A separate working directory and cache, as another user or CI runner would have.
    pub(crate) fn workdir(&self) -> Result<Workdir, Box<dyn Error>> {
        let mut workdir = Workdir::new(lab::Home::open()?)?;
        let cache = workdir.directory().join("cache");
        workdir.environment.push(("XDG_CACHE_HOME", cache));
        workdir.write("ca.pem", self.scene.proxmox.ca_pem())?;
        Ok(workdir)
    }

    /// The `terraform` and `provider` blocks, with the SSH settings for the build host.
    fn head(&self) -> String {
        let host = self.host();
        let ssh = format!(
            "provider \"etcd\" {{\n  ssh {{\n    user = \"{}\"\n    private_key_file = \
                 \"{}\"\n    known_hosts_file = \"{}\"\n  }}\n",
            host.user(),
            host.private_key_file().display(),
            host.known_hosts_file().display(),
        );
        self.scene.head().replace("provider \"etcd\" {\n", &ssh)
    }

    /// Writes an artifact in mode `imager` with these lines.
    pub(crate) fn artifact(&self, workdir: &Workdir, lines: &str) -> Result<(), Box<dyn Error>> {
        let builder = format!(
            "  builder {{\n    host   = \"{}\"\n    imager = \"{}\"\n  }}\n",
            self.host().address(),
            self.imager,
        );
        self.artifact_by(workdir, &builder, lines)
    }

    /// Like [`Self::artifact`], with a custom `builder` block.
    pub(crate) fn artifact_by(
        &self,
        workdir: &Workdir,
        builder: &str,
        lines: &str,
    ) -> Result<(), Box<dyn Error>> {
        let resource = format!(
            "resource \"talos_artifact\" \"image\" {{\n  provider      = etcd\n  talos_version = \
             \"v1.11.5\"\n  mode          = \"imager\"\n{builder}{lines}\n}}\n"
        );
        workdir.write("main.tf", &format!("{}{resource}", self.head()))
    }

    /// A line that keeps the image in the user's registry.
    pub(crate) fn kept(&self) -> String {
        let host = self.scene.registry.host();
        format!("  artifact_repository = \"{host}/images\"\n")
    }

    /// Lines that keep image and installer in the user's registry.
    pub(crate) fn in_registry(&self) -> String {
        let host = self.scene.registry.host();
        format!(
            "{}  installer {{\n    repository = \"{host}/installer\"\n    platform   = \
             \"metal\"\n  }}\n",
            self.kept()
        )
    }

    /// How often the imager ran.
    pub(crate) fn builds(&self) -> Result<usize, Box<dyn Error>> {
        Ok(build_host::containers_so_far(self.host())?.len())
    }

    /// The files that were added to or removed from the build host.
    pub(crate) fn changes(&self) -> Result<Vec<String>, Box<dyn Error>> {
        let now = footprint::footprint(self.host())?;
        let mut changes = footprint::difference(&self.before, &now);
        // Ignore the engine's own records and the imager image.
        changes.retain(|line| !line.contains("/var/lib/containers"));
        // The footprint misses these directories if /var is a separate disk.
        let ours = "find /var/lib/etcd-node /opt/etcd-node 2>/dev/null || :";
        let ours = self.host().root_text(&["sh", "-c", ours])?;
        changes.extend(ours.lines().map(str::to_owned));
        Ok(changes)
    }

    /// Takes the host down.
    pub(crate) fn down(self) -> Result<(), Box<dyn Error>> {
        Ok(self.lab.down()?)
    }
}

/// An attribute of the artifact in the state of a working directory.
pub(crate) fn state(workdir: &Workdir, attribute: &str) -> Result<Json, Box<dyn Error>> {
    Ok(workdir.state(IMAGE)?[attribute].clone())
}

/// What the provider logged.
pub(crate) fn logged(log: &Path) -> String {
    std::fs::read_to_string(log).unwrap_or_default()
}
