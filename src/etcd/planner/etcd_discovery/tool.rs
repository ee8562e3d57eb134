//! Deployment tools, recognized by the files and units that they create.

use std::{collections::BTreeMap, fmt};

use crate::observation::facts::Process;

/// The tool that deployed a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// A static pod that kubeadm created.
    Kubeadm,
    /// Any other container.
    Container,
    /// `etcd.service` with `/etc/etcd.env`.
    Kubespray,
    Etcdadm,
    Pigsty,
    Autobase,
    Kubeasz,
    /// The Debian or Ubuntu package.
    Debian,
    /// The package of Fedora and its relatives.
    Rpm,
    /// `etcd-<cluster>-<n>.service` with `/etc/etcd/etcd-<cluster>-<n>-conf.yaml`.
    EtcdAnsible,
    /// A manual installation, or any other tool.
    Unknown,
}

impl Tool {
    /// Recognizes a tool by its default paths.
    pub(super) fn of(process: &Process, options: &BTreeMap<String, String>) -> Self {
        let has_path_under = |path: &str| options.values().any(|value| value.starts_with(path));
        let has_argument = |path: &str| process.arguments.iter().any(|word| word.ends_with(path));
        let reads = |path: &str| process.environment_files.iter().any(|file| file == path);
        let unit = process.unit.trim_suffix(".service");
        if process.is_contained {
            let is_kubeadm = has_path_under("/etc/kubernetes/pki/etcd");
            return if is_kubeadm { Self::Kubeadm } else { Self::Container };
        }
        if unit.starts_with("etcd-") && has_argument(&format!("/etc/etcd/{unit}-conf.yaml")) {
            return Self::EtcdAnsible;
        }
        // The binary may have been upgraded since the process started.
        match process.executable.trim_suffix(" (deleted)") {
            _ if unit != "etcd" => Self::Unknown,
            _ if has_path_under("/etc/ssl/etcd/ssl/") => Self::Kubespray,
            "/opt/kube/bin/etcd" => Self::Kubeasz,
            "/opt/bin/etcd" if reads("/etc/etcd/etcd.env") => Self::Etcdadm,
            "/usr/local/bin/etcd"
                if reads("/etc/etcd/etcd.conf")
                    && options.contains_key("initial-election-tick-advance") =>
            {
                Self::Autobase
            }
            "/usr/bin/etcd"
                if has_argument("/etc/etcd/etcd.conf")
                    && has_path_under("/etc/etcd/server.crt") =>
            {
                Self::Pigsty
            }
            "/usr/bin/etcd" if reads("/etc/etcd/etcd.conf") => Self::Rpm,
            "/usr/bin/etcd" if reads("/etc/default/etcd") => Self::Debian,
            _ => Self::Unknown,
        }
    }
}

impl fmt::Display for Tool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Kubeadm => "kubeadm",
            Self::Container => "a container runtime",
            Self::Kubespray => "Kubespray",
            Self::Etcdadm => "etcdadm",
            Self::Pigsty => "Pigsty",
            Self::Autobase => "autobase",
            Self::Kubeasz => "kubeasz",
            Self::Rpm => "the RPM package",
            Self::Debian => "the Debian package",
            Self::EtcdAnsible => "etcd-ansible",
            Self::Unknown => "an unknown tool",
        })
    }
}
