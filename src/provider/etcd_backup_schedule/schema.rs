//! The schema of `etcd_backup_schedule`.

use tf_plugin::{Attribute, Block, NestedBlock, Nesting, Schema, Type};

use crate::{bucket, common, etcd_cluster::handle_type, issuer, nodes, timeouts};

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description: "Backups of a cluster by timers on its hosts, encrypted, to S3 or to a directory. One host takes \
                          each; the next takes over when it fails. Destroying the schedule keeps the backups."
                .to_owned(),
            attributes: attributes(),
            blocks: vec![s3(), retention(), rehearsal(), ping(), timeouts::block()],
        },
    }
}

fn text(name: &'static str, description: &str) -> Attribute {
    Attribute::optional(name, Type::String, description)
}

pub(super) fn attributes() -> Vec<Attribute> {
    let mut attributes = vec![
        Attribute::computed("id", Type::String, "Uid, made at creation."),
        Attribute::required(
            "name",
            Type::String,
            "Name of the schedule, unique on its hosts: 1 to 40 lower-case letters, digits and hyphens. Cannot change.",
        ),
        Attribute::optional(
            "cluster",
            handle_type(),
            "The cluster: `etcd_cluster.NAME.cluster`. Needed unless `issuer` is given.",
        ),
        Attribute::optional(
            "issuer",
            issuer::ty(),
            "A CA instead of a cluster: `etcd_step_ca.NAME.issuer`. Its keys are checked every 5 minutes, saved when they \
             have changed, and kept for a year. Anyone who can decrypt them can access everything that trusts the CA: give them \
             recipients of their own.",
        ),
        Attribute::optional_computed(
            "nodes",
            Type::Dynamic,
            &format!(
                "Hosts that take backups, with the node keys of the cluster. Default: all its members, by the SSH \
                 settings of the provider. {}",
                nodes::DESCRIPTION
            ),
        ),
        text(
            "schedule",
            "When: an interval that divides an hour or a day, such as `30m`, or a calendar expression of systemd, such \
             as `*:0/30` or `Mon..Fri 04:00 Europe/Berlin`. Without a time zone, that of each host applies. Cron syntax is \
             refused; the error gives the equivalent. Default: `30m`.",
        ),
        Attribute::optional(
            "enabled",
            Type::Bool,
            "Whether timers run. Default: `true`.",
        ),
        text(
            "directory",
            "Directory on each host for its own copies, beside the bucket or instead of one. Only root may write above \
             it. A copy that is only on the hosts is lost with them.",
        ),
        Attribute::optional(
            "secrets_version",
            Type::Number,
            "Needed with write-only attributes, which are not stored in the state: they are written to the hosts when this number \
             changes.",
        ),
    ];
    attributes.extend(bucket::key_attributes("The hosts need"));
    attributes.extend(common::deletion_attributes("backup schedule"));
    attributes.push(Attribute::computed(
        "location",
        Type::String,
        "Where the backups are stored.",
    ));
    attributes.extend(common::account_attributes());
    attributes
}

fn block(name: &'static str, description: &str, attributes: Vec<Attribute>) -> NestedBlock {
    NestedBlock {
        name,
        nesting: Nesting::Single,
        block: Block {
            description: description.to_owned(),
            attributes,
            blocks: Vec::new(),
        },
    }
}

fn s3() -> NestedBlock {
    bucket::block(
        "Access key that writes and lists. It needs `s3:PutObject` and `s3:ListBucket`, and no right to read or delete. \
         Default: the role of each host.",
    )
}

fn retention() -> NestedBlock {
    let number = |name, description: &str| Attribute::optional(name, Type::Number, description);
    let attributes = vec![
        number(
            "days",
            "Days after which a backup is deleted. Default: `90`.",
        ),
        number(
            "keep_last",
            "The newest backups stay however old they are, this many of them. At least the last one always does. \
             Default: `10`.",
        ),
        text(
            "node",
            "Node whose host deletes expired backups in the bucket. Default: none does, and a lifecycle rule of the bucket \
             may. Copies in `directory` are deleted by each host.",
        ),
        text(
            "access_key_id",
            "Access key for that, which no other host gets. It needs `s3:DeleteObject` and `s3:ListBucket`. Default: that of \
             `s3`, or the role of the host.",
        ),
        text("secret_access_key", "Its secret part.").write_only(),
    ];
    block(
        "retention",
        "What is deleted. Backups of other clusters never are.",
        attributes,
    )
}

fn rehearsal() -> NestedBlock {
    let attributes = vec![
        Attribute::required(
            "node",
            Type::String,
            "Node whose host does it, while all members are healthy. It must be able to decrypt, so an attacker on that host can \
             read backups.",
        ),
        text(
            "schedule",
            "When, as `schedule` of the backups. One that was missed or has failed follows a later backup. Default: \
             `Sun 04:00`.",
        ),
        text(
            "identity",
            "What opens the backups: the content of the file that `age-keygen` has written, best of a recipient of its own. Not \
             needed with `kms_key_id`.",
        )
        .write_only(),
        text(
            "access_key_id",
            "Access key that reads, which no other host gets. It needs `s3:GetObject` and `s3:ListBucket`, and `kms:Decrypt` with \
             `kms_key_id`. Default: that of `s3`, or the role of the host.",
        ),
        text("secret_access_key", "Its secret part.").write_only(),
    ];
    block(
        "rehearsal",
        "Restores the newest backup now and then into a member of its own, compares it with its manifest, and throws the member \
         away. A backup that cannot be restored is drift.",
        attributes,
    )
}

fn ping() -> NestedBlock {
    let url = |name, description: &str| text(name, description).write_only();
    let attributes = vec![
        url(
            "success_url",
            "Called after the store has confirmed a backup.",
        ),
        url("failure_url", "Called when a backup has failed."),
        url("rehearsal_url", "Called after a rehearsal went well."),
    ];
    block(
        "ping",
        "URLs of a service that tells people when no backup comes, such as Healthchecks. They are secrets.",
        attributes,
    )
}
