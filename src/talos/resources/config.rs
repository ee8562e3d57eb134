//! Converts a Terraform configuration, plan or state to the planner's types.

use model::{Path, Problem, Problems, Value};
use planning::config::node::NodeConfig;
use runtime::values::{text, text_map, texts};
use talos_planner::{
    BuilderConfig, Config, CopyConfig, Desired, Handle, InstallerConfig, OverlayConfig,
    ProxmoxConfig, Value as OverlayOption,
};

use crate::services::Services;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// `talos_artifact`.
    Artifact,
    /// `talos_artifact_copy`.
    Copy,
}

impl Kind {
    pub(super) fn config(
        self,
        values: &Value,
        services: Option<&Services>,
        server_id: Option<String>,
        diagnostics: &mut Problems,
    ) -> Read {
        match self {
            Self::Artifact => artifact(values, services, server_id, diagnostics),
            Self::Copy => copy(values, diagnostics),
        }
    }
}

/// A parsed configuration.
pub(super) struct Read {
    /// `None` if the configuration is invalid or not fully known.
    pub(super) desired: Option<Desired>,
    /// The unvalidated configuration. `None` for a copy.
    pub(super) config: Option<Config>,
    pub(super) builder: Option<BuildHost>,
}

/// The host on which the imager runs.
#[derive(Clone, Debug)]
pub(super) struct BuildHost {
    pub(super) node: NodeConfig,
    pub(super) engine: Option<String>,
}

/// The attributes and blocks that may be unknown when the configuration is parsed.
const COMPUTED: [&str; 14] = [
    "id",
    "schematic_id",
    "talos_image_file_ids",
    "talos_image_file_name",
    "talos_image_id",
    "installer_image",
    "installer_image_digest",
    "sha256",
    "size_bytes",
    "image",
    "drift",
    "change_plan",
    "status",
    "timeouts",
];

/// Whether all configured values are known.
fn is_fully_known(values: &Value) -> bool {
    let members = values.as_map().into_iter().flatten();
    members
        .filter(|(name, _)| !COMPUTED.contains(&name.as_str()))
        .all(|(_, value)| value.is_wholly_known())
}

/// `keep_previous` defaults to true, because VMs boot from the old file until the resources that
/// use its ID are updated.
fn keeps_previous(values: &Value) -> bool {
    values.get("keep_previous").as_bool() != Some(false)
}

/// Parses a `talos_artifact`. `services` is `None` until the provider is configured.
fn artifact(
    values: &Value,
    services: Option<&Services>,
    server_id: Option<String>,
    diagnostics: &mut Problems,
) -> Read {
    let builder = builder(values.get("builder"));
    if !is_fully_known(values) {
        return Read {
            desired: None,
            config: None,
            builder,
        };
    }
    if reject_nulls(values, diagnostics) {
        return Read {
            desired: None,
            config: None,
            builder,
        };
    }
    let config = Config {
        talos_version: text(values, "talos_version").unwrap_or_default(),
        kubernetes_version: text(values, "kubernetes_version"),
        platform: text(values, "platform"),
        architecture: text(values, "architecture"),
        mode: text(values, "mode"),
        schematic: text(values, "schematic"),
        extensions: texts(values, "extensions"),
        kernel_args: texts(values, "kernel_args"),
        meta: text_map(values, "meta"),
        bootloader: text(values, "bootloader"),
        secure_boot: flag(values, "secure_boot"),
        overlay: overlay(values.get("overlay")),
        factory_url: text(values, "factory_url"),
        default_factory_url: services.map(|known| known.factory.url.as_str().to_owned()),
        server_id,
        extension_images: texts(values, "extension_images"),
        builder: builder_config(values.get("builder")),
        image_format: text(values, "image_format"),
        file_name: text(values, "file_name"),
        local_file: text(values, "local_file"),
        artifact_repository: text(values, "artifact_repository"),
        overwrite: flag(values, "overwrite"),
        keep_previous: keeps_previous(values),
        proxmox: targets(values.get("proxmox")),
        installer: installer(values.get("installer")),
    };
    let mut problems = Problems::default();
    let desired = Desired::read(&config, &mut problems);
    diagnostics.extend(problems);
    Read {
        desired,
        config: Some(config),
        builder,
    }
}

/// Parses a `talos_artifact_copy`.
pub(super) fn copy(values: &Value, diagnostics: &mut Problems) -> Read {
    let source = values.get("source");
    // Attributes of the source that are unknown until its apply do not affect the desired state.
    let is_known =
        is_fully_known(&without(values, "source")) && !source.get("artifact_id").is_unknown();
    if !is_known || source.is_unknown() {
        return Read {
            desired: None,
            config: None,
            builder: None,
        };
    }
    if reject_nulls(values, diagnostics) {
        return Read {
            desired: None,
            config: None,
            builder: None,
        };
    }
    let config = CopyConfig {
        source: handle(source),
        local_file: text(values, "local_file"),
        file_name: text(values, "file_name"),
        overwrite: flag(values, "overwrite"),
        keep_previous: keeps_previous(values),
        proxmox: targets(values.get("proxmox")),
    };
    let mut problems = Problems::default();
    let desired = Desired::read_copy(&config, &mut problems);
    diagnostics.extend(problems);
    Read {
        desired,
        config: None,
        builder: None,
    }
}

