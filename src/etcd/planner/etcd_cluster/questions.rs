//! What a plan must observe besides the facts of the refresh.

use std::collections::BTreeMap;

use crate::{
    backup,
    etcd_cluster::{
        change::Desired,
        copies::has_unmanaged_data,
        preflight::{
            View, changes::client_address::starts_listening_on_all, hosts::registration::Registered,
        },
        spec::trust::Trust,
    },
    lifecycle::check::CheckStage,
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
    pki::certificate::Certificate,
};

/// An observation that only some plans need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Whether the versions can be downloaded for the hosts' architectures.
    Releases,
    /// [`Answers::leftover_members`].
    Leftovers,
    /// [`Answers::access`].
    Access,
    /// [`Answers::sizes`].
    Sizes,
    /// [`Answers::port_probes`].
    PortProbes,
    /// [`Answers::disks`].
    Disks,
    /// The copies of the data on the hosts of a creation, in their facts.
    Copies,
    /// [`Answers::registered`], which a creation always asks for.
    Registration,
}

/// The results of the questions, and of other probes that only clusters need. `None` means that the
/// question was not asked.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent answers")]
pub struct Answers {
    /// The members' user and the files that `auth-token` names, if either changes.
    pub access: Option<Observed>,
    /// Database sizes, if the quota shrinks. The steps of a plan must not depend on them.
    pub sizes: Option<Observed>,
    /// The ports and addresses that members will use.
    pub port_probes: Option<Observed>,
    /// The directories that members will use.
    pub disks: Option<Observed>,
    /// The holder of the cluster's name at its CA.
    pub registered: Option<Registered>,
    /// The certificates above those of the members, as far as they are known.
    pub authorities: Vec<Certificate>,
    /// This run generates the root of the CA, so only this provider has issued certificates.
    pub is_root_new: bool,
    /// The configuration leaves `data_dir` to the provider.
    pub is_data_dir_unset: bool,
    /// The backup to restore, and its manifest if known.
    pub backup: Option<(String, Option<backup::Manifest>)>,
    /// The backup to restore is only the latest one so far, and the apply selects again.
    pub is_backup_unpinned: bool,
    /// The users and roles that were saved beside that backup are unusable.
    pub lacks_saved_rules: bool,
    /// The backup that the `restore` block selects now, if an unfinished recovery has used one.
    pub configured_backup: Option<String>,
    /// The hosts of members that an unfinished creation left behind.
    pub leftover_members: BTreeMap<NodeKey, Fact<HostFacts>>,
}

impl Answers {
    /// Whether the cluster may run on hosts that its state does not list.
    pub fn may_have_moved(&self, desired: &Desired) -> bool {
        self.registered.as_ref().is_some_and(|registered| registered.has_other_hosts(desired))
    }
}

/// The questions of a stage, once the hosts that join have been observed.
pub fn questions(stage: CheckStage, view: &View) -> Vec<Question> {
    let before = view.before.as_ref();
    let desired = &view.desired;
    let changes = |differs: fn(&Desired, &Desired) -> bool| {
        stage == CheckStage::PlanChange && before.is_some_and(|before| differs(before, desired))
    };
    let files = desired.options.token_files();
    let has_new_files = stage != CheckStage::Creation
        && !files.is_empty()
        && before.is_none_or(|before| before.options.token_files() != files);
    let table = [
        // A new host may have another architecture.
        (
            Question::Releases,
            (stage == CheckStage::PlanCreation && !desired.is_version_open)
                || !view.joining.is_empty()
                || changes(|was, now| was.version != now.version),
        ),
        (Question::Copies, stage != CheckStage::PlanChange && has_old_data(view)),
        (Question::Leftovers, stage != CheckStage::PlanChange),
        // The user of a new cluster is part of the main observation.
        (Question::Access, has_new_files || changes(|was, now| was.user != now.user)),
        // The sizes that the refresh stored may date from the last change.
        (Question::Sizes, changes(|was, now| now.quota_bytes() < was.quota_bytes())),
        (
            Question::PortProbes,
            changes(|was, now| {
                was.ports() != now.ports()
                    || !now.change.former_places.is_empty()
                    || starts_listening_on_all(was, now)
            }),
        ),
        (Question::Disks, changes(|was, now| was.disks != now.disks)),
        (
            Question::Registration,
            stage == CheckStage::PlanChange && !view.known.hosts.is_empty() && view.known.is_gone(),
        ),
    ];
    table.into_iter().filter_map(|(question, is_asked)| is_asked.then_some(question)).collect()
}

/// Whether a creation can use, or is blocked by, data that is already on its hosts.
fn has_old_data(view: &View) -> bool {
    let desired = &view.desired;
    desired.trust != Trust::PreviousTool
        && (desired.restore.is_some() || has_unmanaged_data(desired, &view.observed))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, observed},
            preflight,
        },
        lifecycle::on_hosts::OnHosts as _,
    };

    #[test]
    fn a_plan_names_the_checks_whose_questions_got_no_answer() {
        let before = desired(3);
        let warnings = |port_probes: Observed| {
            let configured = before.with(|next| next.client_port = 2479).with_previous(&before);
            let answers = Answers { port_probes: Some(port_probes), ..Answers::default() };
            let view = View::of(configured, observed(&before));
            let view = View { before: Some(before.clone()), answers, ..view };
            let found = preflight::check(CheckStage::PlanChange, &view).0;
            found.into_iter().map(|found| found.cause).collect::<String>()
        };
        let skipped = "could not check whether the new ports and addresses can be used";
        assert!(warnings(Observed::default()).contains(skipped));
        assert!(!warnings(observed(&before)).contains(skipped));
    }

    #[test]
    fn a_plan_asks_only_about_what_changes() {
        let before = desired(3);
        let asked = |configured: Desired| {
            let view = View::of(configured, observed(&before));
            questions(CheckStage::PlanChange, &View { before: Some(before.clone()), ..view })
        };
        assert_eq!(asked(before.clone()), []);
        assert_eq!(asked(before.with(|next| next.user = "other".to_owned())), [Question::Access]);
        assert_eq!(asked(before.with(|next| next.version.patch += 1)), [Question::Releases]);
    }
}
