//! A member's configuration file.

use std::collections::BTreeMap;

/// Parses a configuration file. A nested option is named `section.option`.
pub(super) fn parse(text: &str) -> BTreeMap<String, String> {
    let mut block = String::new();
    let mut options = BTreeMap::new();
    for line in text.lines() {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        let (value, is_nested) = (value.trim(), name.starts_with(' '));
        if value.is_empty() {
            block = format!("{name}.");
        } else {
            let prefix = if is_nested { block.as_str() } else { "" };
            options.insert(format!("{prefix}{}", name.trim()), value.to_owned());
        }
    }
    options
}

/// The `data-dir` and the WAL directory.
pub(super) fn data_paths(options: &BTreeMap<String, String>) -> [String; 2] {
    let path = |name| options.get(name).map(|path| path.trim_matches('"').to_owned());
    let data = path("data-dir").unwrap_or_default();
    let wal = path("wal-dir").unwrap_or_else(|| format!("{data}/member/wal"));
    [data, wal]
}

/// Drops the options that only affect a member's first start.
pub(super) fn without_bootstrap_options(
    mut options: BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    options.retain(|name, _| !name.starts_with("initial-cluster"));
    // The first start after a restore skips this check, which only acts at a start.
    options.remove("experimental-initial-corrupt-check");
    if let Some(gates) = options.get_mut("feature-gates") {
        *gates = gates.replace("InitialCorruptCheck=false", "InitialCorruptCheck=true");
    }
    options
}
