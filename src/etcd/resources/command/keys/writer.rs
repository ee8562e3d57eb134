//! Reads and writes the keys of a running cluster, through the helper on a member's host.

use std::sync::Arc;

use host::{
    proto::{KeyBatch, KeyEntry, KeysRequest},
    rpc,
};
use planner::{
    key::Stored,
    lifecycle::on_hosts::OnHostsExt as _,
    observation::observed::Observed,
    undo::{Current, Destination, Difference, Entry, calls},
    units::count,
};
use runtime::{hosts::Hosts, progress::Progress, session::Session};

use crate::{
    command::{
        Failure,
        arguments::LoginArguments,
        cluster::Cluster,
        login::{for_command, logins_for},
    },
    etcd_cluster::member_query,
    etcd_status::{Depth, Scope, Survey},
    remote::session::{Locked, lock},
};

/// Why a response is refused whose entries do not match those of its request.
const INCOMPLETE: &str = "the helper's response is incomplete";

pub(super) struct Writer<'a> {
    cluster: &'a Cluster,
    hosts: Hosts<Box<Session>>,
}

/// How far the writes have come.
#[derive(Default)]
pub(super) struct Written<'a> {
    pub(super) count: usize,
    /// The keys that a client has changed since they were read.
    pub(super) overtaken: Vec<&'a [u8]>,
    /// Whether a call has failed that may have written some of its keys.
    pub(super) is_uncertain: bool,
}

impl<'a> Writer<'a> {
    /// Connects to nothing yet.
    pub(super) fn new(cluster: &'a Cluster, login: &LoginArguments) -> Result<Self, Failure> {
        let nodes = &cluster.resource.nodes;
        let host = nodes.values().next().map_or("", |node| &node.host);
        let logins = logins_for(login, &cluster.scope, host)?;
        let nodes = nodes
            .iter()
            .map(|(key, node)| (key.clone(), for_command(node, login.user.as_ref(), &logins)));
        let nodes = nodes.collect();
        let session = Session::of_command("undo", logins, cluster.access.pool.clone());
        let hosts = Hosts::known(&Arc::new(Box::new(session)), &nodes);
        let mut hosts = hosts.map_err(|diagnostics| {
            diagnostics.0.iter().map(model::Diagnostic::detail).collect::<Vec<_>>().join(" ")
        })?;
        hosts.set_patience(cluster.access.patience, |_| true);
        if hosts.keys().any(|key| hosts.target(key).profile.is_read_only) {
            return Err("the read-only login cannot read or write keys. Use the full login".into());
        }
        Ok(Self { cluster, hosts })
    }

    async fn observe(&self) -> Result<(Destination, Observed), Failure> {
        let Cluster { resource, desired, access, .. } = self.cluster;
        let scope = Scope { resources: vec![resource.clone()], ..Scope::default() };
        let survey = Box::pin(Survey::run(access, &scope, Depth::Status)).await;
        let (_, observed) = &survey.resources()[0];
        Ok((Destination::of(desired, resource.generation, observed)?, observed.clone()))
    }

    pub(super) async fn destination(&self) -> Result<Destination, Failure> {
        Ok(self.observe().await?.0)
    }

    fn request<T>(
        &self,
        destination: &Destination,
        call: &[&[T]],
        entry: impl Fn(&T) -> KeyEntry,
    ) -> KeysRequest {
        let batch = |items: &&[T]| KeyBatch { entries: items.iter().map(&entry).collect() };
        KeysRequest {
            owner: self.cluster.desired.owner(),
            etcd: Some(member_query(&self.cluster.desired, &destination.node)),
            cluster_id: destination.cluster_id,
            quota_bytes: destination.quota_bytes,
            batches: call.iter().map(batch).collect(),
        }
    }

    /// The present state of each key, in order.
    pub(super) async fn read(
        &self,
        destination: &Destination,
        keys: &[(Vec<u8>, Stored)],
    ) -> Result<Vec<Current>, Failure> {
        let progress = Progress::count("comparing the keys");
        let mut found = Vec::new();
        // The earlier values predict the size of etcd's responses.
        for call in calls(keys, destination.limits, |(key, past)| (key, &past.value)) {
            let entry =
                |(key, _): &(Vec<u8>, _)| KeyEntry { key: key.clone(), ..KeyEntry::default() };
            let request = self.request(destination, &call, entry);
            let response = self.hosts.call(&destination.node, "ReadKeys", rpc!(read_keys, request));
            let facts = response.await.map_err(|error| error.line())?.keys;
            found.extend(facts.into_iter().map(|fact| Current {
                mod_revision: fact.mod_revision,
                has_lease: fact.has_lease,
                value_sha256: fact.value_sha256,
            }));
            progress.at(found.len() as u64, Some(keys.len() as u64));
        }
        if found.len() == keys.len() { Ok(found) } else { Err(INCOMPLETE.into()) }
    }

    /// Puts the keys under the cluster's lock. `shown` is where the difference was read, and
    /// `subject` describes them for the audit log.
    pub(super) async fn write<'d>(
        &self,
        shown: &Destination,
        difference: &'d Difference,
        subject: &str,
        written: &mut Written<'d>,
    ) -> Result<(), Failure> {
        let (_, observed) = self.observe().await?;
        let locked = lock(&self.hosts, &self.cluster.desired.owner(), &observed.hosts).await;
        let locked = locked.map_err(|error| error.line())?;
        // The first renewal of the lock adds this to the audit log, before any key is written.
        locked.log(format!("started: undo of {} {subject}", count(difference.puts().len(), "key")));
        let result = Box::pin(self.write_locked(&locked, shown, difference, written)).await;
        if written.count > 0 {
            locked.log(format!("done: undo of {} {subject}", count(written.count, "key")));
            // This adds the line to the audit log. The keys are written either way.
            let _ = locked.keep().await;
        }
        locked.release().await;
        result
    }

    async fn write_locked<'d>(
        &self,
        locked: &Locked<'_, Box<Session>>,
        shown: &Destination,
        difference: &'d Difference,
        written: &mut Written<'d>,
    ) -> Result<(), Failure> {
        // The question may have waited for hours, and the lock for an apply.
        let destination = self.destination().await?;
        if destination.cluster_id != shown.cluster_id {
            return Err("the cluster was restored since the keys were compared".into());
        }
        destination.check_quota(difference)?;
        let puts = difference.puts();
        let progress = Progress::count("writing the keys");
        for call in calls(&puts, destination.limits, |entry| (&entry.key, &entry.value)) {
            locked.keep().await.map_err(|error| error.line())?;
            let request = self.request(&destination, &call, |entry: &&Entry| KeyEntry {
                key: entry.key.clone(),
                value: entry.value.clone(),
                mod_revision: entry.mod_revision,
            });
            written.is_uncertain = true;
            let response = self.hosts.call(&destination.node, "PutKeys", rpc!(put_keys, request));
            let was_put = response.await.map_err(|error| error.line())?.was_put;
            let entries = call.concat();
            if entries.len() != was_put.len() {
                return Err(INCOMPLETE.into());
            }
            written.is_uncertain = false;
            for (entry, was_put) in entries.into_iter().zip(was_put) {
                if was_put {
                    written.count += 1;
                } else {
                    written.overtaken.push(&entry.key);
                }
            }
            progress.at((written.count + written.overtaken.len()) as u64, Some(puts.len() as u64));
        }
        Ok(())
    }
}
