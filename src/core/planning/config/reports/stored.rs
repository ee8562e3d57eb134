//! The stored format of an element of `change_plan`: `change <number>: <step>`.
//!
//! The prefix is the only record of the number in the states of all releases, so it must never
//! change. The step after it is a message, and is never read.

const PREFIX: &str = "change ";
const SEPARATOR: &str = ": ";

/// Number 0 stands for the steps that older versions stored without a prefix, which stay unchanged.
pub(super) fn encode(number: u64, step: String) -> String {
    match number {
        0 => step,
        _ => format!("{PREFIX}{number}{SEPARATOR}{step}"),
    }
}

/// The number of the change that an element belongs to; 0 if it has none.
pub(super) fn number(entry: &str) -> u64 {
    let parts = entry.strip_prefix(PREFIX).and_then(|rest| rest.split_once(SEPARATOR));
    parts.and_then(|(number, _)| number.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_every_release_has_stored() {
        assert_eq!(encode(12, "restart node 1".to_owned()), "change 12: restart node 1");
        assert_eq!(number("change 12: change 3: any wording"), 12);
        assert_eq!(number("restart node 1"), 0);
        assert_eq!(number("change the user: etcd"), 0);
    }
}
