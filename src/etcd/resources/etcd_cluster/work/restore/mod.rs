//! Restores the members' data (ADR 51).
//!
//! A backup, a surviving disk and a surviving member take the same path:
//!
//! 1. Stage the database, and apply the deltas: [`source`].
//! 2. Verify it, merge the access, and drop expired leases: [`ClusterWork::prepare_databases`].
//! 3. Write the membership, and bump the revision: [`ClusterWork::build_data`]. A failure up to
//!    here leaves the old data in place.
//! 4. Stop the members, and swap the data: [`ClusterWork::replace_data`]. A failure leaves a mark,
//!    from which the next apply resumes.
//! 5. Start them, and compare their hashes: [`start`].
//! 6. Back up: [`backup`]. A failure is only a warning.
//!
//! A source decides only the first stage.

mod backup;
mod disk;
mod member;
mod replay;
mod rules;
mod snapshot;
mod source;
mod start;

use std::collections::BTreeSet;

pub(super) use backup::back_up;
use futures::future::{join_all, try_join_all};
use host::{
    proto::{
        BuildDataRequest, ControlUnitRequest, InstallDataRequest, PrepareDatabaseRequest,
        PrepareDatabaseResponse, Staging, control_unit_request::Verb,
    },
    rpc,
};
use model::Diagnostic;
use planner::{
    etcd_cluster::{
        apply::{NodeRestore, Previous},
        names,
        render::{InitialState, Note, Restoration, Shutdown},
        spec::Restored,
        {self as cluster},
    },
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::remote::requests::control_unit;

/// What the steps of a restore pass to each other.
#[derive(Default)]
pub(super) struct Progress {
    /// The data that was verified before the old directories were moved aside.
    prepared: Option<Prepared>,
    /// The members that have their new data, and have not been compared yet.
    unverified: BTreeSet<NodeKey>,
}

/// A verified database, which is the same on all of these nodes.
struct Prepared {
    nodes: Vec<NodeKey>,
    /// The name of its source.
    name: String,
    max_lease_ttl_s: Option<i64>,
    /// The highest revision that is known beside the source.
    reached_revision: i64,
    database: PrepareDatabaseResponse,
}

impl ClusterWork<'_> {
    /// Restores the data of `nodes`. No member is stopped before every host has built its new data.
    pub(super) async fn restore(
        &self,
        nodes: &[NodeKey],
        is_in_place: bool,
    ) -> Result<Ensure, HostError> {
        let earlier = self.restore.lock().prepared.take();
        let prepared = match earlier.filter(|prepared| prepared.nodes == nodes) {
            Some(prepared) => prepared,
            None => Box::pin(self.prepare_databases(nodes)).await?,
        };
        let mark = self.build_data(&prepared).await?;
        if is_in_place {
            tracing::info!("stopping all members to replace their data");
            try_join_all(nodes.iter().map(|key| self.record_restore(key, &mark, false))).await?;
            let shutdown = cluster::render::shutdown(self.desired, &self.last_observed.lock());
            for (action, nodes) in shutdown {
                let verb = match action {
                    Shutdown::Disable => Verb::Disable,
                    Shutdown::Stop => Verb::Stop,
                };
                self.control_all(&nodes, verb).await?;
            }
        }
        let replace = async |key| {
            let moved_to = self.replace_data(key, is_in_place, &mark).await?;
            if is_in_place {
                self.record_restore(key, &mark, true).await?;
            }
            self.ensure(key, cluster::render::kept_rules(self.desired, key, None)).await?;
            Ok::<_, HostError>(moved_to)
        };
        let moved_to = try_join_all(nodes.iter().map(replace).collect::<Vec<_>>()).await?;
        self.restore.lock().unverified = nodes.iter().cloned().collect();
        let previous = is_in_place.then(|| moved_to.concat());
        self.report(&mark, Some(&prepared), previous.as_deref());
        Ok(Ensure::Updated)
    }

    /// Brings the source to `nodes`, and verifies it there.
    async fn prepare_databases(&self, nodes: &[NodeKey]) -> Result<Prepared, HostError> {
        let source = Box::pin(self.open_source()).await?;
        let max_lease_ttl_s = cluster::render::max_lease_ttl_s(
            self.desired,
            &self.last_observed.lock(),
            source.point_ms(),
        );
        let rules = &Box::pin(self.keep_rules(nodes, &source)).await?;
        let source = &source;
        let prepare = |key| async move {
            Box::pin(self.stage(key, source)).await?;
            let request = PrepareDatabaseRequest {
                staging: Some(self.staging(key)),
                rules: rules.clone(),
                max_lease_ttl_s,
            };
            self.hosts.call(key, "PrepareDatabase", rpc!(prepare_database, request)).await
        };
        let databases = try_join_all(nodes.iter().map(prepare)).await;
        let database = match databases.and_then(|databases| self.check_databases(source, databases))
        {
            Ok(database) => database,
            Err(error) => return Err(self.discard_staged(nodes, error).await),
        };
        tracing::info!("verified {} on every host", source.name());
        Ok(Prepared {
            nodes: nodes.to_vec(),
            name: source.name().to_owned(),
            max_lease_ttl_s,
            reached_revision: source.reached_revision(),
            database,
        })
    }

    /// Builds each member's data beside its old data. Returns the mark of this restore.
    async fn build_data(&self, prepared: &Prepared) -> Result<Restored, HostError> {
        let view = &self.job.view;
        let revisions = [view.known.highest_revision(), view.observed.highest_revision()];
        let staged = prepared.database.revision;
        let bump = cluster::render::revision_bump(
            self.desired,
            &self.last_observed.lock(),
            revisions.into_iter().fold(prepared.reached_revision, i64::max),
            staged,
        );
        let mark = &Restored {
            revision: Some(staged.saturating_add(bump)),
            max_lease_ttl_s: prepared.max_lease_ttl_s,
            ..Restored::begin(self.desired.restore.as_ref(), prepared.name.clone(), bump)
        };
        let build = |key| async move {
            if NodeRestore::of(&self.state(), key, true).changes_user {
                self.ensure(key, vec![cluster::render::user(self.desired)]).await?;
            }
            let restoration = Restoration::new(self.desired, key, mark);
            let request = BuildDataRequest {
                staging: Some(self.staging(key)),
                binary: restoration.binary,
                user: self.desired.user.clone(),
                group: names::GROUP.to_owned(),
                member: restoration.member,
                initial_cluster: restoration.initial_cluster,
                token: restoration.token,
                peer_url: restoration.peer_url,
                revision_bump: bump,
            };
            self.hosts.call(key, "BuildData", rpc!(build_data, request)).await
        };
        match try_join_all(prepared.nodes.iter().map(build)).await {
            Ok(_) => Ok(mark.clone()),
            Err(error) => Err(self.discard_staged(&prepared.nodes, error).await),
        }
    }

    /// Moves a member's data aside, and installs the new data. Returns a line for each previous
    /// directory. A creation records the restore first, because the record must exist from the
    /// first quorum on. After an interruption, the missing data is detected.
    async fn replace_data(
        &self,
        key: &NodeKey,
        is_in_place: bool,
        mark: &Restored,
    ) -> Result<Vec<String>, HostError> {
        let part = NodeRestore::of(&self.state(), key, is_in_place);
        let located = self.last_observed.lock().located(self.desired, key);
        let mut moved_to = Vec::new();
        match part.previous {
            Previous::Member => {
                // The member may have been a learner, and is a voter from now on.
                self.ensure(key, cluster::render::before_promotion(self.desired, key)).await?;
                moved_to = self.move_aside(key).await?;
                // A member left with `force-new-cluster` would drop the others.
                self.write(key, InitialState::Existing, Note::Nothing).await?;
                if part.changes_user {
                    self.change_user(key).await?;
                }
                self.ensure(key, cluster::render::data(&located, key)).await?;
            }
            Previous::RetryingUnit => {
                self.control_all(&[key], Verb::Stop).await?;
                self.record_restore(key, mark, true).await?;
            }
            Previous::Nothing => self.record_restore(key, mark, true).await?,
        }
        let request = InstallDataRequest {
            staging: Some(self.staging(key)),
            unit: names::unit(&self.desired.name, key),
            token: Restoration::new(self.desired, key, mark).token,
            user: self.desired.user.clone(),
            group: names::GROUP.to_owned(),
            wal_path: located.paths(key).separate_wal().unwrap_or_default(),
        };
        let installed = self.hosts.call(key, "InstallData", rpc!(install_data, request)).await?;
        if let Some(data) = moved_to.first_mut().filter(|_| !installed.previous_path.is_empty()) {
            *data = installed.previous_path;
        }
        moved_to.retain(|path| !path.is_empty());
        Ok(moved_to.iter().map(|path| format!("{}: {path}", self.desired.label(key))).collect())
    }

    fn staging(&self, key: &NodeKey) -> Staging {
        let paths = self.last_observed.lock().located(self.desired, key).paths(key);
        Staging { owner: self.owner(), id: self.desired.id.clone(), data_path: paths.data }
    }

    /// Deletes the staged data after `error`, and returns that. Any that remains is in the hosts'
    /// ledgers, and is deleted by the next restore or with the cluster.
    async fn discard_staged(&self, nodes: &[NodeKey], error: HostError) -> HostError {
        let discard = |key| {
            let request = self.staging(key);
            self.hosts.call(key, "DiscardStaged", rpc!(discard_staged, request))
        };
        let reachable =
            nodes.iter().filter(|key| !error.is_unreachable() || error.key() != Some(key));
        for failure in join_all(reachable.map(discard)).await.into_iter().filter_map(Result::err) {
            tracing::warn!(error = failure.line(), "the staged data was not deleted");
        }
        error
    }

    /// Reports what the restore has dropped, and where the `previous` data is. An interrupted
    /// attempt may have prepared the database, or moved that data.
    fn report(&self, mark: &Restored, prepared: Option<&Prepared>, previous: Option<&[String]>) {
        let mut detail = match prepared.map(|prepared| &prepared.database) {
            Some(PrepareDatabaseResponse { dropped_leases, dropped_keys, .. }) => format!(
                "Leases that were dropped because they could have expired: {dropped_leases}. Keys \
                 that were attached to them: {dropped_keys}."
            ),
            None => {
                "The interrupted attempt has dropped the leases that could have expired.".into()
            }
        };
        if let Some(lines) = previous {
            detail += if lines.is_empty() {
                "\n\nAny previous data is in the directory `deleted`, beside or inside the data \
                 directory. Delete it when you no longer need it."
            } else {
                "\n\nThe previous data was moved aside. Delete it when you no longer need it:"
            };
            detail.extend(lines.iter().flat_map(|line| ["\n  ", line]));
        }
        let summary =
            format!("The data of cluster {} was restored from {}", self.desired.name, mark.backup);
        self.job.warnings.lock().push(Diagnostic::warning(summary, detail));
    }

    pub(super) async fn control_all(
        &self,
        nodes: &[&NodeKey],
        verb: Verb,
    ) -> Result<(), HostError> {
        let controls = nodes.iter().map(|key| async move {
            let request = ControlUnitRequest {
                owner: self.owner(),
                unit: names::unit(&self.desired.name, key),
                verb: verb.into(),
                limits_shutdown: cluster::phases::tolerates_short_shutdown(
                    &self.last_observed.lock(),
                    key,
                ),
                ..ControlUnitRequest::default()
            };
            control_unit(self.hosts, key, request).await
        });
        try_join_all(controls).await.map(|_| ())
    }

    async fn record_restore(
        &self,
        key: &NodeKey,
        mark: &Restored,
        is_done: bool,
    ) -> Result<(), HostError> {
        let restored = Restored { is_done, ..mark.clone() };
        self.write_with_note(key, Note::Restored(restored), self.request(Vec::new())).await?;
        Ok(())
    }
}
