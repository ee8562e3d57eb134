//! systemd drop-ins that an operator adds to the provider's units. They are never removed and are
//! not drift. A drop-in that changes what a unit starts causes a warning, because no apply can
//! correct it.

use model::Problem;

use crate::observation::facts::{FileFact, UnitFact};

/// Drop-in directories that apply to all units of a type. Distributions use them.
const FOR_ALL: [&str; 2] = ["service.d", "timer.d"];

/// An operator's drop-ins that are specific to this unit.
pub(crate) fn own(unit: &UnitFact) -> Vec<&str> {
    let directory = |path: &str| path.rsplit('/').nth(1).unwrap_or_default().to_owned();
    let paths = unit.drop_ins.iter().map(String::as_str);
    let paths = paths.filter(|path| !path.ends_with(formats::member::DRAIN_DROP_IN));
    paths.filter(|path| !FOR_ALL.contains(&directory(path).as_str())).collect()
}

/// The drop-ins that override a service's command or user. Returns `None` if there are none, or if
/// the unit file itself was edited, which is repaired first.
pub(crate) fn overriding<'a>(unit: &'a UnitFact, file: Option<&FileFact>) -> Option<Vec<&'a str>> {
    let file = file.filter(|file| !file.is_edited())?;
    let text = file.content.as_deref()?;
    let values = |name| text.lines().filter_map(move |line| line.strip_prefix(name));
    let is_same = values("ExecStart=").eq(unit.exec_start.iter().map(String::as_str))
        && values("User=").next_back().unwrap_or_default() == unit.user;
    if unit.drop_ins.is_empty() || unit.exec_start.is_empty() || is_same {
        return None;
    }
    let own = own(unit);
    Some(if own.is_empty() { unit.drop_ins.iter().map(String::as_str).collect() } else { own })
}

/// A suffix for a sentence about an unhealthy service, naming the drop-ins that may be the cause.
pub(crate) fn because(unit: Option<&UnitFact>) -> String {
    let drop_ins = unit.map(own).unwrap_or_default();
    if drop_ins.is_empty() {
        return String::new();
    }
    let verb = if drop_ins.len() == 1 { "changes" } else { "change" };
    format!(" ({} {verb} its unit)", drop_ins.join(" and "))
}

/// The warning about an overridden unit.
pub(crate) fn warning(
    what: &str,
    name: &str,
    host: &str,
    unit: &UnitFact,
    drop_ins: &[&str],
) -> Problem {
    let user = match unit.user.as_str() {
        "" => String::new(),
        user => format!(" as {user}"),
    };
    Problem::warning(
        format!("{what}: a drop-in overrides {name} on {host}"),
        format!(
            "Because of {}, the unit starts `{}`{user}. The provider does not manage drop-ins, so \
             no apply will remove it.",
            drop_ins.join(" and "),
            unit.exec_start.join("; "),
        ),
    )
    .with_hint(format!(
        "Remove it on {host}, then run `systemctl daemon-reload` and `systemctl restart {name}`."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "[Service]\nUser=etcd\nExecStart=/opt/bin/etcd --config-file=/etc/a.yaml\n";
    const DROP_IN: &str = "/etc/systemd/system/etcd-k8s-2.service.d/a.conf";

    fn file(content: &str) -> FileFact {
        FileFact { content: Some(content.to_owned()), ..FileFact::default() }
    }

    fn unit(exec_start: &[&str], user: &str, drop_ins: &[&str]) -> UnitFact {
        let texts = |list: &[&str]| list.iter().map(|text| (*text).to_owned()).collect();
        UnitFact {
            exec_start: texts(exec_start),
            user: user.to_owned(),
            drop_ins: texts(drop_ins),
            ..UnitFact::default()
        }
    }

    #[test]
    fn detects_drop_ins_that_override_the_command_or_user() {
        const OWN: &str = "/opt/bin/etcd --config-file=/etc/a.yaml";
        let found = |unit: &UnitFact| {
            overriding(unit, Some(&file(FILE)))
                .map(|list| list.into_iter().map(str::to_owned).collect::<Vec<_>>())
        };
        let expected = Some(vec![DROP_IN.to_owned()]);
        assert_eq!(found(&unit(&["/bin/sleep 1000"], "etcd", &[DROP_IN])), expected);
        assert_eq!(found(&unit(&[OWN, OWN], "etcd", &[DROP_IN])), expected);
        assert_eq!(found(&unit(&[OWN], "", &[DROP_IN])), expected);
        let vendors = "/usr/lib/systemd/system/service.d/10-timeout-abort.conf";
        let both = unit(&["/bin/sleep 1000"], "etcd", &[vendors, DROP_IN]);
        assert_eq!(found(&both), expected);
        // A drop-in that sets only a limit, no drop-in, and facts from an older version without the
        // command.
        assert_eq!(found(&unit(&[OWN], "etcd", &[DROP_IN])), None);
        assert_eq!(found(&unit(&[OWN], "etcd", &[])), None);
        assert_eq!(found(&unit(&[], "", &[DROP_IN])), None);
    }

    #[test]
    fn an_edited_unit_file_is_repaired_first() {
        let sleeps = unit(&["/bin/sleep 1000"], "etcd", &[DROP_IN]);
        let edited = FileFact { sha256: "other".to_owned(), ..file(FILE) };
        assert_eq!(overriding(&sleeps, Some(&edited)), None);
        assert_eq!(overriding(&sleeps, None), None);
    }
}
