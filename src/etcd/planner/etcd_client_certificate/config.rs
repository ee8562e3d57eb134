//! The attributes of `etcd_client_certificate`.

use model::{Attr, AttributeName, Block, Diagnostics, List, Model};

use crate::{
    config::{
        cluster_handle::ClusterHandle,
        common::{Common, Descriptions},
        descriptions::{CLUSTER_REFERENCE, IDENTIFYING_ADDRESS, MACHINE, describe_nodes},
    },
    pki::{common_name, revocation},
};

/// Default directory of the files.
pub(super) const DIRECTORY: &str = "/etc/etcd-client/ssl";

/// Manages a client certificate for an etcd cluster on each host that needs one, such as the hosts
/// of Kubernetes API servers. Each private key is generated on its host and never leaves it. A
/// systemd timer renews the certificate.
///
/// For a certificate that is needed only during a plan or an apply, use the [ephemeral
/// resource](../ephemeral-resources/client_certificate.md).
///
/// Destroying this resource deletes the files, and revokes the certificates on the cluster's
/// members.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Config {
    #[tf(flatten = common())]
    pub common: Common,
    #[tf(
        description = format!(
            "The cluster that the certificate grants access to. {CLUSTER_REFERENCE}"
        )
    )]
    pub cluster: Attr<ClusterHandle>,
    /// System user that owns the private key. Set it to the user that the client runs as. Default:
    /// `root`.
    #[tf(optional)]
    pub user: Attr<String>,
    /// Group that owns the private key. Default: the group with the same name as `user`.
    #[tf(optional)]
    pub group: Attr<String>,
    /// File mode of the private key: `0400`, `0440`, `0600` or `0640`. Default: `0400`.
    #[tf(optional)]
    pub key_mode: Attr<String>,
    #[tf(optional, description = common_name::DESCRIPTION)]
    pub common_name: Attr<String>,
    /// Additional DNS names and IP addresses (subject alternative names) for the certificate. The
    /// cluster does not require any, and permits none if it has `http_gateway`.
    #[tf(optional)]
    pub sans: List<String>,
    /// Lifetime of the certificates, from `1h` to `26280h`. They are renewed after two thirds of
    /// their lifetime. Default: `17520h` (two years).
    #[tf(optional)]
    pub certificate_lifetime: Attr<String>,
    /// Whether systemd timers on the hosts renew the certificates. If `false`, the plan lists the
    /// certificates that are due and the apply renews them. Default: `true`.
    #[tf(optional)]
    pub renewal_timers: Attr<bool>,
    /// Arbitrary string, such as a date. Changing it reissues the certificates with the same
    /// private keys.
    #[tf(optional)]
    pub renew_trigger: Attr<String>,
    #[tf(optional, description = revocation::describe(
        "the certificate of a node that leaves, and to the previous one after a change of \
         `common_name` or `cluster`"
    ))]
    pub revoke_on_destroy: Attr<bool>,
    /// PEM-encoded root certificates to write to `ca_file`. Default: the roots that the cluster
    /// trusts, so that the client keeps working during a [CA rotation](../guides/certificates.md).
    #[tf(optional)]
    pub trusted_roots: List<String>,
    /// Provisioner password, if the cluster uses an [external
    /// step-ca](../guides/own-ca.md#use-an-external-step-ca). It is needed whenever an apply issues
    /// certificates, and is never stored.
    #[tf(optional, write_only)]
    pub issuer_password: Attr<String>,
    #[tf(
        optional, computed, description = describe_path("the trusted root certificates", "ca.crt")
    )]
    pub ca_file: Attr<String>,
    #[tf(optional, computed, description = describe_path("the certificate", "client.crt"))]
    pub certificate_file: Attr<String>,
    #[tf(optional, computed, description = describe_path("the private key", "client.key"))]
    pub key_file: Attr<String>,
    /// The systemd service to reload when the certificate or its roots change. A service that
    /// cannot reload is restarted, and one that is not running is skipped. An apply takes one host
    /// at a time, and stops if the service does not come back. kube-apiserver does not need this,
    /// because it rereads the certificate for each connection, but it must be restarted when the
    /// roots in `ca_file` change.
    #[tf(optional)]
    pub reload_unit: Attr<String>,
    /// The command-line flags that connect a kube-apiserver on these hosts to the cluster.
    #[tf(computed)]
    pub apiserver_flags: List<String>,
}

