//! Faults: failures of hosts and disks, and mistakes of operators.

use std::fmt::Display;

use formats::{name::NodeKey, pki::role::Role};
use tokio::sync::watch;

use super::{
    event::{Action, Event},
    names,
    world::{Host, Kind, Process, WRONG_PEER_URL, World, quorum},
};

named_enum! {
    /// Something that happens to a host, to the cluster or to its configuration.
    Fault:
    StopUnit = "stop-unit",
    DisableUnit = "disable-unit",
    Crash = "crash",
    Reboot = "reboot",
    RemoveFile = "remove-file",
    EditFile = "edit-file",
    DamageCertificate = "damage-certificate",
    LoosenMode = "loosen-mode",
    BlockSsh = "block-ssh",
    PowerOff = "power-off",
    ClientWrite = "client-write",
    BlockCa = "block-ca",
    EditHeartbeat = "edit-heartbeat",
    EditPeerUrl = "edit-peer-url",
    LoseData = "lose-data",
    WipeHost = "wipe-host",
    RemoveMember = "remove-member",
    DeleteUser = "delete-user",
    DenyMemberList = "deny-member-list",
    ChangeVersion = "change-version",
    ChangeNodes = "change-nodes",
    RestoreBackup = "restore-backup",
    LoseQuorum = "lose-quorum",
    ChangeAddresses = "change-addresses",
    ChangeDisks = "change-disks",
    ChangeOptions = "change-options",
    ChangeSnapshotCount = "change-snapshot-count",
    RotateCa = "rotate-ca",
    MoveCa = "move-ca",
    Converge = "converge",
    EndTakeover = "end-takeover",
    RetireJob = "retire-job",
    RenewUnmanagedCertificates = "renew-unmanaged-certificates",
    RemoveKeptCertificate = "remove-kept-certificate",
}

/// Faults that an apply can repair at any time, also while it creates the cluster.
pub(crate) const MINOR: &[Fault] = &[
    Fault::StopUnit,
    Fault::DisableUnit,
    Fault::Crash,
    Fault::Reboot,
    Fault::RemoveFile,
    Fault::EditFile,
    Fault::DamageCertificate,
    Fault::LoosenMode,
    Fault::BlockSsh,
    Fault::PowerOff,
    Fault::ClientWrite,
    Fault::BlockCa,
];

/// Faults that need an existing cluster.
pub(crate) const MAJOR: &[Fault] = &[
    Fault::EditHeartbeat,
    Fault::EditPeerUrl,
    Fault::LoseData,
    Fault::WipeHost,
    Fault::RemoveMember,
    Fault::DeleteUser,
    Fault::DenyMemberList,
];

/// Changes of the configuration of an existing cluster.
pub(crate) const CHANGES: &[Fault] = &[
    Fault::ChangeVersion,
    Fault::ChangeNodes,
    Fault::RestoreBackup,
    Fault::LoseQuorum,
    Fault::ChangeAddresses,
    Fault::ChangeDisks,
    Fault::ChangeOptions,
];

/// What can happen only while `take_over` is set.
pub(crate) const TAKEOVER: &[Fault] =
    &[Fault::RetireJob, Fault::RenewUnmanagedCertificates, Fault::RemoveKeptCertificate];

impl World {
    /// How many more voters the cluster can lose permanently.
    pub(crate) fn spare_voters(&self) -> usize {
        let healthy = self.hosts.iter().filter(|(key, host)| {
            let votes = host.data.is_some_and(|data| self.votes(data.member_id));
            let file = host.files.get(&names::configuration(key));
            let listens_at =
                |address| file.is_some_and(|file| file.content.contains(&format!("//{address}:")));
            votes
                && !host.has_stale_data()
                && !self.is_isolated(key)
                && !host.former_addresses.iter().any(listens_at)
        });
        // While data moves to other disks, the announced removal of a healthy member may be in
        // progress.
        let moves =
            self.applied.as_ref().is_some_and(|applied| applied.disks != self.desired.disks);
        let leaving = usize::from(moves && self.voters() == self.desired.nodes.len());
        healthy
            .count()
            .saturating_sub(leaving + quorum(self.voters().saturating_sub(leaving).max(1)))
    }

