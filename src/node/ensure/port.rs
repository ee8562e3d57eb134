//! Records which owner uses which TCP ports.

use crate::{failure::Failed, proto::failure::Kind, state::ledger::Ledger, system::port};

/// Records the owner's claim. Fails if another owner claims one of the ports or another process
/// listens on it.
pub(super) fn claim(
    ledger: &mut Ledger,
    owner: &str,
    id: &str,
    desired: &[u32],
) -> Result<(), Failed> {
    let mut ports = Vec::new();
    for port in desired {
        let number = u16::try_from(*port).ok().filter(|port| *port != 0);
        let number = number.ok_or_else(|| {
            Failed::invalid(port.to_string(), format!("{port} is not a valid port"))
        })?;
        let other = ledger
            .owners
            .iter()
            .find(|(name, entry)| *name != owner && entry.ports.contains(&number));
        if let Some((name, _)) = other {
            return Err(Failed::new(
                Kind::Conflict,
                port.to_string(),
                format!("port {port} is claimed by {name} on this host"),
            )
            .hint("Choose another port."));
        }
        ports.push(number);
    }
    let previous = &ledger.owner_mut(owner, id)?.ports.clone();
    let new: Vec<u32> =
        ports.iter().filter(|port| !previous.contains(port)).map(|port| u32::from(*port)).collect();
    for fact in port::facts(&new, ledger, &[]) {
        // An adopted member is already listening.
        let is_own = !fact.unit.is_empty() && ledger.units(owner).any(|unit| unit == fact.unit);
        if fact.listening && !is_own {
            let process = match (fact.process.as_str(), fact.unit.as_str()) {
                ("", _) => "another process".to_owned(),
                (process, "") => process.to_owned(),
                (process, unit) => format!("{process} ({unit})"),
            };
            return Err(Failed::new(
                Kind::PortTaken,
                fact.port.to_string(),
                format!("port {} is in use by {process}", fact.port),
            )
            .hint("Stop that process, or choose another port."));
        }
    }
    ports.sort_unstable();
    ports.dedup();
    ledger.owner_mut(owner, id)?.ports = ports;
    Ok(())
}
