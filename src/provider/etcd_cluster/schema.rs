//! The schema of `etcd_cluster`.

use planner::options::{self, EtcdOption};
use tf_plugin::{Attribute, Block, Schema, Type};

use super::{final_snapshot, restore};
use crate::{common, issuer, nodes, timeouts};

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description: "An etcd cluster with TLS on hosts of yours, each member a systemd unit. \
                          Several clusters may share hosts."
                .to_owned(),
            attributes: attributes(),
            blocks: vec![restore::block(), final_snapshot::block(), timeouts::block()],
        },
    }
}

/// What is known of a member.
pub(super) fn member() -> Type {
    Type::object([
        ("name", Type::String),
        ("host", Type::String),
        ("address", Type::String),
        ("peer_url", Type::String),
        ("client_url", Type::String),
        ("unit", Type::String),
        ("data_directory", Type::String),
        ("configuration_file", Type::String),
        ("client_certificate", client_certificate()),
    ])
}

fn client_certificate() -> Type {
    Type::object([
        ("ca_file", Type::String),
        ("certificate_file", Type::String),
        ("key_file", Type::String),
    ])
}

/// The handle for other resources.
/// The type of what other resources are given as their cluster.
pub(crate) fn cluster() -> Type {
    Type::object([
        ("name", Type::String),
        ("id", Type::String),
        ("client_name", Type::String),
        ("client_port", Type::Number),
        ("peer_port", Type::Number),
        ("members", Type::map(member())),
        ("issuer", issuer::ty()),
    ])
}

pub(super) fn attributes() -> Vec<Attribute> {
    let mut attributes = wanted();
    attributes.extend(options());
    attributes.extend(common::deletion_attributes("cluster"));
    attributes.extend(computed());
    attributes.extend(common::account_attributes());
    attributes
}

