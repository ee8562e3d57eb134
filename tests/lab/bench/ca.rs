//! Benchmarks certificate renewal, and restoring a CA from its backup.

use std::{path::Path, process::Command};

use serde_json::json;

use super::{Error, Figures, Goal, backup, place, timed};
use crate::{command, home::Home, peers::program::Program, peers::provider::Provider};

/// Runs a member's renewal service ten times.
const RENEW: &str =
    "renew=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/step-renew-first-server.service)
for number in $(seq 10); do $renew --force; done";
/// Arguments: the directory of `age`, an identity, and the root directories of the old and the new
/// host.
const UNPACK: &str = r#"umask 077; mkdir "$4/etc/step-ca"
newest=$(ls "$3"/srv/backups/ca-main/*/*/*.db.age | tail -n 1)
echo "$2" | "$1/age" --decrypt --identity - "$newest" | tar -x -C "$4/etc/step-ca""#;

/// Runs the benchmark on dedicated hosts: three for members, one for the CA, and one to restore it
/// on.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 5)?;
    let hosts = lab.hosts();
    let variables = place::variables(hosts, archives);
    let place =
        place::Place::new(home, provider, lab.directory().join("ca"), "clusters.tf", &variables)?;
    let [identity, recipient] = backup::key(home)?;
    let expected = json!({ "ca_nodes": ["4"], "active_node": "4", "ca_recipient": recipient });
    place.apply("a CA with a backup", &[&format!("-var=desired={expected}")])?;
    let renew = || Ok(hosts[0].root_text(&["sh", "-ec", RENEW]).map(drop)?);
    let what = "Renewal of a certificate on its host";
    figures.add((what, "ms", timed(renew)? * 1000.0 / 10.0), Goal::None, None);

    let what = "Restore of the CA on a clean host, while its former host is dead";
    let mut unpack = Command::new("sh");
    unpack
        .args(["-ec", UNPACK, "sh"])
        .arg(Program::newest("age")?.ensure(home)?)
        .arg(identity)
        .args([hosts[3].root_directory(), hosts[4].root_directory()]);
    let unpacked = timed(|| {
        command::output(&mut unpack).map(drop).map_err(|source| Error::Measure { what, source })
    })?;
    hosts[3].kill()?;
    place.tofu(what, &["state", "rm", "etcd_backup_schedule.ca"])?;
    let expected = json!({ "ca_nodes": ["4", "5"], "active_node": "5" });
    let applied = place.apply(what, &[&format!("-var=desired={expected}")])?;
    renew()?;
    figures.seconds(what, Goal::None, unpacked + applied, None);
    Ok(lab.down()?)
}
