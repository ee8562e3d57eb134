//! Chooses the users and roles that a restore puts into its snapshot (ADR 35).

use futures::future::try_join_all;
use host::proto::ReadRulesRequest;
use planner::{
    backup::access::Rules,
    etcd_cluster::{backup_in_progress, kept_rules, names},
    name::NodeKey,
};
use runtime::diagnostics::HostError;

use super::{ClusterWork, held};
use crate::{etcd_cluster::restored::are_lost_rules_announced, restore::Backup};

impl ClusterWork<'_> {
    /// Returns them as JSON, or an empty string. They are also written to the hosts, because a
    /// resumed restore must use the same ones, and the data that they came from has been moved
    /// aside by then.
    pub(super) async fn keep_rules(
        &self,
        nodes: &[NodeKey],
        backup: &Backup,
    ) -> Result<String, HostError> {
        let is_resumed = backup_in_progress(self.desired, &held(&self.last)).is_some();
        let reads = nodes.iter().filter(|_| is_resumed || self.desired.keeps_rules()).map(|key| {
            let request = ReadRulesRequest {
                data_path: if is_resumed {
                    String::new()
                } else {
                    self.current_configuration(key).paths(key).data
                },
                saved_path: names::restored_rules(&self.desired.name, key),
            };
            self.hosts.call(key, "ReadRules", |mut client| async move {
                client.read_rules(request).await
            })
        });
        let found = try_join_all(reads.collect::<Vec<_>>())
            .await?
            .into_iter()
            .flat_map(|response| response.rules);
        let saved =
            backup.saved.rules.as_ref().filter(|_| !is_resumed && self.desired.keeps_rules());
        let rules = found
            .filter_map(|text| Rules::parse(&text))
            .max_by_key(|rules| rules.revision)
            .or_else(|| Some(saved?.0.clone()));
        if rules.is_none()
            && !is_resumed
            && self.desired.keeps_rules()
            && let Some(why) = &backup.saved.error
            && !are_lost_rules_announced(self.hosts.context(), &self.desired.name)
        {
            return Err(HostError::refused(
                format!(
                    "the record {why}, so the restore would bring back the users and roles of the \
                     snapshot, which the plan did not announce"
                ),
                "No data was replaced. Make the record readable, or plan again to accept that.",
            ));
        }
        let rules = rules.map(|rules| rules.to_json());
        try_join_all(
            nodes
                .iter()
                .map(|key| self.ensure(key, vec![kept_rules(self.desired, key, rules.clone())])),
        )
        .await?;
        Ok(rules.unwrap_or_default())
    }
}
