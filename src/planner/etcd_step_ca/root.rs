//! Is the root on the host the one that clients trust?

use super::{desired::Desired, names, observed::Observed};

/// Another root in the place of ours, which no member trusts: summary and detail.
pub(super) fn other_root(desired: &Desired, observed: &Observed) -> Option<(String, String)> {
    let host = observed.host(&desired.active)?;
    let known = desired.root_fingerprint.as_ref()?;
    let found = &host.ca.as_ref().filter(|ca| ca.present)?.root_fingerprint;
    (found != known).then(|| {
        (
            format!(
                "The CA on {} has another root",
                desired.called(&desired.active)
            ),
            format!(
                "Its root has the fingerprint {found}, the one in this state has {known}. Certificates \
                 of the former are not valid under the new one. Nothing was changed.\nHint: Put the \
                 former directory {} back from a backup.",
                names::directory(desired.instance.as_ref())
            ),
        )
    })
}
