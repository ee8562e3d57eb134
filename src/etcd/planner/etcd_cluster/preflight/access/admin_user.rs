//! Checks of a change to `admin_user`, the etcd user that the provider, backups and timers
//! authenticate as.

use model::Diagnostics;

use crate::{
    etcd_cluster::{change::Desired, spec::config::Config, state::cluster::ClusterState},
    observation::facts::Authentication,
};

pub(crate) fn check(before: &Desired, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let mut members = before.nodes.keys().filter_map(|key| state.member(key));
    if before.is_root()
        && state.desired.admin_user.is_none()
        && !members.any(|etcd| etcd.authentication == Authentication::Disabled)
    {
        diagnostics
            .error(
                Config::ADMIN_USER,
                "admin_user cannot be removed while authentication may be enabled",
                format!(
                    "No member of cluster {} reports that authentication is disabled, so the \
                     provider, backups and timers could lose their access. Nothing was changed.",
                    state.desired.name
                ),
            )
            .hint("Keep admin_user, or first apply enabled = false in the cluster's etcd_rbac.");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{self, desired, etcd_mut, observed, planned, warned},
        observation::{facts::CheckResult, observed::Observed},
    };

    fn as_root() -> Desired {
        desired(3).with(|next| next.admin_user = Some("root".to_owned()))
    }

    #[test]
    fn only_root_can_be_the_administrator() {
        let mut config = fixture::config(3);
        config.admin_user = "root".into();
        assert_eq!(fixture::validate(&config), []);
        config.admin_user = "patroni".into();
        assert_eq!(fixture::validate(&config)[0].summary, "Invalid admin_user");
    }

    #[test]
    fn a_change_reissues_the_client_certificates_without_a_restart() {
        for (before, after) in [(desired(3), as_root()), (as_root(), desired(3))] {
            let steps = planned(&after, &observed(&before));
            assert_eq!(steps.lines().count(), 3, "{steps}");
            assert!(steps.lines().all(|step| step.contains("client certificate")), "{steps}");
            assert_eq!(planned(&after, &observed(&after)), "");
        }
    }

    #[test]
    fn a_cluster_that_denies_the_provider_is_repaired_in_the_same_apply() {
        let mut facts = observed(&desired(3));
        for node in ["1", "2", "3"] {
            etcd_mut(&mut facts, node).permission =
                CheckResult::Failed("etcdserver: user name not found".to_owned());
        }
        assert_eq!(warned(&as_root(), &facts), "");
        fixture::lose_data(&desired(3), &mut facts, "3");
        let steps = planned(&as_root(), &facts);
        assert!(!steps.contains("blocked"), "{steps}");
        let (issued, removed) = (steps.rfind("client certificate"), steps.find("remove"));
        assert!(issued.is_some() && issued < removed, "{steps}");
    }

    #[test]
    fn removal_needs_proof_that_authentication_is_disabled() {
        let mut facts = observed(&as_root());
        let is_refused = |facts: &Observed| {
            let mut diagnostics = Diagnostics::default();
            check(&as_root(), &ClusterState::new(&desired(3), facts), &mut diagnostics);
            diagnostics.has_errors()
        };
        assert!(is_refused(&facts));
        etcd_mut(&mut facts, "2").authentication = Authentication::Disabled;
        assert!(!is_refused(&facts));
    }
}
