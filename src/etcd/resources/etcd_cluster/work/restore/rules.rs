//! Reads the users and roles that a restore puts into its snapshot (ADR 35).

use futures::future::try_join_all;
use host::{proto::ReadRulesRequest, rpc};
use planner::{
    backup::access::Rules,
    etcd_cluster::{
        ClusterState,
        apply::{directories_with_rules, kept_rules_in_use, restored_rules},
        render::{backup_in_progress, kept_rules},
    },
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use super::{ClusterWork, source::Source};
use crate::etcd_cluster::restored::are_lost_rules_announced;

impl ClusterWork<'_> {
    /// Returns the users and roles as JSON, or an empty string. They are also written to the hosts,
    /// because a resumed restore must use the same ones, and the data that they came from has been
    /// moved aside by then.
    pub(super) async fn keep_rules(
        &self,
        nodes: &[NodeKey],
        source: &Source,
    ) -> Result<String, HostError> {
        let observed = self.last_observed.lock().clone();
        let is_resumed = backup_in_progress(self.desired, &observed).is_some();
        let mut sources: Vec<(NodeKey, String)> = Vec::new();
        if !is_resumed && self.desired.keeps_rules() {
            let at_start = ClusterState::new(self.desired, &self.job.view.observed);
            sources = directories_with_rules(&at_start);
        }
        for key in nodes.iter().filter(|_| is_resumed || self.desired.keeps_rules()) {
            if sources.iter().all(|(own, _)| own != key) {
                sources.push((key.clone(), String::new()));
            }
        }
        let mut reads = Vec::new();
        for (key, data_path) in &sources {
            let mut saved = kept_rules_in_use(self.desired, &observed, key).into_iter();
            let first = (data_path.clone(), saved.next().unwrap_or_default());
            let others = saved.map(|path| (String::new(), path));
            for (data_path, saved_path) in std::iter::once(first).chain(others) {
                let request = ReadRulesRequest { data_path, saved_path };
                reads.push(self.hosts.call(key, "ReadRules", rpc!(read_rules, request)));
            }
        }
        let responses = try_join_all(reads).await?;
        let found =
            responses.iter().flat_map(|read| &read.rules).filter_map(|text| Rules::parse(text));
        let is_announced = are_lost_rules_announced(self.hosts.context(), &self.desired.name);
        let record = source.backup().map(|backup| &backup.saved);
        let saved = record.and_then(|record| record.rules.as_ref()).map(|(rules, _)| rules);
        let fault = record.filter(|_| !is_announced).and_then(|record| record.error.as_deref());
        let rules = restored_rules(self.desired, is_resumed, found, saved, fault)?
            .map(|rules| rules.to_json());
        try_join_all(
            nodes.iter().map(|key| self.ensure(key, kept_rules(self.desired, key, rules.clone()))),
        )
        .await?;
        Ok(rules.unwrap_or_default())
    }
}
