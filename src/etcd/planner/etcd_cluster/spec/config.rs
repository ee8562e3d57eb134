//! The attributes of `etcd_cluster`.

use model::{Attr, AttributeName, Block, List, Map, Model, field::Field as _};

use crate::{
    backup::{FinalSnapshot, RestoreConfig},
    config::{
        cluster_handle::{CertificateFiles, ClusterHandle, MemberHandle},
        common::{Common, Descriptions},
        descriptions::{ISSUER_REFERENCE, describe_nodes},
        issuer_handle::IssuerHandle,
    },
    options::OptionsConfig,
};

/// Manages an etcd cluster with mutual TLS on Linux hosts that the provider reaches over SSH. Each
/// member runs as a systemd unit, and several clusters can share the same hosts.
///
/// Upgrades, membership changes and configuration changes are rolled out one member at a time, and
/// only while the other members have quorum. `change_plan` lists the steps in the plan.
///
/// **Note:** A cluster with fewer than three members loses quorum whenever a member restarts.
/// Use three or five members in production.
///
/// **Warning:** Changing `restore.trigger` stops the cluster and replaces its data. All writes
/// since the backup are lost.
#[derive(Clone, Debug, Default, PartialEq, Model)]
#[allow(
    missing_docs,
    clippy::doc_markdown,
    reason = "doc comments are the descriptions in the schema"
)]
pub struct Config {
    #[tf(flatten = common())]
    pub common: Common,
    /// The etcd version, such as `3.7.5`. Changing it performs a rolling upgrade or downgrade in
    /// one apply, through every minor version in between. Default: the latest release that the
    /// provider knows, or for a restore, a join or a takeover, the latest patch release of the
    /// data's minor version. A join over TLS has no default. A default is kept until it has a known
    /// vulnerability, and is then replaced by the latest patch release of its minor version.
    #[tf(optional, computed)]
    pub version: Attr<String>,
    #[tf(may_be_unknown, description = issuer_description())]
    pub issuer: Attr<IssuerHandle>,
    /// PEM-encoded root certificates that the members trust, including the root of `issuer`. List
    /// the old and the new root to [rotate the CA](../guides/certificates.md) without rejecting any
    /// client. Changing it triggers a rolling restart. Default: the root of `issuer`.
    #[tf(optional)]
    pub trusted_roots: List<String>,
    /// Whether members reject [revoked
    /// certificates](../guides/certificates.md#revoke-certificates), including those of removed
    /// members. Changing it triggers a rolling restart. Default: `true`.
    #[tf(optional)]
    pub certificate_revocation: Attr<bool>,
    /// Which clients can connect: `cluster`, those with a certificate for this cluster; `ca`, those
    /// with any certificate from its CA, including those of other clusters; or `password`, [anyone
    /// who logs in](../guides/authentication.md#password-only-clients). With `password`, members
    /// ignore client certificates, and authentication must already be enabled. Changing it
    /// triggers a rolling restart. Default: `cluster`.
    #[tf(optional)]
    pub client_admission: Attr<String>,
    /// For a CA with [name constraints](../guides/own-ca.md#name-constraints): the domain that is
    /// appended to the generated names in certificates. They then contain no other names than
    /// `address`, `advertise` and `server_sans`. It cannot be changed.
    #[tf(optional)]
    pub certificate_domain: Attr<String>,
    /// Provisioner password of a step-ca that this provider does not manage. It is needed whenever
    /// certificates are issued, and is never stored.
    #[tf(optional, write_only)]
    pub issuer_password: Attr<String>,
    /// Whether to [adopt the members](../guides/take-over-an-existing-cluster.md) that another tool
    /// runs on these hosts, without a restart, instead of creating new ones. While it is `true`,
    /// they keep the certificates that their clients already trust. Removing it later switches them
    /// to certificates from `issuer`. Default: `false`.
    #[tf(optional)]
    pub take_over: Attr<bool>,
    /// Set to `now` to migrate adopted members to this configuration's units, paths, user, version
    /// and options, with one restart each. If unset, they migrate with the next change of an option
    /// or of the version.
    #[tf(optional)]
    pub converge: Attr<String>,
    /// Cron jobs, timers and certificate renewers of the previous tool to disable while `take_over`
    /// is set. Copy the names from the plan, such as `"1: etcd-backup.timer"`. Removing an entry
    /// does not re-enable it.
    #[tf(optional)]
    pub retire: List<String>,
    /// A client certificate that the members of the previous tool accept, stored at the same paths
    /// on every host. By default, the provider uses the first that works of the member's server
    /// certificate, its peer certificate and well-known client certificates beside them. The files
    /// are copied on each host, and must not be links. A change takes effect only before the
    /// members converge.
    #[tf(optional, nested)]
    pub take_over_credentials: Attr<CredentialFiles>,
    /// Options and listeners of adopted members that you accept losing when the members converge.
    /// Copy the names from the plan, such as `"client-crl-file"` or `"http://127.0.0.1:2379"`. The
    /// plan refuses to converge until every one is listed.
    #[tf(optional)]
    pub accept_losses: List<String>,
    /// Port on which every member serves clients. Changing it moves the members one at a time, so
    /// configure clients with both the old and the new endpoints first. Default: `2379`.
    #[tf(optional)]
    pub client_port: Attr<i64>,
    /// Addresses on which `client_port` listens: `node` (loopback and the node's address) or `all`
    /// (every IPv4 and IPv6 address of the host), for [a floating address or a second
    /// network](../guides/clients.md#one-address-for-all-members). It does not change `endpoints`
    /// or any certificate, so add such addresses to `server_sans`. Changing it triggers a rolling
    /// restart. Default: `node`.
    #[tf(optional)]
    pub client_address: Attr<String>,
    /// Port on which every member serves its peers. Changing it moves the members one at a time.
    /// Default: `2380`.
    #[tf(optional)]
    pub peer_port: Attr<i64>,
    /// Port on which every member serves `/metrics` and `/health` over plain HTTP, without
    /// authentication. Default: disabled.
    #[tf(optional)]
    pub metrics_port: Attr<i64>,
    /// Addresses on which `metrics_port` listens: `loopback`, `node` (loopback and the node's
    /// address, for a Prometheus server on another host) or `all`. Default: `loopback`.
    #[tf(optional)]
    pub metrics_address: Attr<String>,
    /// Parent of each member's data directory, `etcd-<name>-<key>`. It must be writable only by
    /// root. Changing it makes the members rejoin one at a time with empty data directories, which
    /// requires at least three members. Between `/var/lib/etcd` and the default, the directories
    /// are renamed in a rolling restart instead, if both are on one file system. Default:
    /// `/var/lib/etcd-members` for a new cluster; an existing one keeps its directory.
    #[tf(optional, computed)]
    pub data_dir: Attr<String>,
    /// Parent of each member's write-ahead log directory, `etcd-<name>-<key>.wal`, for a dedicated
    /// disk. The same rules apply as for `data_dir`. Default: the log is stored in the data
    /// directory.
    #[tf(optional)]
    pub wal_dir: Attr<String>,
    /// Whether members also serve etcd's API as JSON over HTTPS on `client_port`, which Patroni and
    /// APISIX need. Members then reject client certificates that have `sans`. Changing it triggers
    /// a rolling restart. Default: `false`.
    #[tf(optional)]
    pub http_gateway: Attr<bool>,
    /// Hour of the day (UTC) at which systemd timers defragment the members, one at a time. A
    /// member serves no requests while it is defragmented, so the timer acts only if at least a
    /// third of the database file is free, no change is in progress and all members are healthy.
    /// The leader transfers leadership first. Regardless of this setting, an apply defragments a
    /// database that is nearly full. Default: no scheduled defragmentation.
    #[tf(optional)]
    pub defragmentation_hour: Attr<i64>,
    /// Additional DNS names and IP addresses (subject alternative names) for the server
    /// certificates of all members.
    #[tf(optional)]
    pub server_sans: List<String>,
    /// Lifetime of the cluster's certificates, from `1h` to `26280h`. They are renewed after two
    /// thirds of their lifetime. Default: `17520h` (two years).
    #[tf(optional)]
    pub certificate_lifetime: Attr<String>,
    /// Whether systemd timers on the hosts renew the certificates. If `false`, the plan lists the
    /// certificates that are due and the apply renews them. Default: `true`.
    #[tf(optional)]
    pub renewal_timers: Attr<bool>,
    /// Arbitrary string, such as a date. Changing it reissues all certificates without restarting
    /// any member. The apply waits until every member serves its new certificate.
    #[tf(optional)]
    pub renew_trigger: Attr<String>,
    /// Arbitrary string, such as a date. Changing it to a new value triggers a rolling restart: one
    /// member at a time, the leader last, and only while the other members form a quorum. Removing
    /// it restarts nothing.
    #[tf(optional)]
    pub restart_trigger: Attr<String>,
    /// The etcd user that the provider, backups and timers authenticate as. Set it to `root`, the
    /// only accepted value, to use [`etcd_rbac`](rbac.md) or if authentication is already enabled.
    /// Changing it reissues the client certificates on the members' hosts without a restart.
    /// While `take_over` is set, the provider keeps using the previous tool's certificates, so a
    /// change has no effect until you remove that. Default: `<name>.client.etcd.internal`, which is
    /// also the default user of clients.
    #[tf(optional)]
    pub admin_user: Attr<String>,
    /// System user that the members run as. It is created if it does not exist. Any process of this
    /// user can read the cluster's keys and data, so do not use it for anything else. Changing it
    /// triggers a rolling restart. Default: `etcd-<name>`, shortened to 32 characters. A cluster
    /// that already runs as the shared user `etcd` keeps it.
    #[tf(optional, computed)]
    pub user: Attr<String>,
    /// SHA-256 checksums of the etcd release archives by architecture (`amd64`, `arm64`), for a
    /// version that the provider does not know yet. For custom builds, use the provider's
    /// `download.sha256sums` instead. Default: the provider's built-in checksums, or else those in
    /// the release's checksum file at the first installation.
    #[tf(optional, computed, may_be_unknown)]
    pub release_sha256: Map<String>,
    /// One client URL for each member of a running cluster. The new members [join that
    /// cluster](../guides/migrate-by-joining.md) instead of starting their own. With `https` URLs,
    /// `issuer` must sign with that cluster's CA, and the members accept every certificate of it
    /// while this attribute is set. With `http` URLs, peers use no TLS while it is set. Removing it
    /// after the migration triggers a rolling restart.
    #[tf(optional)]
    pub join_endpoints: List<String>,
    /// Set to `true` once all clients use the new members. The apply then removes the old members
    /// one at a time. Until then, destroying this resource rolls the migration back. Default:
    /// `false`.
    #[tf(optional)]
    pub clients_moved: Attr<bool>,
    /// Additional port on which every member serves clients without TLS or client certificates. It
    /// can be opened only while `join_endpoints` has `http` URLs, and stays open until you remove
    /// it, which triggers a rolling restart. Default: disabled.
    #[tf(optional)]
    pub plaintext_client_port: Attr<i64>,
    /// Directory for the commands `etcd-<version>`, `etcdctl` and `etcdutl`, which are links to the
    /// releases in `/opt/etcd`. It cannot be changed. Default: `/opt/bin`.
    #[tf(optional)]
    pub bin_dir: Attr<String>,
    /// Directory for the members' configuration files. It cannot be changed. Default: `/etc/etcd`.
    #[tf(optional)]
    pub config_dir: Attr<String>,
    /// Directory for the members' certificates and keys, and the link `root_ca.crt`. All users can
    /// list it. It cannot be changed. Default: `/etc/etcd/ssl`.
    #[tf(optional)]
    pub certificate_dir: Attr<String>,
    #[tf(flatten)]
    pub options: OptionsConfig,
    #[tf(block)]
    pub restore: Attr<RestoreConfig>,
    #[tf(block, may_be_unknown)]
    pub final_snapshot: Attr<FinalSnapshot>,
    /// Label that ties certificates to this instance of the cluster. A client certificate must have
    /// the DNS name `<certificate_scope>.<name>.client.etcd.internal`, so clients of an earlier
    /// cluster with the same name are rejected. It is `null` for a cluster that was created
    /// without one, which requires `<name>.client.etcd.internal`.
    #[tf(computed)]
    pub certificate_scope: Attr<String>,
    /// The backup from which the cluster was last restored, or `null` if it was never restored.
    #[tf(computed)]
    pub restored_from: Attr<String>,
    /// Rises with each recovery on new hosts and each forced new cluster, and
    /// [separates the backups](../guides/after-a-recovery.md#if-old-hosts-return) of the recovered
    /// cluster from those of old hosts that return. `null` stands for 1.
    #[tf(computed)]
    pub incarnation: Attr<i64>,
    /// The members, by node key.
    #[tf(computed, nested)]
    pub members: Map<MemberHandle>,
    /// Client URLs of all members, ordered by node key.
    #[tf(computed)]
    pub endpoints: List<String>,
    /// The `endpoints` as one comma-separated string, for flags such as `--endpoints` and
    /// `--etcd-servers`.
    #[tf(computed)]
    pub endpoints_joined: Attr<String>,
    /// Paths of the client certificate on the first node's host. For the other hosts, see
    /// `members`.
    #[tf(computed, nested)]
    pub client_certificate: Attr<CertificateFiles>,
    /// Reference to this cluster, for the `cluster` argument of `etcd_backup_schedule`,
    /// `etcd_snapshot` and `etcd_client_certificate`. It contains no secrets.
    #[tf(computed, nested)]
    pub cluster: Attr<ClusterHandle>,
}

