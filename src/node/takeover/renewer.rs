//! Keeps renewing the client certificate that etcd-ansible installs on a member's host.
//!
//! Its timer has the name of the one that this provider is about to write. API servers and backup
//! jobs on the host use that certificate, and would fail when it expires.

use super::{STOP_TIMEOUT, UNITS};
use crate::{
    failure::Failed,
    files::{atomic, bounded, record, root::Root},
    proto::control_unit_request::Verb,
    system::unit::{self, unit_file},
};

/// Continues the timer at `path` under another name, if it is an enabled renewal of a client
/// certificate.
pub(super) fn keep(root: &Root, path: &str) -> Result<(), Failed> {
    let Some(timer) = copy(root, path)? else {
        return Ok(());
    };
    unit::reload()?;
    for verb in [Verb::Enable, Verb::Start] {
        unit::apply_verb(&timer, verb, false, STOP_TIMEOUT)?;
    }
    Ok(())
}

/// Copies the timer and its service, and returns the name of the new timer.
fn copy(root: &Root, path: &str) -> Result<Option<String>, Failed> {
    let name = path.strip_prefix(UNITS).unwrap_or_default();
    let Some(stem) = name.strip_suffix(".timer").filter(|stem| stem.ends_with("-client")) else {
        return Ok(None);
    };
    let commands = unit_file::values(root, &format!("{stem}.service"), "ExecStart");
    if !unit_file::enabled(root).contains(name) || !commands.concat().contains("step ca renew") {
        return Ok(None);
    }
    for kind in ["service", "timer"] {
        let from = root.at(&format!("{UNITS}{stem}.{kind}"));
        let content = bounded::read(&from).map_err(|error| Failed::io("reading", &from, &error))?;
        let to = root.at(&format!("{UNITS}{stem}-previous.{kind}"));
        if !to.exists() {
            atomic::write(&to, &content.bytes, record::root_ids(), 0o644)?;
        }
    }
    Ok(Some(format!("{stem}-previous.timer")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn copies_only_an_enabled_client_renewal() {
        let host = TestHost::new();
        let service = "[Service]\nExecStart=/opt/bin/step ca renew --force a.crt a.key\n";
        let copied = |stem: &str, is_enabled: bool| {
            host.write(&format!("{UNITS}{stem}.service"), service);
            host.write(&format!("{UNITS}{stem}.timer"), "[Timer]\n");
            if is_enabled {
                host.write(&format!("{UNITS}timers.target.wants/{stem}.timer"), "");
            }
            copy(host.root(), &format!("{UNITS}{stem}.timer")).expect("readable units")
        };
        assert_eq!(copied("step-renew-k8s-peer", true), None);
        assert_eq!(copied("step-renew-k8s-client", false), None);
        let timer = copied("step-renew-k8s-client", true);
        assert_eq!(timer.as_deref(), Some("step-renew-k8s-client-previous.timer"));
        assert_eq!(host.read(&format!("{UNITS}step-renew-k8s-client-previous.service")), service);
    }
}
