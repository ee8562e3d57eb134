//! The schema of `etcd_cluster`.

use model::{Attribute, Block, Schema, Type};
use planner::options::{self, EtcdOption};
use runtime::config::{
    attributes::{self, ISSUER_REFERENCE},
    timeouts,
};

use crate::config::{
    cluster_type::{client_certificate, cluster, member},
    issuer_handle,
};

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description:
                "Manages an etcd cluster with mutual TLS on Linux hosts that the provider reaches \
                 over SSH. Each member runs as a systemd unit, and several clusters can share the \
                 same hosts.\n\nUpgrades, membership changes and configuration changes are rolled \
                 out one member at a time, and only while the other members have quorum. \
                 `change_plan` lists the steps in the plan.\n\n~> **Note:** A cluster with fewer \
                 than three members loses quorum whenever a member restarts. Use three or five \
                 members in production.\n\n!> **Warning:** Changing `restore.trigger` stops the \
                 cluster and replaces its data. All writes since the backup are lost."
                    .to_owned(),
            attributes: attributes(),
            blocks: vec![
                <model::Attr<planner::backup::RestoreConfig> as model::field::Blocks>::nested(
                    "restore", "",
                ),
                <model::Attr<planner::backup::FinalSnapshot> as model::field::Blocks>::nested(
                    "final_snapshot",
                    "",
                ),
                timeouts::block(),
            ],
        },
    }
}

pub(super) fn attributes() -> Vec<Attribute> {
    let mut attributes = arguments();
    attributes.extend(migration());
    attributes.extend(directories());
    attributes.extend(options());
    attributes.extend(attributes::deletion(
        "cluster",
        "Whether destroying the cluster deletes its data directories. If `false`, they are moved \
         aside and stay on the hosts.",
    ));
    attributes.extend(computed());
    attributes.extend(attributes::reports());
    attributes
}

fn nodes_description() -> String {
    attributes::describe_nodes(
        "The hosts that run the members, by node key. A key has 1 to 16 lowercase letters and \
         digits. It is part of the member's name, unit and paths, and identifies the member for \
         life. Add or remove an entry to [add or remove a member](../guides/change-members.md).",
        &[
            "- `address` (string): IP address that etcd listens on. Required if `host` is a DNS \
             name. Default: `host`.",
            "- `advertise` (string): DNS name or IP address that the member advertises to peers \
             and clients. Default: `address`.",
            "- `server_sans` (list of strings): Additional subject alternative names for this \
             member's server certificate.",
            "- `machine` (string): Value that changes when the machine is replaced, such as the \
             ID of its VM resource. After a change, the apply waits for the machine to boot and \
             resets its pinned host key. It also lets the plan refuse to replace more machines \
             than the cluster can lose, and lets one apply move several members to new machines.",
        ],
    )
}

