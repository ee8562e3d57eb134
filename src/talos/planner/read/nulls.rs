//! Rejects null elements, which would otherwise be silently dropped.

use model::{List, Map, Path, Problems};

use crate::config::{Common, Config, OverlayConfig, ProxmoxConfig};

pub(super) fn check_artifact(config: &Config, problems: &mut Problems) {
    for (name, list) in [
        (Config::EXTENSIONS, &config.extensions),
        (Config::KERNEL_ARGS, &config.kernel_args),
        (Config::EXTENSION_IMAGES, &config.extension_images),
    ] {
        check_list(&name.into(), list, problems);
    }
    check_nodes(&config.common, problems);
    check_map(&Config::META.into(), &config.meta, problems);
    if let Some(overlay) = config.overlay.known() {
        let path = Config::OVERLAY.member(OverlayConfig::OPTIONS);
        check_map(&path, &overlay.options, problems);
    }
}

pub(super) fn check_nodes(common: &Common, problems: &mut Problems) {
    for (index, block) in common.proxmox.elements().enumerate() {
        let path = ProxmoxConfig::path(index, ProxmoxConfig::NODES);
        check_list(&path, &block.nodes, problems);
    }
}

fn check_list(path: &Path, list: &List<String>, problems: &mut Problems) {
    let elements = list.known().into_iter().flatten().enumerate();
    for (index, _) in elements.filter(|(_, element)| element.is_null()) {
        reject(path.clone().index(index), problems);
    }
}

fn check_map(path: &Path, map: &Map<String>, problems: &mut Problems) {
    let entries = map.known().into_iter().flatten();
    for (key, _) in entries.filter(|(_, element)| element.is_null()) {
        reject(path.clone().key(key), problems);
    }
}

fn reject(path: Path, problems: &mut Problems) {
    problems.error(path, "Null element not allowed", "Set a value, or remove the element.");
}
