//! From one version of etcd to the next.

use futures::future::try_join_all;
use host::proto::{
    EtcdFact, FindV2ContentRequest, KeepSnapshotRequest, ObserveRequest, ReadSnapshotRequest,
    StageHeader,
};
use planner::{
    etcd_cluster::{self as cluster, Desired, Observed, View, names},
    name::NodeKey,
};
use semver::Version;

use super::{ClusterWork, LOOK, bring_to, held};
use crate::{
    common::ensured,
    etcd_cluster::observe,
    executor::{Ensure, Error, Limits},
    on_hosts::{Job, Ran},
    report::{HostError, chain},
};

/// Puts the first member that did not come up with `version` back to the one that all others still run, and adds to the
/// failure what holds then.
pub(super) async fn put_back(
    job: &Job<'_, Desired>,
    version: &Version,
    failed: Ran,
    limits: Limits,
) -> Ran {
    let Err(Error::Step { step, source, left }) = &failed.result else {
        return failed;
    };
    let wanted = cluster::at(job.desired, version);
    // What was seen last is from before the step.
    let (facts, _) = observe::all(&job.target.hosts, &wanted, LOOK, false).await;
    let seen = Observed::of(facts);
    let Some(former) = cluster::former_version(&wanted, &seen) else {
        return failed;
    };
    // Options that came with the version go with it.
    let before = job.view.before.as_ref();
    let before =
        before.filter(|before| before.version == former && before.nodes == job.desired.nodes);
    let desired = before.unwrap_or(job.desired);
    let sick = desired.nodes.keys().find(|key| !seen.is_healthy(key));
    let ways = sick.map(|key| cluster::ways_back(&cluster::at(desired, &former), key));
    let mut announced = job.announced.clone().unwrap_or_default();
    announced.extend(ways.into_iter().flatten());
    let back = Job {
        desired,
        announced: Some(announced),
        view: View {
            seen,
            ..job.view.clone()
        },
        ..*job
    };
    let back = bring_to(&back, &former, None, limits).await;
    let mut keys = job.desired.nodes.keys();
    let state = match &back.result {
        _ if keys.all(|key| back.seen.is_healthy(key)) => {
            format!("all members run etcd {former} again and serve")
        }
        Err(error) => format!(
            "it could not be put back to etcd {former}: {}",
            chain(error)
        ),
        Ok(()) => format!("it does not serve as etcd {former} yet"),
    };
    let source = HostError::Refused {
        why: format!("{}; {state}", source.line()),
        hint: source.hint(),
    };
    Ran {
        result: Err(Error::Step {
            step: step.clone(),
            source,
            left: left.clone(),
        }),
        ..back
    }
}

impl ClusterWork<'_> {
    /// Waits until the members have settled on the version that they were brought to last: the cluster takes it some
    /// seconds after its last member, and the format of the data follows.
    pub(super) async fn settled(&self) -> Result<(), HostError> {
        let Some(version) = held(&self.awaits).clone() else {
            return Ok(());
        };
        self.all_write(&format!("3.{}", version.minor), &[]).await?;
        *held(&self.awaits) = None;
        Ok(())
    }

    /// Fails as long as a member works as another minor version than `line`, or has data of another one. `joiners` are not asked:
    /// they get the format from the others.
    pub(super) async fn all_write(
        &self,
        line: &str,
        joiners: &[&NodeKey],
    ) -> Result<(), HostError> {
        let listed = self
            .desired
            .nodes
            .keys()
            .filter(|key| !joiners.contains(key));
        let asked = listed.map(|key| async move {
            let request = ObserveRequest {
                etcd: vec![observe::member(self.desired, key)],
                ..ObserveRequest::default()
            };
            let response = self.hosts.observe(key, request).await?;
            Ok::<_, HostError>((key, response.etcd.into_iter().next().unwrap_or_default()))
        });
        let is_of = |text: &str| text == line || text.starts_with(&format!("{line}."));
        let has_settled = |etcd: &EtcdFact| {
            // A member of 3.5 does not tell the format of its data.
            let tells = !etcd.version.starts_with("3.5.");
            is_of(&etcd.cluster_version) && (!tells || is_of(&etcd.storage_version))
        };
        for (key, etcd) in try_join_all(asked).await? {
            if !has_settled(&etcd) {
                let called = self.desired.called(key);
                return Err(HostError::NotYet(format!(
                    "{called} does not work as etcd {line} yet"
                )));
            }
        }
        Ok(())
    }

    async fn refuse_v2(&self, key: &NodeKey, program: String) -> Result<(), HostError> {
        let desired = self.for_now(key);
        let paths = desired.paths(key);
        let request = FindV2ContentRequest {
            program,
            user: desired.user.clone(),
            group: names::GROUP.to_owned(),
            wal_path: paths.wal(),
            data_path: paths.data,
        };
        let response = self
            .hosts
            .call(key, "FindV2Content", |mut client| async move {
                client.find_v2_content(request).await
            })
            .await?;
        if response.found.is_empty() {
            return Ok(());
        }
        Err(HostError::Refused {
            why: format!(
                "etcd 3.6 would not start on {}: etcdutl {}",
                desired.called(key),
                response.found
            ),
            hint: "see \"Data of the v2 API\" in the guide \"Upgrade etcd\".".to_owned(),
        })
    }

    /// Keeps a snapshot on the host of a node, from the healthy member that has least to do.
    pub(super) async fn keep_snapshot(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let desired = self.desired;
        let checks = cluster::v2_checks(desired, &held(&self.last));
        try_join_all(
            checks
                .into_iter()
                .map(|(key, program)| self.refuse_v2(key, program)),
        )
        .await?;
        let members = desired.nodes.iter().map(|(other, node)| {
            let query = observe::distant(desired, key, desired.client_url(node));
            (other.to_string(), query)
        });
        let request = KeepSnapshotRequest {
            source: Some(ReadSnapshotRequest {
                cluster: desired.name.to_string(),
                node: key.to_string(),
                members: members.collect(),
                configuration_file: names::configuration(&desired.name, key),
            }),
            header: Some(StageHeader {
                owner: self.owner(),
                id: desired.id.clone(),
                path: names::kept(&desired.name, &desired.version),
                sha256: String::new(),
                user: "root".to_owned(),
                group: "root".to_owned(),
                data_path: names::HOME.to_owned(),
                program: String::new(),
            }),
            former: names::kept_before(&desired.name, &desired.version),
        };
        let response = self
            .hosts
            .call(key, "KeepSnapshot", |mut client| async move {
                client.keep_snapshot(request).await
            })
            .await?;
        Ok(ensured(response.outcome()))
    }
}
