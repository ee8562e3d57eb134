//! Finds drop-ins that change what a managed unit sets.
//!
//! `OnCalendar=` followed by `OnCalendar=weekly` makes a backup timer weekly while its file stays
//! intact. A setting that the unit lacks, such as `MemoryMax=`, overrides nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::{syntax, unit_file::names_in};
use crate::{files::root::Root, proto::Override, state::ledger::has_extension};

/// In ascending precedence (systemd.unit(5)). `systemctl set-property` writes the last two.
const DIRECTORIES: [&str; 6] = [
    "/usr/lib/systemd/system",
    "/usr/local/lib/systemd/system",
    "/run/systemd/system",
    "/etc/systemd/system",
    "/run/systemd/system.control",
    "/etc/systemd/system.control",
];

/// For these settings, a drop-in adds to the unit's own values. Only an empty value removes them.
const LIST_SETTINGS: [&str; 10] = [
    "AssertPathExists",
    "Environment",
    "ExecReload",
    "ExecStartPre",
    "ExecStop",
    "OnCalendar",
    "PathChanged",
    "ReadWritePaths",
    "UnsetEnvironment",
    "WantedBy",
];

/// These have no effect, or a drop-in can only add to them.
const HARMLESS_SETTINGS: [&str; 5] =
    ["After", "Description", "Documentation", "RequiresMountsFor", "Wants"];

/// Drop-ins for all units of a type are left out, because distributions ship them.
pub(crate) fn overrides(root: &Root, unit: &str) -> Vec<Override> {
    let (_, kind) = unit.rsplit_once('.').unwrap_or_default();
    let prefixes = unit.match_indices('-').map(|(at, _)| format!("{}.{kind}", &unit[..=at]));
    let names: Vec<String> = prefixes.chain([unit.to_owned()]).collect();
    let mut drop_ins = BTreeMap::new();
    for parent in DIRECTORIES {
        for directory in names.iter().map(|name| format!("{parent}/{name}.d")) {
            let files =
                names_in(root, &directory).into_iter().filter(|name| has_extension(name, "conf"));
            drop_ins.extend(files.map(|name| (name.clone(), format!("{directory}/{name}"))));
        }
    }
    let read = |path: &str| syntax::settings(&root.read_text(path).unwrap_or_default());
    let of_file = |path: String| {
        let own = read(&format!("/etc/systemd/system/{unit}"));
        let changed = read(&path).into_iter().filter(|setting @ (name, value)| {
            own.iter().any(|(set, _)| set == name)
                && !own.contains(setting)
                && !HARMLESS_SETTINGS.contains(&name.as_str())
                && (value.is_empty() || !LIST_SETTINGS.contains(&name.as_str()))
        });
        let settings = Vec::from_iter(changed.map(|(name, _)| name).collect::<BTreeSet<_>>());
        (!settings.is_empty()).then(|| Override { unit: unit.to_owned(), path, settings })
    };
    drop_ins.into_values().filter_map(of_file).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn only_a_change_of_the_units_own_settings_counts() {
        for (directory, text, expected) in [
            ("/etc/systemd/system/a-b.timer.d", "OnCalendar=\nOnCalendar=weekly", "OnCalendar"),
            ("/run/systemd/system/a-.timer.d", "AccuracySec = 1w\r", "AccuracySec"),
            ("/etc/systemd/system/a-b.timer.d", "OnCalendar=weekly\nAccuracySec=1s\nA=b", ""),
            ("/etc/systemd/system/timer.d", "AccuracySec=1w", ""),
        ] {
            let host = TestHost::new();
            host.write("/etc/systemd/system/a-b.timer", "OnCalendar=daily\nAccuracySec=1s\n");
            host.write(&format!("{directory}/override.conf"), text);
            let found = overrides(host.root(), "a-b.timer").into_iter();
            assert_eq!(found.flat_map(|one| one.settings).collect::<String>(), expected, "{text}");
        }
    }
}
