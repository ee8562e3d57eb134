//! The default version of a cluster that starts with existing data. A restore, a join or a takeover
//! is no occasion for a minor upgrade, so the cluster gets the newest patch release of that data's
//! line.

use semver::Version;

use crate::{
    etcd_cluster::{change::Desired, spec::Trust},
    lifecycle::on_hosts::View,
    release::version,
};

/// `None` if the source of the data was not observed. A snapshot or a disk without a manifest gets
/// the latest release, which reads the data of all others.
pub fn version_of_data(view: &View<Desired>) -> Option<Version> {
    let View { desired, observed, answers, .. } = view;
    let reported: Vec<&str> = if desired.migration.joins() {
        observed.old_responses().map(|(_, _, etcd)| etcd.version.as_str()).collect()
    } else if desired.trust == Trust::PreviousTool {
        let members = desired.nodes.keys().filter_map(|key| observed.member(key));
        members.map(|etcd| etcd.version.as_str()).collect()
    } else {
        let manifest = answers.backup.iter().flat_map(|(_, manifest)| manifest);
        manifest.map(|manifest| manifest.etcd_version.as_str()).collect()
    };
    let Some(newest) = reported.into_iter().filter_map(version::plain).max() else {
        return answers.backup.is_some().then(version::latest_version);
    };
    // The oldest supported line also reads the data of the one before it.
    let oldest = version::LINES[0].newest_version();
    version::newest_patch(&newest.max(oldest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, etcd_mut, observed};

    #[test]
    fn a_takeover_gets_the_newest_patch_release_of_the_members_line() {
        let adopted = desired(1).with(|next| next.trust = Trust::PreviousTool);
        for (runs, expected) in [("3.4.30", "3.5.37"), ("3.6.4", "3.6.18"), ("3.7.99", "3.7.99")] {
            let mut facts = observed(&adopted);
            runs.clone_into(&mut etcd_mut(&mut facts, "1").version);
            let chosen = version_of_data(&View::of(adopted.clone(), facts));
            assert_eq!(chosen.map(|version| version.to_string()).as_deref(), Some(expected));
        }
    }
}
