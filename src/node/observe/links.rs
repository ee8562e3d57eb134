//! With which peers a member is connected.
//!
//! Two followers that cannot reach each other are both healthy, until their leader fails. etcd
//! tracks each link by member ID, so its metrics also show a URL that leads to the wrong host, and
//! reading them sends nothing to other hosts. It notices a dropped link within 5 seconds.

use crate::{
    client::get,
    files::root::Root,
    proto::{EtcdQuery, Links},
};

const TIMEOUT_MS: u32 = 2000;

pub(super) async fn fact(root: &Root, query: &EtcdQuery) -> Option<Links> {
    let query = EtcdQuery { timeout_ms: TIMEOUT_MS, ..query.clone() };
    parse(&get(root, &query, "metrics").await.ok()?)
}

/// `None` for any other text, such as a refusal.
fn parse(metrics: &str) -> Option<Links> {
    let active = metrics.lines().filter_map(|line| {
        let (labels, count) = line.strip_prefix("etcd_network_active_peers{")?.split_once("} ")?;
        let id = labels.split_once("Remote=\"")?.1.split_once('"')?.0;
        u64::from_str_radix(id, 16).ok().filter(|_| count.parse().is_ok_and(|count: i32| count > 0))
    });
    metrics
        .contains("\netcd_network_active_peers{")
        .then(|| Links { active_peers: active.collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_connected_peers_are_active() {
        let metrics = "# TYPE etcd_network_active_peers gauge\n\
                       etcd_network_active_peers{Local=\"a1\",Remote=\"b2\"} 1\n\
                       etcd_network_active_peers{Local=\"a1\",Remote=\"c3\"} 0\n";
        assert_eq!(parse(metrics), Some(Links { active_peers: vec![0xb2] }));
        assert_eq!(parse("404 page not found\n"), None);
    }
}
