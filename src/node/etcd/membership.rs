//! Membership changes, sent to the member that the request names. Members are matched by ID or
//! exact peer URLs, never by name.

use std::fs::TryLockError;

use etcd_client::{Member, MemberAddOptions};
use formats::etcd::member::DATABASE;
use tokio::time::timeout;

use crate::{
    client::{self, etcd_failed},
    failure::Failed,
    files::atomic,
    files::{bounded, root::Root},
    observe::etcd_member,
    proto::{
        AddLearnerRequest, AddLearnerResponse, EtcdQuery, MemberRequest, Outcome,
        SetDataAsideRequest, failure::Kind,
    },
    remove,
    state::ledger::{ItemKind, Ledger, Ownership},
    state::lock,
    system::{latency::SLOW_TIMEOUT, unit},
};

/// Returns a client, and a function that converts its errors.
pub(crate) async fn connect<'a>(
    root: &Root,
    query: Option<&'a EtcdQuery>,
) -> Result<(etcd_client::Client, impl Fn(etcd_client::Error) -> Failed + use<'a>), Failed> {
    let query = query
        .ok_or_else(|| Failed::invalid("etcd", "the request does not specify an etcd endpoint"))?;
    let client = client::connect(root, query).await?;
    Ok((client, |error: etcd_client::Error| etcd_failed(query, &error)))
}

/// Adds a learner. If a member with the same peer URLs exists, returns that member.
pub(crate) async fn add_learner(
    root: &Root,
    request: &AddLearnerRequest,
) -> Result<AddLearnerResponse, Failed> {
    if request.peer_urls.is_empty() {
        return Err(Failed::invalid("peer_urls", "the request has no peer URLs for the learner"));
    }
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    let list = client.member_list().await.map_err(&failed)?;
    let existing =
        list.members().iter().find(|member| same_urls(member.peer_urls(), &request.peer_urls));
    if let Some(member) = existing {
        let members = list.members().iter().map(etcd_member).collect();
        return Ok(AddLearnerResponse { member_id: member.id(), members });
    }
    let options = MemberAddOptions::new().with_is_learner();
    let added =
        client.member_add(request.peer_urls.clone(), Some(options)).await.map_err(&failed)?;
    let member_id = added.member().map(Member::id).ok_or_else(|| {
        Failed::new(Kind::Etcd, "member add", "etcd added the member but did not return its ID")
    })?;
    Ok(AddLearnerResponse {
        member_id,
        members: added.member_list().iter().map(etcd_member).collect(),
    })
}

/// Whether two lists contain the same URLs, in any order.
fn same_urls(left: &[String], right: &[String]) -> bool {
    let sorted = |list: &[String]| {
        let mut list = list.to_vec();
        list.sort();
        list.dedup();
        list
    };
    sorted(left) == sorted(right)
}

/// Promotes a learner. Does nothing if it is already a voter.
pub(crate) async fn promote(root: &Root, request: &MemberRequest) -> Result<Outcome, Failed> {
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    let list = client.member_list().await.map_err(&failed)?;
    let is_voter = list
        .members()
        .iter()
        .any(|member| member.id() == request.member_id && !member.is_learner());
    if is_voter {
        return Ok(Outcome::NotNeeded);
    }
    // A follower forwards a promotion without the identity of the client's certificate, so it times
    // out if authentication is enabled. The leader may be a departing member, or have changed since
    // the provider observed it.
    let local = request.etcd.clone().unwrap_or_default();
    let connection = Box::pin(connect_to_other_leader(root, &local, &mut client, list.members()));
    let leader = timeout(SLOW_TIMEOUT, connection).await.ok().flatten();
    let (mut client, query) = leader.unwrap_or((client, local));
    client.member_promote(request.member_id).await.map_err(|error| etcd_failed(&query, &error))?;
    Ok(Outcome::Updated)
}

/// Connects to the leader with the credentials of `local`. `None` if the member behind `client` is
/// the leader, or the leader does not respond at its first client URL.
async fn connect_to_other_leader(
    root: &Root,
    local: &EtcdQuery,
    client: &mut etcd_client::Client,
    members: &[Member],
) -> Option<(etcd_client::Client, EtcdQuery)> {
    let status = client.status().await.ok()?;
    if status.header()?.member_id() == status.leader() {
        return None;
    }
    let leader = members.iter().find(|member| member.id() == status.leader())?;
    let query = EtcdQuery {
        endpoint: leader.client_urls().first()?.clone(),
        configuration_path: String::new(),
        former_endpoint: String::new(),
        ..local.clone()
    };
    let mut client = client::connect(root, &query).await.ok()?;
    let status = client.status().await.ok()?;
    (status.header()?.member_id() == leader.id()).then_some((client, query))
}

/// Removes a member. Does nothing if it is already removed.
pub(crate) async fn remove_member(root: &Root, request: &MemberRequest) -> Result<Outcome, Failed> {
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    match client.member_remove(request.member_id).await.map_err(&failed) {
        Ok(_) => Ok(Outcome::Updated),
        // Rely on etcd's response, because the local member list may be stale.
        Err(failed) if failed.0.message.contains("member not found") => Ok(Outcome::NotNeeded),
        Err(failed) => Err(failed),
    }
}

/// Transfers leadership to a member. Must be sent to the leader.
pub(crate) async fn move_leader(root: &Root, request: &MemberRequest) -> Result<Outcome, Failed> {
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    if client.status().await.map_err(&failed)?.leader() == request.member_id {
        return Ok(Outcome::NotNeeded);
    }
    client.move_leader(request.member_id).await.map_err(&failed)?;
    Ok(Outcome::Updated)
}

