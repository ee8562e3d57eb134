//! Converts a configuration or a state to the planner's types.

use model::{Model, Path, Problem, Problems, Value, json};
use planner::{
    backup::{AccessKey, Proxy, Secrets, Storage},
    etcd_backup_schedule::{
        Cluster, Config, Desired, PointInTimeConfig, RetentionConfig, check_schedule,
    },
    name::NodeKey,
};
use runtime::{
    config::nodes::{self, Nodes},
    diagnostics,
    values::{integer, record, text, texts},
};

use super::schema;
use crate::{
    backup::{bucket, kms, passphrase},
    config::{cluster_handle, issuer_handle},
    on_hosts::Read,
};

/// Attributes and blocks that must be known before anything can be planned.
const REQUIRED_FOR_PLANNING: [&str; 21] = [
    "nodes",
    "name",
    "cluster",
    "issuer",
    "schedule",
    "enabled",
    "recipients",
    "kms_key_id",
    "kms_endpoint",
    "kms_region",
    Storage::KMS_CREDENTIALS.as_str(),
    "compression",
    "directory",
    "secrets_version",
    "s3",
    "retention",
    "rehearsal",
    "ping",
    "point_in_time_recovery",
    "proxy",
    Storage::PASSPHRASE.as_str(),
];

/// The blocks that an import recovers.
const BLOCKS: [&str; 6] = [
    "point_in_time_recovery",
    "s3",
    Storage::KMS_CREDENTIALS.as_str(),
    Storage::PASSPHRASE.as_str(),
    "retention",
    "rehearsal",
];

/// The attributes that affect the plan and are known only after apply.
pub(super) fn unknown(values: &Value) -> Vec<&'static str> {
    REQUIRED_FOR_PLANNING
        .into_iter()
        .filter(|name| !values.get(name).is_wholly_known())
        .collect()
}

/// Defaults `nodes` to the hosts of all members.
pub(super) fn complete(config: &Value, planned: &mut Value) {
    if !config.get("nodes").is_null() {
        return;
    }
    let nodes = match planned.get("issuer") {
        Value::Null => cluster_handle::nodes(planned.get("cluster")),
        issuer => issuer_handle::nodes(issuer),
    };
    planned.set("nodes", nodes);
}

/// The validation that the planner does not perform.
pub(super) fn check(values: &Value) -> Problems {
    let mut problems = bucket::check(&Storage::of(values));
    problems.extend(kms::check(&Storage::of(values)));
    let retention = values.get("retention");
    if retention.get("delete_versions").as_bool() == Some(true) && retention.get("node").is_null() {
        problems.error(
            &["retention", "delete_versions"],
            "Missing retention.node",
            "No host would delete backups from the bucket, so delete_versions would have no effect. \
             Set node to the key of the node whose host deletes them.",
        );
    }
    if let Some(schedule) = text(values, "schedule") {
        problems.extend(check_schedule(&schedule));
    }
    if let Some(schedule) = text(values.get("rehearsal"), "schedule") {
        problems.extend_in("rehearsal", check_schedule(&schedule));
    }
    let mut diagnostics = problems;
    let (cluster, issuer) = (values.get("cluster"), values.get("issuer"));
    // An unknown value may turn out to be null.
    let is_known = !cluster.is_unknown() && !issuer.is_unknown();
    if is_known && cluster.is_null() == issuer.is_null() {
        let detail = "Set exactly one of cluster, such as etcd_cluster.k8s.cluster, and issuer, such as \
             etcd_step_ca.main.issuer.";
        let place = Path::attribute("cluster");
        diagnostics.push(
            Problem::error("Exactly one of cluster and issuer is required", detail).at(place),
        );
    }
    let secrets = secrets(values);
    let has_passphrase = values.get(Storage::PASSPHRASE.as_str()).as_map().is_some();
    if (has_passphrase || has_any(&secrets)) && values.get("secrets_version").is_null() {
        let detail = "Write-only attributes are not stored in the state, so the provider cannot detect \
             changes to them. Set secrets_version = 1, and increase it whenever one of them \
             changes.";
        let place = Path::attribute("secrets_version");
        diagnostics.push(Problem::error("Missing secrets_version", detail).at(place));
    }
    diagnostics
}

