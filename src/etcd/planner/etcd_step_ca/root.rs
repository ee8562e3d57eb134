//! Checks that the root on the host is the one that clients trust.

use model::Diagnostic;

use super::{desired::Desired, names, observed::Observed};

/// An error if the active node has a different root than the state.
pub(super) fn other_root(desired: &Desired, observed: &Observed) -> Option<Diagnostic> {
    let host = observed.host(&desired.active)?;
    let known = desired.root_fingerprint.as_ref()?;
    let found = &host.ca.as_ref().filter(|ca| ca.present)?.root_fingerprint;
    (found != known).then(|| {
        Diagnostic::error(
            format!("The CA on {} has a different root", desired.label(&desired.active)),
            format!(
                "Its root fingerprint is {found}, but the state has {known}. Existing \
                 certificates are not valid under the new root. Nothing was changed."
            ),
        )
        .with_hint(format!(
            "Restore {} from a backup.",
            names::directory(desired.instance.as_ref())
        ))
    })
}
