//! `etcd-node leave`: removes a resource from this host manually, when the provider no longer can.

use std::time::Duration;

use formats::{
    backup::{JOB_FORMAT, Job, job_file, source_owner},
    leave::{self, AsOf},
    timestamp::rfc3339,
};

use super::remove;
use crate::{
    clock,
    failure::Failed,
    files::{record, root::Root},
    pki::ca::Register,
    proto::{RemoveRequest, failure::Kind},
    state::{
        ledger::{ItemKind, Ledger, Owner, schedule_of},
        lock,
    },
};

/// The lock holder that other runs see.
const OPERATOR: &str = "etcd-node leave on this host";

/// Removes resources from this host, and moves their data aside. `words` has the owner name and the
/// ID of each, and may have the pair of [`leave::WORD`]. Returns a summary. Must be called from a
/// blocking thread.
///
/// `is_forgotten` means that the provider no longer manages them here. Their backup schedules then
/// leave too, a CA's list of consumers is outdated, and a resource may already have been removed.
pub(crate) fn leave(words: &[String], is_forgotten: bool) -> Result<String, String> {
    let as_of = std::env::var(leave::VARIABLE).ok();
    let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
    if let Some(time) = &as_of {
        words.extend([leave::WORD, time]);
    }
    leave_at(&Root::host(), &words, is_forgotten)
        .map_err(|failed| format!("{failed}. {}", failed.0.hint))
}

/// Checks and locks all resources before it removes the first.
fn leave_at(root: &Root, words: &[&str], is_forgotten: bool) -> Result<String, Failed> {
    let ledger = Ledger::load(root)?;
    let mut named = Vec::new();
    let mut summary = Vec::new();
    let mut guards = Vec::new();
    for &[owner, id] in words.as_chunks().0 {
        match ledger.owners.get(owner) {
            None if owner == leave::WORD => guards.push(parse_as_of(id)?),
            Some(known) if known.id == id => named.push(owner),
            None if is_forgotten => summary.push(format!("{owner} is not on this host\n")),
            _ => return Err(not_found(&ledger, owner, id)),
        }
    }
    // A backup schedule leaves with its cluster or CA, even if an earlier command has already
    // removed that one.
    let follows = |name| {
        is_forgotten
            && source(root, name).is_some_and(|(owner, id)| {
                named.contains(&&*owner) || words.as_chunks().0.contains(&[&*owner, &*id])
            })
    };
    // The ledger sorts schedules and clients before their clusters and CAs.
    let leaving =
        ledger.owners.iter().filter(|(name, _)| named.contains(&name.as_str()) || follows(name));
    let mut locked = Vec::new();
    for (owner, known) in leaving {
        if !is_forgotten {
            check_unused(root, owner, known)?;
        }
        locked.push((owner, &known.id, lock::take(root, owner, OPERATOR, Duration::ZERO)?));
    }
    // Check this while holding the locks, because an apply may have ended since the ledger was
    // read.
    if let Some(as_of) = guards.into_iter().min() {
        check_unchanged(&Ledger::load(root)?, &named, as_of)?;
    }
    let staying =
        ledger.owners.iter().filter(|(name, _)| locked.iter().all(|(owner, ..)| owner != name));
    let staying: Vec<_> =
        staying.map(|(name, one)| format!("{name} {} stays on this host\n", one.id)).collect();
    for (owner, id, _lock) in locked {
        summary.push(remove_one(root, owner, id)?);
    }
    summary.extend(staying);
    Ok(summary.concat())
}

fn parse_as_of(time: &str) -> Result<AsOf, Failed> {
    AsOf::parse(time).ok_or_else(|| {
        Failed::invalid(leave::WORD, format!("{time} is not a time in Unix milliseconds"))
            .hint("Nothing was removed. Paste the command as it was printed.")
    })
}

/// Refuses a command that was printed before the last apply of one of these resources.
fn check_unchanged(ledger: &Ledger, named: &[&str], as_of: AsOf) -> Result<(), Failed> {
    let mut owners = ledger.owners.iter().filter(|(name, _)| named.contains(&name.as_str()));
    let Some((name, owner)) = owners.find(|(_, owner)| !as_of.covers(owner.changed_ms)) else {
        return Ok(());
    };
    let message = format!(
        "this command is outdated: after it was printed, an apply used this host for {name}, at {}",
        rfc3339(owner.changed_ms)
    );
    Err(Failed::new(Kind::Conflict, name, message).hint(
        "Nothing was removed. If the host is in that resource's nodes, it needs no clean-up. \
         Otherwise use the command that a plan or `doctor` prints now, or see \"If old hosts \
         return\" in the guide \"After a recovery\".",
    ))
}

fn not_found(ledger: &Ledger, owner: &str, id: &str) -> Failed {
    let here: Vec<String> =
        ledger.owners.iter().map(|(name, owner)| format!("{name} {}", owner.id)).collect();
    Failed::invalid(
        owner,
        format!("{owner} {id} is not on this host, which has: {}", here.join(", ")),
    )
}

