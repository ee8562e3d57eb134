//! Keeps members from admitting clients without a certificate while authentication is disabled (ADR
//! 25).

use model::{Diagnostic, Diagnostics};

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        preflight::View,
        spec::{
            config::Config,
            password_only::{ATTRIBUTE, SETTING},
        },
        state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::Authentication,
    problem::{Problem, ProblemKind},
    release::version,
};

fn refuse_vulnerable_version(desired: &Desired, diagnostics: &mut Diagnostics) {
    let running = &desired.version;
    let Some(line) = version::line(running).filter(|line| running.patch < line.floor) else {
        return;
    };
    diagnostics
        .error(
            ATTRIBUTE,
            format!("{SETTING} requires etcd 3.{}.{} or later", line.minor, line.floor),
            format!(
                "Anyone who can reach the client port could exploit the vulnerabilities of etcd \
                 {running}: {}.",
                line.advisories
            ),
        )
        .hint(format!("Upgrade to {} first.", line.newest_version()));
}

/// Refuses a creation or a change that could open the client port of a cluster without
/// authentication.
pub(crate) fn check(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let before = view.before.as_ref();
    let desired = state.desired;
    if let Some(before) =
        before.filter(|before| before.is_password_only != desired.is_password_only)
    {
        // A failed upgrade is rolled back to the previous configuration, which no check would
        // precede.
        let others = [
            (Config::VERSION, before.version != desired.version),
            (Config::ISSUER, before.issuer.name != desired.issuer.name),
        ];
        let hint = format!("Change {ATTRIBUTE} in an apply of its own. Nothing was changed.");
        diagnostics.reject_combined_changes(ATTRIBUTE.as_str(), &hint, others);
    }
    if !desired.is_password_only {
        return;
    }
    // A cluster that runs like this already, or is being recovered, must not be blocked.
    let is_exposed_already = match before {
        Some(before) => before.is_password_only && before.version <= desired.version,
        None => !desired.id.is_empty(),
    };
    if !is_exposed_already {
        refuse_vulnerable_version(desired, diagnostics);
    }
    if let Some(Diagnostic { cause: why, hint, .. }) = refusal(before, state) {
        diagnostics
            .error(
                ATTRIBUTE,
                format!("{SETTING} requires authentication"),
                format!(
                    "Anyone who can reach the client port might be able to read and write all \
                     keys, because {why}. Nothing was changed."
                ),
            )
            .hint(hint);
    }
}

fn refusal(before: Option<&Desired>, state: &ClusterState<'_>) -> Option<Diagnostic> {
    let desired = state.desired;
    let name = &desired.name;
    let keys = || state.nodes();
    let enable_first = |why: String| {
        let hint = format!(
            "Apply the cluster without {SETTING}, together with an etcd_rbac that enables \
             authentication. Then set {SETTING} and apply again."
        );
        Some(Diagnostic::refusal(why, hint))
    };
    let is_unfinished = keys().any(|key| state.manifest(key).is_some()) && !state.is_bootstrapped();
    // The backup of a creation is checked before any member starts.
    if (before.is_none() || is_unfinished) && desired.restore.is_none() {
        return enable_first("a new cluster has no users".to_owned());
    }
    let is_switched = before.is_some_and(|before| !before.is_password_only);
    // After a failed apply, the state does not show which members require certificates, or what was
    // restored on them.
    let requires_certificates = |key| state.is_password_only(key) == Some(false);
    if !is_switched && !keys().any(requires_certificates) {
        return None;
    }
    if is_open(state) {
        return enable_first(format!("authentication is disabled in cluster {name}"));
    }
    if !state.statuses().any(|etcd| etcd.authentication == Authentication::Enabled) {
        return enable_first(format!(
            "no member of cluster {name} confirms that authentication is enabled"
        ));
    }
    // A host without the token key would not refuse to disable authentication.
    let existed = |key: &&NodeKey| {
        before.is_some_and(|before| is_switched && before.nodes.contains_key(*key))
    };
    let lost = keys().filter(existed).find(|key| state.host(key).is_none())?;
    Some(Diagnostic::refusal(
        format!("{} is unreachable and cannot be checked", desired.label(lost)),
        format!("Bring the host back or replace it. Then set {SETTING}."),
    ))
}

/// Whether the cluster or one of its members is configured to admit clients without a certificate,
/// and a member reports that authentication is disabled.
fn is_open(state: &ClusterState<'_>) -> bool {
    let mut members = state.statuses();
    // After a failed apply, members may have the mode although the state does not.
    let has_mode = |key: &NodeKey| state.is_password_only(key) == Some(true);
    (state.desired.is_password_only || state.nodes().any(has_mode))
        && members.any(|etcd| etcd.authentication == Authentication::Disabled)
}

/// Refuses a snapshot that would open the client port. A snapshot that has authentication also has
/// the user root, for which the helper signs its tokens.
pub fn check_snapshot(desired: &Desired, has_authentication: bool) -> Option<Diagnostic> {
    (desired.is_password_only && !has_authentication).then(|| {
        Diagnostic::refusal(
            format!(
                "authentication is disabled in the backup, so with {SETTING} anyone who can \
                 reach the client port could read and write all keys"
            ),
            format!(
                "No data was replaced. Choose a backup with authentication, or remove {SETTING} \
                 for this restore and set it again after etcd_rbac has enabled authentication."
            ),
        )
    })
}

/// The problems of password-only mode. They are not errors, because an error would block the apply
/// that repairs the cluster.
pub(crate) fn problems(state: &ClusterState<'_>) -> Vec<Problem> {
    let desired = state.desired;
    let mut found = Vec::new();
    let name = &desired.name;
    if is_open(state) {
        let text = "authentication is disabled and clients need no certificate, so anyone can \
                    read and write all keys";
        let summary = format!("Cluster {name} is unprotected: authentication is disabled");
        let detail = format!(
            "Members do not ask for client certificates, so anyone who can reach port {} can read \
             and write all keys, and change users and roles.",
            desired.client_port
        );
        let hint = format!(
            "Apply the cluster's etcd_rbac now, which enables authentication again. If there is \
             none, remove {SETTING} and apply. Afterwards, change every password_version, and \
             check the data and the member list."
        );
        let problem = Problem::new(ProblemKind::Unprotected, text).at(ATTRIBUTE);
        found.push(problem.summary(summary).detail(detail).hint(hint));
    }
    if !desired.is_password_only {
        return found;
    }
    for key in state.nodes() {
        if let Some(why) = state.response(key).and_then(|etcd| etcd.permission.error()) {
            let text = format!("{} denies the provider access", desired.label(key));
            let path = desired.token_key_path(key);
            let detail = format!("The member does not run with the key in {path} ({why}).");
            let hint = format!(
                "If the plan reports that file as drift, apply it. If this warning remains, run \
                 `systemctl restart {}` on the host, for one member at a time.",
                names::unit(name, key)
            );
            found.push(
                Problem::new(ProblemKind::AccessDenied, text)
                    .at(ATTRIBUTE)
                    .detail(detail)
                    .hint(hint),
            );
        }
    }
    found
}

#[cfg(test)]
mod tests;
