//! Installs a member's user, directories, binaries, files and units.

use std::time::Duration;

use futures::future::join_all;
use host::proto::{control_unit_request::Verb, failure::Kind};
use planner::{
    etcd_cluster::{
        Desired,
        render::{InitialState, Note},
        {self as cluster},
    },
    name::NodeKey,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::{
    download::Project,
    remote::{binaries, requests::control},
};
use host::{proto::SetDataAsideRequest, rpc};

impl ClusterWork<'_> {
    pub(super) async fn prepare(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let root = self.root.get_or_try_init(|| self.find_root()).await?;
        let desired = &*self.current_configuration(key);
        let mut request = self.request(cluster::render::to_prepare(&self.state(), key, root));
        request.claims_ports = true;
        request.ports = desired.ports().into_iter().map(u32::from).collect();
        self.write_with_note(key, Note::Nothing, request).await?;
        self.ensure_token_key(key).await?;
        Ok(Ensure::Added)
    }

    pub(super) async fn install_tmpfiles_rule(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let request = self.request(cluster::render::tmpfiles_rule(self.desired, key));
        self.write_with_note(key, Note::Nothing, request).await?;
        Ok(Ensure::Added)
    }

    pub(super) async fn install(
        &self,
        key: &NodeKey,
        defers_step_cli: bool,
    ) -> Result<Ensure, HostError> {
        let installed = self.install_release(self.desired, key, defers_step_cli).await?;
        self.archives.lock().extend([installed.archive]);
        Ok(installed.ensure)
    }

    /// Reinstalls the version that an upgrade starts from.
    pub(super) async fn reinstall_former(
        &self,
        key: &NodeKey,
        version: &semver::Version,
    ) -> Result<Ensure, HostError> {
        let former = self.desired.with(|former| {
            former.version = version.clone();
            // `release_sha256` describes the new version.
            former.archives = former.archives.clone().of_cluster([].into());
        });
        self.install_release(&former, key, false).await?;
        // The operators' links must point to the new version again.
        self.install(key, false).await?;
        Ok(Ensure::Added)
    }

    async fn install_release(
        &self,
        desired: &Desired,
        key: &NodeKey,
        defers_step_cli: bool,
    ) -> Result<binaries::Installed, HostError> {
        let machine = self.last_observed.lock().host(key).map(|host| host.architecture.clone());
        let machine = machine.unwrap_or_default();
        let installation = binaries::Installation {
            owner: &self.owner(),
            id: &desired.id,
            project: Project::Etcd,
            version: &desired.version,
            step_version: &self.current_configuration(key).step_version.clone(),
            unit_link: &desired.binary_link().0,
            machine: &machine,
            address: desired.nodes.get(key).map(|node| node.address),
            archives: &desired.archives,
            defers_step_cli,
        };
        binaries::install(self.hosts, key, &installation).await
    }

    /// Completes the deferred installations. A later wave repeats those that fail.
    pub(super) async fn send_step_cli(&self, nodes: &[NodeKey]) {
        let results = tokio::select! {
            biased;
            results = join_all(nodes.iter().map(|key| self.install(key, false))) => results,
            never = Box::pin(self.watch_first_election()) => match never {},
        };
        for error in results.into_iter().filter_map(Result::err) {
            tracing::warn!(error = error.line(), "the step CLI is not installed yet");
        }
    }

    /// Keeps the last observation current during a slow upload, because a creation that fails is
    /// stored only if its quorum was observed.
    async fn watch_first_election(&self) -> ! {
        while !self.may_hold_data() {
            tokio::time::sleep(Duration::from_secs(2)).await;
            if let Ok((facts, _)) = self.observe_hosts().await {
                self.record_observation(
                    cluster::Observed::of(facts).with_certificates_of(&self.certificates),
                );
            }
        }
        std::future::pending().await
    }

    /// The configuration that a node's host should have at this point of the change.
    pub(super) fn current_configuration(&self, key: &NodeKey) -> std::borrow::Cow<'_, Desired> {
        cluster::render::running_config(&self.state(), key)
    }

    /// Stops a member and transfers its data, keys and unit to the configured user. If interrupted,
    /// the next apply finds a stopped member and reinstalls all of it.
    pub(super) async fn change_user(&self, key: &NodeKey) -> Result<(), HostError> {
        // Do this while the member still runs, so that a failure causes no outage.
        self.ensure(key, vec![cluster::render::user(self.desired)]).await?;
        self.control_member(key, Verb::Stop).await?;
        let located = self.last_observed.lock().located(self.desired, key);
        self.ensure(key, cluster::render::ownership_transfer(&located, key)).await?;
        Ok(())
    }

    /// Stops a member, and renames its directory into the configured `data_dir`. Until its files
    /// follow, the unit's assertion keeps it from starting empty.
    pub(super) async fn rename_data(&self, key: &NodeKey) -> Result<(), HostError> {
        // Do this while the member still runs, so that a failure causes no outage.
        self.ensure(key, vec![cluster::render::home(self.desired)]).await?;
        self.control_member(key, Verb::Stop).await?;
        let request = SetDataAsideRequest {
            owner: self.owner(),
            path: self.current_configuration(key).paths(key).data,
            unit: cluster::names::unit(&self.desired.name, key),
            destination: self.desired.paths(key).data,
            ..SetDataAsideRequest::default()
        };
        self.hosts.call(key, "SetDataAside", rpc!(set_data_aside, request)).await?;
        let items = cluster::render::written(self.desired, key, InitialState::Existing);
        self.write_with_note(key, Note::Relocated, self.request(items)).await.map(drop)
    }

    /// The manifest names the new directories only after the former data was moved aside.
    pub(super) async fn change_disks(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        match self.set_aside(key).await {
            // A full or read-only disk may be the reason for the move. What remains there no longer
            // belongs to a member.
            Err(error)
                if error.failed_with(Kind::DiskFull)
                    || error.failed_with(Kind::PermissionDenied) =>
            {
                tracing::warn!(%error, "the previous data directory was left in place");
            }
            other => drop(other?),
        }
        let mut items = vec![cluster::render::user(self.desired)];
        items.extend(cluster::render::ownership_transfer(self.desired, key));
        self.write_with_note(key, Note::Relocated, self.request(items)).await
    }

    /// Writes files for this phase of the cluster.
    pub(super) async fn write(
        &self,
        key: &NodeKey,
        phase: InitialState,
        note: Note,
    ) -> Result<Ensure, HostError> {
        let items = cluster::render::written(&self.current_configuration(key), key, phase);
        self.write_with_note(key, note, self.request(items)).await
    }

    /// Like [`Self::write`], for a member that keeps running.
    pub(super) async fn write_without_restart(
        &self,
        key: &NodeKey,
        phase: InitialState,
        note: Note,
    ) -> Result<Ensure, HostError> {
        let items = cluster::render::written_without_restart(&self.state(), key, phase);
        self.write_with_note(key, note, self.request(items)).await
    }

    pub(super) async fn enable(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let desired = cluster::render::units(self.desired, key).into_iter().map(
            |(unit, target)| match target {
                "timers.target" => (unit, &[Verb::Enable, Verb::Start][..]),
                _ => (unit, &[Verb::Enable][..]),
            },
        );
        let idle = cluster::render::idle_timers(self.desired)
            .into_iter()
            .map(|timer| (timer, &[Verb::Disable, Verb::Stop][..]));
        let all: Vec<_> = desired.chain(idle).collect();
        let orders = all.iter().map(|(unit, verbs)| self.control_in_order(key, unit, verbs));
        let mut done = join_all(orders).await.into_iter();
        done.try_fold(Ensure::NotNeeded, |all, one| Ok(all.or(one?)))
    }

    async fn control_in_order(
        &self,
        key: &NodeKey,
        unit: &str,
        verbs: &[Verb],
    ) -> Result<Ensure, HostError> {
        let mut done = Ensure::NotNeeded;
        for verb in verbs {
            done = done.or(control(self.hosts, key, &self.owner(), unit, *verb, true).await?);
        }
        Ok(done)
    }
}
