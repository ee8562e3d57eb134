//! Names of official system extensions.

use planning::config::suggestion::nearest;

/// Old extension names and the replacements that the factory uses when the old name does not exist
/// (image-factory v1.0.3, `internal/profile`).
const ALIASES: [(&str, &str); 11] = [
    ("siderolabs/v4l-uvc", "siderolabs/v4l-uvc-drivers"),
    ("siderolabs/usb-modem", "siderolabs/usb-modem-drivers"),
    ("siderolabs/gasket", "siderolabs/gasket-driver"),
    ("siderolabs/talos-vmtoolsd", "siderolabs/vmtoolsd-guest-agent"),
    ("siderolabs/xe-guest-utilities", "siderolabs/xen-guest-agent"),
    ("siderolabs/nvidia-container-toolkit", "siderolabs/nvidia-container-toolkit-lts"),
    ("siderolabs/nvidia-open-gpu-kernel-modules", "siderolabs/nvidia-open-gpu-kernel-modules-lts"),
    ("siderolabs/nonfree-kmod-nvidia", "siderolabs/nonfree-kmod-nvidia-lts"),
    ("siderolabs/nvidia-fabricmanager", "siderolabs/nvidia-fabric-manager-lts"),
    ("siderolabs/i915-ucode", "siderolabs/i915"),
    ("siderolabs/amdgpu-firmware", "siderolabs/amdgpu"),
];

/// How a factory resolves an extension name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    Offered,
    /// The name is an alias of this extension.
    Renamed(&'static str),
    /// The name is unknown. Holds the closest match, if any.
    Missing(Option<String>),
}

/// Resolves `name` against the extensions that a factory offers for one Talos version.
pub fn look_up(name: &str, offered: &[String]) -> Lookup {
    let is_offered = |name: &str| offered.iter().any(|known| known == name);
    if is_offered(name) {
        return Lookup::Offered;
    }
    let renamed = ALIASES.iter().find(|(alias, _)| *alias == name);
    if let Some((_, renamed)) = renamed.filter(|(_, renamed)| is_offered(renamed)) {
        return Lookup::Renamed(renamed);
    }
    // Omitting the owner is the most common mistake.
    let whole = format!("siderolabs/{name}");
    let near = if is_offered(&whole) {
        Some(whole)
    } else {
        nearest(name, offered.iter().map(String::as_str)).map(str::to_owned)
    };
    Lookup::Missing(near)
}

/// Whether `text` has the form `OWNER/NAME`.
pub(super) fn is_name(text: &str) -> bool {
    text.split_once('/').is_some_and(|(owner, name)| {
        let is_plain = |part: &str| {
            !part.is_empty()
                && part.bytes().all(|byte| {
                    byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-._".contains(&byte)
                })
        };
        is_plain(owner) && is_plain(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_names_aliases_and_typos() {
        let offered =
            ["i915", "qemu-guest-agent", "iscsi-tools"].map(|name| format!("siderolabs/{name}"));
        let near = |name: &str| Lookup::Missing(Some(name.to_owned()));
        for (name, expected) in [
            ("siderolabs/iscsi-tools", Lookup::Offered),
            ("siderolabs/i915-ucode", Lookup::Renamed("siderolabs/i915")),
            ("siderolabs/gasket", Lookup::Missing(None)),
            ("siderolabs/qemu-guest-agnt", near("siderolabs/qemu-guest-agent")),
            ("qemu-guest-agent", near("siderolabs/qemu-guest-agent")),
        ] {
            assert_eq!(look_up(name, &offered), expected, "{name}");
        }
        assert!(is_name("siderolabs/qemu-guest-agent") && !is_name("qemu-guest-agent"));
        assert!(!is_name("ghcr.io/x/y:v1") && !is_name("a/") && !is_name("A/b"));
    }
}