fn common() -> Block {
    Common::described(Descriptions {
        noun: "certificate",
        name: "Name of the certificate, unique on its hosts: 1 to 40 lowercase letters, digits \
               and hyphens. Cannot be changed.",
        nodes: &describe_nodes(
            "The hosts that get a certificate, by node key. A key has 1 to 16 lowercase letters \
             and digits, and is independent of the cluster's node keys. Default: the cluster's \
             hosts, with their SSH settings.",
            &[IDENTIFYING_ADDRESS, MACHINE],
        ),
        inherits_nodes: true,
        delete_data: "Has no effect on this resource: a destroy always deletes the certificate, \
                      its private key and its renewal timer, and never touches the cluster's data.",
    })
}

fn describe_path(what: &str, end: &str) -> String {
    format!(
        "Path of {what} on the hosts. Its directory must be writable only by root. Cannot be \
         changed. Default: `{DIRECTORY}/etcd-<cluster>-{end}`."
    )
}

/// Default paths of root certificate, certificate and key.
fn default_paths(cluster: &str) -> [String; 3] {
    ["ca.crt", "client.crt", "client.key"].map(|end| format!("{DIRECTORY}/etcd-{cluster}-{end}"))
}

impl Config {
    /// The paths of root certificate, certificate and key, each with its attribute.
    pub fn paths(&self) -> [(AttributeName, &Attr<String>); 3] {
        [
            (Self::CA_FILE, &self.ca_file),
            (Self::CERTIFICATE_FILE, &self.certificate_file),
            (Self::KEY_FILE, &self.key_file),
        ]
    }

    /// [`Self::paths`] with the defaults applied.
    pub(super) fn paths_or_defaults(&self, cluster: &str) -> [(AttributeName, String); 3] {
        let paths = self.paths();
        let defaults = default_paths(cluster);
        std::array::from_fn(|index| {
            let (attribute, path) = paths[index];
            (attribute, path.known().unwrap_or(&defaults[index]).clone())
        })
    }

    /// `trusted_roots`, or else those of the cluster.
    pub fn roots(&self) -> List<String> {
        if self.trusted_roots.is_null() {
            self.cluster.member(|cluster| &cluster.trusted_roots)
        } else {
            self.trusted_roots.clone()
        }
    }

    /// Plans the defaults of the paths that `config` omits.
    pub fn complete(&mut self, config: &Self) {
        let cluster = self.cluster.member(|cluster| &cluster.name);
        let defaults = match cluster.as_deref() {
            Some(cluster) => default_paths(cluster).map(Attr::Known),
            None => std::array::from_fn(|_| Attr::unknown()),
        };
        let planned = [&mut self.ca_file, &mut self.certificate_file, &mut self.key_file];
        for ((path, default), (_, given)) in planned.into_iter().zip(defaults).zip(config.paths()) {
            if given.is_null() && path.known().is_none() {
                *path = default;
            }
        }
    }

    /// Sets the flags that connect a kube-apiserver to the cluster.
    pub fn set_apiserver_flags(&mut self) {
        let members = self.cluster.member(|cluster| &cluster.members);
        let urls = members.entries().filter_map(|(_, member)| member.client_url.as_deref());
        let flags = [
            ("servers", urls.collect::<Vec<_>>().join(",")),
            ("cafile", self.ca_file.or_default()),
            ("certfile", self.certificate_file.or_default()),
            ("keyfile", self.key_file.or_default()),
        ];
        let flag = |(name, value)| format!("--etcd-{name}={value}");
        self.apiserver_flags = flags.into_iter().map(flag).collect();
    }

    /// Checks that the certificate fits the cluster's settings.
    pub fn check_cluster(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        let Some(cluster) = self.cluster.known() else {
            return diagnostics;
        };
        // The cluster's name constraints would reject the names (ADR 21).
        if cluster.http_gateway.is_true() && self.sans.elements().next().is_some() {
            diagnostics.error(
                Self::SANS,
                "sans cannot be used with http_gateway",
                "Members with the HTTP gateway reject a certificate that has additional names. \
                 Remove sans. If this certificate is in use, apply that before you set \
                 http_gateway on the cluster.",
            );
        }
        diagnostics
    }
}