/// Replaces a voter's peer URLs. Learners are rejected, because etcd before 3.5.31 and 3.6.12 drops
/// their learner flag on update.
pub(crate) async fn update_member(root: &Root, request: &MemberRequest) -> Result<Outcome, Failed> {
    let (mut client, failed) = connect(root, request.etcd.as_ref()).await?;
    let list = client.member_list().await.map_err(&failed)?;
    let mut members = list.members().iter();
    let member = members.find(|member| member.id() == request.member_id && !member.is_learner());
    let Some(member) = member else {
        let id = format!("{:x}", request.member_id);
        let message = format!("no voting member has the ID {id}");
        return Err(Failed::new(Kind::NotFound, id, message));
    };
    if same_urls(member.peer_urls(), &request.peer_urls) {
        return Ok(Outcome::NotNeeded);
    }
    client.member_update(request.member_id, request.peer_urls.clone()).await.map_err(&failed)?;
    Ok(Outcome::Updated)
}

/// Moves one of the owner's data directories aside. Its unit must be stopped. Returns the new path,
/// or an empty string if there was nothing to move.
pub(crate) fn set_data_aside(
    root: &Root,
    request: &SetDataAsideRequest,
    operator: &str,
) -> Result<String, Failed> {
    let SetDataAsideRequest { owner, path, unit, now_ms, is_unmanaged, destination } = request;
    if !destination.is_empty() {
        return rename_data(root, request, operator).map(|()| destination.clone());
    }
    let is_created = if *is_unmanaged {
        check_unused(root, owner, path)?;
        true
    } else {
        check_stopped_data(root, owner, path, unit)?
    };
    let moved_to = remove::set_aside(root, path, is_created, *now_ms)?;
    if let Some(copy) = &moved_to {
        crate::state::set_aside::record(root, owner, copy, operator)?;
    }
    Ok(moved_to.unwrap_or_default())
}

/// Renames a stopped member's directory. The ledger lists both paths meanwhile, so the data has an
/// owner after any interruption.
fn rename_data(root: &Root, request: &SetDataAsideRequest, operator: &str) -> Result<(), Failed> {
    let SetDataAsideRequest { owner, path, unit, destination, .. } = request;
    let (from, to) = (root.checked_path(path)?, root.checked_path(destination)?);
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    match ledger.ownership(destination, owner) {
        Ownership::Other(other) => return Err(Failed::conflict(destination, other)),
        Ownership::Shared => return Err(Failed::conflict(destination, "several owners")),
        // An earlier attempt has renamed it.
        Ownership::Own if !from.exists() && to.exists() => {}
        Ownership::Own | Ownership::Unknown => {
            check_stopped_data(root, owner, path, unit)?;
            if let Some(items) = ledger.owners.get_mut(owner).map(|entry| &mut entry.items) {
                items.insert(destination.clone(), items[path].clone());
            }
            ledger.save(root)?;
            // This fails if the destination has any content.
            atomic::rename(&from, &to).map_err(|error| Failed::io("renaming", &from, &error))?;
        }
    }
    if let Some(entry) = ledger.owners.get_mut(owner) {
        entry.items.remove(path);
    }
    ledger.save(root)
}

/// Refuses a directory that the ledger lists, or whose database an etcd has open.
fn check_unused(root: &Root, owner: &str, path: &str) -> Result<(), Failed> {
    if Ledger::load(root)?.ownership(path, owner) != Ownership::Unknown {
        return Err(Failed::invalid(path, format!("{path} is managed")));
    }
    let database = bounded::open(&root.checked_path(path)?.join(DATABASE));
    if database.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock))) {
        let message = format!("an etcd is running on {path}");
        return Err(Failed::new(Kind::Conflict, path, message).hint("Stop it, and apply again."));
    }
    Ok(())
}

/// Checks that a data directory is the owner's, and that its member is stopped. Returns whether
/// the helper has created it.
pub(super) fn check_stopped_data(
    root: &Root,
    owner: &str,
    path: &str,
    unit: &str,
) -> Result<bool, Failed> {
    let ledger = Ledger::load(root)?;
    let item = ledger.owners.get(owner).and_then(|entry| entry.items.get(path));
    let Some(item) = item.filter(|item| item.kind == ItemKind::Data) else {
        return Err(Failed::new(
            Kind::Unmanaged,
            path,
            format!("{path} is not a managed data directory of {owner}"),
        ));
    };
    unit::check_owner(&ledger, owner, unit)?;
    let fact = unit::facts(&[unit.to_owned()])?.remove(0);
    if unit::needs_stop(&fact) {
        return Err(Failed::invalid(
            unit,
            format!("{unit} must be stopped, but is {}", fact.active_state),
        ));
    }
    Ok(item.is_created)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_urls_match_exactly_in_any_order() {
        let urls = |list: &[&str]| list.iter().map(|url| (*url).to_owned()).collect::<Vec<_>>();
        let both = urls(&["https://10.0.0.1:2380", "https://[fd00::1]:2380"]);
        assert!(same_urls(&both, &urls(&["https://[fd00::1]:2380", "https://10.0.0.1:2380"])));
        assert!(!same_urls(&both, &urls(&["https://10.0.0.1:2380"])));
        assert!(!same_urls(&urls(&["https://10.0.0.1:2380"]), &urls(&["https://10.0.0.10:2380"])));
    }
}
