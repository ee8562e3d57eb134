//! A cluster that another tool runs, and the helper calls that take it over
//! (`src/node/takeover.rs`).

use formats::{name::NodeKey, pki::role::Role};
use node::proto::{CertificateFact, EtcdProcess, TakeOverRequest, failure::Kind};

use super::{
    config::Takeover,
    effects::link_to,
    names,
    pki::{Authority, Certificate},
    world::{CallResult, File, Unit, World, failed, violation},
};

/// The previous tool's unit.
pub(crate) const UNIT: &str = "etcd.service";
const USER: &str = "etcd";
const CONFIGURATION: &str = "/etc/etcd.yaml";
const DATA: &str = "/srv/etcd";
const ROOT: &str = "/etc/pki/etcd/ca.crt";
const JOB: &str = "etcd-backup.timer";
const YEAR_MS: i64 = 365 * 24 * 3_600_000;

fn certificate_path(role: Role) -> String {
    format!("/etc/pki/etcd/{role}.crt")
}

impl World {
    /// Creates the cluster as the previous tool would, and runs it until it has acknowledged a
    /// write.
    pub(crate) fn create_unmanaged_cluster(&mut self) {
        for key in self.keys() {
            self.install_unmanaged_member(&key);
        }
        for _ in 0..5 {
            self.tick().expect("a new cluster violates nothing");
        }
        assert!(self.commit(), "the unmanaged cluster has quorum");
    }

    fn install_unmanaged_member(&mut self, key: &NodeKey) {
        let config = &self.desired;
        let node = &config.nodes[key];
        let members = config.nodes.iter();
        let members =
            members.map(|(key, node)| format!("previous-{key}={}", config.peer_url(node)));
        let tls = |side: &str, role: Role| {
            let certificate = certificate_path(role);
            let key = certificate.replace(".crt", ".key");
            format!(
                "{side}-transport-security:\n  cert-file: {certificate}\n  key-file: {key}\n  \
                 client-cert-auth: true\n  trusted-ca-file: {ROOT}\n"
            )
        };
        let configuration = format!(
            "name: previous-{key}\ndata-dir: {DATA}\nheartbeat-interval: 250\nlisten-peer-urls: \
             {peer}\ninitial-advertise-peer-urls: {peer}\nlisten-client-urls: \
             {client}\nadvertise-client-urls: {client}\ninitial-cluster: \
             {}\ninitial-cluster-state: new\n{}{}",
            members.collect::<Vec<_>>().join(","),
            tls("client", Role::Server),
            tls("peer", Role::Peer),
            peer = config.peer_url(node),
            client = config.client_url(node),
        );
        let (link, binary) = (format!("/usr/bin/etcd-{}", config.version), "/usr/bin/etcd");
        let unit =
            format!("[Service]\nUser={USER}\nExecStart={link} --config-file={CONFIGURATION}\n");
        let host = self.host(key);
        // These bypass `Host::write`: they are not in the ledger.
        for (path, content) in [
            (CONFIGURATION.to_owned(), configuration),
            (names::unit_file(UNIT), unit),
            (ROOT.to_owned(), Authority::Previous.root_pem()),
            (binary.to_owned(), "the previous binary".to_owned()),
        ] {
            host.files.insert(path, File::public(content));
        }
        host.files.insert(link, link_to(binary.to_owned()));
        host.users.insert(USER.to_owned());
        host.directories.insert(DATA.to_owned(), 0o700);
        host.jobs.insert(JOB.to_owned());
        USER.clone_into(&mut host.data_user);
        UNIT.clone_into(&mut host.member_unit);
        *self.unit(key) = Unit { is_enabled: true, is_up: true, ..Unit::default() };
        self.renew_unmanaged_certificates(key);
    }

    /// Whether the previous tool's unit still runs the member of this node.
    pub(crate) fn is_unmanaged(&self, key: &NodeKey) -> bool {
        self.hosts[key].member_unit == UNIT
    }

    /// The etcd process on a host, as the helper finds it in `/proc`.
    pub(crate) fn etcd_process(&self, key: &NodeKey) -> Option<EtcdProcess> {
        let (host, process) = (&self.hosts[key], self.process(key)?);
        let file = host.files.get(&process.configuration_path);
        Some(EtcdProcess {
            pid: 100,
            unit: host.member_unit.clone(),
            user: process.user.clone(),
            arguments: vec![
                "etcd".to_owned(),
                format!("--config-file={}", process.configuration_path),
            ],
            configuration: file.map_or_default(|file| file.content.clone()),
            is_enabled: host.units[&host.member_unit].is_enabled,
            ..EtcdProcess::default()
        })
    }

    /// The part of `TakeOver` that stops nothing. Returns whether a copy changed.
    pub(crate) fn prepare_takeover(
        &mut self,
        key: &NodeKey,
        request: &TakeOverRequest,
    ) -> CallResult<bool> {
        let host = self.host(key);
        let mut is_changed = false;
        for copy in request.copies.iter().filter(|_| !request.stops) {
            host.enter(&request.owner, &request.id)?;
            let certificate = |path: &str| path.replace(".key", ".crt");
            let Some(original) = host.certificates.get(&certificate(&copy.from)).cloned() else {
                return failed(Kind::NotFound, format!("there is no {}", copy.from));
            };
            if !host.users.contains(&copy.user) {
                return failed(Kind::NotFound, format!("there is no user {}", copy.user));
            }
            let path = certificate(&copy.to);
            let before = host.certificates.get(&path).map(|before| before.fact.clone());
            let mut fact = before.clone().unwrap_or_default();
            if path == copy.to {
                fact = CertificateFact {
                    user: copy.user.clone(),
                    mode: copy.mode,
                    key_present: fact.key_present,
                    key_matches: fact.key_matches,
                    key_user: fact.key_user,
                    key_mode: fact.key_mode,
                    ..original.fact
                };
            } else {
                (fact.key_present, fact.key_matches) = (true, true);
                (fact.key_user, fact.key_mode) = (copy.user.clone(), copy.mode);
            }
            is_changed |= before.as_ref() != Some(&fact);
            let issuer = original.issuer;
            host.certificates.insert(path, Certificate { issuer, fact });
        }
        let has_data =
            host.data.is_some() && [&request.from, &request.to].contains(&&host.data_paths[0]);
        if !has_data && (request.stops || !request.from.is_empty()) {
            return failed(Kind::NotFound, format!("{} holds no data of a member", request.from));
        }
        self.check_ownership()?;
        Ok(is_changed)
    }

