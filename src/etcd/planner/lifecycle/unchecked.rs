//! Checks of a change that its plan could not make.
//!
//! A new port or user needs an observation that no refresh makes. The read-only login cannot make
//! it at all, and a plan that said nothing would look as if the check had passed.

use model::Diagnostic;

use crate::{
    lifecycle::on_hosts::{OnHosts, View, titled},
    observation::observed::Observed,
};

/// The warning about checks that were skipped, each as a clause such as "whether the ports are
/// free".
pub fn warning<D: OnHosts>(desired: &D, checks: &[&str]) -> Diagnostic {
    let what = titled::<D>(desired.name().as_str());
    let detail = format!(
        "This plan could not check {}. Either a host did not respond, or the plan used the \
         read-only login, which only repeats the observations that the last apply recorded.",
        checks.join(", or ")
    );
    Diagnostic::warning(format!("{what}: the change was not fully checked"), detail).with_hint(
        "The apply makes these checks before its first step. A plan makes them with the full \
         login, if the hosts respond.",
    )
}

/// The warning about the checks whose observation lacks a host that the refresh has reached.
pub(crate) fn find<D: OnHosts>(
    view: &View<D>,
    checks: &[(Option<&Observed>, &str)],
) -> Option<Diagnostic> {
    let lacks_host = |answers: &Observed| {
        let mut keys = view.desired.nodes().keys();
        keys.any(|key| view.observed.host(key).is_some() && answers.host(key).is_none())
    };
    let skipped = checks.iter().filter(|(answers, _)| answers.is_some_and(lacks_host));
    let skipped: Vec<&str> = skipped.map(|(_, check)| *check).collect();
    (!skipped.is_empty()).then(|| warning(&view.desired, &skipped))
}
