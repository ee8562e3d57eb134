//! systemd drop-ins that an operator adds to the provider's units. They are never removed and are
//! not drift. One that overrides what the provider depends on, or weakens the sandbox, is a
//! problem, because no apply can correct it.

use std::{collections::BTreeMap, fmt::Write as _};

use crate::{
    host::rendered_file::unit_path,
    observation::facts::{FileFact, HostFacts, Override, UnitFact},
    problem::{Problem, ProblemKind},
};

/// Drop-in directories that apply to all units of a type. Distributions use them.
const TYPE_WIDE_DIRECTORIES: [&str; 2] = ["service.d", "timer.d"];

/// An operator's drop-ins that are specific to this unit.
pub(crate) fn own(unit: &UnitFact) -> Vec<&str> {
    let directory = |path: &str| path.rsplit('/').nth(1).unwrap_or_default().to_owned();
    let paths = unit.drop_ins.iter().map(String::as_str);
    let paths = paths.filter(|path| !path.ends_with(formats::etcd::member::DRAIN_DROP_IN));
    paths.filter(|path| !TYPE_WIDE_DIRECTORIES.contains(&directory(path).as_str())).collect()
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
pub(crate) fn cause_suffix(unit: Option<&UnitFact>) -> String {
    let drop_ins = unit.map_or_default(own);
    if drop_ins.is_empty() {
        return String::new();
    }
    let verb = if drop_ins.len() == 1 { "changes" } else { "change" };
    format!(" ({} {verb} its unit)", drop_ins.join(" and "))
}

/// One problem for each of the resource's units that a drop-in overrides. `name` is the host's.
pub(crate) fn problems(name: &str, host: &HostFacts) -> Vec<Problem> {
    // For each unit, the explanation and what to remove.
    let mut causes = BTreeMap::<&String, (String, Vec<String>)>::new();
    for Override { unit, path, settings } in host.overrides.observed().into_iter().flatten() {
        let (cause, removals) = causes.entry(unit).or_default();
        let settings = settings.join(", ");
        let _ = write!(cause, "{path} changes {settings}. ");
        removals.push(format!("{settings} from {path}"));
    }
    // What systemd has loaded also shows the effect of drop-ins for all units.
    for (unit, fact) in &host.units {
        if let Some(drop_ins) = overriding(fact, host.files.get(&unit_path(unit))) {
            let paths = drop_ins.join(" and ");
            let command = fact.exec_start.join("; ");
            let user = if fact.user.is_empty() { "root" } else { &fact.user };
            let cause = format!("Because of {paths}, the unit starts `{command}` as {user}. ");
            causes.insert(unit, (cause, vec![format!("that override from {paths}")]));
        }
    }
    let problem = |(unit, (cause, removals)): (_, (String, Vec<String>))| {
        let removals = removals.join(" and ");
        Problem::new(ProblemKind::DropIn, format!("a drop-in overrides {unit} on {name}"))
            .detail(format!(
                "{cause}The provider does not manage drop-ins, so no apply will remove it."
            ))
            .hint(format!(
                "Remove {removals} on {name}, then run `systemctl daemon-reload` and \
                 `systemctl restart {unit}`."
            ))
    };
    let deleted = host.units.values().flat_map(|fact| {
        let deleted = fact.deleted_drop_ins.observed().map_or(&[][..], Vec::as_slice);
        own(fact).into_iter().filter(|path| deleted.iter().any(|gone| gone == path))
    });
    let deleted = deleted.map(|path| {
        Problem::new(ProblemKind::DropIn, format!("systemd on {name} still applies {path}"))
            .detail("The drop-in was deleted, and systemd has not been reloaded since.")
            .hint(format!("Run `systemctl daemon-reload` on {name}."))
    });
    causes.into_iter().map(problem).chain(deleted).collect()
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