/// `take_over_credentials`.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct CredentialFiles {
    /// Absolute path of the certificate.
    pub certificate_file: Attr<String>,
    /// Absolute path of its private key.
    pub key_file: Attr<String>,
}

impl Config {
    /// The arguments that determine the steps and are known only after apply.
    pub fn unknown(&self) -> Vec<AttributeName> {
        let mut names = self.unknown_inputs();
        let mut issuer = self.issuer.clone();
        // The fingerprint of a CA that the same apply creates changes no step.
        if let Some(issuer) = issuer.known_mut()
            && !issuer.nodes.known().is_some_and(Vec::is_empty)
        {
            issuer.root_fingerprint = Attr::Null;
        }
        if !issuer.is_wholly_known() {
            names.push(Self::ISSUER);
        }
        let first = [Common::NODES, Self::ISSUER, Common::NAME];
        names.sort_by_key(|name| first.iter().take_while(|other| *other != name).count());
        names
    }
}

fn issuer_description() -> String {
    format!(
        "The CA that signs the cluster's certificates. Set it to `etcd_step_ca.<name>.issuer`, or \
         describe [your own step-ca](../guides/own-ca.md#use-an-external-step-ca). Changing it \
         [moves the members to the new CA](../guides/when-hosts-die.md#replace-the-ca) while \
         they keep serving. {ISSUER_REFERENCE}"
    )
}

