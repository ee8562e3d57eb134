//! Reads what a member reports to a peer that is about to join (`etcdhttp/peer.go`).

use serde::Deserialize;

use super::{
    transport::{get, get_with_headers},
    version::Version,
};
use crate::{
    files::root::Root,
    proto::{EtcdFact, EtcdMember, EtcdQuery},
};

#[derive(Deserialize)]
struct Member {
    id: u64,
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
}

pub(crate) async fn probe(
    root: &Root,
    query: &EtcdQuery,
    fact: &mut EtcdFact,
) -> Result<(), String> {
    let malformed = |error| format!("the response of {} cannot be parsed: {error}", query.endpoint);
    let version = get(root, query, "version").await.map_err(|failed| failed.0.message)?;
    fact.version = serde_json::from_str::<Version>(&version).map_err(malformed)?.etcdserver;
    let (headers, members) =
        get_with_headers(root, query, "members").await.map_err(|failed| failed.0.message)?;
    let cluster_id = headers
        .get("x-etcd-cluster-id")
        .and_then(|id| u64::from_str_radix(id.to_str().ok()?, 16).ok());
    fact.cluster_id = cluster_id.ok_or("the member did not report its cluster ID")?;
    let members: Vec<Member> = serde_json::from_str(&members).map_err(malformed)?;
    let own = members.iter().find(|member| member.peer_urls.contains(&query.endpoint));
    fact.member_id = own.ok_or("the member list does not contain this peer URL")?.id;
    let members = members.into_iter().map(|Member { id, peer_urls }| EtcdMember {
        id,
        peer_urls,
        ..EtcdMember::default()
    });
    fact.members = members.collect();
    fact.reachable = true;
    Ok(())
}
