//! What a running service has loaded, as opposed to what its files say.
//!
//! Reverting an edited trust file does not remove the added root from a member that was restarted
//! in between. The units therefore let the helper record the edits at each start (ADR 45), and one
//! that affects the service is drift until the next restart.

use formats::etcd::member::TIMER_HELPER;

use super::rendered_file::RenderedFile;
use crate::observation::facts::HostFacts;

/// `-` keeps a failure from failing the start, and `+` runs it as root.
pub(crate) fn recorder() -> String {
    format!("-+{TIMER_HELPER} record-start %n")
}

/// The text of a unit, with the recorder before each command that loads files.
pub(crate) fn with_recorder(unit: &str) -> String {
    unit.replace("\nExecStart=", &format!("\nExecStartPre={}\nExecStart=", recorder()))
        .replace("\nExecReload=", &format!("\nExecReload={}\nExecReload=", recorder()))
}

/// Why a running service must be restarted. It reads `paths` only at its start, and the plan
/// repairs them before that.
pub(crate) fn drift(
    expected: &RenderedFile,
    name: &str,
    paths: &[String],
    host: &HostFacts,
) -> Option<String> {
    let unit = host.units.get(name)?;
    let is_edit = |(path, loaded): &(&String, &Option<String>)| {
        let is_equivalent =
            loaded.as_ref().is_some_and(|text| settings(text).eq(settings(&expected.content)));
        paths.contains(path) || (**path == expected.path && !is_equivalent)
    };
    if let Some((path, _)) = unit.loaded_edits.iter().find(is_edit) {
        return Some(format!("{name} has loaded an edited {path}"));
    }
    // Otherwise it is the unit that has changed, and not the process.
    let commands = expected.content.lines().filter_map(|line| line.strip_prefix("ExecStart="));
    (unit.has_other_arguments && commands.eq(&unit.exec_start))
        .then(|| format!("{name} runs with other arguments than its unit has"))
}

fn settings(unit: &str) -> impl Iterator<Item = &str> {
    let lines = unit.lines().map(str::trim);
    lines.filter(|line| {
        !line.is_empty() && !line.starts_with(['#', ';']) && !line.ends_with(&recorder())
    })
}
