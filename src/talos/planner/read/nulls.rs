//! Rejects null elements, which would otherwise be silently dropped.

use model::{Diagnostics, List, Map, Path};

use crate::config::{Common, Config, OverlayConfig, ProxmoxConfig};

pub(super) fn check_artifact(config: &Config, diagnostics: &mut Diagnostics) {
    for (name, list) in [
        (Config::EXTENSIONS, &config.extensions),
        (Config::KERNEL_ARGS, &config.kernel_args),
        (Config::EXTENSION_IMAGES, &config.extension_images),
    ] {
        check_list(&name.into(), list, diagnostics);
    }
    check_nodes(&config.common, diagnostics);
    check_map(&Config::META.into(), &config.meta, diagnostics);
    if let Some(overlay) = config.overlay.known() {
        let path = Config::OVERLAY.member(OverlayConfig::OPTIONS);
        check_map(&path, &overlay.options, diagnostics);
    }
}

pub(super) fn check_nodes(common: &Common, diagnostics: &mut Diagnostics) {
    for (index, block) in common.proxmox.indexed() {
        let path = ProxmoxConfig::path(index, ProxmoxConfig::NODES);
        check_list(&path, &block.nodes, diagnostics);
    }
}

fn check_list(path: &Path, list: &List<String>, diagnostics: &mut Diagnostics) {
    let elements = list.known().into_iter().flatten().enumerate();
    for (index, _) in elements.filter(|(_, element)| element.is_null()) {
        reject(path.clone().index(index), diagnostics);
    }
}

fn check_map(path: &Path, map: &Map<String>, diagnostics: &mut Diagnostics) {
    let entries = map.known().into_iter().flatten();
    for (key, _) in entries.filter(|(_, element)| element.is_null()) {
        reject(path.clone().key(key), diagnostics);
    }
}

fn reject(path: Path, diagnostics: &mut Diagnostics) {
    diagnostics.error(path, "Null element not allowed", "Set a value, or remove the element.");
}
