//! The `doctor` command: diagnoses one cluster.

use presentation::terminal;
use tf_plugin::Cli;

use super::{
    CommandResult, Output,
    arguments::DoctorArguments,
    login::host_access,
    status::{scope, style},
};
use crate::etcd_status::{Depth, Survey};

pub(super) fn run(arguments: &DoctorArguments) -> CommandResult {
    let name = &arguments.cluster;
    let scope = scope(&arguments.sources)?;
    let access = host_access(&arguments.login)?;
    let survey = tokio::runtime::Runtime::new()?.block_on(async {
        let survey = Survey::run(&access, &scope, Depth::Diagnosis).await;
        access.pool.close().await;
        survey
    });
    let findings = survey.diagnose(name).ok_or_else(|| {
        format!(
            "cluster {name} was not found. Run `terraform-provider-etcd status` with the same \
             flags to list the clusters"
        )
    })?;
    let worst = findings.iter().map(|finding| finding.problem.health).max();
    Ok(Output {
        text: terminal::diagnosis(name, &findings, Cli::current().command(), style()),
        exit_code: worst.unwrap_or_default().exit_code(),
    })
}
