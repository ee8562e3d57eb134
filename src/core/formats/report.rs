//! The read-only login, which lets a plan observe hosts without root (ADR 46).
//!
//! A refresh normally uploads a binary that root runs, and tells it which files to read and which
//! addresses to dial. No sudo rule makes that safe. So the read-only login runs one command that
//! takes no input, and the questions come from the last apply:
//!
//! 1. An apply with `read_only_user = "drift"` stores the calls of that resource's refresh in a
//!    [`Record`], and lets `drift` run [`command`] with sudo.
//! 2. That command makes the recorded calls, and prints them with their responses.
//! 3. A plan with `read_only = true` looks its calls up in that output. If one is missing, as on a
//!    new host, the resource is unknown.

use serde::{Deserialize, Serialize};

use crate::etcd::member::TIMER_HELPER;

pub const FORMAT: u32 = 1;
/// Starts the line that has the report. Login scripts may print others.
pub const PREFIX: &str = "ETCD-NODE-REPORT ";
/// Raise it when a refresh needs a fact that older helpers leave out of the same request. Each
/// resource with a record is then unknown, until an apply has updated the record and the helper.
pub const REVISION: u32 = 1;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub format: u32,
    pub revision: u32,
    /// The only user besides root who gets this resource's facts.
    pub user: String,
    /// The message `RecordedCalls`, in hex.
    pub calls: String,
}

impl Record {
    pub fn new(user: &str, calls: &[u8]) -> Self {
        Self {
            format: FORMAT,
            revision: REVISION,
            user: user.to_owned(),
            calls: hex::encode(calls),
        }
    }

    pub fn path(owner: &str) -> String {
        format!("/etc/etcd-node/report-{}.json", owner.replace('/', "-"))
    }
}

pub fn command() -> String {
    format!("{TIMER_HELPER} report")
}