fn arguments() -> Vec<Attribute> {
    vec![
        attributes::id(),
        Attribute::required(
            "name",
            Type::String,
            "Name of the cluster: 1 to 40 lowercase letters, digits and hyphens. Cannot be \
             changed.",
        ),
        Attribute::optional_computed(
            "version",
            Type::String,
            "The etcd version, such as `3.5.35`. Changing it performs a rolling upgrade or \
             downgrade in one apply, through every minor version in between. Default: the latest \
             3.5 release that the provider knows when the cluster is created.",
        ),
        Attribute::required(
            "issuer",
            issuer_handle::ty(),
            &format!(
                "The CA that signs the cluster's certificates. Set it to \
                 `etcd_step_ca.<name>.issuer`, or describe [your own \
                 step-ca](../guides/your-own-ca.md). Changing it [moves the members to the new \
                 CA](../guides/lost-ca.md) while they keep serving. {ISSUER_REFERENCE}"
            ),
        ),
        Attribute::optional(
            "trusted_roots",
            Type::list(Type::String),
            "PEM-encoded root certificates that the members trust, including the root of \
             `issuer`. List the old and the new root to [rotate the \
             CA](../guides/certificates.md) without rejecting any client. Changing it triggers a \
             rolling restart. Default: the root of `issuer`.",
        ),
        Attribute::optional(
            "certificate_revocation",
            Type::Bool,
            "Whether members reject [revoked client certificates](../guides/revocation.md). \
             Changing it triggers a rolling restart. Default: `false`.",
        ),
Attribute::optional("client_admission", Type::String,
            "Which clients can connect: `cluster`, those with a certificate for this cluster; `ca`, those with any \
             certificate from its CA, including those of other clusters; or `password`, \
             [anyone who logs in](../guides/password-only-clients.md). It replaces `verify_client_name` and \
             `password_only_clients`. Changing it triggers a rolling restart. Default: `cluster`."),
attributes::certificate_domain(),
        Attribute::optional(
            "verify_client_name",
            Type::Bool,
            "Whether a client certificate must contain the cluster's client name. If `false`, members accept \
             every certificate from the CA, including those of its other clusters and those that \
             [a previous tool](../guides/migrate-from-etcd-ansible.md) requested. Changing it triggers a \
             rolling restart. Default: `true`.",
        ),
        Attribute::optional(
            "issuer_password",
            Type::String,
            "Provisioner password of a step-ca that this provider does not manage. It is needed \
             whenever certificates are issued, and is never stored.",
        )
        .write_only(),
        Attribute::required("nodes", Type::Dynamic, &nodes_description()),
        Attribute::optional(
            "take_over",
            Type::Bool,
            "Whether to [adopt the members](../guides/take-over-an-existing-cluster.md) that \
             another tool runs on these hosts, without a restart, instead of creating new ones. \
             While it is `true`, they keep the certificates that their clients already trust. \
             Removing it later switches them to certificates from `issuer`. Default: `false`.",
        ),
        Attribute::optional(
            "converge",
            Type::String,
            "Set to `now` to migrate adopted members to this configuration's units, paths, user, \
             version and options, with one restart each. If unset, they migrate with the next \
             change of an option or of the version.",
        ),
        Attribute::optional(
            "retire",
            Type::list(Type::String),
            "Cron jobs, timers and certificate renewers of the previous tool to disable while \
             `take_over` is set. Copy the names from the plan, such as `\"1: \
             etcd-backup.timer\"`. Removing an entry does not re-enable it.",
        ),
        Attribute::optional(
            "take_over_credentials",
            Type::object([("certificate_file", Type::String), ("key_file", Type::String)]),
            "A client certificate that the members of the previous tool accept, stored at the same paths on every host. By \
             default, the provider uses the first that works of the member's server certificate, its peer certificate and \
             well-known client certificates beside them. The files are copied on each host, and must not be links. A change \
             takes effect only before the members converge.",
        )
        .with_nested(&[
            ("certificate_file", "Absolute path of the certificate."),
            ("key_file", "Absolute path of its private key."),
        ]),
        Attribute::optional(
            "accept_losses",
            Type::list(Type::String),
            "Features of adopted members that you accept losing when the members converge. Copy \
             the names from the plan, such as `\"enable-v2\"` or `\"http://127.0.0.1:2379\"`. The \
             plan refuses to converge until every such feature is listed.",
        ),
        Attribute::optional(
            "client_port",
            Type::Number,
            "Port on which every member serves clients. Changing it moves the members one at a \
             time, so configure clients with both the old and the new endpoints first. Default: \
             `2379`.",
        ),
        Attribute::optional(
            "peer_port",
            Type::Number,
            "Port on which every member serves its peers. Changing it moves the members one at a \
             time. Default: `2380`.",
        ),
        Attribute::optional(
            "metrics_port",
            Type::Number,
            "Port on which every member serves `/metrics` and `/health` over plain HTTP, without \
             authentication. Default: disabled.",
        ),
        Attribute::optional(
            "metrics_address",
            Type::String,
            "Addresses on which `metrics_port` listens: `loopback`, `node` (loopback and the \
             node's address, for a Prometheus server on another host) or `all`. Default: \
             `loopback`.",
        ),
        Attribute::optional(
            "data_dir",
            Type::String,
            "Parent of each member's data directory, `etcd-<name>-<key>`. It must be writable \
             only by root. Changing it makes the members rejoin one at a time with empty data \
             directories, which requires at least three members. Default: `/var/lib/etcd`.",
        ),
        Attribute::optional(
            "wal_dir",
            Type::String,
            "Parent of each member's write-ahead log directory, `etcd-<name>-<key>.wal`, for a \
             dedicated disk. The same rules apply as for `data_dir`. Default: the log is stored \
             in the data directory.",
        ),
        Attribute::optional(
            "http_gateway",
            Type::Bool,
            "Whether members also serve etcd's API as JSON over HTTPS on `client_port`, which \
             Patroni and APISIX need. Members then reject client certificates that have `sans`. \
             Changing it triggers a rolling restart. Default: `false`.",
        ),
        Attribute::optional(
            "password_only_clients",
            Type::Bool,
            "Whether clients [log in with only a password](../guides/password-only-clients.md), over TLS. Members then ignore \
             client certificates, so clients that are identified by one, such as kube-apiserver, lose access. \
             Authentication must already be enabled. Changing it triggers a rolling restart. Default: `false`.",
        ),
        Attribute::optional(
            "defragmentation_hour",
            Type::Number,
            "Hour of the day (UTC) at which systemd timers defragment the members, one at a time. \
             A member serves no requests while it is defragmented, so the timer acts only if at \
             least a third of the database file is free, no change is in progress and all members \
             are healthy. The leader transfers leadership first. Regardless of this setting, an \
             apply defragments a database that is nearly full. Default: no scheduled \
             defragmentation.",
        ),
        Attribute::optional(
            "server_sans",
            Type::list(Type::String),
            "Additional DNS names and IP addresses (subject alternative names) for the server \
             certificates of all members.",
        ),
        Attribute::optional(
            "certificate_lifetime",
            Type::String,
            "Lifetime of the cluster's certificates, from `1h` to `26280h`. They are renewed \
             after two thirds of their lifetime. Default: `17520h` (two years).",
        ),
        Attribute::optional(
            "renewal_timers",
            Type::Bool,
            "Whether systemd timers on the hosts renew the certificates. If `false`, the plan \
             lists the certificates that are due and the apply renews them. Default: `true`.",
        ),
        Attribute::optional(
            "renew_trigger",
            Type::String,
            "Arbitrary string, such as a date. Changing it reissues all certificates without \
             restarting any member. The apply waits until every member serves its new certificate.",
        ),
        Attribute::optional(
            "restart_trigger",
            Type::String,
            "Arbitrary string, such as a date. Changing it to a new value triggers a rolling restart: one member at a time, \
             the leader last, and only while the other members form a quorum. Removing it restarts nothing.",
        ),
        Attribute::optional(
            "admin_user",
            Type::String,
            "The etcd user that the provider, backups and timers authenticate as. Set it to `root`, the only accepted value, \
             to use [`etcd_rbac`](rbac.md) or if authentication is already enabled. Changing it reissues the client \
             certificates on the members' hosts without a restart, and takes effect unless `take_over` is set. Default: \
             `<name>.client.etcd.internal`, which is also the default user of clients.",
        ),
        Attribute::optional_computed(
            "user",
            Type::String,
            "System user that the members run as. It is created if it does not exist. Any process \
             of this user can read the cluster's keys and data, so do not use it for anything \
             else. Changing it triggers a rolling restart. Default: `etcd-<name>`, shortened to \
             32 characters. Clusters created by older provider versions keep the shared user \
             `etcd`.",
        ),
        Attribute::optional_computed(
            "release_sha256",
            Type::map(Type::String),
            "SHA-256 checksums of the etcd release archives by architecture (`amd64`, `arm64`), \
             for a version that the provider does not know yet. For custom builds, use the \
             provider's `download.sha256sums` instead. Default: the provider's built-in \
             checksums, or else those in the release's checksum file at the first installation.",
        ),
    ]
}

