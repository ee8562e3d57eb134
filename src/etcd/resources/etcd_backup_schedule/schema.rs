//! The schema of `etcd_backup_schedule`.

use model::{Attribute, Block, NestedBlock, Schema, Type};
use planner::backup::Storage;
use runtime::config::{
    attributes::{self, CLUSTER_REFERENCE, IDENTIFYING_ADDRESS, ISSUER_REFERENCE},
    timeouts,
};

use crate::config::{cluster_type::handle_type, issuer_handle};

pub(super) fn schema() -> Schema {
    Schema {
        version: 0,
        block: Block {
            description: "Schedules encrypted backups of an etcd cluster, or of a CA's keys, to \
                 S3-compatible storage or a directory. systemd timers on the hosts take the \
                 backups, so no apply has to run. One host takes each backup, and the next host \
                 takes over if it fails.\n\nDestroying this resource removes the timers and keeps \
                 the backups. See [Backup and restore](../guides/backup-and-restore.md).\n\n~> \
                 **Note:** A backup can be restored only with the age private key of one of its \
                 `recipients`, its passphrase or its KMS key. Store private keys away from the cluster's \
                 hosts."
                .to_owned(),
            attributes: attributes(),
            blocks: [Storage::on_hosts().blocks, vec![
                retention(),
                rehearsal(),
point_in_time_recovery(), ping(),
                proxy(),
                timeouts::block(), ]].concat(),
        },
    }
}

fn text(name: &'static str, description: &str) -> Attribute {
    Attribute::optional(name, Type::String, description)
}

pub(super) fn attributes() -> Vec<Attribute> {
    let mut attributes = vec![
        attributes::id(),
        Attribute::required(
            "name",
            Type::String,
            "Name of the schedule, unique on its hosts: 1 to 40 lowercase letters, digits and \
             hyphens. Cannot be changed.",
        ),
        Attribute::optional(
            "cluster",
            handle_type(),
            &format!(
                "The cluster to back up. Exactly one of `cluster` and `issuer` is required. \
                 {CLUSTER_REFERENCE}"
            ),
        ),
        Attribute::optional(
            "issuer",
            issuer_handle::ty(),
            &format!(
                "The CA to back up instead of a cluster. Set it to `etcd_step_ca.<name>.issuer`. \
                 By default its keys are checked every 5 minutes, saved when they have changed, \
                 and kept for a year. Anyone who can decrypt these backups can access every \
                 cluster that trusts the CA, so use separate `recipients`. {ISSUER_REFERENCE}"
            ),
        ),
        Attribute::optional_computed(
            "nodes",
            Type::Dynamic,
            &attributes::describe_nodes(
                "The hosts that take backups, under the same node keys as in the cluster or CA. \
                 Default: all of its hosts, with their SSH settings.",
                &[IDENTIFYING_ADDRESS, attributes::MACHINE],
            ),
        ),
        text(
            "schedule",
            "When to take backups: an interval that divides an hour or a day, such as `30m`, or a \
             systemd calendar expression, such as `*:0/30` or `Mon..Fri 04:00 Europe/Berlin`. \
             Without a time zone, each host uses its own. Cron syntax is rejected with an error \
             that shows the equivalent. Default: `30m` for a cluster, `5m` for a CA.",
        ),
        Attribute::optional(
            "enabled",
            Type::Bool,
            "Whether the timers run. Set it to `false` to pause backups. Default: `true`.",
        ),
        text(
            "directory",
            "Directory in which each host stores the backups that it takes, in addition to `s3` \
             or instead of it. Its parent directories must be writable only by root. Backups that \
             are stored only here are lost with the host.",
        ),
        Attribute::optional(
            "secrets_version",
            Type::Number,
            "Version number of the write-only attributes. Required if any of them is set. The provider \
             cannot detect changes to those attributes, so change this number to write their new \
             values to the hosts.",
        ),
    ];
    attributes.extend(Storage::on_hosts().attributes);
    attributes.extend(attributes::deletion(
        "backup schedule",
        "Has no effect on this resource: destroying a schedule never deletes its backups.",
    ));
    attributes.push(Attribute::computed(
        "location",
        Type::String,
        "The `s3://` URL or the directory in which the backups are stored.",
    ));
    attributes.extend(attributes::reports());
    attributes
}

