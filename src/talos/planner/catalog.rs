//! Checks the Talos version, extensions and overlay against what the factory offers.

use std::fmt::Display;

use model::Diagnostics;
use planning::fact::Fact;

use super::{
    config::{Config, OverlayConfig},
    desired::{Desired, Source},
    extension::{Lookup, look_up},
    release::{TalosVersion, suggest_available_version},
};

/// The versions, extensions and overlays that a factory offers.
#[derive(Clone, Debug, PartialEq)]
pub struct FactoryCatalog {
    /// Talos versions, with the `v` prefix.
    pub versions: Fact<Vec<String>>,
    /// Official extensions for the desired version. `None` if they were not queried.
    pub extensions: Option<Fact<Vec<String>>>,
    /// Official overlays for the desired version. `None` if they were not queried.
    pub overlays: Option<Fact<Vec<String>>>,
}

/// Reports whatever the factory does not offer. An unreachable factory causes only a warning.
pub fn check_catalog(
    config: &Config,
    desired: &Desired,
    catalog: &FactoryCatalog,
    diagnostics: &mut Diagnostics,
) {
    let Source::Factory { url, schematic, .. } = &desired.source else {
        return;
    };
    let url = url.as_str();
    let version = &desired.variant.version;
    if !check_version(url, version, &catalog.versions, diagnostics) {
        return;
    }
    let is_raw = !config.schematic.is_null();
    if let Some(Fact::Known(offered)) = &catalog.extensions {
        for (index, name) in schematic.extensions.iter().enumerate() {
            let place =
                if is_raw { Config::SCHEMATIC.into() } else { Config::EXTENSIONS.index(index) };
            match look_up(name, offered) {
                Lookup::Offered => {}
                Lookup::Renamed(now) => {
                    diagnostics.warning(
                        place,
                        "Extension was renamed",
                        format!(
                            "The factory treats {name} as an alias of {now}. Switching to the new \
                             name changes the schematic ID."
                        ),
                    );
                }
                Lookup::Missing(near) => {
                    diagnostics.error(
                        place,
                        format!("Extension {name} does not exist for Talos {version}"),
                        suggestion(url, "extensions", offered.len(), near),
                    );
                }
            }
        }
    }
    let overlay = &schematic.overlay.name;
    if let Some(Fact::Known(offered)) = &catalog.overlays
        && !overlay.is_empty()
        && !offered.contains(overlay)
    {
        let near =
            planning::config::suggestion::nearest(overlay, offered.iter().map(String::as_str));
        let place = if is_raw {
            Config::SCHEMATIC.into()
        } else {
            Config::OVERLAY.member(OverlayConfig::NAME)
        };
        diagnostics.error(
            place,
            format!("Overlay {overlay} does not exist for Talos {version}"),
            suggestion(url, "overlays", offered.len(), near),
        );
    }
    for (fact, what) in [(&catalog.extensions, "extensions"), (&catalog.overlays, "overlays")] {
        if let Some(Fact::Unknown(reason)) = fact {
            diagnostics.warning(
                Config::TALOS_VERSION,
                format!("Cannot verify the names of {what}"),
                format!("{url} is unreachable: {reason}. An invalid name will fail during apply."),
            );
        }
    }
}

/// Returns whether the factory is known to offer the version.
fn check_version(
    url: &str,
    version: &TalosVersion,
    versions: &Fact<Vec<String>>,
    diagnostics: &mut Diagnostics,
) -> bool {
    match versions {
        Fact::Known(versions) => {
            if let Some(instead) = suggest_available_version(version, versions) {
                diagnostics.error(
                    Config::TALOS_VERSION,
                    format!("The factory does not offer Talos {version}"),
                    format!("{url}: {instead}."),
                );
                return false;
            }
        }
        Fact::Unknown(reason) => {
            diagnostics.warning(
                Config::TALOS_VERSION,
                "Cannot verify the Talos version and extensions",
                format!(
                    "{url} is unreachable: {reason}. An invalid version or extension will fail \
                     during apply."
                ),
            );
            return false;
        }
    }
    true
}

/// The detail of an error about a name that is not among the `count` names on offer.
fn suggestion(url: &str, what: &str, count: usize, near: Option<impl Display>) -> String {
    near.map_or_else(
        || format!("{url} offers {count} {what}, and none has a similar name."),
        |near| format!("{url} offers {near}. Did you mean that?"),
    )
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