    pub(crate) fn stop_unmanaged_unit(&mut self, key: &NodeKey, unit: &str) -> CallResult {
        if self.desired.takeover == Takeover::Adopt {
            return violation(format!("{key} is stopped, although the cluster is only adopted"));
        }
        if self.hosts[key].member_unit == unit {
            if self.process(key).is_some() {
                self.disrupt(key, "take over")?;
            }
            let unit = self.unit(key);
            (unit.is_up, unit.process) = (false, None);
        }
        Ok(())
    }

    /// Disables and stops the unit, and renames its file.
    pub(crate) fn retire_unmanaged_unit(&mut self, key: &NodeKey, unit: &str) {
        let host = self.host(key);
        if host.member_unit == unit {
            host.units.remove(unit);
            host.files.remove(&names::unit_file(unit));
            host.member_unit = names::unit(key);
        }
    }

    pub(crate) fn move_unmanaged_data(
        &mut self,
        key: &NodeKey,
        request: &TakeOverRequest,
    ) -> CallResult {
        if self.is_unmanaged(key) {
            return violation(format!("the data of {key} is moved while {UNIT} can run"));
        }
        let host = self.host(key);
        host.enter(&request.owner, &request.id)?;
        host.directories.remove(&request.from);
        host.directories.entry(request.to.clone()).or_insert(0o700);
        host.data_paths = [request.to.clone(), format!("{}/member/wal", request.to)];
        Ok(())
    }

    /// The provider's unit must not start, now or at boot, while the previous one can.
    pub(crate) fn check_single_unit(&self, key: &NodeKey, unit: &str) -> CallResult {
        if self.is_unmanaged(key) && unit == names::unit(key) {
            return violation(format!("{unit} can start on {key} beside {UNIT}"));
        }
        Ok(())
    }

    /// The previous tool renews the certificates of a member that it runs.
    pub(crate) fn renew_unmanaged_certificates(&mut self, key: &NodeKey) -> &'static str {
        if !self.is_unmanaged(key) {
            return "the previous tool does not run this member";
        }
        for role in [Role::Peer, Role::Server] {
            let fact = CertificateFact {
                present: true,
                common_name: format!("previous-{key}"),
                ip_addresses: vec![self.nodes[key].address.clone()],
                not_before_ms: self.now_ms,
                not_after_ms: self.now_ms + YEAR_MS,
                fingerprint: self.next_fingerprint(),
                key_present: true,
                key_matches: true,
                key_mode: 0o400,
                key_user: USER.to_owned(),
                ..CertificateFact::default()
            };
            let issuer = Authority::Previous;
            let certificates = &mut self.host(key).certificates;
            certificates.insert(certificate_path(role), Certificate { issuer, fact });
        }
        "the previous tool renews its certificates"
    }

    pub(crate) fn remove_kept_certificate(&mut self, key: &NodeKey) -> &'static str {
        let path = names::kept_certificate(key, self.choose(&[Role::Peer, Role::Server]));
        let Some(certificate) = self.host(key).certificates.get_mut(&path) else {
            return "no kept certificate to remove";
        };
        certificate.fact.present = false;
        "a kept certificate is removed"
    }

    pub(crate) fn converge(&mut self) -> &'static str {
        if self.desired.takeover != Takeover::Adopt {
            return "the cluster is not adopted";
        }
        self.desired.takeover = Takeover::Converge;
        "converge is set"
    }

    pub(crate) fn retire_job(&mut self, key: &NodeKey) -> &'static str {
        let entry = format!("{key}: {JOB}");
        if self.desired.takeover == Takeover::Off || self.desired.retire.contains(&entry) {
            return "no job to retire";
        }
        self.desired.retire.push(entry);
        "a job is listed in retire"
    }

    /// Removes `take_over`, which moves the members to the certificates of the issuer.
    pub(crate) fn end_takeover(&mut self) -> &'static str {
        if self.desired.takeover != Takeover::Converge || !self.is_applied() {
            return "the cluster has not converged";
        }
        self.desired.takeover = Takeover::Off;
        self.desired.retire.clear();
        "take_over is removed"
    }

    /// Checks which unit runs a member after a successful apply, and that exactly the listed jobs
    /// were retired.
    pub(crate) fn check_takeover(&self, key: &NodeKey) -> Result<(), String> {
        let (host, takeover) = (&self.hosts[key], self.desired.takeover);
        if self.is_unmanaged(key) != (takeover == Takeover::Adopt) {
            return Err(format!("{} runs {key} in the stage {takeover:?}", host.member_unit));
        }
        let is_listed = self.desired.retire.contains(&format!("{key}: {JOB}"));
        if takeover != Takeover::Off && host.jobs.contains(JOB) == is_listed {
            return Err(format!(
                "{key} has the jobs {:?}, and retire is {:?}",
                host.jobs, self.desired.retire
            ));
        }
        Ok(())
    }
}