/// Problems with the secrets that an apply would write to hosts.
pub(super) fn check_write_only(config: &Value) -> Problems {
    let mut problems = passphrase::check(&Storage::of(config));
    if problems.has_errors() {
        return problems;
    }
    let blocks = [
        Storage::PASSPHRASE.as_str(),
        "s3",
        Storage::KMS_CREDENTIALS.as_str(),
        "retention",
        "rehearsal",
        "ping",
        "proxy",
    ];
    let is_known = blocks.iter().all(|name| config.get(name).is_wholly_known());
    let version = config.get("secrets_version");
    let secrets = secrets(config);
    if is_known && !version.is_null() && !version.is_unknown() && !has_any(&secrets) {
        problems.error(&["secrets_version"], "secrets_version is set, but there are no secrets", "No write-only attribute has a value. Nothing was changed.").hint("Remove \
             secrets_version, or set the secrets. Ephemeral variables need a value in every plan and apply.");
    }
    if let Some(proxy) = secrets.proxy.as_ref().filter(|_| is_known)
        && store::check_proxy(proxy).is_err()
    {
        problems.error(
            &["proxy"],
            "Invalid proxy URL",
            "proxy.url must have the form http://[user:password@]host:port, or the same with https. \
             Percent-encode special characters in the password.",
        );
    }
    let (rehearsal, recipients) = (config.get("rehearsal"), texts(config, "recipients"));
    let cause = match &secrets.identity {
        _ if recipients.is_empty() || !config.get("recipients").is_wholly_known() => None,
        Some(identity) => store::check_identity(identity, &recipients)
            .err()
            .map(|error| diagnostics::sentence(&error.to_string())),
        None => (rehearsal.as_map().is_some() && rehearsal.get("identity").is_null())
            .then(|| "rehearsal.identity is not set.".to_owned()),
    };
    if let Some(cause) = cause {
        problems
            .error(
                &["rehearsal", "identity"],
                "The restore test cannot decrypt the backups",
                format!("{cause} Nothing was changed."),
            )
            .hint(
                "Set it to the age private key of one of the recipients, as in \
                 identity = file(\"identity.txt\").",
            );
    }
    problems
}

/// Whether any secret is set.
pub(super) fn has_any(secrets: &Secrets) -> bool {
    let Secrets {
        writing,
        deleting,
        reading,
        identity,
        passphrase,
        protected_key: _,
        success_url,
        failure_url,
        rehearsal_url,
        kms_writing,
        kms_reading,
        proxy,
    } = secrets;
    let keys = [writing, deleting, reading, kms_writing, kms_reading];
    let texts = [
        identity,
        passphrase,
        success_url,
        failure_url,
        rehearsal_url,
    ];
    proxy.is_some()
        || keys.iter().any(|key| key.is_some())
        || texts.iter().any(|text| text.is_some())
}

/// Secrets of a configuration. Plans and states have none.
pub(super) fn secrets(config: &Value) -> Secrets {
    let (ping, rehearsal) = (config.get("ping"), config.get("rehearsal"));
    let proxy = config.get("proxy");
    Secrets {
        proxy: proxy.as_map().map(|_| Proxy {
            url: text(proxy, "url").unwrap_or_default(),
            no_proxy: text(proxy, "no_proxy").unwrap_or_default(),
        }),
        kms_writing: AccessKey::of(config.get(Storage::KMS_CREDENTIALS.as_str())).credentials(),
        kms_reading: AccessKey::of(rehearsal.get(Storage::KMS_CREDENTIALS.as_str())).credentials(),
        reading: AccessKey::of(rehearsal).credentials(),
        identity: text(rehearsal, "identity"),
        passphrase: Storage::of(config).passphrase(),
        protected_key: None,
        rehearsal_url: text(ping, "rehearsal_url"),
        writing: AccessKey::of(config.get("s3")).credentials(),
        deleting: AccessKey::of(config.get("retention")).credentials(),
        success_url: text(ping, "success_url"),
        failure_url: text(ping, "failure_url"),
    }
}

