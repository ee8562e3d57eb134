//! Time zones at the end of a calendar expression.
//!
//! systemd accepts a file below `/usr/share/zoneinfo`, or an abbreviation of the host's own zone.

use crate::{config::suggestion::nearest, observation::facts::HostFacts};

const DIRECTORY: &str = "/usr/share/zoneinfo";
const LOCAL: &str = "/etc/localtime";

/// The name of each zone, and its abbreviations.
fn zones() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("time_zones.txt").lines().skip(1);
    lines.filter_map(|line| line.split_once(' '))
}

fn has_abbreviation(abbreviations: &str, word: &str) -> bool {
    let mut known = abbreviations.split(' ');
    known.any(|known| known.eq_ignore_ascii_case(word))
}

fn is_abbreviation(word: &str) -> bool {
    zones().any(|(_, abbreviations)| has_abbreviation(abbreviations, word))
}

/// Whether systemd accepts this word as a time zone on some host.
pub(crate) fn is_known(word: &str) -> bool {
    let mut variants = ["posix/", "right/"].iter();
    let name = variants.find_map(|prefix| word.strip_prefix(prefix));
    zones().any(|(known, _)| known == name.unwrap_or(word))
        || ["localtime", "posixrules"].contains(&word)
        || is_abbreviation(word)
}

/// The zone that a misspelled name probably means.
pub(crate) fn suggestion(word: &str) -> Option<&'static str> {
    nearest(word, zones().map(|(name, _)| name))
}

/// The paths that [`is_missing`] needs facts about.
pub(crate) fn observed_paths(zone: &str) -> [String; 2] {
    [format!("{DIRECTORY}/{zone}"), LOCAL.to_owned()]
}

/// Whether systemd on this host rejects the zone.
pub(crate) fn is_missing(zone: &str, host: &HostFacts) -> bool {
    if host.files.contains_key(&format!("{DIRECTORY}/{zone}")) {
        return false;
    }
    // A host without this file is on UTC.
    let Some(local) = host.files.get(LOCAL) else {
        return true;
    };
    let name = local.link_target.split_once("zoneinfo/");
    match name.and_then(|(_, name)| zones().find(|(known, _)| *known == name)) {
        Some((_, abbreviations)) => !has_abbreviation(abbreviations, zone),
        // A copy of a zone file does not reveal which zone it is.
        None => !is_abbreviation(zone),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::FileFact;

    #[test]
    fn a_host_knows_its_zone_files_and_its_own_abbreviations() {
        let mut host = HostFacts::default();
        assert!(is_missing("Europe/Berlin", &host) && is_missing("CEST", &host));
        let link = FileFact {
            link_target: "../usr/share/zoneinfo/Europe/Berlin".to_owned(),
            ..FileFact::default()
        };
        let facts = [FileFact::default(), link];
        host.files.extend(observed_paths("Europe/Berlin").into_iter().zip(facts));
        assert!(!is_missing("Europe/Berlin", &host) && !is_missing("CEST", &host));
        assert!(is_missing("US/Eastern", &host) && is_missing("PST", &host));
    }
}
