//! Finds and opens the deltas of a period, without a snapshot.

use std::ops::RangeInclusive;

use planner::backup::{
    RestoreConfig,
    delta::{self, RecoveryTarget, Span, Unavailable, Unread},
};

use super::{Backup, Error, Keys, Subject, open_bucket, point_in_time::Deltas};

/// The span of a period in Unix seconds, with only the deltas that are needed, and each of them
/// opened.
pub(crate) async fn find(
    block: &RestoreConfig,
    subject: Subject<'_>,
    period: &RangeInclusive<i64>,
    is_needed: impl Fn(&Unread) -> bool,
) -> Result<(Span, Vec<Backup>), Error> {
    let (settings, bucket) = open_bucket(block).await?;
    let catalogue =
        Box::pin(bucket.search_period(&settings.prefix, subject.name, &subject.lineage, period))
            .await?;
    let folder = delta::folder(&settings.prefix, subject.name);
    if catalogue.delta_files.is_none() {
        let doing = format!("listing {folder}");
        return Err(store::Error::new(store::ErrorKind::Denied, doing, "access is denied").into());
    }
    // As for a restore, the state and the bucket must agree on the current incarnation.
    if let Err(disputed @ (Unavailable::LaterIncarnation { .. } | Unavailable::Abandoned { .. })) =
        catalogue.choose(&subject.lineage, RecoveryTarget::Latest)
    {
        return Err(disputed.into());
    }
    let mut span = catalogue.span(&subject.lineage, period).ok_or(Unavailable::NoWindow)?;
    span.deltas.retain(is_needed);
    let keys = Keys::new(block, Some(&settings));
    let deltas = Deltas { bucket: &bucket, keys: &keys, catalogue: &catalogue, folder };
    let entries: Vec<_> = span.deltas.iter().map(|one| (one.series.as_str(), &one.entry)).collect();
    let opened = Box::pin(deltas.open_all(&entries)).await?;
    Ok((span, opened))
}
