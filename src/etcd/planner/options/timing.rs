//! Chooses the heartbeat interval and the election timeout that the user omits.
//!
//! A frozen leader stops writes for up to two election timeouts, and a client such as Patroni gives
//! up its own leadership after a few seconds. So a new cluster gets etcd's own 100 and 1,000 ms.
//! A change restarts the members, so the state stores that choice, as it stores `version`. A
//! cluster whose state has no values keeps the slower defaults of the options table.

use model::Attr;

use super::{
    ELECTION, HEARTBEAT, INITIAL_ELECTION_MS, INITIAL_HEARTBEAT_MS, attribute_of,
    config::OptionAttributes, find,
};

const MAX_ELECTION_MS: u64 = 50_000;

/// An omitted heartbeat interval follows no lower, so that a timeout in seconds is refused.
const MIN_FOLLOWING_HEARTBEAT_MS: u64 = 20;

/// etcd does not start with fewer heartbeats in an election timeout.
pub(super) const MIN_HEARTBEATS: u64 = 5;
const RECOMMENDED_HEARTBEATS: u64 = 10;

impl OptionAttributes {
    /// Plans the values that `config` omits. `is_new` is whether the members form a new cluster.
    /// If only one value is configured, the other one follows where etcd requires that.
    pub(crate) fn complete_timing(&mut self, config: &Self, is_new: &Attr<bool>) {
        let [heartbeat, election] = [HEARTBEAT, ELECTION].map(|name| attribute_of(name).as_str());
        let omitted = [heartbeat, election].map(|name| !config.0.contains_key(name));
        let is_unknown = |name| config.0.get(name).is_some_and(Attr::is_unknown);
        if is_new.is_unknown() || is_unknown(heartbeat) || is_unknown(election) {
            for name in [heartbeat, election].into_iter().filter(|n| !config.0.contains_key(n)) {
                self.0.insert(name, Attr::unknown());
            }
            return;
        }
        if is_new.is_true() {
            self.0.entry(heartbeat).or_insert_with(|| INITIAL_HEARTBEAT_MS.to_string().into());
            let timeout_ms = self.recommended_election_ms().max(INITIAL_ELECTION_MS);
            self.0.entry(election).or_insert_with(|| timeout_ms.to_string().into());
        }
        if self.ms(ELECTION) >= self.ms(HEARTBEAT).saturating_mul(MIN_HEARTBEATS) {
            return;
        }
        let (name, ms) = match omitted {
            [true, _] => {
                let ms = self.ms(ELECTION) / RECOMMENDED_HEARTBEATS;
                (heartbeat, ms.max(MIN_FOLLOWING_HEARTBEAT_MS))
            }
            [false, true] => (election, self.recommended_election_ms()),
            [false, false] => return,
        };
        self.0.insert(name, ms.to_string().into());
    }

    /// Whether both values are set, so that neither follows the other.
    pub(super) fn has_timing(&self) -> bool {
        [HEARTBEAT, ELECTION].iter().all(|name| self.get(attribute_of(name)).is_some())
    }

    fn recommended_election_ms(&self) -> u64 {
        self.ms(HEARTBEAT).saturating_mul(RECOMMENDED_HEARTBEATS).min(MAX_ELECTION_MS)
    }

    fn ms(&self, option: &str) -> u64 {
        let text = self.get(attribute_of(option)).or_else(|| find(option)?.default);
        text.and_then(|text| text.parse().ok()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each pair has the heartbeat interval and the election timeout. 0 stands for null.
    fn planned(prior: Option<[u64; 2]>, config: [u64; 2]) -> [u64; 2] {
        let names = ["heartbeat_interval_ms", "election_timeout_ms"];
        let of = |values: [u64; 2]| -> OptionAttributes {
            let set = names.into_iter().zip(values).filter(|(_, ms)| *ms > 0);
            set.map(|(name, ms)| (name, ms.to_string())).collect()
        };
        let mut proposed = of(prior.unwrap_or_default());
        proposed.0.extend(of(config).0);
        proposed.complete_timing(&of(config), &prior.is_none().into());
        names.map(|name| proposed.0.get(name).map_or(0, |ms| ms.or_default().parse().expect("ms")))
    }

    #[test]
    fn only_a_new_cluster_gets_the_timing_of_etcd() {
        assert_eq!(planned(None, [0, 0]), [100, 1000]);
        assert_eq!(planned(Some([100, 1000]), [0, 0]), [100, 1000]);
        assert_eq!(planned(Some([0, 0]), [0, 0]), [0, 0]);
        assert_eq!(planned(Some([500, 0]), [500, 0]), [500, 0]);
    }

    #[test]
    fn an_omitted_value_follows_the_configured_one() {
        assert_eq!(planned(None, [250, 0]), [250, 2500]);
        assert_eq!(planned(None, [10_000, 0]), [10_000, 50_000]);
        assert_eq!(planned(None, [0, 400]), [40, 400]);
        assert_eq!(planned(Some([100, 1000]), [0, 5]), [20, 5]);
        assert_eq!(planned(Some([100, 1000]), [300, 0]), [300, 3000]);
        assert_eq!(planned(Some([0, 0]), [0, 1000]), [100, 1000]);
        assert_eq!(planned(None, [300, 1000]), [300, 1000]);
    }
}
