//! The effects of steps on the files, certificates and units of a host.

use std::path::Path;

use formats::{
    pki::{role::Role, serial::Serial},
    unit_state::{ActiveState, LoadState, UnitFileState},
};

use super::Expected;
use crate::{
    etcd_cluster::render::install::home,
    etcd_cluster::render::running::step_version,
    etcd_cluster::{
        findings::{CertificateLevel, has_certificate},
        names,
        render::{
            certificate::{CERTIFICATE_MODE, KEY_MODE, subject},
            files::InitialState,
            install::{
                before_takeover, data, kept_copies, ownership_transfer, to_prepare, to_start,
                to_take_over, written,
            },
            layout::{Part, TIMERS, idle_timers, layout, units, user},
            notes::Note,
            running::{has_former_user, running_config},
            token_key::{self, TokenKeyAction, token_key_action},
        },
        spec::trust::roots_path,
        state::{
            cluster::ClusterState,
            inputs::{membership::Standing, origin::Origin},
            revocation::required,
        },
    },
    host::{expected::Access, item::Item},
    name::NodeKey,
    observation::facts::{CertificateFact, CheckResult, FileKind, HostFacts, Transient, UnitFact},
    release::{archive::Project, binaries::archive_mismatch},
};

/// Stands for the hash of something that does not exist yet.
const NEW: &str = "new";

