//! `etcd-node leave`: removes a resource from this host manually, when the provider no longer can.

use std::time::Duration;

use super::remove;
use crate::{
    clock,
    failure::Failed,
    files::root::Root,
    pki::ca::Register,
    proto::{RemoveRequest, failure::Kind},
    state::{
        ledger::{ItemKind, Ledger, Owner},
        lock,
    },
};

/// The lock holder that other runs see.
const OPERATOR: &str = "etcd-node leave on this host";

/// Removes the resource `owner` with the ID `id` from this host, and moves its data aside. Returns
/// a summary. Must be called from a blocking thread.
///
/// Fails if there is no such resource, an apply holds its lock, or something cannot be removed.
pub(crate) fn leave(owner: &str, id: &str) -> Result<String, String> {
    leave_at(&Root::host(), owner, id).map_err(|failed| format!("{failed}. {}", failed.0.hint))
}

fn leave_at(root: &Root, owner: &str, id: &str) -> Result<String, Failed> {
    let ledger = Ledger::load(root)?;
    let known = ledger.owners.get(owner);
    if known.is_none_or(|known| known.id != id) {
        let here: Vec<String> =
            ledger.owners.iter().map(|(name, owner)| format!("{name} {}", owner.id)).collect();
        return Err(Failed::invalid(
            owner,
            format!("{owner} {id} is not on this host, which has: {}", here.join(", ")),
        ));
    }
    if let Some(known) = known {
        check_unused(root, owner, known)?;
    }
    let _lock = lock::take(root, owner, OPERATOR, Duration::ZERO)?;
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
            .hint(format!(
                "They cannot be renewed without this CA. If it now runs on other hosts, or if all \
                 of them use another CA, delete {directory}/consumers.json first."
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{
        ensure::tests::{directory, file, put},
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
        let refused = leave_at(host.root(), OWNER, "another").expect_err("another id");
        assert!(refused.0.message.contains(&id), "{refused}");
        assert!(host.exists("/etc/etcd/a.yaml"));
        host.write(
            &format!("{DATA}/consumers.json"),
            "{\"format\": 1, \"written_by\": \"test\", \"consumers\": {\"k8s\": \"1\"}}",
        );
        let refused = leave_at(host.root(), OWNER, &id).expect_err("in use");
        assert!(refused.0.message.contains("k8s"), "{refused}");
        fs::remove_file(host.root().at(&format!("{DATA}/consumers.json"))).expect("removed");
        let output = leave_at(host.root(), OWNER, &id).expect("removed");
        assert!(!host.exists("/etc/etcd/a.yaml"));
        let kept = output.lines().find_map(|line| line.strip_prefix("kept "));
        assert_eq!(host.read(&format!("{}/member/wal/0", kept.expect("data"))), "data");
    }
}