fn retention() -> NestedBlock {
    let number = |name, description: &str| Attribute::optional(name, Type::Number, description);
    let tier = |name, period: &str, periods: &str| {
        let description = format!(
            "Keeps the last backup of each {period}, for this many of the most recent {periods} that \
             have a backup. Default: `0`."
        );
        number(name, &description)
    };
    let attributes = vec![
        number(
            "days",
            "Number of days for which every backup is kept, from 1 to 36500. Required with `hourly`, \
             `daily`, `weekly` or `monthly`. Default: `90` for a cluster, `365` for a CA.",
        ),
        number(
            "keep_last",
            "Number of most recent backups to keep regardless of their age, at least 1. Default: \
             `10`.",
        ),
        tier("hourly", "hour", "hours"),
        tier("daily", "day (UTC)", "days"),
        tier("weekly", "week (Monday to Sunday, UTC)", "weeks"),
        tier("monthly", "month (UTC)", "months"),
        text(
            "node",
            "Key of the node whose host deletes expired backups from the bucket. If unset, the \
             provider deletes nothing there, and you can use a bucket lifecycle rule instead. \
             Each host always deletes its own expired backups from `directory`.",
        ),
        Attribute::optional(
            "delete_versions",
            Type::Bool,
            "Whether to delete all versions of expired backups from a versioned bucket. Otherwise \
             they take up space until a lifecycle rule removes them. It needs \
             `s3:ListBucketVersions` and `s3:DeleteObjectVersion`, with which the host of `node` \
             can permanently delete any backup. Default: `false`.",
        ),
        text(
            "access_key_id",
            "ID of the access key that deletes expired backups. Only the host of `node` receives \
             it. It needs `s3:DeleteObject` and `s3:ListBucket`. Default: the access key in `s3`, \
             or else the host's instance role.",
        ),
        text(
            "secret_access_key",
            "Secret access key for `access_key_id`.",
        )
        .write_only(),
    ];
    NestedBlock::single(
        "retention",
        "Controls when old backups are deleted. A backup is deleted only if no rule keeps it. Backups \
         of other clusters and schedules are never deleted.",
        attributes,
    )
}

fn rehearsal() -> NestedBlock {
    let attributes = vec![
        Attribute::required(
            "node",
            Type::String,
            "Key of the node whose host runs the restore test. The test runs only while all \
             members are healthy.",
        ),
        text(
            "schedule",
            "When to run the test, in the syntax of the top-level `schedule`. A missed or failed \
             test is retried after a later backup. Default: `Sun 04:00`.",
        ),
        text(
            "identity",
            "The age private key that decrypts the backups, as written by `age-keygen`. Prefer a \
             key pair that is used only for restore tests. Not needed with `kms_key_id` or `passphrase`.",
        )
        .write_only(),
        text(
            "access_key_id",
            "ID of the access key that downloads backups. Only the host of `node` receives it. It \
             needs `s3:GetObject` and `s3:ListBucket`, and `kms:Decrypt` if `kms_key_id` is set. \
             Default: the access key in `s3`, or else the host's instance role.",
        ),
        text(
            "secret_access_key",
            "Secret access key for `access_key_id`.",
        )
        .write_only(),
    ];
    let mut rehearsal = NestedBlock::single(
        "rehearsal",
        "Schedules a restore test. The test restores the latest backup into a temporary member, \
         compares the result with the backup's manifest, and deletes the member. A failed test is \
         reported as drift. It requires `s3` and a cluster of at least three members.\n\n~> \
         **Note:** The host of `node` must be able to decrypt backups, so an attacker who \
         controls that host can read them.",
        attributes,
    );
    let default =
        "the credentials of the top-level `kms_credentials`, or else those for the bucket";
    rehearsal.block.blocks.push(
        <model::Attr<planner::backup::KmsDecryptKey> as model::field::Blocks>::nested(
            "kms_credentials",
            &planner::backup::describe_kms_credentials(default),
        ),
    );
    rehearsal
}

fn point_in_time_recovery() -> NestedBlock {
    let attributes = vec![
        text(
            "interval",
            "Time between two deltas, which is also the precision of a restore by time: a number of \
             minutes that divides an hour, from `1m` to `15m`. Default: `1m`.",
        ),
        Attribute::optional(
            "days",
            Type::Number,
            "Number of days for which recovery points are kept, from 1 to 90. The snapshots of those \
             days are kept too. Deltas are deleted only if `retention.node` is set. Default: `7`, or \
             `retention.days` if that is lower.",
        ),
    ];
    NestedBlock::single(
        "point_in_time_recovery",
        "Saves the changes between snapshots as encrypted deltas, so that a restore can stop at a \
         chosen time or revision. It requires `s3`. See \
         [Point-in-time recovery](../guides/point-in-time-recovery.md).",
        attributes,
    )
}

fn ping() -> NestedBlock {
    let url = |name, description: &str| text(name, description).write_only();
    let attributes = vec![
        url(
            "success_url",
            "URL to request after a backup has been stored and verified.",
        ),
        url("failure_url", "URL to request after a backup has failed."),
        url(
            "rehearsal_url",
            "URL to request after a successful restore test.",
        ),
    ];
    NestedBlock::single(
        "ping",
        "Reports to a heartbeat monitoring service, such as Healthchecks.io, which alerts you \
         when backups stop. The URLs are treated as secrets.",
        attributes,
    )
}

fn proxy() -> NestedBlock {
    let attributes = vec![
        text(
            "url",
            "URL of the proxy, such as `http://proxy.example:3128`. It may contain a user name and \
             a password.",
        )
        .write_only(),
        text(
            "no_proxy",
            "Comma-separated domains, addresses and CIDR ranges to reach directly, as in `NO_PROXY`. \
             The instance metadata service is always reached directly.",
        )
        .write_only(),
    ];
    NestedBlock::single(
        "proxy",
        "The HTTP proxy through which the hosts reach the bucket, KMS and the `ping` URLs. Its \
         settings are treated as secrets, so change `secrets_version` with them.",
        attributes,
    )
}