fn migration() -> [Attribute; 3] {
    [
        Attribute::optional(
            "join_endpoints",
            Type::list(Type::String),
            "One client URL for each member of a running cluster. The new members [join that \
             cluster](../guides/migrate-by-joining.md) instead of starting their own. With `https` \
             URLs, `issuer` must sign with that cluster's CA, and the members accept every \
             certificate of it while this attribute is set. With `http` URLs, peers use no TLS while \
             it is set. Removing it after the migration triggers a rolling restart.",
        ),
        Attribute::optional(
            "clients_moved",
            Type::Bool,
            "Set to `true` once all clients use the new members. The apply then removes the old \
             members one at a time. Until then, destroying this resource rolls the migration back. \
             Default: `false`.",
        ),
        Attribute::optional(
            "plaintext_client_port",
            Type::Number,
            "Additional port on which every member serves clients without TLS or client \
             certificates. It can be opened only while `join_endpoints` has `http` URLs, and stays \
             open until you remove it, which triggers a rolling restart. Default: disabled.",
        ),
    ]
}

/// One attribute for each common etcd option, and `extra_options` for the rest.
fn options() -> Vec<Attribute> {
    let attribute = |(name, option): (_, &EtcdOption)| {
        let ty = if option.is_number() {
            Type::Number
        } else {
            Type::String
        };
        Attribute::optional(name, ty, &option.description())
    };
    let extra = Attribute::optional(
        "extra_options",
        Type::map(Type::String),
        "Additional etcd options, keyed by flag name without the leading dashes. Only the \
         [supported options](../guides/etcd-options.md) are accepted.",
    );
    options::attributes()
        .map(attribute)
        .chain([extra])
        .collect()
}

