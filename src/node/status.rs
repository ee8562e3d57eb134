//! `etcd-node status`: lists the managed resources on this host.

use std::fmt::Write;

use formats::timestamp::rfc3339;

use crate::{
    ensure,
    failure::Failed,
    files::{record, root::Root, tree::Tree},
    pki::x509,
    state::{
        journal,
        ledger::{ItemKind, Ledger, has_extension},
        lock, uninstall,
    },
    system::unit,
};

/// Describes everything that is managed here, without secrets. Must be called from a blocking
/// thread.
pub(crate) fn status() -> Result<String, String> {
    text(&Root::host()).map_err(|failed| format!("{failed}. {}", failed.0.hint))
}

fn text(root: &Root) -> Result<String, Failed> {
    let ledger = Ledger::load(root)?;
    let mut out = format!("etcd-node {}\n", record::VERSION);
    if let Some(version) = ensure::timer_helper_version(root) {
        line(&mut out, &format!("timers use etcd-node {version}"));
    }
    if ledger.owners.is_empty() && !uninstall::has_builds(root) {
        line(&mut out, "no managed resources on this host");
    }
    for (name, owner) in &ledger.owners {
        let ports: Vec<String> = owner.ports.iter().map(u16::to_string).collect();
        let ports =
            if ports.is_empty() { String::new() } else { format!(", ports {}", ports.join(" ")) };
        line(&mut out, &format!("\n{name} (id {}{ports})", owner.id));
        let units: Vec<String> = ledger.units(name).map(str::to_owned).collect();
        for fact in unit::facts(&units)? {
            let next = match fact.next_elapse_ms {
                0 => String::new(),
                at => format!(", next run {}", rfc3339(at)),
            };
            line(
                &mut out,
                &format!("  {} {} ({}){next}", fact.name, fact.active_state, fact.unit_file_state),
            );
        }
        for (path, item) in &owner.items {
            let file = x509::fact(root, path, "");
            if item.kind == ItemKind::File && has_extension(path, "crt") && file.not_after_ms != 0 {
                line(&mut out, &format!("  {path} valid until {}", rfc3339(file.not_after_ms)));
            } else if item.kind == ItemKind::Data
                && Tree::open(&root.at(path)).is_ok_and(|data| data.holds_data())
            {
                line(&mut out, &format!("  {path} contains data"));
            }
        }
    }
    for entry in journal::all(root)? {
        let since = rfc3339(entry.started_ms);
        let owner = &entry.owner;
        let by = &entry.by;
        line(
            &mut out,
            &if entry.phase == "made" {
                format!("\nnew: {owner}, created at {since} by {by}; the next plan acknowledges it")
            } else {
                format!(
                    "\nunfinished: {owner} since {since}, phase {}, started by {by}",
                    entry.phase
                )
            },
        );
    }
    for (name, holder) in lock::all(root) {
        line(&mut out, &format!("locked: {name} by {holder}"));
    }
    Ok(out)
}

fn line(out: &mut String, text: &str) {
    writeln!(out, "{text}").expect("writing to a String cannot fail");
}
