//! Maintenance while `take_over` is set: refreshing certificate copies and retiring jobs of the
//! previous tool.

use formats::pki::role::Role;
use model::Diagnostics;

use crate::{
    etcd_cluster::{
        change::Desired,
        render::running::started_with_desired_options,
        spec::{
            config::Config,
            trust::{self, Trust},
        },
        state::{
            cluster::ClusterState,
            inputs::origin::{Origin, Pair},
        },
        step::Step,
    },
    name::NodeKey,
    observation::facts::HostFacts,
};

/// The maintenance steps. None of them stops a member.
pub(crate) fn upkeep(state: &ClusterState<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    if !uses_copies(state.desired) || !state.is_bootstrapped() {
        return steps;
    }
    for key in state.nodes() {
        if let Some(Origin { unit, .. }) = Origin::of_copies(state, key)
            && !stale_copies(state, key).is_empty()
        {
            steps.push(Step::KeepCertificates { node: key.clone(), unit });
        }
        let jobs = state.host(key).into_iter().flat_map(|host| &host.jobs);
        let jobs = jobs.filter(|job| state.desired.adoption.retires(key, job));
        steps.extend(jobs.map(|job| Step::RetireJob { node: key.clone(), job: job.clone() }));
    }
    steps
}

/// Members still read the copied roots in the first stage after `take_over` is removed.
fn uses_copies(desired: &Desired) -> bool {
    desired.trust != Trust::Issuer
}

impl Origin {
    /// The source of a node's certificate copies: the previous tool's running member, or else its
    /// last recorded setup.
    pub fn of_copies(state: &ClusterState<'_>, key: &NodeKey) -> Option<Self> {
        let running = || Self::find(state.desired, key, state.host(key)?).ok();
        let Some(manifest) = state.manifest(key) else {
            return state.is_only_adopted().then(running)?;
        };
        match manifest.origin {
            Some(noted) if noted.is_untouched => {
                let named = state.desired.adoption.credentials.clone().map(Pair::from);
                Some(Self {
                    client: named.or_else(|| noted.client.clone()),
                    ..running().unwrap_or(noted)
                })
            }
            noted => noted.or(manifest.former_origin),
        }
    }
}

/// The reasons why a node's certificates must be copied again, as drift sentences.
pub(crate) fn stale_copies(state: &ClusterState<'_>, key: &NodeKey) -> Vec<String> {
    let mut found = Vec::new();
    if !uses_copies(state.desired) {
        return found;
    }
    let Some(host) = state.host(key) else {
        return found;
    };
    let Some(origin) = Origin::of_copies(state, key) else {
        return found;
    };
    if origin.is_untouched && state.origin(key).as_ref() != Some(&origin) {
        found.push(format!("{} was reconfigured after it was adopted", origin.unit));
    }
    let roots = trust::roots_path(&state.desired.name);
    if host.certificates.get(&roots).is_some_and(|fact| !fact.present) {
        found.push(format!("{roots} is missing"));
    }
    found.extend(stale_pairs(state, key, &origin));
    found
}

/// Refuses to restore a lost copy if an original is missing, because `KeepCertificates` copies all
/// of them.
pub(crate) fn check_originals(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    if desired.trust != Trust::PreviousTool {
        return;
    }
    for key in state.nodes() {
        let origin = Origin::of_copies(state, key);
        let Some((host, origin)) = state.host(key).zip(origin) else {
            continue;
        };
        let copies = copies(desired, key, &origin);
        let lost = copies.iter().find_map(|(stem, _)| missing(host, stem));
        let original = copies.iter().find_map(|(_, pair)| {
            let fact = host.certificates.get(&pair.certificate)?;
            if fact.present {
                fact.key_user.is_empty().then_some(&pair.key)
            } else {
                Some(&pair.certificate)
            }
        });
        let Some((lost, original)) = lost.zip(original) else {
            continue;
        };
        let alternative = if state.nodes().any(|key| state.origin(key).is_some()) {
            ""
        } else {
            " Alternatively, remove take_over, which gives all members certificates from issuer."
        };
        diagnostics
            .error(
                Config::TAKE_OVER,
                format!("A lost certificate cannot be restored on {}", desired.label(key)),
                format!("{lost}, and so is the previous tool's {original}. Nothing was changed."),
            )
            .hint(format!("Restore that file on the host.{alternative}"));
    }
}