impl Expected<'_> {
    pub(super) fn prepare(&mut self, key: &NodeKey) {
        let state = self.before.clone();
        let current = running_config(&state, key);
        self.install(key, to_prepare(&state, key, ""));
        self.trust_issuer(key);
        self.note(key, Note::Nothing);
        self.reveal(key);

        let (owner, path) = (self.owner(), current.token_key_path(key));
        match token_key_action(&state, key) {
            TokenKeyAction::Keep => {}
            TokenKeyAction::Remove => self.install(key, [Item::Absent(path)]),
            TokenKeyAction::CopyFrom(_) | TokenKeyAction::Generate => self.on_host(key, |host| {
                let access = Access { user: &current.user, group: names::GROUP, mode: KEY_MODE };
                let file = host.expect_path(&owner, &path, FileKind::File, access);
                let hash = token_key::source(&state).map_or(NEW, |(_, hash)| hash);
                (file.sha256, file.recorded_sha256) = (hash.to_owned(), hash.to_owned());
            }),
        }
    }

    fn trust_issuer(&mut self, key: &NodeKey) {
        let issuer = &self.desired.issuer;
        let fingerprint = issuer.fingerprint.clone().unwrap_or_default();
        let root = CertificateFact { present: true, fingerprint, ..CertificateFact::default() };
        // A host that never had the root has missed the rotation to this CA.
        let path = issuer.root_path();
        let has_had =
            |host: &HostFacts| host.files.contains_key(&path) || host.deleted.contains(&path);
        let is_next_ca = self.uses_next_ca() || !self.before.host(key).is_some_and(has_had);
        let paths =
            Role::ALL.map(|role| self.desired.certificate_stem(key, role.as_str()) + ".crt");
        self.on_host(key, |host| {
            let had_root =
                host.certificates.insert(issuer.root_path(), root).is_some_and(|root| root.present);
            // A host that has lacked the root of the next CA has no certificate from it.
            for path in paths.iter().filter(|_| is_next_ca && !had_root) {
                if let Some(fact) = host.certificates.get_mut(path)
                    && fact.chain == CheckResult::NotRun
                {
                    fact.chain = CheckResult::Failed("issued by the former CA".to_owned());
                }
            }
        });
    }

    pub(super) fn install_binaries(&mut self, key: &NodeKey, version: &str) {
        let desired = self.desired;
        let former = desired.change.former_version.as_ref();
        let former = former.filter(|_| version != desired.version.to_string());
        let (owner, unit) = (self.owner(), names::unit(&desired.name, key));
        let is_running = !self.before.runs_other_version(key);
        self.on_host(key, |host| {
            let etcd = format!("{}/etcd", names::binaries(&desired.version));
            // From the same archive, the binary is the one that a member of this version runs.
            let is_other_build =
                archive_mismatch(Project::Etcd, &desired.version, host, &desired.archives);
            let running = host.units.get(&unit).map(|unit| unit.executable_sha256.clone());
            let recorded = host.files.get(&etcd).map(|file| file.recorded_sha256.clone());
            let hash = recorded.or_else(|| running.filter(|_| is_running));
            let hash = hash.filter(|_| is_other_build.is_none()).unwrap_or_else(|| NEW.to_owned());
            host.files.entry(etcd).or_default().recorded_sha256 = hash;
            let step = step_version(desired, host);
            for directory in
                [Project::Etcd.directory(&desired.version), Project::Step.directory(&step)]
            {
                host.files.remove(&directory);
            }
            let desired = &desired.with(|next| next.step_version = step);
            layout(desired, key, InitialState::Existing, "").expect(Part::Binaries, host);
            if let Some(former) = former {
                let path = names::etcdutl(former);
                host.expect_path(&owner, &path, FileKind::File, Access::root(0o755));
            }
        });
    }

    pub(super) fn issue(&mut self, key: &NodeKey, role: Role) {
        self.install_certificate(key, role);
        self.reveal(key);
    }

    /// A running member answers again once the files for a connection to it are repaired.
    fn reveal(&mut self, key: &NodeKey) {
        let is_hidden = self.facts.member(key).is_none()
            && self.before.unit(key).is_some_and(UnitFact::is_active)
            && matches!(self.before.standing(key), Standing::Voter(_))
            && self.before.has_data(key)
            && !can_be_queried(&self.before, key);
        // etcd reads its certificates at each handshake, and its roots only when it starts.
        if is_hidden && !self.uses_next_ca() && can_be_queried(&self.state(), key) {
            self.serve(std::slice::from_ref(key));
        }
    }

    /// Whether this is a stage of a CA rotation whose certificates some members may reject.
    fn uses_next_ca(&self) -> bool {
        self.desired.is_reissuing() || self.desired.restarts_together()
    }

    fn install_certificate(&mut self, key: &NodeKey, role: Role) {
        let current = running_config(&self.before, key);
        let revoked = self.facts.revoked();
        let path = current.certificate_stem(key, role.as_str()) + ".crt";
        let number = self.facts.holdings.iter().count().try_into().unwrap_or_default();
        self.on_host(key, |host| {
            let subject = subject(&current, key, role, &host.sources);
            let kept = host.certificates.get(&path).filter(|fact| fact.key_matches);
            let serial = kept.and_then(|fact| fact.serial).filter(|one| !revoked.contains(one));
            let fact = CertificateFact {
                present: true,
                fingerprint: NEW.to_owned(),
                common_name: subject.common_name,
                dns_names: subject.dns_names,
                ip_addresses: subject.ip_addresses,
                not_before_ms: host.now_ms,
                not_after_ms: host.now_ms + i64::from(current.certificate_lifetime_s) * 1000,
                key_matches: true,
                key_mode: KEY_MODE,
                key_user: current.user.clone(),
                mode: CERTIFICATE_MODE,
                user: current.user.clone(),
                serial: serial.or_else(|| Some(Serial::for_node(NEW, key, number))),
                key_fingerprint: kept.map_or(NEW, |fact| &fact.key_fingerprint).to_owned(),
                has_credential: current.issuer.keeps_serials,
                ..CertificateFact::default()
            };
            host.certificates.insert(path, fact);
        });
    }

    pub(super) fn enable_units(&mut self, key: &NodeKey) {
        let desired = self.desired;
        self.on_host(key, |host| {
            for (name, target) in units(desired, key) {
                let unit = host.units.entry(name).or_default();
                (unit.load_state, unit.unit_file_state) =
                    (LoadState::Loaded, UnitFileState::Enabled);
                if target == TIMERS {
                    (unit.active_state, unit.is_elapsed) = (ActiveState::Active, false);
                }
            }
            for name in idle_timers(desired) {
                host.units.remove(&name);
            }
        });
    }

    pub(super) fn keep_snapshot(&mut self, key: &NodeKey) {
        let (owner, path) = (
            self.owner(),
            names::kept(self.desired.disks.home(), &self.desired.name, &self.desired.version),
        );
        self.on_host(key, |host| {
            host.files.remove(&path);
            host.expect_path(&owner, &path, FileKind::File, Access::root(0o600));
        });
    }

    pub(super) fn revoke(&mut self, nodes: &[NodeKey]) {
        let (cluster, serials) = (self.desired.name.clone(), required(&self.before));
        let list = Item::Revocations { cluster, serials, is_provisional: false };
        for key in nodes {
            self.install(key, [list.clone()]);
        }
    }

    pub(super) fn keep_certificates(&mut self, key: &NodeKey) {
        let desired = self.desired;
        let found = || Origin::find(desired, key, self.facts.host(key)?).ok();
        let Some(origin) = Origin::of_copies(&self.before, key).or_else(found) else { return };
        let unit = origin.unit.clone();
        self.install(key, before_takeover(desired));
        self.on_host(key, |host| {
            for (from, to, _) in kept_copies(desired, key, &origin) {
                let copy = CertificateFact {
                    present: true,
                    key_matches: true,
                    key_mode: KEY_MODE,
                    key_user: desired.user.clone(),
                    ..host.certificates.get(&from).cloned().unwrap_or_default()
                };
                host.certificates.entry(to).and_modify(|fact| *fact = copy);
            }
            let roots = host.certificates.entry(roots_path(&desired.name));
            roots.and_modify(|fact| fact.present = true);
        });
        self.note(key, if origin.is_untouched { Note::Found(origin) } else { Note::Nothing });
        // The helper queries a member with these copies.
        let is_up = self.facts.host(key).is_some_and(|host| {
            host.process(&unit).is_some() || host.units.get(&unit).is_some_and(UnitFact::is_up)
        });
        if (is_up || self.before.is_up(key)) && self.facts.member(key).is_none() {
            self.serve(std::slice::from_ref(key));
        }
    }

    pub(super) fn take_over(&mut self, key: &NodeKey) {
        self.keep_certificates(key);
        self.note(key, Note::TakenOver);
        self.install(key, to_take_over(&self.before, key, ""));
        self.trust_issuer(key);
        self.on_host(key, |host| {
            host.port_conflicts.clear();
            host.processes = Transient::Unknown;
        });
        self.start(key);
    }

    pub(super) fn start(&mut self, key: &NodeKey) {
        self.install(key, to_start(&self.before, key));
        self.note(key, Note::Started);
        self.start_process(key);
    }

    pub(super) fn restart(&mut self, key: &NodeKey, changes_user: bool, renames_data: bool) {
        if changes_user {
            self.change_user(key);
        }
        if renames_data {
            self.rename_data(key);
        }
        self.note(key, Note::Started);
        self.start_process(key);
    }

    fn rename_data(&mut self, key: &NodeKey) {
        let from = self.facts.located(self.desired, key).paths(key).data;
        let to = self.desired.paths(key).data;
        self.install(key, [home(self.desired)]);
        self.on_host(key, |host| {
            let moved = host.files.extract_if(.., |path, _| Path::new(path).starts_with(&from));
            let moved: Vec<_> =
                moved.map(|(path, file)| (path.replacen(&from, &to, 1), file)).collect();
            host.files.extend(moved);
        });
        self.install(key, written(self.desired, key, InitialState::Existing));
        self.note(key, Note::Relocated);
    }

    fn change_user(&mut self, key: &NodeKey) {
        let located = self.facts.located(self.desired, key);
        self.install(key, [user(self.desired)]);
        self.install(key, ownership_transfer(&located, key));
    }

    /// The member runs with the files that its host has now, and does not answer yet.
    pub(super) fn start_process(&mut self, key: &NodeKey) {
        let name = names::unit(&self.desired.name, key);
        self.on_host(key, |host| {
            let unit = host.units.entry(name).or_default();
            unit.active_state = ActiveState::Active;
            unit.active_since_ms = host.now_ms;
            unit.runs_as.clone_from(&unit.user);
            unit.executable_sha256.clear();
            unit.loaded_edits.clear();
            unit.has_other_arguments = false;
        });
        self.fill_data_directory(key);
        self.interrupt(key);
    }

    pub(super) fn stop(&mut self, key: &NodeKey) {
        let name = names::unit(&self.desired.name, key);
        self.on_host(key, |host| {
            if let Some(unit) = host.units.get_mut(&name) {
                unit.active_state = ActiveState::Inactive;
                unit.runs_as.clear();
            }
            host.etcd = None;
        });
    }

    pub(super) fn set_data_aside(&mut self, key: &NodeKey) {
        let paths = self.facts.located(self.desired, key).paths(key);
        self.on_host(key, |host| {
            for path in paths.contents() {
                host.files.remove(&path);
            }
            for path in paths.directories() {
                host.files.entry(path).and_modify(|directory| {
                    (directory.populated, directory.database_bytes) = (false, None);
                });
            }
            for unit in host.units.values_mut() {
                unit.has_stale_data = false;
            }
        });
    }

    pub(super) fn change_disks(&mut self, key: &NodeKey) {
        self.set_data_aside(key);
        self.install(key, [user(self.desired)]);
        self.install(key, ownership_transfer(self.desired, key));
        self.note(key, Note::Relocated);
    }

    /// The member is stopped, with the restored data and the configured files.
    pub(super) fn install_restored_data(&mut self, key: &NodeKey) {
        let located = self.facts.located(self.desired, key);
        self.stop(key);
        self.set_data_aside(key);
        self.install(key, data(&located, key));
        self.install(key, written(&running_config(&self.before, key), key, self.phase()));
        if has_former_user(&self.before, key) {
            self.change_user(key);
        }
        self.set_enabled(key, UnitFileState::Enabled);
        self.fill_data_directory(key);
        self.note(key, self.restored());
    }

    pub(super) fn set_enabled(&mut self, key: &NodeKey, state: UnitFileState) {
        let name = names::unit(&self.desired.name, key);
        self.on_host(key, |host| host.units.entry(name).or_default().unit_file_state = state);
    }

    pub(super) fn fill_data_directory(&mut self, key: &NodeKey) {
        let paths = self.facts.located(self.desired, key).paths(key);
        self.on_host(key, |host| {
            for path in paths.directories().into_iter().chain(paths.contents()) {
                let directory = host.files.entry(path).or_default();
                (directory.kind, directory.populated) = (FileKind::Directory, true);
            }
        });
    }
}

/// Whether the helper and the member have the certificates and the roots for a connection.
fn can_be_queried(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let is_loadable = |role| has_certificate(state, key, role, CertificateLevel::Loadable);
    let roots = state.desired.verification_path();
    let has_roots = |host: &HostFacts| !host.deleted.contains(&roots);
    is_loadable(Role::Server) && is_loadable(Role::Client) && state.host(key).is_some_and(has_roots)
}
