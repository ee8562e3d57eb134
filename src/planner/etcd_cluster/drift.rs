//! Drift in sentences.

use super::{
    desired::Desired, findings, impasse::split, names, observed::Observed, place,
    reach::port_conflict, role::Role, takeover,
};
use crate::renewal::unrenewable;

/// What differs on hosts that were seen: one fact each, beginning with node key and host, sorted,
/// with nothing in it that changes by itself. Empty while the cluster is still being made.
pub(super) fn drift(desired: &Desired, observed: &Observed) -> Vec<String> {
    if !observed.bootstrapped() {
        return Vec::new();
    }
    // On another machine everything is missing; none of it was ever there.
    let mut sentences = place::wrong_machine(desired, observed, &Observed::default());
    // Nor does the member list of one side say anything about the other.
    sentences.extend(split(desired, observed));
    if !sentences.is_empty() {
        sentences.sort();
        return sentences;
    }
    sentences.extend(port_conflict::drift(desired, observed));
    for (key, found) in findings::all(desired, observed) {
        let found = found.into_iter().map(|finding| finding.sentence);
        let unrenewable = observed.host(key).into_iter().flat_map(|host| {
            Role::ALL.into_iter().filter_map(|role| {
                let stem = names::certificate_stem(&desired.name, key, role.as_str());
                let fact = host.certificates.get(&format!("{stem}.crt"))?;
                unrenewable(&format!("the {role} certificate"), fact, host.now_ms)
            })
        });
        let found = found
            .chain(unrenewable)
            .chain(takeover::stale_copies(desired, observed, key));
        let found = found.filter(|sentence| !sentence.is_empty());
        sentences.extend(found.map(|sentence| format!("{}: {sentence}", desired.called(key))));
    }
    sentences.sort();
    sentences.dedup();
    sentences
}
