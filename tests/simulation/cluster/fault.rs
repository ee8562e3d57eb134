//! What goes wrong: hosts, people, disks.

use std::fmt::Display;

use formats::{name::NodeKey, role::Role};
use tokio::sync::watch;

use super::{
    event::{Action, Event},
    names,
    world::{Host, Kind, NOWHERE, Process, World, quorum},
};

macro_rules! faults {
    ($($variant:ident = $name:literal,)*) => {
        /// Something that happens to a host, to the cluster or to its configuration.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Fault {
            $($variant,)*
        }

        impl Fault {
            /// Its name in scenario files.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            pub(crate) fn named(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$variant),)*
                    _ => None,
                }
            }
        }
    };
}

faults! {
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
pub(super) const MINOR: &[Fault] = &[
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
pub(super) const MAJOR: &[Fault] = &[
    Fault::EditHeartbeat,
    Fault::EditPeerUrl,
    Fault::LoseData,
    Fault::WipeHost,
    Fault::RemoveMember,
    Fault::DeleteUser,
    Fault::DenyMemberList,
];

/// Changes of the configuration of an existing cluster.
pub(super) const CHANGES: &[Fault] = &[
    Fault::ChangeVersion,
    Fault::ChangeNodes,
    Fault::RestoreBackup,
    Fault::LoseQuorum,
    Fault::ChangeAddresses,
    Fault::ChangeDisks,
    Fault::ChangeOptions,
];

/// What can happen only while `take_over` is set.
pub(super) const TAKEOVER: &[Fault] = &[
    Fault::RetireJob,
    Fault::RenewUnmanagedCertificates,
    Fault::RemoveKeptCertificate,
];

impl World {
    /// Voters that may still be lost for good without the loss of the cluster.
    pub(super) fn spare(&self) -> usize {
        let sound = self.hosts.iter().filter(|(key, host)| {
            let votes = host.data.is_some_and(|data| self.votes(data.member_id));
            votes && !self.is_isolated(key)
        });
        // While data moves, the removal of a sound member may be on its way, as the plan has said.
        let moves = self
            .applied
            .as_ref()
            .is_some_and(|applied| applied.disks != self.desired.disks);
        let leaving = usize::from(moves && self.voters() == self.desired.nodes.len());
        sound
            .count()
            .saturating_sub(leaving + quorum(self.voters().saturating_sub(leaving).max(1)))
    }

    /// Whether a restart would leave the member alone with its file, or it is alone by now.
    fn is_isolated(&self, key: &NodeKey) -> bool {
        let path = names::configuration(key);
        let file = self.hosts[key].files.get(&path);
        let says = file.is_some_and(|file| file.content.contains(NOWHERE));
        let process = self.process(key);
        let runs = process.is_some_and(|process| process.peer_url() == NOWHERE);
        says || runs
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
            return self.note(format!(
                "{} has no effect: there is no host {key}",
                fault.name()
            ));
        }
        let random_state = Some(self.random.state());
        self.choices.clear();
        self.replayed_choices = choices.iter().cloned().collect();
        if self.disrupted.as_ref() == Some(key) {
            self.disrupted = None;
        }
        let what = match fault {
            Fault::StopUnit => self.stop_unit(key),
            Fault::DisableUnit => self.disable(key),
            Fault::Crash => self.crash(key),
            Fault::Reboot => self.reboot(key),
            Fault::RemoveFile => self.remove_file(key),
            Fault::EditFile => self.edit_file(key),
            Fault::DamageCertificate => self.spoil_certificate(key),
            Fault::LoosenMode => self.open_up(key),
            Fault::BlockSsh => {
                self.host(key).is_reachable = false;
                "ssh is away"
            }
            Fault::PowerOff => {
                self.host(key).is_powered = false;
                self.host(key).lock = None;
                self.unit(key).process = None;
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
                "the CA is away"
            }
            Fault::EditHeartbeat => self.edit_options(key, false),
            Fault::EditPeerUrl => self.edit_options(key, true),
            Fault::LoseData => self.lose_data(key),
            Fault::WipeHost => self.wipe(key),
            Fault::RemoveMember => self.remove_by_hand(key),
            Fault::DeleteUser => self.forget_user(key),
            Fault::DenyMemberList => self.mute(),
            Fault::ChangeVersion => self.another_version(),
            Fault::ChangeNodes => self.other_nodes(),
            Fault::RestoreBackup => self.ask_for_backup(),
            Fault::LoseQuorum => self.lose_quorum(),
            Fault::ChangeAddresses => self.other_places(),
            Fault::ChangeDisks => self.other_disks(),
            Fault::ChangeOptions => self.retune(),
            Fault::ChangeSnapshotCount => self.change_snapshot_count(),
            Fault::RotateCa => self.rotate_ca(),
            Fault::MoveCa => self.move_ca(),
            Fault::Converge => self.converge(),
            Fault::EndTakeover => self.end_takeover(),
            Fault::RetireJob => self.retire_job(key),
            Fault::RenewUnmanagedCertificates => self.renew_unmanaged_certificates(key),
            Fault::RemoveKeptCertificate => self.remove_kept_certificate(key),
        };
        self.host(key).rewire();
        for host in self.hosts.values_mut() {
            host.is_news = true;
        }
        self.note(format!("fault on {key}: {what}"));
        let action = Action::Inject(fault, key.clone(), std::mem::take(&mut self.choices));
        self.scenario.events.push(Event {
            action,
            random_state,
        });
    }

    /// Picks one of `options` for the current fault: the recorded one if it is among them, otherwise a random one.
    pub(super) fn choose<T: Clone + Display>(&mut self, options: &[T]) -> T {
        let mut chosen = self.random.pick(options);
        if let Some(recorded) = self.replayed_choices.pop_front() {
            match options.iter().find(|option| option.to_string() == recorded) {
                Some(option) => chosen = option.clone(),
                None => self.note(format!("{recorded} is not available, using {chosen}")),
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

    /// Everything can be reached again, as far as it exists.
    pub(crate) fn heal(&mut self) {
        for ca in self.cas.values_mut().filter(|ca| !ca.is_lost) {
            ca.is_reachable = true;
            ca.line = watch::Sender::new(true);
        }
        for key in self.keys() {
            let host = self.host(&key);
            host.is_reachable = true;
            host.is_mute = false;
            if !host.is_powered {
                host.is_powered = true;
                self.boot(&key);
            }
            if self.is_unmanaged(&key) {
                // The provider does not repair the previous tool's unit, so its operator does.
                let unit = self.unit(&key);
                (unit.is_up, unit.is_enabled) = (true, true);
            }
            self.host(&key).rewire();
        }
    }

    /// What systemd starts by itself.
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

    fn disable(&mut self, key: &NodeKey) -> &'static str {
        let units: Vec<String> = self.hosts[key].units.keys().cloned().collect();
        if units.is_empty() {
            return "nothing to disable";
        }
        let name = self.choose(&units);
        self.host(key)
            .units
            .get_mut(&name)
            .expect("a unit")
            .is_enabled = false;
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

    /// A file to spoil. The configuration only if the member has not read an edit of it already: what
    /// it runs with then could not be told by anybody.
    fn some_file(&mut self, key: &NodeKey) -> Option<String> {
        let spared = [
            Some(names::joining(key)),
            self.has_last_old_root(key),
            self.has_read_an_edit(key)
                .then(|| names::configuration(key)),
        ];
        let is_spared = |path: &&String| spared.iter().flatten().any(|spared| spared == *path);
        let host = &self.hosts[key];
        // The provider repairs only the files in its ledger.
        let files = host
            .files
            .iter()
            .filter(|(path, _)| host.recorded.contains_key(*path));
        let files = files.filter(|(path, file)| file.kind == Kind::File && !is_spared(path));
        let files: Vec<String> = files.map(|(path, _)| path.clone()).collect();
        (!files.is_empty()).then(|| self.choose(&files))
    }

    fn remove_file(&mut self, key: &NodeKey) -> &'static str {
        let Some(path) = self.some_file(key) else {
            return "no file to remove";
        };
        self.note(path.clone());
        self.host(key).files.remove(&path);
        "a file is removed"
    }

    fn edit_file(&mut self, key: &NodeKey) -> &'static str {
        let Some(path) = self.some_file(key) else {
            return "no file to edit";
        };
        self.note(path.clone());
        self.now_ms += 1000;
        let now_ms = self.now_ms;
        let file = self.host(key).files.get_mut(&path).expect("a file");
        file.content.push_str("# edited\n");
        file.modified_ms = now_ms;
        "a file is edited"
    }

    fn spoil_certificate(&mut self, key: &NodeKey) -> &'static str {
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
                    let life = fact.not_after_ms - fact.not_before_ms;
                    fact.not_before_ms = now_ms - life / 10 * 9;
                    fact.not_after_ms = fact.not_before_ms + life;
                }
            }
        }
        "a certificate is spoilt"
    }

    fn open_up(&mut self, key: &NodeKey) -> &'static str {
        if self.choose(&["directories", "file"]) == "directories" {
            for mode in self.host(key).directories.values_mut() {
                *mode = 0o755;
            }
        } else if let Some(path) = self.some_file(key) {
            self.host(key).files.get_mut(&path).expect("a file").mode = 0o666;
        }
        "a mode is changed"
    }

    /// An option is edited; the member may have been restarted for it.
    fn edit_options(&mut self, key: &NodeKey, is_harmful: bool) -> &'static str {
        if is_harmful && self.spare() == 0 {
            return "nobody to spare for a harmful edit";
        }
        self.now_ms += 1000;
        let now_ms = self.now_ms;
        let path = names::configuration(key);
        if self.has_read_an_edit(key) {
            return "an edit was read already";
        }
        let Some(file) = self.host(key).files.get_mut(&path) else {
            return "no configuration to edit";
        };
        let (from, to) = if is_harmful {
            let mut lines = file.content.lines();
            let line = lines.find(|line| line.starts_with("listen-peer-urls: "));
            (
                line.unwrap_or("listen-peer-urls: ").to_owned(),
                format!("listen-peer-urls: \"{NOWHERE}\""),
            )
        } else {
            (
                "heartbeat-interval: 250".to_owned(),
                "heartbeat-interval: 500".to_owned(),
            )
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
        let is_spare = self.hosts[key]
            .data
            .is_none_or(|data| !self.votes(data.member_id));
        if !is_spare && self.spare() == 0 {
            return "nobody's data can be spared";
        }
        self.host(key).data = None;
        self.unit(key).process = None;
        if self.choose(&["directories", "contents", "contents"]) == "directories" {
            self.host(key).directories.clear();
        }
        "the data is lost"
    }

    fn wipe(&mut self, key: &NodeKey) -> &'static str {
        let is_spare = self.hosts[key]
            .data
            .is_none_or(|data| !self.votes(data.member_id));
        // The last host that knows the cluster is the cluster.
        let owners = self.hosts.values().filter(|host| host.owner.is_some());
        if (!is_spare && self.spare() == 0)
            || owners.count() < 2
            || self.has_last_old_root(key).is_some()
        {
            return "nobody can be spared";
        }
        self.clear(key);
        "wiped"
    }

    /// The machine is installed anew.
    pub(super) fn clear(&mut self, key: &NodeKey) {
        let host = self.host(key);
        host.line.send_replace(false);
        let calls = host.calls;
        *host = Host::bare(key);
        host.calls = calls;
    }

    fn remove_by_hand(&mut self, key: &NodeKey) -> &'static str {
        let url = self.peer_url(key);
        if self.voters() < 3 || self.spare() == 0 || !self.can_spare(key) {
            return "nobody can be removed";
        }
        self.list.retain(|member| member.peer_url != url);
        self.commit();
        "removed from the list by hand"
    }

    fn forget_user(&mut self, key: &NodeKey) -> &'static str {
        // Two users are one too many for this model.
        let moves = |process: &Process| process.user != self.desired.user();
        if self.process(key).is_some_and(moves) {
            return "the user is on its way";
        }
        let user = self.desired.user().to_owned();
        self.host(key).users.remove(&user);
        "the user is gone"
    }

    /// All members or some refuse to tell their list, as they do when rights are missing.
    fn mute(&mut self) -> &'static str {
        for host in self.hosts.values_mut() {
            host.is_mute = true;
        }
        if self.choose(&["all-but", "all"]) == "all-but" {
            let keys = self.keys();
            let key = self.choose(&keys);
            self.host(&key).is_mute = false;
        }
        "the member list is not told"
    }

    /// Another configuration.
    fn retune(&mut self) -> &'static str {
        // Two members can never be restarted.
        if self.desired.nodes.len() != 2 {
            let count = self.choose(&[10_000_u32, 10_001, 10_002]);
            self.desired.snapshot_count = count;
            let user = self.desired.user();
            let has_user = self.hosts.values().all(|host| host.users.contains(user));
            if has_user && self.choose(&["user", "same-user"]) == "user" {
                self.desired.user = Some(self.choose(&["etcd", names::USER]).to_owned());
            }
        }
        "another config"
    }
}
