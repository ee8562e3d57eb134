//! Deployment tools, recognized by the files and units that they create.

use std::fmt;

/// The tool that deployed a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// A static pod that kubeadm created.
    Kubeadm,
    /// Any other container.
    Container,
    /// `etcd.service` with `/etc/etcd.env`.
    Kubespray,
    /// The Debian or Ubuntu package.
    Debian,
    /// `etcd-<cluster>-<n>.service` with `/etc/etcd/etcd-<cluster>-<n>-conf.yaml`.
    EtcdAnsible,
    /// A manual installation, or any other tool.
    Unknown,
}

impl fmt::Display for Tool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Kubeadm => "kubeadm",
            Self::Container => "a container runtime",
            Self::Kubespray => "Kubespray",
            Self::Debian => "the Debian package",
            Self::EtcdAnsible => "etcd-ansible",
            Self::Unknown => "an unknown tool",
        })
    }
}
