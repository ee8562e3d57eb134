//! Chooses the active node of a CA whose configuration names none.

use model::Attr;

use super::config::Config;

impl Config {
    /// Keeps the node that is active. Otherwise chooses the first node that has the CA's keys, or
    /// the first one of a new CA.
    pub fn complete(&mut self, prior: &Self, config: &Self) {
        if !config.active_node.is_null() {
            return;
        }
        let keys = self.common.nodes.all_keys();
        let current = keys.iter().find(|key| prior.active_node.as_deref() == Some(key));
        let standby = keys.iter().find(|key| prior.common.nodes.contains_key(**key));
        let chosen = current.or(standby).or_else(|| keys.first());
        self.active_node = chosen.map_or_else(Attr::unknown, |key| (*key).into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::node::NodeConfig;

    fn with(keys: &[&str], active: Option<&str>) -> Config {
        let mut config = Config { active_node: active.into(), ..Config::default() };
        config.common.nodes =
            keys.iter().map(|key| ((*key).to_owned(), NodeConfig::default())).collect();
        config
    }

    #[test]
    fn the_first_node_is_active_and_stays_so() {
        let planned = |prior: &Config, keys: &[&str], active| {
            let config = with(keys, active);
            let mut planned = config.clone();
            planned.complete(prior, &config);
            planned.active_node.or_default()
        };
        let prior = with(&["b", "c"], Some("b"));
        assert_eq!(planned(&Config::default(), &["b", "c"], None), "b");
        assert_eq!(planned(&prior, &["a", "b", "c"], None), "b");
        assert_eq!(planned(&prior, &["a", "c"], None), "c");
        assert_eq!(planned(&prior, &["b", "c"], Some("c")), "c");
    }
}
