//! The `doctor` command: diagnoses one cluster.

use std::sync::Arc;

use host::{Dial, Pool};
use planner::{
    config::shell::{quote, ssh_command},
    etcd_cluster::copies::recover_command,
    problem::worst,
};
use presentation::terminal;
use tf_plugin::Cli;

use super::{
    CommandResult, Output,
    arguments::{DoctorArguments, LoginArguments},
    login::{access_through, host_access},
    status::{Error, scope, style},
};
use crate::etcd_status::{Depth, HostAccess, Scope, Survey, resources_in_state};

pub(super) fn run(arguments: &DoctorArguments) -> CommandResult {
    if runtime::ssh::SshConfig::default().is_read_only() {
        return Err("doctor needs the full login. Unset ETCD_READ_ONLY, or run `status`".into());
    }
    let name = &arguments.cluster;
    let if_lost = format!(
        "If its state and all of its hosts are lost, this command lists its backups:\n  {}",
        recover_command(name, None)
    );
    let scope = match scope(&arguments.sources) {
        Err(error @ Error::NoState) => return Err(format!("{error}. {if_lost}").into()),
        scope => scope?,
    };
    let access = host_access(&arguments.login)?;
    let diagnosed = diagnose(&access, &arguments.login, scope, name);
    let output = tokio::runtime::Runtime::new()?.block_on(diagnosed);
    output.ok_or_else(|| {
        format!(
            "cluster {name} was not found. Run `terraform-provider-etcd status` with the same \
             flags to list the clusters. {if_lost}"
        )
        .into()
    })
}

/// What `doctor` prints for the cluster `name` of a state file, with connections from `dial`
/// instead of SSH. The simulation uses it.
pub async fn doctor_over(
    dial: Arc<dyn Dial>,
    state: &[u8],
    name: &str,
    known_hosts: Option<String>,
) -> Result<String, Box<dyn std::error::Error>> {
    let login = LoginArguments { known_hosts, ..LoginArguments::default() };
    let access = access_through(Pool::over(dial, "the CLI"), &login)?;
    let output = diagnose(&access, &login, resources_in_state(state)?, name).await;
    Ok(output.ok_or_else(|| format!("cluster {name} was not found"))?.text)
}

/// `None` if the scope has no such cluster.
async fn diagnose(
    access: &HostAccess,
    login: &LoginArguments,
    mut scope: Scope,
    name: &str,
) -> Option<Output> {
    let mut survey = Survey::run(access, &scope, Depth::Diagnosis(name)).await;
    // Only an apply updates the keys in the state, and a recovery needs the advice before that.
    if login.known_hosts.is_some() && !survey.rekeyed_hosts.is_empty() {
        let nodes = scope.resources.iter_mut().flat_map(|resource| resource.nodes.values_mut());
        for node in nodes.filter(|node| survey.rekeyed_hosts.contains(&node.host)) {
            node.host_key = None;
        }
        survey = Survey::run(access, &scope, Depth::Diagnosis(name)).await;
    }
    let findings = Box::pin(survey.diagnose(access, name)).await;
    access.pool.close().await;
    let findings = findings?;
    let ssh = |host: &str| {
        let mut nodes = survey.resources().iter().flat_map(|(resource, _)| resource.nodes.values());
        match nodes.find(|node| node.host == host).map(&access.route) {
            Some(Ok(target)) => ssh_command(host, target.user(), target.port),
            _ => format!("ssh {}", quote(host)),
        }
    };
    Some(Output {
        text: terminal::diagnosis(name, &findings, Cli::current().command(), &ssh, style()),
        exit_code: worst(&findings.problems).exit_code(),
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_login_names_its_user_and_an_unusual_port() {
        assert_eq!(super::ssh_command("etcd-1", "ops", 22), "ssh ops@etcd-1");
        assert_eq!(super::ssh_command("etcd-1", "a b", 2222), "ssh -p 2222 'a b'@etcd-1");
    }
}
