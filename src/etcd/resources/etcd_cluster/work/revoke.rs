//! Brings the revocation lists of running members up to date.

use model::Path;
use planner::{etcd_cluster::state::required_revocations, name::NodeKey};
use runtime::{diagnostics::sentence, executor::Ensure};

use super::ClusterWork;
use crate::{
    backup::access,
    pki::revocation::{self, Listing, Recipient},
};

impl ClusterWork<'_> {
    /// A failure is a warning, so that it never holds up the replacement of a member.
    pub(super) async fn revoke(&self, nodes: &[NodeKey]) -> Ensure {
        let (hosts, desired) = (self.hosts, self.desired);
        let serials = required_revocations(&self.state());
        let recipient =
            |key| Recipient { key, configuration_to_close: Some(desired.configuration_path(key)) };
        let recipients = nodes.iter().map(recipient).collect();
        let installed = revocation::install(
            hosts,
            (&desired.name, &desired.id),
            &serials,
            recipients,
            Listing::AfterClosing,
        )
        .await;
        let mut warnings = installed.warnings;
        warnings.extend(access::save(hosts, installed.stored, &desired.name, &desired.id).await);
        for (key, error) in installed.failures {
            let summary = format!("The revocation did not reach {}", desired.label(key));
            let detail = format!(
                "{} Its member accepts the withdrawn certificates until the next apply.",
                sentence(&error.line())
            );
            warnings.warning(Path::NONE, summary, detail);
        }
        self.job.warnings.lock().extend(warnings);
        Ensure::Updated
    }
}