/// Whether `KeepCertificates` must copy certificates and keys. The roots alone can be restored
/// without those originals.
pub fn needs_copies(state: &ClusterState<'_>, key: &NodeKey, origin: &Origin) -> bool {
    origin.is_untouched || !stale_pairs(state, key, origin).is_empty()
}

/// The drift sentences for the copies of certificates and keys.
fn stale_pairs(state: &ClusterState<'_>, key: &NodeKey, origin: &Origin) -> Vec<String> {
    let mut found = Vec::new();
    let Some(host) = state.host(key) else {
        return found;
    };
    let copies = copies(state.desired, key, origin);
    let has_key = |pair: &Pair| {
        let fact = host.certificates.get(&pair.certificate);
        fact.is_some_and(|fact| !fact.key_user.is_empty())
    };
    let original = |pair: &Pair| {
        let fact = host.certificates.get(&pair.certificate)?;
        Some(&fact.fingerprint).filter(|fingerprint| !fingerprint.is_empty())
    };
    if state.desired.trust == Trust::Both {
        // A member needs its copies until its restart, which may have to wait for its own vote. If
        // an original certificate or key is missing, only that restart can repair it.
        let is_needed = state.has_data(key) && !started_with_desired_options(state, key);
        if is_needed && copies.iter().all(|(_, pair)| original(pair).is_some() && has_key(pair)) {
            found.extend(copies.iter().filter_map(|(stem, _)| missing(host, stem)));
        }
        return found;
    }
    for (stem, pair) in copies {
        let Some(copy) = host.certificates.get(&format!("{stem}.crt")) else {
            continue;
        };
        if let Some(sentence) = missing(host, &stem) {
            found.push(sentence);
        } else if original(pair).is_some_and(|original| *original != copy.fingerprint) {
            found.push(format!("{} was renewed since it was copied", pair.certificate));
        }
    }
    found
}

/// The previous tool's certificates and keys that a plan depends on: those that it may still renew,
/// and those from which a lost copy could be recreated.
pub fn original_certificates(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Pair> {
    let Some((host, manifest)) = state.host(key).zip(state.manifest(key)) else {
        return Vec::new();
    };
    let has_lost_copy = |origin: &Origin| {
        let copies = copies(state.desired, key, origin);
        copies.iter().any(|(stem, _)| missing(host, stem).is_some())
    };
    let running = manifest.origin.filter(|origin| origin.is_untouched);
    let origin = running.or_else(|| manifest.former_origin.filter(has_lost_copy));
    let pairs = origin
        .into_iter()
        .flat_map(|origin| [origin.peer, origin.server].into_iter().chain(origin.client));
    pairs.collect()
}

/// The paths of a member's server certificate: the copy, and the original while the previous tool
/// runs the member.
pub fn server_certificates(state: &ClusterState<'_>, key: &NodeKey) -> Vec<String> {
    let running = || Origin::find(state.desired, key, state.host(key)?).ok();
    let origin = Origin::of_copies(state, key).or_else(running);
    let original =
        origin.filter(|origin| origin.is_untouched).map(|origin| origin.server.certificate);
    let copy = format!("{}.crt", trust::stem(&state.desired.name, key, Role::Server));
    original.into_iter().chain([copy]).collect()
}

/// The path of each copy without its extension, and its original.
fn copies<'a>(desired: &Desired, key: &NodeKey, origin: &'a Origin) -> Vec<(String, &'a Pair)> {
    let kept = |role| trust::stem(&desired.name, key, role);
    let client = desired.certificate_stem(key, Role::Client.as_str());
    [(kept(Role::Peer), &origin.peer), (kept(Role::Server), &origin.server)]
        .into_iter()
        .chain(origin.client.iter().map(|pair| (kept(Role::Client), pair)))
        .chain(origin.is_untouched.then_some((client, origin.presented())))
        .collect()
}

/// The drift sentence for a copy that was observed without its certificate or key.
fn missing(host: &HostFacts, stem: &str) -> Option<String> {
    let copy = host.certificates.get(&format!("{stem}.crt"))?;
    if copy.present {
        copy.key_user.is_empty().then(|| format!("{stem}.key is missing"))
    } else {
        Some(format!("{stem}.crt is missing"))
    }
}