    /// Whether an edited peer URL has cut the member off from its peers, or will at its next
    /// restart.
    fn is_isolated(&self, key: &NodeKey) -> bool {
        let path = names::configuration(key);
        let file = self.hosts[key].files.get(&path);
        let is_configured = file.is_some_and(|file| file.content.contains(WRONG_PEER_URL));
        let process = self.process(key);
        let runs = process.is_some_and(|process| process.peer_url() == WRONG_PEER_URL);
        is_configured || runs
    }

    /// Injects one of `faults` on a random host.
    pub(crate) fn inject_random(&mut self, faults: &[Fault]) {
        let keys = self.keys();
        let key = self.random.pick(&keys);
        let fault = self.random.pick(faults);
        self.inject(fault, &key, &[]);
    }

    /// Injects and records a fault. It makes the given choices first, and random ones after them.
    pub(crate) fn inject(&mut self, fault: Fault, key: &NodeKey, choices: &[String]) {
        if !self.hosts.contains_key(key) {
            return self.log(format!("{} has no effect: there is no host {key}", fault.name()));
        }
        let random_state = Some(self.random.state());
        self.choices.clear();
        self.replayed_choices = choices.iter().cloned().collect();
        self.cause(fault, key);
        let action = Action::Inject(fault, key.clone(), std::mem::take(&mut self.choices));
        self.scenario.events.push(Event { action, random_state });
    }

    pub(crate) fn cause(&mut self, fault: Fault, key: &NodeKey) {
        if self.disrupted.as_ref() == Some(key) {
            self.disrupted = None;
        }
        let what = match fault {
            Fault::StopUnit => self.stop_unit(key),
            Fault::DisableUnit => self.disable_unit(key),
            Fault::Crash => self.crash(key),
            Fault::Reboot => self.reboot(key),
            Fault::RemoveFile => self.remove_file(key),
            Fault::EditFile => self.edit_file(key),
            Fault::DamageCertificate => self.damage_certificate(key),
            Fault::LoosenMode => self.loosen_mode(key),
            Fault::BlockSsh => {
                self.host(key).is_reachable = false;
                "SSH is unreachable"
            }
            Fault::PowerOff => {
                self.power_off(key);
                "powered off"
            }
            Fault::ClientWrite => {
                self.commit();
                "a client writes"
            }
            Fault::BlockCa => {
                for ca in self.cas.values_mut() {
                    ca.disconnect();
                }
                "the CAs are unreachable"
            }
            Fault::EditHeartbeat => self.edit_options(key, false),
            Fault::EditPeerUrl => self.edit_options(key, true),
            Fault::LoseData => self.lose_data(key),
            Fault::WipeHost => self.wipe(key),
            Fault::RemoveMember => self.remove_member_manually(key),
            Fault::DeleteUser => self.delete_user(key),
            Fault::DenyMemberList => self.deny_member_list(),
            Fault::ChangeVersion => self.change_version(),
            Fault::ChangeNodes => self.change_nodes(),
            Fault::RestoreBackup => self.restore_backup(),
            Fault::LoseQuorum => self.lose_quorum(),
            Fault::ChangeAddresses => self.change_addresses(),
            Fault::ChangeDisks => self.change_disks(),
            Fault::ChangeOptions => self.change_options(),
            Fault::ChangeSnapshotCount => self.change_snapshot_count(),
            Fault::RotateCa => self.rotate_ca(),
            Fault::MoveCa => self.move_ca(),
            Fault::Converge => self.converge(),
            Fault::EndTakeover => self.end_takeover(),
            Fault::RetireJob => self.retire_job(key),
            Fault::RenewUnmanagedCertificates => self.renew_unmanaged_certificates(key),
            Fault::RemoveKeptCertificate => self.remove_kept_certificate(key),
        };
        self.host(key).update_connections();
        for host in self.hosts.values_mut() {
            host.has_unobserved_fault = true;
        }
        self.log(format!("fault on {key}: {what}"));
    }

