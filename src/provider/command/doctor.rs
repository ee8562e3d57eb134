//! `terraform-provider-etcd doctor`: what is wrong with a cluster, and what to type.

use std::error::Error;

use planner::etcd_status::diagnosis;

use super::{
    Said,
    login::reach,
    options::Given,
    status::{asked, painted},
};
use crate::etcd_status::{Depth, gather};

pub(super) fn run(given: &Given<'_>) -> Result<Said, Box<dyn Error>> {
    let [name] = given.words[..] else {
        return Err("name one cluster: terraform-provider-etcd doctor CLUSTER".into());
    };
    let (asked, reach) = (asked(given)?, reach(given)?);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let seen = runtime.block_on(async {
        let seen = gather(&reach, &asked, Depth::Causes).await;
        reach.pool.close().await;
        seen
    });
    let findings = seen.diagnose(name);
    let findings = findings.ok_or_else(|| format!("there is no cluster {name}"))?;
    let worst = findings.iter().map(|finding| finding.problem.health).max();
    Ok(Said {
        text: painted(diagnosis(name, &findings)),
        code: worst.unwrap_or_default().exit_code(),
    })
}
