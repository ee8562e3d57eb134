//! The `final_snapshot` block: a last backup before a cluster is destroyed.

use formats::backup::Encryption;
use model::{Attr, AttributeName, Diagnostics, Path, field::Field as _};
use planner::{
    backup::{Destination, FINAL_NAME, FinalSnapshot, Keys, instant},
    config::timeouts::Operation,
    etcd_cluster::{
        Config, Desired,
        apply::{earlier_final_snapshot, needs_new_final_snapshot},
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::observed::Observed,
};
use runtime::diagnostics::ToDiagnostic;

use super::observe;
use crate::{
    backup::{
        kms, local_directory,
        snapshot::{
            Store, {self},
        },
    },
    clock::now_ms,
    config::cluster_handle,
    on_hosts::Target,
};

const NAME: AttributeName = Config::FINAL_SNAPSHOT;

/// Validates the block, as far as it is known.
pub(super) fn check(block: &Attr<FinalSnapshot>) -> Diagnostics {
    let Some(known) = block.known() else {
        return Diagnostics::new();
    };
    let mut diagnostics = Diagnostics::default();
    let storage = known.storage();
    let mut found = snapshot::destination(&storage, &known.local).err().unwrap_or_default();
    if block.is_wholly_known() {
        // Core cannot find the line of a block, or of an attribute that is not set.
        for diagnostic in found.0.iter_mut().filter(|one| one.path == Path::NONE) {
            diagnostic.path = Keys::RECIPIENTS.into();
        }
        diagnostics.extend_in(NAME, found);
    } else {
        let mut certain = Diagnostics::new();
        certain.extend_known(found, &block.encode());
        diagnostics.extend_in(NAME, certain);
    }
    diagnostics.extend_in(NAME, kms::check(&storage));
    diagnostics.extend_in(NAME, local_directory::check(&known.local));
    diagnostics
}

/// Refuses a removal that would leave the only copy of the data in a cache.
pub(super) fn check_removal(block: &Attr<FinalSnapshot>) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let block = block.or_default();
    if block.s3.is_null() {
        diagnostics.extend_in(NAME, local_directory::check(&block.local));
        for diagnostic in &mut diagnostics.0 {
            diagnostic.hint.push_str(
                " Apply that change before the destroy, which reads final_snapshot from the \
                 state. Nothing was removed.",
            );
        }
    }
    diagnostics
}

/// Refuses the plan of a removal whose snapshot would fail for lack of credentials. By the time of
/// the snapshot, Core has destroyed what depends on the cluster, including its backup schedule.
pub(super) async fn check_credentials(state: &Config, desired: &Desired) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let block = state.final_snapshot.known();
    let to = block.and_then(|block| snapshot::destination(&block.storage(), &block.local).ok());
    let (region, ca_pem) = match &to {
        Some(Destination { s3: Some(s3), .. }) => (&s3.region, &s3.ca_pem),
        Some(Destination { encryption: Encryption::Kms(kms), .. }) => (&kms.region, &kms.ca_pem),
        _ => return diagnostics,
    };
    if let Err(error) = store::find_default_credentials(region, ca_pem.as_deref()).await {
        let summary = format!(
            "Cluster {} cannot be destroyed: its final snapshot lacks credentials",
            desired.name()
        );
        let detail = format!(
            "The snapshot uses the AWS credentials of this machine, and not the access key of a \
             backup schedule, but {error}. Nothing was removed."
        );
        diagnostics.error(Path::NONE, summary, detail).hint(
            "Export AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, and destroy \
             again. To destroy without a snapshot, remove final_snapshot, or set it to null in a \
             cluster.hcl, and apply first.",
        );
    }
    diagnostics
}

/// Takes the snapshot, if one is configured, and reports its location.
///
/// # Errors
/// The snapshot failed, so the cluster must not be removed.
pub(super) async fn take(
    target: &Target<Desired>,
    state: &Config,
) -> Result<Diagnostics, Diagnostics> {
    let mut diagnostics = Diagnostics::new();
    let Some(block) = state.final_snapshot.known() else {
        return Ok(diagnostics);
    };
    let to = snapshot::destination(&block.storage(), &block.local)?;
    let handle = &state.cluster;
    let name = target.desired.name();
    let taken = snapshot::take(&target.hosts, handle, &to, None, None, FINAL_NAME).await;
    let location = match taken {
        Ok(taken) => taken.location,
        Err(error) => earlier_snapshot_location(target, &to, state).await.ok_or_else(|| {
            let summary = format!("Cluster {name} was not destroyed: the final snapshot failed");
            let mut failed = error.diagnostic(summary);
            failed.add_line(
                "Nothing was removed. To destroy the cluster without a snapshot, remove \
                 final_snapshot, or set it to null in a cluster.hcl, and apply first.",
            );
            Diagnostics::from(failed)
        })?,
    };
    diagnostics.warning(
        Path::NONE,
        format!("The final snapshot of cluster {name} was saved"),
        format!("It is stored in {location}. Delete it when you no longer need it."),
    );
    Ok(diagnostics)
}

/// The location of the snapshot of an interrupted destroy, if the planner accepts one.
async fn earlier_snapshot_location(
    target: &Target<Desired>,
    to: &Destination,
    state: &Config,
) -> Option<String> {
    let limit = state.common.timeouts.limit(Operation::Read);
    let (facts, _) = observe::all(&target.hosts, &target.desired, limit).await;
    if needs_new_final_snapshot(&Observed::of(facts)) {
        return None;
    }
    let cluster = cluster_handle::identify(&state.cluster, &mut Diagnostics::new())?;
    let store = Store::open(to, None, &cluster).await.ok()?;
    let files = store.list().await.ok()?;
    let name = earlier_final_snapshot(&files, target.desired.identity(), now_ms() / 1000)?;
    let path = store.places().path(&name);
    let taken = instant(name.taken_s * 1000);
    Some(format!("{path} (taken at {taken}; no member could provide a newer one)"))
}
