//! Adopts members that another tool runs.

use std::collections::BTreeSet;

use futures::future::join_all;
use host::{
    proto::{CertificateQuery, CopiedFile, ObserveRequest, RetireJobRequest, TakeOverRequest},
    rpc,
};
use planner::{
    etcd_cluster as cluster,
    etcd_cluster::{
        ClusterState, names,
        render::{InitialState, Note},
        state::{Origin, Pair},
        takeover::Credentials,
    },
    host::item::Item,
    name::NodeKey,
    observation::facts::HostFacts,
    pin::Pin,
};
use runtime::{diagnostics::HostError, executor::Ensure};

use super::ClusterWork;
use crate::{
    etcd_cluster::takeover::{read_roots, try_credentials},
    remote::requests::ensured,
};

impl ClusterWork<'_> {
    /// Copies a member's certificates and records how it is run. The member keeps serving, and
    /// anything that would block its migration fails here.
    pub(super) async fn keep_certificates(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let host = self.last_observed.lock().host(key).cloned().unwrap_or_default();
        let known = Origin::of_copies(&self.state(), key);
        let mut origin = known.map_or_else(|| Origin::find(self.desired, key, &host), Ok)?;
        let noted = self.last_observed.lock().origin(key).map(|noted| noted.client);
        if origin.is_untouched && noted.as_ref() != Some(&origin.client) {
            origin.client = self.accepted_client(key, &origin, &host).await?;
        }
        let root = self.root.get_or_try_init(|| self.find_root()).await?;
        self.ensure(key, cluster::render::before_takeover(self.desired)).await?;
        let needs_copies = cluster::takeover::needs_copies(&self.state(), key, &origin);
        if needs_copies {
            self.request_takeover(key, &origin, false).await?;
        }
        let mut older = Vec::new();
        for path in &origin.roots {
            older.push(read_roots(self.hosts, key, path.clone()).await?.1);
        }
        let mut pins = self.server_fingerprints().await;
        // A converged member presents its copy, and anything may be written to the former path.
        if origin.is_untouched && !self.desired.converges() {
            pins.insert(Pin::File(origin.server.certificate.clone()));
        }
        let roots = cluster::spec::kept_roots(&self.desired.name, &older, root, &pins);
        let request = self.request(vec![Item::File(roots)]);
        let note = if origin.is_untouched { Note::Found(origin) } else { Note::Nothing };
        self.write_with_note(key, note, request).await?;
        Ok(Ensure::Updated)
    }

    /// The certificates that the members present to clients, before and after they converge. An
    /// unreachable host is left out, because a lost bundle must be restored without it.
    async fn server_fingerprints(&self) -> BTreeSet<Pin> {
        let observed = self.last_observed.lock().clone();
        let keys = self.desired.nodes.keys().filter(|key| observed.host(key).is_some());
        let queries = keys.map(|key| {
            let paths = cluster::takeover::server_certificates(
                &ClusterState::new(self.desired, &observed),
                key,
            )
            .into_iter();
            let certificates =
                paths.map(|path| CertificateQuery { path, ..CertificateQuery::default() });
            self.hosts.observe(
                key,
                ObserveRequest {
                    certificates: certificates.collect(),
                    ..ObserveRequest::default()
                },
            )
        });
        let responses = join_all(queries.collect::<Vec<_>>()).await.into_iter().flatten();
        responses
            .flat_map(|response| response.certificates)
            .filter(|certificate| !certificate.fingerprint.is_empty())
            .map(|certificate| Pin::Fingerprint(certificate.fingerprint))
            .collect()
    }

    /// The certificate that the member accepts from the provider. `None` stands for its server
    /// certificate.
    async fn accepted_client(
        &self,
        key: &NodeKey,
        origin: &Origin,
        host: &HostFacts,
    ) -> Result<Option<Pair>, HostError> {
        let candidates = Credentials::for_origin(origin, host);
        match try_credentials(self.hosts, self.desired, key, candidates).await? {
            (Some(pair), _) => {
                Ok((origin.client.is_some() || pair != origin.server).then_some(pair))
            }
            (None, etcd) => Err(HostError::refused(
                format!("{} does not respond: {}", origin.unit, etcd.error),
                "check that the member is healthy, and apply again.",
            )),
        }
    }

    pub(super) async fn adopt(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        self.write_with_note(key, Note::Bootstrapped, self.request(Vec::new())).await
    }

    pub(super) async fn retire_job(&self, key: &NodeKey, job: &str) -> Result<Ensure, HostError> {
        let request = RetireJobRequest { owner: self.owner(), job: job.to_owned() };
        let retired = self.hosts.call(key, "RetireJob", rpc!(retire_job, request));
        Ok(ensured(retired.await?.outcome()))
    }

    /// Stops a member under the previous tool's unit and starts it under ours. If interrupted, it
    /// is repeated from the start.
    pub(super) async fn take_over(&self, key: &NodeKey) -> Result<Ensure, HostError> {
        let is_untouched = self.notes.lock().origin(key).is_some_and(|origin| origin.is_untouched);
        if is_untouched {
            // The previous tool may have added a root since the adoption, which a refresh does not
            // detect.
            self.keep_certificates(key).await?;
        }
        let origin = self.notes.lock().origin(key).cloned();
        let Some(origin) = origin else {
            return Ok(Ensure::NotNeeded);
        };
        let root = self.root.get_or_try_init(|| self.find_root()).await?;
        // From here on, a failure leaves a cluster that must be stored in the state.
        self.write_with_note(key, Note::TakenOver, self.request(Vec::new())).await?;
        self.request_takeover(key, &origin, true).await?;
        let mut request = self.request(cluster::render::to_take_over(&self.state(), key, root));
        request.claims_ports = true;
        request.ports = self.desired.ports().into_iter().map(u32::from).collect();
        self.write_with_note(key, Note::Nothing, request).await?;
        if !is_untouched {
            // An interrupted run has enabled our unit, and a reboot may have started it with that
            // run's files.
            self.stop(key).await?;
        }
        self.start(key).await?;
        Ok(Ensure::Updated)
    }

    async fn request_takeover(
        &self,
        key: &NodeKey,
        origin: &Origin,
        stops: bool,
    ) -> Result<Ensure, HostError> {
        let copies = cluster::render::kept_copies(self.desired, key, origin).into_iter();
        let copies = copies.map(|(from, to, mode)| CopiedFile {
            from,
            to,
            user: self.desired.user.clone(),
            group: names::GROUP.to_owned(),
            mode,
        });
        let files = cluster::render::files(
            self.desired,
            key,
            &self.desired.nodes[key],
            InitialState::Existing,
        );
        let request = TakeOverRequest {
            owner: self.owner(),
            id: self.desired.id.clone(),
            unit: origin.unit.clone(),
            // A member that was taken over gets its copies even if it has lost its data.
            from: if stops || origin.is_untouched { origin.data.clone() } else { String::new() },
            to: self.current_configuration(key).paths(key).data,
            copies: copies.collect(),
            replaced: files.into_iter().map(|file| file.path).collect(),
            stops,
            limits_shutdown: cluster::phases::limits_shutdown(&self.last_observed.lock(), key),
        };
        let response = self.hosts.call(key, "TakeOver", rpc!(take_over, request)).await?;
        Ok(ensured(response.outcome()))
    }
}
