//! The `doctor` command: diagnoses one cluster.

use std::sync::Arc;

use host::{Dial, Pool, SshTarget};
use planner::{
    config::shell::quote, etcd_cluster::copies::recover_command, etcd_status::DoctorReport,
    problem::worst,
};
use presentation::terminal::{self, Style};
use tf_plugin::Cli;

use super::{
    CommandResult, Failure, Output,
    arguments::{DoctorArguments, LoginArguments},
    bundle::Bundle,
    cluster::{discover, select},
    login::{access_through, host_access},
    note,
    states::{Error, scope},
    status::style,
};
use crate::{
    config::ssh::ssh_command,
    etcd_status::{Depth, HostAccess, Scope, Survey, resources_in_state},
};

pub(super) async fn run(arguments: &DoctorArguments) -> CommandResult {
    if runtime::ssh::SshConfig::default().is_read_only() {
        return Err("doctor needs the full login. Unset ETCD_READ_ONLY, or run `status`".into());
    }
    let given = arguments.cluster.name.as_deref();
    let if_lost = format!(
        "If its state and all of its hosts are lost, this command lists its backups:\n  {}",
        recover_command(given.unwrap_or("CLUSTER"), None)
    );
    let scope = match scope(&arguments.sources) {
        Err(error @ Error::NoState) => return Err(format!("{error}. {if_lost}").into()),
        scope => scope?,
    };
    let bundle = arguments.bundle.as_deref().map(Bundle::create).transpose()?;
    let access = host_access(&arguments.login, &scope)?;
    let name = &match given {
        Some(name) => name.to_owned(),
        None => select(&discover(&access, &scope).await?, None)?,
    };
    let diagnosis = Box::pin(Diagnosis::run(&access, &arguments.login, scope, name)).await;
    let diagnosis = diagnosis.ok_or_else(|| {
        format!(
            "cluster {name} was not found. Run `terraform-provider-etcd status` with the same \
             flags to list the clusters. {if_lost}"
        )
    })?;
    if let Some((mut bundle, path)) = bundle.zip(arguments.bundle.as_ref()) {
        let report = diagnosis.report.without_key_names();
        bundle.add("doctor.txt", &diagnosis.text(&report, Style::Plain));
        bundle.add("doctor.json", &diagnosis.json(&report)?);
        Box::pin(bundle.add_hosts(&access, &diagnosis.survey, name)).await?;
        bundle.finish()?;
        note(&format!(
            "Wrote {}. It has host names and addresses, but no key, value or secret.",
            path.display()
        ));
    }
    access.pool.close().await;
    let report = &diagnosis.report;
    Ok(Output {
        text: if arguments.json {
            diagnosis.json(report)?
        } else {
            diagnosis.text(report, style())
        },
        exit_code: worst(&report.problems).exit_code(),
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
    let scope = resources_in_state(state)?;
    let access = access_through(Pool::over(dial, "the CLI"), &login, &scope)?;
    let diagnosis = Box::pin(Diagnosis::run(&access, &login, scope, name)).await;
    access.pool.close().await;
    let diagnosis = diagnosis.ok_or_else(|| format!("cluster {name} was not found"))?;
    Ok(diagnosis.text(&diagnosis.report, Style::Plain))
}

struct Diagnosis<'a> {
    access: &'a HostAccess,
    name: &'a str,
    survey: Survey,
    report: DoctorReport,
}

impl<'a> Diagnosis<'a> {
    /// `None` if the scope has no such cluster.
    async fn run(
        access: &'a HostAccess,
        login: &LoginArguments,
        mut scope: Scope,
        name: &'a str,
    ) -> Option<Self> {
        let mut survey = Survey::run(access, &scope, Depth::Diagnosis(name)).await;
        // Only an apply updates the keys in the state, and a recovery needs the advice before that.
        if login.known_hosts.is_some() && !survey.rekeyed_hosts.is_empty() {
            let nodes = scope.resources.iter_mut().flat_map(|resource| resource.nodes.values_mut());
            for node in nodes.filter(|node| survey.rekeyed_hosts.contains(&node.host)) {
                node.host_key = None;
            }
            survey = Survey::run(access, &scope, Depth::Diagnosis(name)).await;
        }
        let report = Box::pin(survey.diagnose(access, name)).await?;
        Some(Self { access, name, survey, report })
    }

    fn text(&self, report: &DoctorReport, style: Style) -> String {
        let cli = Cli::current().command();
        terminal::diagnosis(self.name, report, cli, &|host| self.ssh(host), style)
    }

    fn json(&self, report: &DoctorReport) -> Result<String, Failure> {
        let cli = Cli::current().command();
        let json = terminal::diagnosis_json(self.name, report, cli, &|host| self.ssh(host));
        Ok(serde_json::to_string_pretty(&json)? + "\n")
    }

    /// The command that logs in to a host.
    fn ssh(&self, host: &str) -> String {
        let resources = self.survey.resources().iter();
        let mut nodes = resources.flat_map(|(resource, _)| resource.nodes.values());
        match nodes.find(|node| node.host == host).map(&self.access.route) {
            Some(Ok(target)) => ssh_command(&SshTarget { host: host.to_owned(), ..target }),
            _ => format!("ssh {}", quote(host)),
        }
    }
}
