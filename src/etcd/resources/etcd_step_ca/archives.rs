//! Checks at plan time that the release archives of a CA can be obtained.

use model::{Diagnostic, Diagnostics};
use planner::{etcd_step_ca::Desired, release::version};
use runtime::diagnostics;

use crate::{
    download::{Error, Project, Release},
    on_hosts::Target,
    remote::facts::{Facts, architectures},
};

/// Reports the archives that are missing for the architectures of these hosts. Other failures may
/// be transient, and the apply retries them.
pub(super) async fn check(target: &Target<Desired>, hosts: &Facts, diagnostics: &mut Diagnostics) {
    let downloads = &target.hosts.context().downloads;
    for architecture in architectures(hosts) {
        for (project, version) in
            [(Project::StepCa, version::STEP_CA), (Project::Step, version::STEP)]
        {
            let release = Release { project, version, architecture };
            let checksum = target.desired.archives.expected(&release);
            if let Err(error @ (Error::NoSuchRelease { .. } | Error::Unverified { .. })) =
                downloads.offers(&release, checksum.as_ref()).await
            {
                diagnostics.push(
                    Diagnostic::error(
                        format!("The archive {} is not available", release.file_name()),
                        format!(
                            "{} Nothing was changed.",
                            diagnostics::sentence(&diagnostics::chain(&error))
                        ),
                    )
                    .with_hint(diagnostics::sentence(&error.hint())),
                );
            }
        }
    }
}
