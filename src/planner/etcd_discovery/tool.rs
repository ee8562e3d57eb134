//! Tools that make clusters, by what they leave on a host.

use std::fmt;

/// What made an etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// A static pod of kubeadm, which the kubelet runs.
    Kubeadm,
    /// A container of something else.
    Container,
    /// `etcd.service` with `/etc/etcd.env`.
    Kubespray,
    /// The package of Debian or Ubuntu.
    Debian,
    /// `etcd-<cluster>-<n>.service` with `/etc/etcd/etcd-<cluster>-<n>-conf.yaml`.
    EtcdAnsible,
    /// Anything else.
    Hand,
}

impl fmt::Display for Tool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Kubeadm => "kubeadm",
            Self::Container => "a container",
            Self::Kubespray => "Kubespray",
            Self::Debian => "Debian's package",
            Self::EtcdAnsible => "etcd-ansible",
            Self::Hand => "hand or an unknown tool",
        })
    }
}
