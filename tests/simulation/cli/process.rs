//! Starts the provider against the model.

use std::{
    fs,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use model::{Diagnostics, Severity, Value};
use planner::{
    host::rendered_file::sha256,
    release::{
        archive::{Architecture, Project, Release},
        version,
    },
};
use provider::EtcdProvider;
use semver::Version;
use tf_plugin::provider::Provider;

use crate::model::network::Network;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ApplyError {
    /// The provider process was killed.
    Killed,
    /// The provider returned these errors.
    Refused(String),
}

impl ApplyError {
    /// Names the resource that has failed.
    pub(super) fn at(self, address: &str) -> Self {
        match self {
            Self::Killed => Self::Killed,
            Self::Refused(text) => Self::Refused(format!("{address}: {text}")),
        }
    }
}

/// A mirror of placeholder archives. The modelled helper never unpacks them.
fn archives() -> &'static PathBuf {
    static ARCHIVES: OnceLock<PathBuf> = OnceLock::new();
    ARCHIVES.get_or_init(|| {
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("simulation");
        let versions = ["3.5.21", "3.5.37", "3.6.18", "3.7.5"]
            .map(|text| Version::parse(text).expect("a version"));
        let etcd = versions.map(|version| (Project::Etcd, version));
        let mut sums = String::new();
        for (project, version) in etcd
            .into_iter()
            .chain([(Project::Step, version::STEP), (Project::StepCa, version::STEP_CA)])
        {
            let release = Release { project, version, architecture: Architecture::Amd64 };
            let (name, path) = (release.file_name(), directory.join(release.mirror_path()));
            fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
            // Do not rewrite a file that a parallel run may be reading.
            if fs::read(&path).ok().as_deref() != Some(name.as_bytes()) {
                fs::write(path, &name).expect("an archive");
            }
            sums.extend([&sha256(name.as_bytes()), "  ", &name, "\n"]);
        }
        let path = directory.join("SHA256SUMS");
        if fs::read_to_string(&path).ok().as_ref() != Some(&sums) {
            fs::write(path, sums).expect("checksums");
        }
        directory
    })
}

/// Fails with the error diagnostics, one per line.
pub(crate) fn errors(diagnostics: &Diagnostics) -> Result<(), ApplyError> {
    let errors = diagnostics.iter();
    let errors = errors.filter(|found| found.severity == Severity::Error);
    let errors: Vec<String> =
        errors.map(|found| format!("{}: {}", found.summary, found.detail())).collect();
    if errors.is_empty() { Ok(()) } else { Err(ApplyError::Refused(errors.join("\n"))) }
}

/// Starts and configures a provider instance.
pub(crate) async fn start(network: &Arc<Network>) -> EtcdProvider {
    start_named(network, None).await
}

pub(super) async fn start_named(network: &Arc<Network>, state_name: Option<&str>) -> EtcdProvider {
    let provider = EtcdProvider::over(network.clone());
    let directory = archives();
    let path = |path: PathBuf| Value::string(path.display().to_string());
    let download = Value::object([
        ("mirror", path(directory.clone())),
        ("sha256sums", path(directory.join("SHA256SUMS"))),
    ]);
    let diagnostics = provider
        .configure(Value::object([
            ("download", download),
            ("state_name", Value::optional_string(state_name)),
        ]))
        .await;
    assert_eq!(errors(&diagnostics), Ok(()));
    provider
}