fn wanted() -> Vec<Attribute> {
    vec![
        Attribute::computed("id", Type::String, "Uid, made at creation."),
        Attribute::required(
            "name",
            Type::String,
            "Name of the cluster: 1 to 40 lower-case letters, digits and hyphens. Cannot change.",
        ),
        Attribute::optional_computed(
            "version",
            Type::String,
            "Version of etcd, such as `3.5.35`. Default: the newest known patch of the 3.5 line when \
             the cluster is made. Another one is brought to the members one at a time, over all versions between, in \
             one apply.",
        ),
        Attribute::required(
            "issuer",
            issuer::ty(),
            "The CA that signs its certificates: `etcd_step_ca.NAME.issuer`. The members go to another one \
             [while they serve](../guides/lost-ca.md). A step-ca that you run yourself is \
             [written by hand](../guides/your-own-ca.md).",
        ),
        Attribute::optional(
            "trusted_roots",
            Type::list(Type::String),
            "Root certificates in PEM that the members trust, that of `issuer` among them. With two, the cluster \
             [goes to another CA and refuses no client](../guides/certificates.md#go-to-another-ca). A change restarts the \
             members, one at a time. Default: the root of `issuer`.",
        ),
        Attribute::optional(
            "issuer_password",
            Type::String,
            "Password of the provisioner of a step-ca that you run yourself. It is needed when certificates are issued, \
             and kept nowhere.",
        )
        .write_only(),
        Attribute::required("nodes", Type::Dynamic, nodes::DESCRIPTION),
        Attribute::optional(
            "take_over",
            Type::Bool,
            "Adopts the members that another tool runs on these hosts, without a restart, instead of making new ones: \
             [how](../guides/take-over-an-existing-cluster.md). They keep the certificates that their clients trust for as \
             long as it is `true`. Taken out later, it makes them go to certificates of `issuer`. Default: `false`.",
        ),
        Attribute::optional(
            "converge",
            Type::String,
            "`now` moves adopted members to the units, paths, user, version and options of this configuration, with one \
             restart each. Without it they do so with the next change of an option or the version.",
        ),
        Attribute::optional(
            "retire",
            Type::list(Type::String),
            "Cron jobs, timers and renewers of the older tool to switch off while `take_over` is set, as the plan names \
             them: `\"1: etcd-backup.timer\"`. Taking one out of the list does not switch it on again.",
        ),
        Attribute::optional(
            "accept_losses",
            Type::list(Type::String),
            "Features of adopted members that clients may lose when the members converge, as the plan names them, such as \
             `\"enable-v2\"` or `\"http://127.0.0.1:2379\"`. The plan refuses to converge while a loss is not listed.",
        ),
        Attribute::optional(
            "client_port",
            Type::Number,
            "Port for clients, on every node. An apply with another one brings the members to it one at a time; give clients both \
             endpoints before. Default: `2379`.",
        ),
        Attribute::optional(
            "peer_port",
            Type::Number,
            "Port for the other members, on every node. Changes as `client_port` does. Default: `2380`.",
        ),
        Attribute::optional(
            "metrics_port",
            Type::Number,
            "Port for `/metrics` and `/health` over plain HTTP, without a login. Default: none.",
        ),
        Attribute::optional(
            "metrics_address",
            Type::String,
            "Where `metrics_port` listens: `loopback`, `node` (the address of each node too, for a Prometheus \
             on another host) or `all`. Default: `loopback`.",
        ),
        Attribute::optional(
            "data_dir",
            Type::String,
            "Directory on each host below which its member keeps its data, in `etcd-<name>-<key>`. Only root may be able to \
             write it. After a change the members join anew there, one at a time, which takes three members. Default: \
             `/var/lib/etcd`.",
        ),
        Attribute::optional(
            "wal_dir",
            Type::String,
            "The same for the write-ahead log, on a disk of its own, in `etcd-<name>-<key>.wal`. Default: with the data.",
        ),
        Attribute::optional(
            "defragmentation_hour",
            Type::Number,
            "Hour of the day (UTC) at which timers on the hosts give free space in the databases back to the disk, one \
             member after the other. A member serves no requests meanwhile, so it is done only if a third of its file is free, \
             no change is under way, and all members are healthy; the leader hands over before. Default: none. An apply does \
             it in any case before a database is full.",
        ),
        Attribute::optional(
            "server_sans",
            Type::list(Type::String),
            "More names and addresses for all server certificates.",
        ),
        Attribute::optional(
            "certificate_lifetime",
            Type::String,
            "Lifetime of certificates, from `1h` to `26280h`. Timers renew them when two thirds are \
             over. Default: `17520h` (two years).",
        ),
        Attribute::optional(
            "renewal_timers",
            Type::Bool,
            "Let timers on the hosts renew certificates. With `false`, each plan names those that are due, and an \
             apply renews them. Default: `true`.",
        ),
        Attribute::optional(
            "renew_trigger",
            Type::String,
            "Any text, such as a date. When it changes, all certificates are issued anew. No member restarts for it, \
             and the apply ends when all show the new ones.",
        ),
        Attribute::optional_computed(
            "user",
            Type::String,
            "System user that the members run as, made where there is none. Any process of this user can read the \
             keys and the data of the cluster, so use it for nothing else. Default: `etcd-<name>`, shortened if that has more than \
             32 characters; for a cluster that an older provider made, `etcd`, which all of those share. An apply \
             with another user restarts the members as it, one at a time.",
        ),
        Attribute::optional_computed(
            "release_sha256",
            Type::map(Type::String),
            "SHA-256 of the release archive by architecture (`amd64`, `arm64`), for a version that this provider does \
             not know yet. Default: what is known of it, else what the release's checksum file says at the first \
             installation. Builds of your own are named in `download.sha256sums` of the provider.",
        ),
    ]
}

/// Options of etcd: some have an attribute, the others share one.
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
        "More options of etcd by the name of its flag without the leading dashes: [all of them](../guides/etcd-options.md). \
         Unknown ones are refused.",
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
            "Part of the names in certificates that is new for each creation: a client is let in if its certificate \
             has the DNS name `<certificate_scope>.<name>.client.etcd.internal`, so no client of a former cluster of \
             the same name is. `null` if an older provider made the cluster: then it is \
             `<name>.client.etcd.internal`.",
        ),
        computed(
            "restored_from",
            Type::String,
            "The backup that its data was taken from last. `null` if it was taken from none.",
        ),
        computed(
            "members",
            Type::map(member()),
            "What each member is called and where it is, by node key.",
        ),
        computed(
            "endpoints",
            Type::list(Type::String),
            "Client URLs in the order of the node keys.",
        ),
        computed(
            "endpoints_joined",
            Type::String,
            "The same, separated by commas.",
        ),
        computed(
            "client_certificate",
            client_certificate(),
            "Paths of a client certificate on the first node; those of the others are in `members`.",
        ),
        computed(
            "cluster",
            cluster(),
            "What other resources are given as their cluster.",
        ),
    ]
}
