//! The fields that a backup reads, with their numbers in Talos' `api/machine/machine.proto`.

use prost::Message;

/// Every unary response has one message for each node that was addressed.
#[derive(Message)]
pub(crate) struct Response {
    #[prost(bytes = "vec", repeated, tag = "1")]
    pub(crate) messages: Vec<Vec<u8>>,
}

#[derive(Message)]
pub(crate) struct MemberListRequest {
    #[prost(bool, tag = "1")]
    pub(crate) query_local: bool,
}

#[derive(Message)]
pub(crate) struct Members {
    #[prost(message, repeated, tag = "3")]
    pub(crate) members: Vec<Member>,
}

#[derive(Message)]
pub(crate) struct Member {
    #[prost(uint64, tag = "2")]
    pub(crate) id: u64,
    #[prost(string, repeated, tag = "4")]
    pub(crate) peer_urls: Vec<String>,
}

#[derive(Message)]
pub(crate) struct Alarms {
    #[prost(message, repeated, tag = "2")]
    pub(crate) alarms: Vec<Alarm>,
}

#[derive(Message)]
pub(crate) struct Alarm {
    #[prost(uint64, tag = "1")]
    pub(crate) member_id: u64,
    #[prost(int32, tag = "2")]
    pub(crate) kind: i32,
}

impl Alarm {
    pub(crate) const CORRUPT: i32 = 2;
}

#[derive(Message)]
pub(crate) struct Status {
    #[prost(message, required, tag = "2")]
    pub(crate) member: MemberStatus,
}

#[derive(Message)]
pub(crate) struct MemberStatus {
    #[prost(string, tag = "1")]
    pub(crate) version: String,
    #[prost(uint64, tag = "2")]
    pub(crate) size_bytes: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) leader: u64,
    #[prost(uint64, tag = "5")]
    pub(crate) raft_index: u64,
    #[prost(uint64, tag = "6")]
    pub(crate) raft_term: u64,
    #[prost(uint64, tag = "10")]
    pub(crate) member_id: u64,
}

/// `common.Data`, a part of a snapshot.
#[derive(Message)]
pub(crate) struct Chunk {
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) bytes: Vec<u8>,
}
