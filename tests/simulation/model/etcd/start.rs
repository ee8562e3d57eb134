//! How systemd starts a member, and how etcd bootstraps it.

use std::collections::BTreeMap;

use formats::{name::NodeKey, pki::role::Role};
use planner::host::rendered_file::sha256;
use semver::Version;

use super::options::{data_paths, parse};
use crate::model::{
    names,
    world::{CallResult, Data, Member, Process, World, violation},
};

impl World {
    /// systemd restarts a member that should be up. A removed member exits.
    pub(super) fn supervise(&mut self, key: &NodeKey) -> CallResult {
        let is_powered = self.hosts[key].is_powered;
        let removed = self.process(key).is_some_and(|process| {
            let is_in_current_cluster = self.is_in_current_cluster(key);
            is_in_current_cluster && !self.is_listed(process.member_id) && self.has_quorum()
        });
        if !is_powered || removed {
            self.unit(key).process = None;
        }
        let is_stopping = self.now_ms < self.unit(key).stops_at_ms;
        if is_powered && !is_stopping && self.unit(key).is_up && self.process(key).is_none() {
            self.start(key)?;
            if self.process(key).is_none() {
                self.unit(key).restarts += 1;
            }
        }
        Ok(())
    }

    /// One attempt to start a member from the files on its host.
    fn start(&mut self, key: &NodeKey) -> CallResult {
        let host = &self.hosts[key];
        let unit_path = names::unit_file(&host.member_unit);
        let Some(unit) = host.files.get(&unit_path) else {
            return Ok(());
        };
        let asserts = unit.content.contains("AssertPathExists=");
        let uses_proxy = unit.content.contains("Environment=HTTPS_PROXY=");
        let joins = host.files.contains_key(&names::joining(key));
        if asserts && host.data.is_none() && !joins {
            // systemd does not retry a failed assertion.
            self.unit(key).is_up = false;
            return Ok(());
        }
        let value = |name| {
            let mut lines = unit.content.lines();
            lines.find_map(|line| line.strip_prefix(name))
        };
        let command = value("ExecStart=").unwrap_or_default();
        let link = command.split_whitespace().next().unwrap_or_default();
        let binary = host.files.get(link).map_or("", |link| &link.content);
        let version = link.rsplit_once("/etcd-").unwrap_or_default().1;
        let configuration_path =
            command.split_once("--config-file=").unwrap_or_default().1.to_owned();
        let version = Version::parse(version).expect("a version in the name of the binary");
        let user = value("User=");
        let user = user.unwrap_or_default().to_owned();
        let can_read_data = host.users.contains(&user) && host.data_user == user;
        let (Some(binary), Some(configuration), true) =
            (host.files.get(binary), host.files.get(&configuration_path), can_read_data)
        else {
            return Ok(());
        };
        let options = parse(&configuration.content);
        let [Some(peer_tls), Some(client_tls)] =
            ["peer", "client"].map(|side| host.load_tls(&options, side, &user))
        else {
            return Ok(());
        };
        let client_key = names::certificate(key, Role::Client).replace(".crt", ".key");
        let token_key =
            host.token_key(&client_key).filter(|_| !client_tls.requires_certificate).cloned();
        if host.has_stale_data()
            || host.has_lost_address(&options["listen-peer-urls"])
            || (!client_tls.requires_certificate && token_key.is_none())
        {
            return Ok(());
        }
        let paths = data_paths(&options);
        if host.data.is_some() && host.data_paths != paths {
            return violation(format!("{key} starts in {paths:?}, but its data is elsewhere"));
        }
        if !host.directories.contains_key(&paths[0]) {
            return Ok(());
        }
        let binary = sha256(binary.content.as_bytes());
        let member_id = match host.data {
            Some(data)
                if self.is_listed(data.member_id)
                    || !self.has_quorum()
                    || !self.is_in_current_cluster(key) =>
            {
                data.member_id
            }
            // Its peers report that it was removed.
            Some(_) => return Ok(()),
            // "incompatible with current running cluster" (`allowedVersionRange`)
            None if self.downgrade_target.is_some() && self.cluster_minor != version.minor + 1 => {
                return Ok(());
            }
            None => match self.bootstrap(key, &options)? {
                Some(id) => id,
                None => return Ok(()),
            },
        };
        self.check_data_version(key, &version)?;
        let delay = self.random.pick(&[0, 0, 1, 3]);
        self.unit(key).process = Some(Process {
            delay,
            member_id,
            options,
            configuration_path,
            peer_tls,
            client_tls,
            token_key,
            binary,
            version,
            user,
            since_ms: 0,
            keeps_connections: false,
            uses_proxy,
        });
        Ok(())
    }

    /// The first start of a member without data. Returns its ID, or `None` if etcd refuses to
    /// start.
    fn bootstrap(
        &mut self,
        key: &NodeKey,
        options: &BTreeMap<String, String>,
    ) -> CallResult<Option<u64>> {
        let initial = options["initial-cluster"].trim_matches('"').to_owned();
        let initial: Vec<(&str, &str)> =
            initial.split(',').filter_map(|entry| entry.split_once('=')).collect();
        let is_new = options["initial-cluster-state"] == "new";
        if is_new && self.member_list.is_empty() {
            if self.desired.restore.is_some() {
                return violation(format!(
                    "{key} starts an empty cluster, although it awaits a backup"
                ));
            }
            for (name, url) in &initial {
                let id = self.next_id;
                self.next_id += 1;
                self.member_list.push(Member {
                    id,
                    name: (*name).to_owned(),
                    peer_url: (*url).to_owned(),
                    is_learner: false,
                });
            }
        }
        let is_known =
            |(_, url): &(&str, &str)| self.member_list.iter().any(|member| member.peer_url == *url);
        let is_same = initial.len() == self.member_list.len() && initial.iter().all(is_known);
        if !is_new && (!self.has_quorum() || !is_same) {
            // "member count is unequal", "unmatched member", or no peer answers.
            return Ok(None);
        }
        let url = options["initial-advertise-peer-urls"].trim_matches('"');
        let Some(member) = self.member_list.iter().find(|member| member.peer_url == url) else {
            return Ok(None);
        };
        let id = member.id;
        if self.confirmed_members.contains(&id) {
            if (is_new && self.has_quorum()) || !self.votes(id) {
                // "has already been bootstrapped". A learner has confirmed nothing that counts, and
                // panics.
                return Ok(None);
            }
            return violation(format!(
                "member {id:x} of {key} starts without the entries that it has confirmed"
            ));
        }
        self.host(key).fragmented_bytes = self.leaders_fragmented_bytes();
        self.host(key).data_paths = data_paths(options);
        self.host(key).data = Some(Data {
            cluster_id: self.cluster_id,
            member_id: id,
            index: 0,
            log_minor: u64::MAX,
        });
        Ok(Some(id))
    }
}
