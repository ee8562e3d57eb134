//! Detects failures that are caused by a unit's settings rather than its binary.

use std::ops::RangeInclusive;

use super::facts::{facts, properties};
use crate::{proto::UnitFact, system::command};

/// The exit codes with which systemd reports a failure before the binary runs (systemd.exec(5),
/// "Process Exit Codes").
const SETUP_CODES: RangeInclusive<u32> = 200..=245;

/// Why systemd could not set up a service's process at its last start; `None` if the binary ran.
pub(super) fn setup_error(unit: &str) -> Option<String> {
    let text = properties(unit, "ExecMainStatus,ExecStartPre").ok()?;
    let status = setup_status(&text)?;
    let fact = facts(&[unit.to_owned()]).ok()?.pop()?;
    let fapolicyd_hint = if status == "203/EXEC" { command::fapolicyd_hint() } else { "" };
    Some(format!(
        "systemd could not set up the process of {unit} (status {status}){}{fapolicyd_hint}",
        drop_ins(&fact)
    ))
}

/// A clause that names the unit's drop-ins; empty if it has none.
pub(super) fn drop_ins(unit: &UnitFact) -> String {
    match &unit.drop_ins[..] {
        [] => String::new(),
        [one] => format!("; {one} changes the unit"),
        several => format!("; {} change the unit", several.join(" and ")),
    }
}

/// The status as the journal shows it, such as `226/NAMESPACE`.
fn setup_status(properties: &str) -> Option<String> {
    let mut codes = properties.lines().filter_map(|line| {
        let of_command = || Some(line.split_once("code=exited ; status=")?.1);
        let value = line.strip_prefix("ExecMainStatus=").or_else(of_command)?;
        value.split([' ', '/']).next()?.parse::<u32>().ok()
    });
    let code = codes.find(|code| SETUP_CODES.contains(code))?;
    let name = match code {
        200 => "/CHDIR",
        203 => "/EXEC",
        205 => "/LIMITS",
        216 => "/GROUP",
        217 => "/USER",
        218 => "/CAPABILITIES",
        226 => "/NAMESPACE",
        _ => "",
    };
    Some(format!("{code}{name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_setup_failures_from_failures_of_the_binary() {
        let before =
            "ExecMainStatus=0\nExecStartPre={ path=test ; pid=7 ; code=exited ; status=217 }";
        for (text, status) in [
            ("ExecMainStatus=226", Some("226/NAMESPACE")),
            ("ExecMainStatus=243", Some("243")),
            (before, Some("217/USER")),
            ("ExecMainStatus=1", None),
            ("ExecMainStatus=255", None),
        ] {
            assert_eq!(setup_status(text).as_deref(), status, "{text}");
        }
    }
}