fn without(values: &Value, name: &str) -> Value {
    let mut rest = values.clone();
    rest.set(name, Value::Null);
    rest
}

fn handle(source: &Value) -> Handle {
    let member = |name: &str| text(source, name);
    // The plan knows that the image will be in a registry before it knows the digest.
    let place = |name: &str| {
        let is_unknown = source.get(name).is_unknown();
        text(source, name).or_else(|| is_unknown.then(|| Handle::UNKNOWN.to_owned()))
    };
    Handle {
        artifact_id: member("artifact_id").unwrap_or_default(),
        talos_version: member("talos_version").unwrap_or_default(),
        kubernetes_version: member("kubernetes_version"),
        platform: member("platform").unwrap_or_default(),
        architecture: member("architecture").unwrap_or_default(),
        format: member("format").unwrap_or_default(),
        file_name: member("file_name"),
        url: member("url"),
        oci: place("oci"),
        path: member("path"),
        sha256: member("sha256"),
        size_bytes: source
            .get("size_bytes")
            .as_i64()
            .and_then(|size| u64::try_from(size).ok()),
        installer_image: member("installer_image"),
        installer_image_digest: member("installer_image_digest"),
    }
}

/// Rejects null elements, which would otherwise be silently dropped. Returns whether there are any.
fn reject_nulls(values: &Value, diagnostics: &mut Problems) -> bool {
    let mut found = Vec::new();
    let mut list = |path: &Path, value: &Value| {
        for (index, element) in value.as_list().unwrap_or_default().iter().enumerate() {
            if element.is_null() {
                found.push(path.clone().index(index));
            }
        }
    };
    for name in ["extensions", "kernel_args", "extension_images"] {
        list(&Path::attribute(name), values.get(name));
    }
    let blocks = values.get("proxmox").as_list().unwrap_or_default();
    for (index, block) in blocks.iter().enumerate() {
        let path = Path::attribute("proxmox").index(index);
        list(&path.member("nodes"), block.get("nodes"));
    }
    let options = Path::attribute("overlay").member("options");
    for (path, value) in [
        (Path::attribute("meta"), values.get("meta")),
        (options, values.get("overlay").get("options")),
    ] {
        let entries = value.as_map().into_iter().flatten();
        let empty = entries.filter(|(_, value)| value.is_null());
        found.extend(empty.map(|(key, _)| path.clone().key(key)));
    }
    let is_refused = !found.is_empty();
    for path in found {
        diagnostics.push(
            Problem::error(
                "Null element not allowed",
                "Set a value, or remove the element.",
            )
            .at(path),
        );
    }
    is_refused
}

fn flag(values: &Value, name: &str) -> bool {
    values.get(name).as_bool() == Some(true)
}

fn overlay(block: &Value) -> Option<OverlayConfig> {
    let options = text_map(block, "options");
    (!block.is_null()).then(|| OverlayConfig {
        image: text(block, "image").unwrap_or_default(),
        name: text(block, "name").unwrap_or_default(),
        options: options
            .into_iter()
            .map(|(name, value)| (name, OverlayOption::Text(value)))
            .collect(),
    })
}

fn builder_config(block: &Value) -> Option<BuilderConfig> {
    (!block.is_null()).then(|| BuilderConfig {
        host: text(block, "host").unwrap_or_default(),
        imager: text(block, "imager"),
        base_installer: text(block, "base_installer"),
    })
}

fn builder(block: &Value) -> Option<BuildHost> {
    (!block.is_null()).then(|| BuildHost {
        node: NodeConfig {
            host: text(block, "host").unwrap_or_default(),
            port: block.get("port").as_i64(),
            user: text(block, "user"),
            ssh_profile: text(block, "ssh_profile"),
            host_key: text(block, "host_key"),
            ..NodeConfig::default()
        },
        engine: text(block, "engine"),
    })
}

fn installer(block: &Value) -> Option<InstallerConfig> {
    (!block.is_null()).then(|| InstallerConfig {
        repository: text(block, "repository").unwrap_or_default(),
        tag: text(block, "tag"),
        platform: text(block, "platform"),
        overwrite_tag: flag(block, "overwrite_tag"),
    })
}

fn targets(blocks: &Value) -> Vec<ProxmoxConfig> {
    let blocks = blocks.as_list().unwrap_or_default();
    let target = |block: &Value| ProxmoxConfig {
        storage: text(block, "storage").unwrap_or_default(),
        nodes: texts(block, "nodes"),
        transfer: text(block, "transfer"),
    };
    blocks.iter().map(target).collect()
}