/// The cluster or CA that a schedule backs up, as its owner name and its ID.
fn source(root: &Root, owner: &str) -> Option<(String, String)> {
    let job: Job = record::read(&root.at(&job_file(&schedule_of(owner)?)), JOB_FORMAT).ok()??;
    Some((source_owner(&job.cluster, job.ca_directory.is_some()), job.cluster_id))
}

fn remove_one(root: &Root, owner: &str, id: &str) -> Result<String, Failed> {
    let request = RemoveRequest {
        owner: owner.to_owned(),
        id: id.to_owned(),
        delete_data: false,
        now_ms: clock::now_ms(),
    };
    let removed = remove(root, &request, OPERATOR)?;
    let kept = removed.kept.iter().map(|path| format!("kept {path}\n"));
    Ok(format!("removed {owner} from this host\n{}", kept.collect::<String>()))
}

/// Refuses to remove a CA that has consumers, because they would not trust a replacement.
fn check_unused(root: &Root, owner: &str, known: &Owner) -> Result<(), Failed> {
    let directories = known.items.iter().filter(|(_, item)| item.kind == ItemKind::Data);
    for (directory, _) in directories {
        let consumers = Register::load(&root.at(directory))?.consumers;
        if !consumers.is_empty() {
            let names: Vec<String> = consumers.into_keys().collect();
            return Err(Failed::new(
                Kind::Conflict,
                owner,
                format!("{owner} has issued certificates to {}", names.join(", ")),
            )
            .hint(
                "They cannot be renewed without this CA. If it now runs on other hosts, or if all \
                 of them use another CA, add --forgotten.",
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::{
        ensure::{
            ensure,
            tests::{directory, file, put},
        },
        proto::EnsureRequest,
        test_host::TestHost,
    };

    #[test]
    fn removes_the_resource_with_a_matching_id_and_keeps_its_data() {
        const OWNER: &str = "etcd_cluster/a";
        const DATA: &str = "/var/lib/etcd/etcd-a-1";
        let host = TestHost::new();
        let items = vec![directory(DATA, false, true), file("/etc/etcd/a.yaml", "text")];
        put(&host, OWNER, items).expect("created");
        host.write(&format!("{DATA}/member/wal/0"), "data");
        let id = Ledger::load(host.root()).expect("a ledger").owners[OWNER].id.clone();
        let refused = leave_at(host.root(), &[OWNER, "another"], true).expect_err("another id");
        assert!(refused.0.message.contains(&id), "{refused}");
        assert!(host.exists("/etc/etcd/a.yaml"));
        host.write(
            &format!("{DATA}/consumers.json"),
            "{\"format\": 1, \"written_by\": \"test\", \"consumers\": {\"k8s\": \"1\"}}",
        );
        let refused = leave_at(host.root(), &[OWNER, &id], false).expect_err("in use");
        assert!(refused.0.message.contains("k8s"), "{refused}");
        put(&host, "etcd_cluster/b", vec![file("/etc/etcd/b.yaml", "text")]).expect("created");
        let refused = leave_at(host.root(), &[OWNER, &id, "etcd_cluster/b", "wrong"], true);
        assert!(refused.expect_err("another ID").0.message.contains("b wrong is not on"));
        assert!(host.exists("/etc/etcd/a.yaml"), "nothing is removed unless all IDs match");
        let output =
            leave_at(host.root(), &["etcd_cluster/c", "1", OWNER, &id], true).expect("removed");
        assert!(host.exists("/etc/etcd/b.yaml") && output.ends_with("stays on this host\n"));
        assert!(!host.exists("/etc/etcd/a.yaml"));
        let kept = output.lines().find_map(|line| line.strip_prefix("kept "));
        assert_eq!(host.read(&format!("{}/member/wal/0", kept.expect("data"))), "data");
    }

    #[test]
    fn a_printed_command_is_refused_after_a_later_apply() {
        const CLUSTER: &str = "etcd_cluster/a";
        const CLIENT: &str = "etcd_client_certificate/a";
        let host = TestHost::new();
        let apply = |owner: &str, path: &str, now_ms| {
            let request = EnsureRequest {
                owner: owner.to_owned(),
                id: "1".to_owned(),
                items: vec![file(path, "text")],
                now_ms,
                ..EnsureRequest::default()
            };
            ensure(host.root(), &request, "test").expect("written");
        };
        let paste =
            |as_of| leave_at(host.root(), &[CLIENT, "1", CLUSTER, "1", "as-of", as_of], true);
        apply(CLIENT, "/etc/etcd/client.yaml", 1000);
        apply(CLUSTER, "/etc/etcd/a.yaml", 1000);
        // The host rejoins with the files that it had, and a later controller's clock is behind.
        apply(CLUSTER, "/etc/etcd/a.yaml", 3000);
        apply(CLUSTER, "/etc/etcd/a.yaml", 1500);
        let refused = paste("2000").expect_err("outdated");
        assert!(refused.0.message.contains("outdated"), "{refused}");
        assert!(paste("yesterday").is_err());
        assert!(host.exists("/etc/etcd/a.yaml") && host.exists("/etc/etcd/client.yaml"));
        assert!(!paste("3000").expect("removed").contains("as-of"));
        assert!(!host.exists("/etc/etcd/a.yaml"));
    }
}
