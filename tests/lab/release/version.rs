//! The version of the sources, and its section in the changelog.

use std::fs;

use super::{Error, failed};
use crate::command::{self, command, run};
use crate::repository;

/// Sets the version in `Cargo.toml` and the lock files, and moves the changelog's unreleased
/// entries to its section.
pub fn prepare(version: &str) -> Result<(), Error> {
    let today = run(&["date", "--utc", "+%F"])?;
    let table = repository::root().join(VERSION_TABLE);
    let table = fs::read_to_string(&table).map_err(failed(&table))?;
    check_table(&table, run(&["date", "--utc", "--date", "1 month ago", "+%F"])?.trim())?;
    let edit = |file: &str, change: &dyn Fn(&str) -> String| {
        let path = repository::root().join(file);
        let text = fs::read_to_string(&path).map_err(failed(&path))?;
        fs::write(&path, change(&text)).map_err(failed(&path))
    };
    edit("Cargo.toml", &|text| with_version(text, version))?;
    edit("CHANGELOG.md", &|text| with_section(text, version, today.trim()))?;
    for workspace in repository::WORKSPACES {
        let mut update = command(&["cargo", "update", "--workspace"]);
        command::output(update.current_dir(repository::root().join(workspace)))?;
    }
    Ok(())
}

/// The versions of etcd and step-ca that the provider installs, and their vulnerabilities.
const VERSION_TABLE: &str = "src/etcd/planner/release/version.rs";

/// Refuses a table whose date is before `oldest`. ISO dates sort as text.
fn check_table(table: &str, oldest: &str) -> Result<(), Error> {
    let mut lines = table.lines();
    let date =
        lines.find_map(|line| line.strip_circumfix("pub const TABLE_DATE: &str = \"", "\";"));
    match date {
        Some(date) if date >= oldest => Ok(()),
        _ => Err(Error::OutdatedTable { file: VERSION_TABLE, oldest: oldest.to_owned() }),
    }
}

/// The workspace manifest with its first `version` replaced.
fn with_version(manifest: &str, version: &str) -> String {
    let is_version = |line: &&str| line.starts_with("version = ");
    let line = manifest.lines().find(is_version).unwrap_or_default();
    manifest.replacen(line, &format!("version = \"{version}\""), 1)
}

/// The changelog with the unreleased entries moved to a section for `version`. Unchanged if that
/// section exists.
fn with_section(changelog: &str, version: &str, date: &str) -> String {
    const UNRELEASED: &str = "\n## Unreleased\n";
    if changelog.contains(&format!("\n## {version} - ")) {
        return changelog.to_owned();
    }
    let section = format!("{UNRELEASED}\n## {version} - {date}\n");
    changelog.replacen(UNRELEASED, &section, 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_a_table_of_versions_that_is_too_old() {
        let table = "pub const TABLE_DATE: &str = \"2026-11-01\";\n";
        check_table(table, "2026-11-01").expect("it is a month old");
        check_table(table, "2026-12-08").expect_err("it is ten weeks old");
        check_table("", "2026-12-08").expect_err("it has no date");
        let own = fs::read_to_string(repository::root().join(VERSION_TABLE)).expect("the table");
        check_table(&own, "2027-01-01").expect("its date is found");
    }

    #[test]
    fn a_release_gets_what_was_unreleased_once() {
        let changelog =
            "# Changelog\n\n## Unreleased\n\n### Added\n\n- A.\n\n## 0.1.0 - 2026-01-01\n";
        let cut = with_section(changelog, "0.2.0", "2026-02-01");
        let expected = "# Changelog\n\n## Unreleased\n\n## 0.2.0 - 2026-02-01\n\n### Added\n\n- \
                        A.\n\n## 0.1.0 - 2026-01-01\n";
        assert_eq!(cut, expected);
        assert_eq!(with_section(&cut, "0.2.0", "2026-03-01"), expected);
    }

    #[test]
    fn the_workspace_gets_the_version_and_no_dependency_does() {
        let manifest = "[workspace.package]\nversion = \"0.1.0\"\n\n[workspace.dependencies]\nx = \
                        { version = \"0.1.0\" }\n";
        let expected = manifest.replacen("0.1.0", "0.2.0", 1);
        assert_eq!(with_version(manifest, "0.2.0"), expected);
    }
}
