//! Ends the access of the client certificates that an update or a destroy withdraws.

use std::time::Duration;

use futures::{FutureExt as _, future::join};
use host::proto::RenewEndpointUse;
use model::Diagnostics;
use planner::{
    etcd_client_certificate::{Config, Desired, withdrawal},
    observation::observed::Observed,
};
use tf_plugin::provider::Change;
use tokio::time::timeout;

use super::{EtcdClientCertificate, work::consumer};
use crate::{
    on_hosts::{Target, remove_from_hosts},
    pki::{renew_endpoint, revocation},
};

/// Tells the CA that a host still needs `/renew`. The update may never reach that host, and the CA
/// disables the endpoint as soon as its clusters do without it.
pub(super) async fn keep_renew_endpoint(target: &Target<Desired>, known: &Observed) -> Diagnostics {
    if state_needs_renew_endpoint(&target.desired, known) {
        report(target, true).await
    } else {
        Diagnostics::new()
    }
}

/// Revokes what the update has withdrawn, and drops that from `observed`.
pub(super) async fn after_update(
    target: &Target<Desired>,
    change: &Change<Config>,
    before: &Observed,
    observed: &mut Observed,
) -> Diagnostics {
    let Change { prior, planned, .. } = change;
    let desired = &target.desired;
    let mut diagnostics = Diagnostics::new();
    let known = Observed::stored(&change.private);
    let before = before.clone().with_certificates_of(&known);
    let is_needed = needs_renew_endpoint(desired, observed);
    if is_needed
        || needs_renew_endpoint(desired, &before)
        || state_needs_renew_endpoint(desired, &known)
        || prior.renew_trigger != planned.renew_trigger
    {
        diagnostics.extend(report(target, is_needed).await);
    }
    let serials = withdrawal::withdrawn(desired, observed);
    if serials.is_empty() {
        return diagnostics;
    }
    // The previous certificates are valid only for the previous cluster, which may be gone.
    let has_other_cluster =
        prior.cluster.or_default().client_name != planned.cluster.or_default().client_name;
    let cluster = if has_other_cluster { &prior.cluster } else { &planned.cluster };
    let context = target.hosts.context();
    let revoked = revocation::revoke(context, cluster, serials.clone(), has_other_cluster).await;
    if revoked.is_ok() {
        observed.holdings.retain(|holding| !serials.contains(&holding.serial));
    }
    diagnostics.extend(revoked.unwrap_or_else(|errors| errors));
    diagnostics
}

/// How long the hosts can delay the revocation. One of them may be compromised.
const REMOVAL_HEAD_START: Duration = Duration::from_secs(15);

/// Deletes the files before it revokes. If the destroy is interrupted and the resource is kept, no
/// host then has a revoked certificate that looks valid.
pub(super) async fn remove(
    target: &Target<Desired>,
    state: &Config,
    known: &Observed,
) -> Result<Diagnostics, Diagnostics> {
    let desired = &target.desired;
    let removal = remove_from_hosts::<EtcdClientCertificate>(target, state, Diagnostics::new());
    let removal = removal.boxed().shared();
    let _ = timeout(REMOVAL_HEAD_START, removal.clone()).await;
    let revoke = async {
        if !desired.revokes() {
            return Ok(Diagnostics::new());
        }
        let (context, serials) = (target.hosts.context(), withdrawal::all(desired, known));
        revocation::revoke(context, &state.cluster, serials, known.is_cluster_disposable).await
    };
    let (removed, revoked) = join(removal, revoke).await;
    let is_revoked_early = removed.is_err() && revoked.is_ok() && desired.revokes();
    let found =
        [removed, revoked].into_iter().flat_map(|one| one.unwrap_or_else(|errors| errors).0);
    let mut warnings = Diagnostics(found.collect());
    warnings.0.extend(is_revoked_early.then(revocation::warn_already_revoked));
    if warnings.has_errors() {
        return Err(warnings);
    }
    if needs_renew_endpoint(desired, known) {
        warnings.extend(report(target, false).await);
    }
    Ok(warnings)
}

fn needs_renew_endpoint(desired: &Desired, observed: &Observed) -> bool {
    desired.has_timers && observed.needs_renew_endpoint(desired.nodes.keys())
}

/// For the nodes in the state: those that leave count, and those that are being added do not.
fn state_needs_renew_endpoint(desired: &Desired, known: &Observed) -> bool {
    desired.has_timers && known.needs_renew_endpoint(known.hosts.keys())
}

async fn report(target: &Target<Desired>, is_needed: bool) -> Diagnostics {
    let Target { ca, desired, .. } = target;
    let report = RenewEndpointUse { client: desired.name.to_string(), is_needed };
    renew_endpoint::report(ca, &desired.issuer, consumer(desired), report).await
}
