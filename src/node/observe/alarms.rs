//! Reads a member's status and the alarms of its cluster.

use etcd_client::{AlarmAction, AlarmMember, AlarmType, Client, Error, StatusResponse};
use formats::etcd::alarm::Alarm;

use crate::proto::{EtcdAlarm, EtcdFact};

/// With `is_lazy`, the alarms are requested only if the status does not rule them out.
pub(super) async fn status_and_alarms(
    mut client: Client,
    is_lazy: bool,
) -> (Result<StatusResponse, Error>, Result<Vec<EtcdAlarm>, Error>) {
    let alarms = Box::pin(request(client.clone()));
    if !is_lazy {
        return tokio::join!(client.status(), alarms);
    }
    match client.status().await {
        Ok(status) if may_have_alarms(&status) => (Ok(status), alarms.await),
        status => (status, Ok(Vec::new())),
    }
}

/// etcd 3.5 to 3.7 list a missing leader, and every alarm that the member has applied, as errors
/// (`maintenanceServer.Status`). Their text differs between versions, so it is not parsed.
fn may_have_alarms(status: &StatusResponse) -> bool {
    !status.errors().is_empty() || status.raft_applied_index() < status.raft_index()
}

async fn request(mut client: Client) -> Result<Vec<EtcdAlarm>, Error> {
    let response = client.alarm(AlarmAction::Get, AlarmType::None, None).await?;
    Ok(response.alarms().iter().filter_map(alarm).collect())
}

fn alarm(alarm: &AlarmMember) -> Option<EtcdAlarm> {
    let kind = match alarm.alarm() {
        AlarmType::Nospace => Alarm::NoSpace,
        AlarmType::Corrupt => Alarm::Corrupt,
        AlarmType::None => return None,
    };
    Some(EtcdAlarm { member_id: alarm.member_id(), kind: kind.to_string() })
}

/// Whether a member reports that any member has raised this alarm.
pub(crate) fn has_alarm(fact: &EtcdFact, alarm: &Alarm) -> bool {
    fact.alarms.iter().any(|raised| Alarm::parse(&raised.kind) == *alarm)
}
