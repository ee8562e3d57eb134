//! A host's files and other resources, for comparison before and after a test.

use std::{collections::HashSet, error::Error};

use lab::Host;

/// Files with mode, owner, size and link target, accounts, units and listeners.
///
/// What the system itself writes at any time is left out: logs, caches, clocks, and the backups and
/// lock files that `useradd` and `userdel` keep of accounts.
const SCRIPT: &str = r"
cd /
find . -xdev \( -path ./proc -o -path ./sys -o -path ./dev -o -path ./tmp -o -path ./var/tmp \
  -o -path ./var/log -o -path ./var/cache -o -path ./var/lib/systemd -o -path ./var/lib/private \
  -o -path ./root/.bash_history \) -prune \
  -o ! -name '*-' ! -name .pwd.lock ! -path './run/*' -printf '%p %y %m %u %g %l\n' | sort
find /run -name '*etcd*' -o -name '*step*' | sort
cat /etc/passwd /etc/group
systemctl list-unit-files --no-legend --no-pager | sort
systemctl list-units --all --no-legend --no-pager --plain --type=service,timer \
  | awk '$1 ~ /etcd|step/ {print $1}' | sort
ps -eo comm= | grep -E 'etcd|step' || true
";

/// Records the current footprint of a host.
pub fn footprint(host: &Host) -> Result<Vec<String>, Box<dyn Error>> {
    Ok(host.root_text(&["sh", "-c", SCRIPT])?.lines().map(str::to_owned).collect())
}

/// The lines that differ between two footprints.
pub fn difference(before: &[String], after: &[String]) -> Vec<String> {
    let only_in = |one: &[String], other: &[String], sign: char| {
        let other: HashSet<&String> = other.iter().collect();
        let lines = one.iter().filter(|line| !other.contains(line));
        lines.map(|line| format!("{sign} {line}")).collect::<Vec<_>>()
    };
    [only_in(before, after, '-'), only_in(after, before, '+')].concat()
}