fn computed() -> Vec<Attribute> {
    let computed = |name, ty, description: &str| Attribute::computed(name, ty, description);
    vec![
        computed(
            "certificate_scope",
            Type::String,
            "Label that ties certificates to this instance of the cluster. A client certificate \
             must have the DNS name `<certificate_scope>.<name>.client.etcd.internal`, so clients \
             of an earlier cluster with the same name are rejected. It is `null` for clusters \
             created by older provider versions, which require `<name>.client.etcd.internal`.",
        ),
        computed(
            "restored_from",
            Type::String,
            "The backup from which the cluster was last restored, or `null` if it was never \
             restored.",
        ),
        computed("members", Type::map(member()), "The members, by node key.").with_nested(&[
            ("name", "Name of the member in etcd's member list."),
            ("host", "The `host` of the member's node."),
            ("address", "IP address that the member listens on."),
            ("client_url", "URL that the member advertises to clients."),
            ("peer_url", "URL that the member advertises to its peers."),
            ("unit", "Name of the member's systemd unit."),
            ("data_directory", "Path of the member's data directory."),
            (
                "configuration_file",
                "Path of the member's etcd configuration file.",
            ),
            (
                "client_certificate",
                "Paths of the client certificate on the member's host. It has the same attributes \
                 as the top-level `client_certificate`.",
            ),
        ]),
        computed(
            "endpoints",
            Type::list(Type::String),
            "Client URLs of all members, ordered by node key.",
        ),
        computed(
            "endpoints_joined",
            Type::String,
            "The `endpoints` as one comma-separated string, for flags such as `--endpoints` and \
             `--etcd-servers`.",
        ),
        computed(
            "client_certificate",
            client_certificate(),
            "Paths of the client certificate on the first node's host. For the other hosts, see \
             `members`.",
        )
        .with_nested(&[
            (
                "ca_file",
                "Path of the trusted root certificates, for `etcdctl --cacert`.",
            ),
            (
                "certificate_file",
                "Path of the certificate, for `etcdctl --cert`.",
            ),
            ("key_file", "Path of the private key, for `etcdctl --key`."),
        ]),
        computed(
            "cluster",
            cluster(),
            "Reference to this cluster, for the `cluster` argument of `etcd_backup_schedule`, \
             `etcd_snapshot` and `etcd_client_certificate`. It contains no secrets.",
        )
        .with_nested(&[
            ("name", "Name of the cluster."),
            ("id", "The `id` of this resource."),
            (
                "client_name",
                "DNS name that the members require in client certificates.",
            ),
            (
                "admin_user",
                "The `admin_user` of this resource, unless `take_over` is set.",
            ),
            (
                "certificate_revocation",
                "`true` if the members reject revoked certificates, otherwise null.",
            ),
            (
                "http_gateway",
                "`true` if the HTTP gateway is enabled, otherwise null.",
            ),
            (
                "password_only_clients",
                "`true` if clients need no certificate, otherwise null.",
            ),
            ("client_port", "Port on which the members serve clients."),
            ("peer_port", "Port on which the members serve their peers."),
            (
                "members",
                "The members, with the same attributes as the top-level `members`.",
            ),
            ("issuer", &format!("The cluster's CA. {ISSUER_REFERENCE}")),
        ]),
    ]
}

fn directories() -> [Attribute; 3] {
    [("bin_dir", "Directory for the commands `etcd-<version>`, `etcdctl` and `etcdutl`, which are links to the releases in `/opt/etcd`.", "/opt/bin"),("config_dir", "Directory for the members' configuration files.", "/etc/etcd"),("certificate_dir", "Directory for the members' certificates and keys, and the link `root_ca.crt`. All users can list it.", "/etc/etcd/ssl"),].map(|(name, purpose, default)| Attribute::optional(name, Type::String, &format!("{purpose} It cannot be changed. Default: `{default}`.")))
}
