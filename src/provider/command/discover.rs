//! `terraform-provider-etcd discover`: configuration for what runs on hosts.

use std::error::Error;

use planner::{etcd_status::Health, node::NodeConfig};

use super::{
    Said,
    login::{reach, settings},
    options::Given,
};
use crate::etcd_discovery::{discover, head, named};

pub(super) fn run(given: &Given<'_>) -> Result<Said, Box<dyn Error>> {
    let words = given.words.iter().flat_map(|word| word.split(','));
    let hosts: Vec<NodeConfig> = words.map(|host| named(host.to_owned())).collect();
    let first = hosts
        .first()
        .ok_or("name the hosts: terraform-provider-etcd discover HOST...")?;
    let reach = reach(given)?;
    let ssh = settings(given)?.export(first).map_err(|bad| bad.why)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let found = runtime.block_on(async {
        let found = discover(&reach, &hosts).await;
        reach.pool.close().await;
        found
    });
    if found.recorded.is_empty() && found.strangers.is_empty() && found.authorities.is_empty() {
        let problems = found
            .problems
            .iter()
            .map(|problem| format!("\n{}", problem.sentence));
        let problems: String = problems.collect();
        return Err(format!("no etcd was found on these hosts{problems}").into());
    }
    let code = if found.problems.is_empty() {
        Health::Ready
    } else {
        Health::Unknown
    };
    Ok(Said {
        text: head(&ssh) + &found.configuration(),
        code: code.exit_code(),
    })
}
