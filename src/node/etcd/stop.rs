//! The `ExecStop` command of a member: transfers leadership, and limits the shutdown (ADR 38).

use std::time::Duration;

use futures::future::select_ok;
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    local,
    membership::{connect, move_leader},
};
use crate::{
    files::root::Root,
    proto::{EtcdQuery, MemberRequest},
    system::unit::end_member,
};

/// The time limit of the leadership transfer, during which the member keeps serving.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);

/// Stops the member with this configuration file. If that is not known to be safe, this command
/// leaves the member running, and systemd stops it afterwards.
pub(crate) async fn run(configuration: &str) -> Result<String, String> {
    // systemd also runs this command after the member has exited by itself.
    let Some(pid) = std::env::var("MAINPID").ok().and_then(|pid| pid.parse().ok()) else {
        return Ok(String::new());
    };
    if timeout(HANDOVER_TIMEOUT, hand_over(&Root::host(), configuration)).await == Ok(Some(())) {
        spawn_blocking(move || end_member(pid)).await.map_err(|error| error.to_string())?;
    }
    Ok(String::new())
}

/// `Some` if the member has a leader, and no other voter depends on its leadership.
async fn hand_over(root: &Root, configuration: &str) -> Option<()> {
    let own = local::query(&local::read(root, configuration).ok()?);
    let (mut client, _) = connect(root, Some(&own)).await.ok()?;
    let status = client.status().await.ok().filter(|status| {
        status.leader() != 0 && formats::etcd::member::is_crash_safe(status.version())
    })?;
    let leader = status.leader();
    let index = status.raft_index();
    if status.header()?.member_id() != leader {
        return Some(());
    }
    let list = client.member_list().await.ok()?;
    let voters =
        list.members().iter().filter(|member| member.id() != leader && !member.is_learner());
    let candidates = voters.map(|member| {
        let query = EtcdQuery {
            endpoint: member.client_urls().first().cloned().unwrap_or_default(),
            ..own.clone()
        };
        Box::pin(async move {
            let status =
                connect(root, Some(&query)).await.map_err(drop)?.0.status().await.map_err(drop)?;
            (status.leader() == leader && status.raft_index() >= index)
                .then_some(member.id())
                .ok_or(())
        })
    });
    let candidates: Vec<_> = candidates.collect();
    if candidates.is_empty() {
        return Some(());
    }
    let request = MemberRequest {
        member_id: select_ok(candidates).await.ok()?.0,
        etcd: Some(own.clone()),
        ..MemberRequest::default()
    };
    move_leader(root, &request).await.ok().map(drop)
}
