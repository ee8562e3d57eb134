//! Finds drop-ins that change what the provider depends on, or that weaken a unit's sandbox.
//!
//! `OnCalendar=` followed by `OnCalendar=weekly` makes a backup timer weekly while its file stays
//! intact. Limits and priorities such as `LimitNOFILE=` belong to the operator, even where the unit
//! sets them too.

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

/// Which values of a setting work against the unit's own.
#[derive(Clone, Copy)]
enum Harm {
    /// Any other value.
    Change,
    /// An empty value. Others only add to the unit's list.
    Reset,
    /// A shorter timeout.
    Shorter,
    /// A lower [`protection`].
    Weaker,
    /// An entry that the unit's allowlist lacks, or the end of that list.
    Wider,
}

/// The settings whose overrides are reported, separated by spaces. All others are the operator's.
const GUARDED: [(Harm, &str); 9] = [
    (Harm::Change, "ExecStart Type User Group Restart ConditionFileNotEmpty"),
    (Harm::Change, "AccuracySec RandomizedDelaySec Persistent"),
    (Harm::Change, "RuntimeDirectoryMode RuntimeDirectoryPreserve"),
    (Harm::Reset, "ExecStartPre ExecStop ExecReload AssertPathExists OnCalendar PathChanged"),
    (Harm::Reset, "Environment UnsetEnvironment ReadWritePaths RuntimeDirectory WantedBy"),
    (Harm::Reset, "AmbientCapabilities"),
    (Harm::Shorter, "TimeoutStartSec TimeoutStopSec TimeoutSec"),
    (
        Harm::Weaker,
        "NoNewPrivileges RestrictSUIDSGID ProtectSystem ProtectHome PrivateTmp PrivateDevices \
         ProtectKernelTunables ProtectKernelModules ProtectControlGroups RestrictNamespaces \
         RestrictRealtime LockPersonality MemoryDenyWriteExecute",
    ),
    (
        Harm::Wider,
        "CapabilityBoundingSet RestrictAddressFamilies SystemCallArchitectures SystemCallFilter",
    ),
];

/// Whether `value` works against the unit's `own` value. `next` is the drop-in's next value for
/// the setting.
fn is_harmful(name: &str, own: &str, value: &str, next: Option<&str>) -> bool {
    let row = GUARDED.iter().find(|(_, names)| names.split(' ').any(|guarded| guarded == name));
    let Some((harm, _)) = row else { return false };
    match harm {
        Harm::Change => value != own,
        Harm::Reset => value.is_empty(),
        Harm::Shorter => seconds(value).is_none_or(|limit| Some(limit) < seconds(own)),
        Harm::Weaker => protection(value) < protection(own),
        // That removes a filter, or the capabilities that the unit needs.
        Harm::Wider if value.is_empty() => {
            !own.is_empty() && next.is_none_or(|next| next.starts_with('~'))
        }
        Harm::Wider if value.starts_with('~') => value == "~",
        Harm::Wider => {
            let is_allowed = |entry| own.split(' ').any(|allowed| allowed == entry);
            value != "none" && !value.split_whitespace().all(is_allowed)
        }
    }
}

/// The setting of the unit that an assignment replaces. Of the two that `TimeoutSec` sets, our
/// units have the longer one for the start.
fn own_name(name: &str) -> &str {
    if name == "TimeoutSec" { "TimeoutStartSec" } else { name }
}

/// Whether an assignment undoes `ProtectSystem`.
fn opens_system_directory(name: &str, value: &str) -> bool {
    let mut paths = value.split_whitespace().map(|path| path.trim_matches(['-', '+', '/']));
    name == "ReadWritePaths" && paths.any(|path| ["", "etc", "usr"].contains(&path))
}

/// Orders the values of a sandbox setting (systemd.exec(5)).
fn protection(value: &str) -> u8 {
    match value.to_ascii_lowercase().as_str() {
        "strict" => 4,
        "full" => 3,
        "yes" | "true" | "on" | "1" | "tmpfs" | "private" | "disconnected" => 2,
        "no" | "false" | "off" | "0" | "" => 0,
        _ => 1,
    }
}

/// A timeout such as `1min 30s` (systemd.time(7)). `None` for other units.
fn seconds(value: &str) -> Option<u64> {
    if ["infinity", "0"].contains(&value) {
        return Some(u64::MAX);
    }
    if let Ok(seconds) = value.parse() {
        return Some(seconds);
    }
    Some(formats::duration::milliseconds(value)? / 1000)
}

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
        let assignments = read(&path);
        let mut settings = BTreeSet::new();
        for (index, (name, value)) in assignments.iter().enumerate() {
            let next = assignments[index + 1..].iter().find(|(later, _)| later == name);
            let next = next.map(|(_, value)| value.as_str());
            let own_value = own.iter().find(|(set, _)| *set == own_name(name));
            if own_value.is_some_and(|(_, own)| is_harmful(name, own, value, next))
                || opens_system_directory(name, value)
            {
                settings.insert(name.clone());
            }
        }
        let settings = Vec::from_iter(settings);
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

    #[test]
    fn tuning_and_hardening_are_the_operators_but_a_weaker_unit_is_reported() {
        const UNIT: &str = "Restart=always\nRestartSec=2s\nTimeoutStartSec=infinity\n\
                            TimeoutStopSec=90s\nLimitNOFILE=65536\nNice=-5\nOOMScoreAdjust=-900\n\
                            IOSchedulingClass=best-effort\nMemoryHigh=1G\nProtectSystem=full\n\
                            ProtectHome=yes\nPrivateTmp=yes\nCapabilityBoundingSet=\n\
                            RestrictAddressFamilies=AF_INET AF_INET6\n";
        let is_reported = |text: &str| {
            let host = TestHost::new();
            host.write("/etc/systemd/system/a.service", UNIT);
            host.write("/etc/systemd/system/a.service.d/local.conf", text);
            !overrides(host.root(), "a.service").is_empty()
        };
        for text in [
            "LimitNOFILE=1048576\nOOMScoreAdjust=-999\nNice=-10\nIOSchedulingClass=realtime",
            "RestartSec=5\nMemoryHigh=4G\nRestart=always",
            "TimeoutStopSec=1min 30s\nTimeoutStopSec=300\nTimeoutStartSec=0",
            "ProtectSystem=strict\nPrivateTmp=true\nProtectHome=tmpfs\nCapabilityBoundingSet=",
            "RestrictAddressFamilies=~AF_INET6",
            "RestrictAddressFamilies=\nRestrictAddressFamilies=AF_INET",
        ] {
            assert!(!is_reported(text), "{text}");
        }
        for text in [
            "Restart=on-failure",
            "TimeoutStopSec=5",
            "TimeoutStopSec=",
            "TimeoutSec=1",
            "TimeoutStartSec=1h",
            "ProtectSystem=yes",
            "ProtectHome=read-only",
            "PrivateTmp=false",
            "CapabilityBoundingSet=CAP_SYS_ADMIN",
            "CapabilityBoundingSet=~",
            "RestrictAddressFamilies=AF_PACKET",
            "RestrictAddressFamilies=",
            "RestrictAddressFamilies=\nRestrictAddressFamilies=~AF_PACKET",
            "ReadWritePaths=/srv -/",
        ] {
            assert!(is_reported(text), "{text}");
        }
    }
}