/// Reads a configuration, plan or state.
pub(super) fn read(values: &Value, diagnostics: &mut Problems) -> Read<Desired> {
    let nodes = match values.get("nodes") {
        Value::Null => Nodes::default(),
        given => nodes::read(given, diagnostics),
    };
    let (cluster, ca) = (values.get("cluster"), values.get("issuer"));
    let ca = match ca {
        // `check` reports that both are missing.
        Value::Null if cluster.is_null() => None,
        Value::Null => {
            cluster_handle::read_issuer(cluster, diagnostics);
            None
        }
        ca => issuer_handle::read(ca, diagnostics),
    };
    let is_invalid = diagnostics.has_errors();
    let is_known =
        !nodes.is_unknown && unknown(values).is_empty() && !values.get("nodes").is_null();
    let source = match ca {
        _ if !is_known => None,
        Some(ca) => {
            let keys = ca.nodes.keys().filter_map(|key| NodeKey::parse(key).ok());
            Cluster::of_ca(&ca.issuer, keys)
        }
        None if cluster.is_null() => None,
        None => cluster_handle::identify(cluster, diagnostics),
    };
    let desired = source.and_then(|of_cluster| {
        let mut problems = Problems::default();
        let config = config(values, &nodes, diagnostics);
        let desired = Desired::read(&config, of_cluster, &mut problems);
        if is_invalid {
            problems.leave_out_named(&["nodes"]);
        }
        diagnostics.extend(problems);
        desired.filter(|_| !is_invalid).map(|desired| Desired {
            id: text(values, "id").unwrap_or_default(),
            record: record_of(values),
            ..desired
        })
    });
    Read {
        nodes,
        issuer: None,
        desired,
    }
}

/// The record for an import: the arguments and blocks. It contains no secrets, because no state
/// does.
fn record_of(values: &Value) -> String {
    let record = record(values, &schema::attributes());
    let mut record: serde_json::Value = serde_json::from_str(&record).unwrap_or_default();
    for name in BLOCKS {
        record[name] = json::to_json(values.get(name));
    }
    record.to_string()
}

fn config(values: &Value, nodes: &Nodes, diagnostics: &mut Problems) -> Config {
    let text = |name| text(values, name);
    let retention = values.get("retention");
    let rehearsal = values.get("rehearsal");
    let mut number =
        |block: &Value, place: Path, name| integer(block.get(name), place, diagnostics);
    let of_retention = |name| Path::attribute("retention").member(name);
    let block = values.get("point_in_time_recovery");
    let point_in_time = block.as_map().map(|_| PointInTimeConfig {
        interval: runtime::values::text(block, "interval"),
        days: number(
            block,
            Path::attribute("point_in_time_recovery").member("days"),
            "days",
        ),
    });
    Config {
        point_in_time,
        name: text("name").unwrap_or_default(),
        nodes: nodes.entries.clone(),
        schedule: text("schedule"),
        enabled: values.get("enabled").as_bool(),
        storage: Storage::of(values),
        directory: text("directory"),
        retention: RetentionConfig {
            days: number(retention, of_retention("days"), "days"),
            keep_last: number(retention, of_retention("keep_last"), "keep_last"),
            hourly: number(retention, of_retention("hourly"), "hourly"),
            daily: number(retention, of_retention("daily"), "daily"),
            weekly: number(retention, of_retention("weekly"), "weekly"),
            monthly: number(retention, of_retention("monthly"), "monthly"),
            deletes_versions: retention.get("delete_versions").as_bool() == Some(true),
        },
        cleaner: runtime::values::text(retention, "node"),
        rehearser: runtime::values::text(rehearsal, "node"),
        rehearsal_schedule: runtime::values::text(rehearsal, "schedule"),
        secrets_version: number(
            values,
            Path::attribute("secrets_version"),
            "secrets_version",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_cluster_and_issuer_is_reported_once() {
        let values = Value::object([("name", Value::string("nightly"))]);
        let mut diagnostics = Problems::new();
        assert!(read(&values, &mut diagnostics).desired.is_none());
        diagnostics.extend(check(&values));
        let summaries = diagnostics.iter().map(|found| found.summary.as_str());
        let summaries: Vec<_> = summaries.filter(|text| text.contains("cluster")).collect();
        assert_eq!(summaries, ["Exactly one of cluster and issuer is required"]);
    }
}
