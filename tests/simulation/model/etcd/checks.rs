//! Compares running members with the configuration.

use formats::name::NodeKey;

use super::options::{parse, without_bootstrap_options};
use crate::model::{
    config::Takeover,
    names,
    pki::Tls,
    world::{Process, WRONG_PEER_URL, World},
};

impl World {
    /// Describes the members, for the report of a failed run.
    pub(crate) fn describe_members(&self) -> String {
        let member = |key: &NodeKey| {
            let process = self.process(key);
            let version = process.map(|process| process.version.to_string());
            let serves = if self.serves(key) { "serves" } else { "" };
            format!("{key} {} {serves}", version.unwrap_or_default())
        };
        let members: Vec<String> = self.hosts.keys().map(member).collect();
        let (listed, cluster_version) = (self.member_list.len(), self.cluster_minor);
        let downgrade_target = self.downgrade_target;
        format!(
            "{listed} listed, cluster version 3.{cluster_version}, downgrade target \
             {downgrade_target:?}: {}",
            members.join("; ")
        )
    }

    /// Checks that the member of a node runs as configured.
    pub(crate) fn check_member(&self, key: &NodeKey) -> Result<(), String> {
        let (config, host) = (&self.desired, &self.hosts[key]);
        let process = self.process(key).ok_or_else(|| format!("{key} does not run"))?;
        if process.uses_proxy || host.files.contains_key(&names::proxy_unit_file(key)) {
            return Err(format!("{key} still has its proxy"));
        }
        self.check_takeover(key)?;
        self.check_trust(key, process)?;
        // An adopted member keeps its options, and two members cannot be restarted for them.
        if config.takeover == Takeover::Adopt || config.nodes.len() == 2 {
            return Ok(());
        }
        let file = host.files.get(&names::configuration(key));
        if file.is_none_or(|file| {
            without_bootstrap_options(parse(&file.content))
                != without_bootstrap_options(process.options.clone())
        }) {
            return Err(format!("{key} runs with other options than its configuration file has"));
        }
        let node = &config.nodes[key];
        let option = |name: &str| {
            process.options.get(name).map_or("", |value| value.trim_matches('"')).to_owned()
        };
        let member = names::member(key);
        let data = format!("{}/{member}", config.disks.data);
        let wal = config.disks.wal.as_ref().map(|wal| format!("{wal}/{member}.wal/wal"));
        for (what, actual, expected) in [
            ("version", process.version.to_string(), config.version.to_string()),
            ("user", process.user.clone(), config.user().to_owned()),
            ("snapshot count", option("snapshot-count"), config.snapshot_count.to_string()),
            ("heartbeat interval", option("heartbeat-interval"), "250".to_owned()),
            ("peer URL", option("listen-peer-urls"), config.peer_url(node)),
            ("client URL", self.resolve(&option("advertise-client-urls")), config.client_url(node)),
            ("data directory", option("data-dir"), data),
            ("WAL directory", option("wal-dir"), wal.unwrap_or_default()),
        ] {
            if actual != expected {
                return Err(format!(
                    "{key} runs with the {what} {actual:?}, expected {expected:?}"
                ));
            }
        }
        Ok(())
    }

    /// Whether the running member has loaded an edited configuration.
    pub(crate) fn has_loaded_edit(&self, key: &NodeKey) -> bool {
        self.process(key).is_some_and(|process| {
            process.options["heartbeat-interval"] != "250" || process.peer_url() == WRONG_PEER_URL
        })
    }

    /// Finds a running member whose data or keys now belong to another user, which would crash it.
    pub(crate) fn member_without_access(&self) -> Option<&NodeKey> {
        self.hosts.keys().find(|key| {
            let lacks_access = |process: &Process| {
                let host = &self.hosts[*key];
                let has_key = |tls: &Tls| {
                    let certificate = host.certificates.get(&tls.certificate_path);
                    certificate.is_some_and(|certificate| certificate.fact.key_user == process.user)
                };
                host.data_user != process.user
                    || !has_key(&process.peer_tls)
                    || !has_key(&process.client_tls)
            };
            self.process(key).is_some_and(lacks_access)
        })
    }
}