    /// Picks one of `options` for the current fault: the recorded one if it is among them,
    /// otherwise a random one.
    pub(crate) fn choose<T: Clone + Display>(&mut self, options: &[T]) -> T {
        let mut chosen = self.random.pick(options);
        if let Some(recorded) = self.replayed_choices.pop_front() {
            match options.iter().find(|option| option.to_string() == recorded) {
                Some(option) => chosen = option.clone(),
                None => self.log(format!("{recorded} is not available, using {chosen}")),
            }
        }
        self.choices.push(chosen.to_string());
        chosen
    }

    /// An unfinished creation must be resumed even if its options have changed.
    fn change_snapshot_count(&mut self) -> &'static str {
        if self.desired.nodes.len() == 2 {
            return "two members cannot restart for an option";
        }
        // The count is given, because drawing it would shift the sequence of every seed.
        let count = self.replayed_choices.pop_front().expect("a snapshot count");
        self.desired.snapshot_count = count.parse().expect("a snapshot count");
        self.choices.push(count);
        "snapshot_count is changed"
    }

    /// Powers on and reconnects every host that still exists.
    pub(crate) fn heal(&mut self) {
        self.unreachable_leader = None;
        for ca in self.cas.values_mut().filter(|ca| !ca.is_lost) {
            ca.is_reachable = true;
            ca.online = watch::Sender::new(true);
        }
        for key in self.keys() {
            let host = self.host(&key);
            host.is_reachable = true;
            host.denies_member_list = false;
            if !host.is_powered {
                host.is_powered = true;
                self.boot(&key);
            }
            if self.is_unmanaged(&key) {
                // The provider does not repair the previous tool's unit, so its operator does.
                let unit = self.unit(&key);
                (unit.is_up, unit.is_enabled) = (true, true);
            }
            self.host(&key).update_connections();
        }
    }

    /// Starts the enabled units, as systemd does at boot.
    fn boot(&mut self, key: &NodeKey) {
        for unit in self.host(key).units.values_mut() {
            unit.process = None;
            unit.is_up = unit.is_enabled;
        }
        let files = self.hosts[key].files.clone();
        let units = &mut self.host(key).units;
        units.retain(|name, _| files.contains_key(&names::unit_file(name)));
    }

    fn stop_unit(&mut self, key: &NodeKey) -> &'static str {
        let units: Vec<String> = self.hosts[key].units.keys().cloned().collect();
        if units.is_empty() {
            return "nothing to stop";
        }
        let name = self.choose(&units);
        let unit = self.host(key).units.get_mut(&name).expect("a unit");
        unit.is_up = false;
        unit.process = None;
        "a unit is stopped"
    }

    fn disable_unit(&mut self, key: &NodeKey) -> &'static str {
        let units: Vec<String> = self.hosts[key].units.keys().cloned().collect();
        if units.is_empty() {
            return "nothing to disable";
        }
        let name = self.choose(&units);
        self.host(key).units.get_mut(&name).expect("a unit").is_enabled = false;
        "a unit is disabled"
    }

    fn crash(&mut self, key: &NodeKey) -> &'static str {
        self.unit(key).process = None;
        "the member crashes"
    }

    fn reboot(&mut self, key: &NodeKey) -> &'static str {
        if self.hosts[key].is_powered {
            self.boot(key);
        }
        "a reboot"
    }

    /// Picks a file to damage. The configuration is exempt once the member has loaded an edit of
    /// it: the provider could no longer detect which options the member runs with.
    fn choose_file(&mut self, key: &NodeKey) -> Option<String> {
        let exempt = [
            Some(names::joining(key)),
            self.has_last_old_root(key),
            self.has_loaded_edit(key).then(|| names::configuration(key)),
        ];
        let is_exempt = |path: &&String| exempt.iter().flatten().any(|exempt| exempt == *path);
        let host = &self.hosts[key];
        // The provider repairs only the files in its ledger.
        let files = host.files.iter().filter(|(path, _)| host.recorded.contains_key(*path));
        let files = files.filter(|(path, file)| file.kind == Kind::File && !is_exempt(path));
        let files: Vec<String> = files.map(|(path, _)| path.clone()).collect();
        (!files.is_empty()).then(|| self.choose(&files))
    }

    fn remove_file(&mut self, key: &NodeKey) -> &'static str {
        let Some(path) = self.choose_file(key) else {
            return "no file to remove";
        };
        self.log(path.clone());
        self.host(key).files.remove(&path);
        "a file is removed"
    }

    fn edit_file(&mut self, key: &NodeKey) -> &'static str {
        let Some(path) = self.choose_file(key) else {
            return "no file to edit";
        };
        self.log(path.clone());
        self.now_ms += 1000;
        let now_ms = self.now_ms;
        let file = self.host(key).files.get_mut(&path).expect("a file");
        file.content.push_str("# edited\n");
        file.modified_ms = now_ms;
        "a file is edited"
    }

    fn damage_certificate(&mut self, key: &NodeKey) -> &'static str {
        let role = self.choose(&Role::ALL);
        let path = names::certificate(key, role);
        let kind = self.choose(&["missing", "wrong-key", "not-pem", "readable-key", "overdue"]);
        let now_ms = self.now_ms;
        if let Some(certificate) = self.host(key).certificates.get_mut(&path) {
            let fact = &mut certificate.fact;
            match kind {
                "missing" => fact.present = false,
                "wrong-key" => fact.key_matches = false,
                "not-pem" => "not PEM".clone_into(&mut fact.error),
                "readable-key" => fact.key_mode = 0o644,
                _ => {
                    let lifetime = fact.not_after_ms - fact.not_before_ms;
                    fact.not_before_ms = now_ms - lifetime / 10 * 9;
                    fact.not_after_ms = fact.not_before_ms + lifetime;
                }
            }
        }
        "a certificate is damaged"
    }

    fn loosen_mode(&mut self, key: &NodeKey) -> &'static str {
        if self.choose(&["directories", "file"]) == "directories" {
            for mode in self.host(key).directories.values_mut() {
                *mode = 0o755;
            }
        } else if let Some(path) = self.choose_file(key) {
            self.host(key).files.get_mut(&path).expect("a file").mode = 0o666;
        }
        "a mode is changed"
    }

    /// Edits an option in the member's configuration file, and may restart the member.
    fn edit_options(&mut self, key: &NodeKey, is_harmful: bool) -> &'static str {
        if is_harmful && self.spare_voters() == 0 {
            return "the cluster cannot lose a voter to a harmful edit";
        }
        self.now_ms += 1000;
        let now_ms = self.now_ms;
        let path = names::configuration(key);
        if self.has_loaded_edit(key) {
            return "an edit is loaded already";
        }
        let Some(file) = self.host(key).files.get_mut(&path) else {
            return "no configuration to edit";
        };
        let (from, to) = if is_harmful {
            let mut lines = file.content.lines();
            let line = lines.find(|line| line.starts_with("listen-peer-urls: "));
            (
                line.unwrap_or("listen-peer-urls: ").to_owned(),
                format!("listen-peer-urls: \"{WRONG_PEER_URL}\""),
            )
        } else {
            ("heartbeat-interval: 250".to_owned(), "heartbeat-interval: 500".to_owned())
        };
        file.content = file.content.replace(&from, &to);
        file.modified_ms = now_ms;
        if self.choose(&["restart", "no-restart"]) == "restart" {
            self.crash(key);
            return "an option is edited and loaded";
        }
        "an option is edited"
    }

    fn lose_data(&mut self, key: &NodeKey) -> &'static str {
        let is_spare = self.hosts[key].data.is_none_or(|data| !self.votes(data.member_id));
        if !is_spare && self.spare_voters() == 0 {
            return "the cluster cannot lose this data";
        }
        self.host(key).data = None;
        self.unit(key).process = None;
        if self.choose(&["directories", "contents", "contents"]) == "directories" {
            self.host(key).directories.clear();
        }
        "the data is lost"
    }

    fn wipe(&mut self, key: &NodeKey) -> &'static str {
        let is_spare = self.hosts[key].data.is_none_or(|data| !self.votes(data.member_id));
        // The last ledger entry is the only record of the cluster.
        let owners = self.hosts.values().filter(|host| host.has_cluster());
        if (!is_spare && self.spare_voters() == 0)
            || owners.count() < 2
            || self.has_last_old_root(key).is_some()
        {
            return "the cluster cannot lose this host";
        }
        // One of two voters lacks data only during a restore.
        self.has_lost_half_of_pair |=
            self.voters() == 2 && self.desired.nodes.len() == 2 && self.hosts[key].data.is_none();
        self.reinstall(key);
        "wiped"
    }

    /// Reinstalls the operating system.
    pub(crate) fn reinstall(&mut self, key: &NodeKey) {
        let host = self.host(key);
        host.online.send_replace(false);
        let latency = host.latency;
        *host = Host::empty(key);
        host.latency = latency;
    }

    fn remove_member_manually(&mut self, key: &NodeKey) -> &'static str {
        let url = self.peer_url(key);
        if self.voters() < 3 || self.spare_voters() == 0 || !self.has_quorum_without(key) {
            return "the cluster cannot lose this member";
        }
        // The provider cannot distinguish the removal of a majority from a split brain, and leaves
        // the decision to an operator.
        let is_removed =
            |key: &&NodeKey| self.hosts[*key].data.is_some_and(|data| !self.votes(data.member_id));
        let nodes = &self.desired.nodes;
        if nodes.keys().filter(is_removed).count() >= (nodes.len() / 2).max(2) {
            return "a majority would be outside the member list";
        }
        self.replicate_to_quorum();
        let removed = self.member_list.extract_if(.., |member| member.peer_url == url);
        self.database.removed_members.extend(removed.map(|member| member.id));
        self.commit();
        "the member is removed manually"
    }

    fn delete_user(&mut self, key: &NodeKey) -> &'static str {
        // The model has only one owner of the data per host.
        let moves = |process: &Process| process.user != self.desired.user();
        if self.process(key).is_some_and(moves) {
            return "a change of user is in progress";
        }
        let user = self.desired.user().to_owned();
        self.host(key).users.remove(&user);
        "the user is deleted"
    }

    /// All members, or all but one, deny requests for the member list, as they do when a permission
    /// is missing.
    fn deny_member_list(&mut self) -> &'static str {
        for host in self.hosts.values_mut() {
            host.denies_member_list = true;
        }
        if self.choose(&["all-but", "all"]) == "all-but" {
            let keys = self.keys();
            let key = self.choose(&keys);
            self.host(&key).denies_member_list = false;
        }
        "the member list is denied"
    }

    /// Changes `snapshot_count`, and sometimes `user`.
    fn change_options(&mut self) -> &'static str {
        // A cluster of two cannot restart a member.
        if self.desired.nodes.len() != 2 {
            let count = self.choose(&[10_000_u32, 10_001, 10_002]);
            self.desired.snapshot_count = count;
            let user = self.desired.user();
            let has_user = self.hosts.values().all(|host| host.users.contains(user));
            if has_user && self.choose(&["user", "same-user"]) == "user" {
                self.desired.user = Some(self.choose(&["etcd", names::USER]).to_owned());
            }
        }
        "options are set"
    }
}
