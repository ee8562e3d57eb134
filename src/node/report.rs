//! `etcd-node report`, the command of the read-only login (see [`formats::report`]).
//!
//! It is a privilege boundary: it reads no argument and no input, writes no file and takes no lock.

use std::time::Duration;

use formats::report::{FORMAT, PREFIX, Record};
use futures::future::{OptionFuture, join, join_all};
use prost::Message as _;

use crate::{
    clock,
    etcd::rbac,
    failure::Failed,
    files::{bounded, root::Root},
    observe,
    proto::{Failure, RecordedCalls, Report, ReportEntry, failure::Kind},
    state::ledger::Ledger,
};

/// The time limit of one call, which is long enough to probe a hung member. One resource's hung
/// file system must not make the host look dead.
const TIMEOUT: Duration = Duration::from_secs(26);

pub(crate) async fn run() -> Result<String, Failed> {
    // sudo sets this variable, and its caller cannot override it. Without sudo, the caller has
    // gained no privileges.
    let caller = std::env::var("SUDO_USER").ok();
    let root = Root::host();
    let ledger = Ledger::current(&root)?;
    let mut report = Report::default();
    let mut entries = Vec::new();
    for owner in ledger.owners.keys() {
        match recorded(&root, &ledger, owner, caller.as_deref()) {
            Some((revision, calls)) => entries.push(entry(&root, revision, calls)),
            None => report.unreported.push(owner.clone()),
        }
    }
    report.entries = join_all(entries).await;
    // The provider compares clocks as of the report's arrival.
    for host in report.entries.iter_mut().filter_map(|entry| entry.facts.as_mut()?.host.as_mut()) {
        host.now_ms = clock::now_ms();
    }
    Ok(format!("{PREFIX}{}\n", hex::encode(report.encode_to_vec())))
}

/// A record counts only if it matches its hash in the ledger, regardless of its owner and mode.
fn recorded(
    root: &Root,
    ledger: &Ledger,
    owner: &str,
    caller: Option<&str>,
) -> Option<(u32, RecordedCalls)> {
    let path = Record::path(owner);
    let (_, expected, pending) = ledger.find(&path, &[])?;
    let content = bounded::read(&root.at(&path)).ok()?.bytes;
    let found = ledger.fingerprint(&path, &content);
    if found != expected && pending != Some(&found) {
        return None;
    }
    let record: Record = serde_json::from_slice(&content).ok()?;
    let calls = RecordedCalls::decode(&*hex::decode(record.calls).ok()?).ok()?;
    let is_permitted = caller.is_none_or(|user| user == record.user);
    (record.format == FORMAT && is_permitted).then_some((record.revision, calls))
}

async fn entry(root: &Root, revision: u32, calls: RecordedCalls) -> ReportEntry {
    let facts = calls
        .observe
        .clone()
        .map(|request| with_timeout(Box::pin(observe::observe(root, request))));
    let rules =
        calls.read_rbac.as_ref().map(|request| with_timeout(Box::pin(rbac::read(root, request))));
    let (facts, rules) = join(OptionFuture::from(facts), OptionFuture::from(rules)).await;
    let (mut facts, facts_failure) = split(facts);
    let (rbac, rbac_failure) = split(rules);
    // Omit the configurations of a CA's clusters, which belong to other Terraform states.
    for ca in facts.iter_mut().flat_map(|facts| &mut facts.cas) {
        ca.consumers.iter_mut().for_each(|consumer| consumer.record.clear());
    }
    ReportEntry { revision, calls: Some(calls), facts, facts_failure, rbac, rbac_failure }
}

async fn with_timeout<T>(call: impl Future<Output = Result<T, Failed>>) -> Result<T, Failed> {
    tokio::time::timeout(TIMEOUT, call).await.unwrap_or_else(|_| {
        Err(Failed::new(Kind::Deadline, "", format!("it took more than {} s", TIMEOUT.as_secs())))
    })
}

fn split<T>(result: Option<Result<T, Failed>>) -> (Option<T>, Option<Failure>) {
    match result.transpose() {
        Ok(response) => (response, None),
        Err(failed) => (None, Some(*failed.0)),
    }
}