fn common() -> Block {
    let nodes = describe_nodes(
        "The hosts that run the members, by node key. A key has 1 to 16 lowercase letters and \
         digits. It is part of the member's name, unit and paths, and identifies the member for \
         life. Add or remove an entry to [add or remove a member](../guides/change-members.md).",
        &[
            "- `address` (string): IP address that etcd listens on. Required if `host` is a DNS \
             name. Default: `host`.",
            "- `advertise` (string): DNS name or IP address that the member advertises to peers \
             and, by default, to clients. Default: `address`.",
            "- `client_address` (string): IP address on which the member serves clients, if they \
             have [their own network](../guides/networks.md). Default: `address`.",
            "- `client_advertise` (string): DNS name or IP address that the member advertises to \
             clients. Default: the node's `client_address`, or else `advertise`.",
            "- `zone` (string): The host's [failure domain](../guides/networks.md#zones), such as \
             a rack. Changing it restarts nothing.",
            "- `server_sans` (list of strings): Additional subject alternative names for this \
             member's server certificate.",
            "- `machine` (string): Value that changes when the machine is replaced, such as the \
             ID of its VM resource. After a change, the apply waits for the machine to boot and \
             resets its pinned host key. It also lets the plan refuse to replace more machines \
             than the cluster can lose, and lets one apply move several members to new machines.",
        ],
    );
    Common::described(Descriptions {
        noun: "cluster",
        name: "Name of the cluster: 1 to 40 lowercase letters, digits and hyphens. Cannot be \
               changed.",
        nodes: &nodes,
        inherits_nodes: false,
        delete_data: "Whether destroying the cluster deletes its data directories, and the copies \
                      that restores and repairs have moved aside. If `false`, they stay on the \
                      hosts. Backups and the final snapshot always stay.",
    })
}
