//! The names and contents of upstream release archives.

use std::fmt;

use semver::Version;

/// An upstream project whose binaries hosts need.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Project {
    /// etcd with etcdctl and etcdutl.
    Etcd,
    /// The certificate authority.
    StepCa,
    /// The step CLI.
    Step,
}

/// An architecture as Go release archives name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Architecture {
    /// `x86_64`.
    Amd64,
    /// `aarch64`.
    Arm64,
}

impl Project {
    /// Name of its directory, on hosts and in mirrors.
    fn folder(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::StepCa => "step-ca",
            Self::Step => "step",
        }
    }

    /// The directory of a version's binaries on a host: `/opt/etcd/3.5.37`.
    pub fn directory(self, version: &Version) -> String {
        format!("{}/{version}", self.parent_directory())
    }

    /// The directory of all versions on a host: `/opt/etcd`.
    pub(crate) fn parent_directory(self) -> String {
        format!("/opt/{}", self.folder())
    }
}

impl Architecture {
    /// Parses the output of `uname -m`; `None` if upstream has no archive for that architecture.
    pub fn from_machine(machine: &str) -> Option<Self> {
        match machine {
            "x86_64" => Some(Self::Amd64),
            "aarch64" => Some(Self::Arm64),
            _ => None,
        }
    }
}

impl fmt::Display for Architecture {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        })
    }
}

/// One upstream archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    /// The project.
    pub project: Project,
    /// Its version, without `v`.
    pub version: Version,
    /// The target architecture.
    pub architecture: Architecture,
}

impl Release {
    /// Name of the archive, as upstream publishes it.
    pub fn file_name(&self) -> String {
        let Self { project, version, architecture } = self;
        match project {
            Project::Etcd => format!("etcd-v{version}-linux-{architecture}.tar.gz"),
            Project::StepCa => format!("step-ca_linux_{version}_{architecture}.tar.gz"),
            Project::Step => format!("step_linux_{version}_{architecture}.tar.gz"),
        }
    }

    /// Path of the archive in a mirror: `etcd/v3.5.37/etcd-v3.5.37-linux-amd64.tar.gz`.
    pub fn mirror_path(&self) -> String {
        format!("{}/v{}/{}", self.project.folder(), self.version, self.file_name())
    }

    /// Path of the checksum file in a mirror.
    pub fn mirror_checksum_path(&self) -> String {
        format!("{}/v{}/{}", self.project.folder(), self.version, self.checksum_file_name())
    }

    /// The upstream URL of the release, without a trailing slash.
    pub fn upstream_folder(&self) -> String {
        let repository = match self.project {
            Project::Etcd => "etcd-io/etcd",
            Project::StepCa => "smallstep/certificates",
            Project::Step => "smallstep/cli",
        };
        format!("https://github.com/{repository}/releases/download/v{}", self.version)
    }

    /// Name of the release's checksum file.
    pub fn checksum_file_name(&self) -> &'static str {
        match self.project {
            Project::Etcd => "SHA256SUMS",
            Project::StepCa | Project::Step => "checksums.txt",
        }
    }

    /// The binaries in the archive: each one's path in the archive, and its name on a host.
    pub fn binaries(&self) -> Vec<(String, &'static str)> {
        let Self { project, version, architecture } = self;
        match project {
            Project::Etcd => ["etcd", "etcdctl", "etcdutl"]
                .map(|name| (format!("etcd-v{version}-linux-{architecture}/{name}"), name))
                .to_vec(),
            Project::StepCa => vec![("step-ca".to_owned(), "step-ca")],
            Project::Step => vec![(format!("step_{version}/bin/step"), "step")],
        }
    }
}
