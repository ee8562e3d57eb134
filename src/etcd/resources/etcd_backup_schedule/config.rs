//! Converts a configuration or a state to the planner's types.

use formats::endpoint::Endpoint;
use model::{Attr, AttributeName, Diagnostic, Diagnostics, Model as _, Value, field::Field, json};
use planner::{
    backup::{Proxy, S3Upload, Secrets, Storage},
    config::{
        common::{Common, record},
        node,
    },
    etcd_backup_schedule::{
        Cluster, Config, Desired, PingConfig, RehearsalConfig, RetentionConfig, View,
        check_schedule, read_interval,
        secrets::{self, SecretsUpdate},
    },
    name::NodeKey,
    text::trim_value,
};
use runtime::diagnostics;

use crate::{
    backup::{bucket, kms, passphrase, talos},
    config::{cluster_handle, issuer_handle},
    on_hosts::Read,
};

/// The blocks that an import recovers.
const BLOCKS: [AttributeName; 6] = [
    Config::POINT_IN_TIME_RECOVERY,
    Storage::S3,
    Storage::KMS_CREDENTIALS,
    Storage::PASSPHRASE,
    Config::RETENTION,
    Config::REHEARSAL,
];

/// Defaults `nodes` to the hosts of all members.
pub(super) fn complete(config: &Config, planned: &mut Config) {
    if !config.common.nodes.is_null() || config.talos.known().is_some() {
        return;
    }
    planned.common.nodes = match &planned.issuer.whole() {
        Attr::Null => cluster_handle::nodes(&planned.cluster),
        issuer => issuer_handle::nodes(issuer),
    };
}

/// The validation that the planner does not perform.
pub(super) fn check(config: &Config) -> Diagnostics {
    let mut diagnostics = bucket::check(&config.storage);
    diagnostics.extend(kms::check(&config.storage));
    let retention = config.retention.or_default();
    if retention.delete_versions.is_true() && !config.with_defaults(0).prunes_bucket() {
        diagnostics.error(
            Config::RETENTION.member(RetentionConfig::DELETE_VERSIONS),
            "Missing retention.node",
            "No host would delete backups from the bucket, so delete_versions would have no \
             effect. Set node to the key of the node whose host deletes them.",
        );
    }
    if let Some(schedule) = config.schedule.known() {
        diagnostics.extend(check_schedule(schedule));
    }
    if let Some(schedule) = config.rehearsal.or_default().schedule.known() {
        diagnostics.extend_in(Config::REHEARSAL, check_schedule(schedule));
    }
    let Config { cluster, issuer, talos, .. } = config;
    diagnostics.extend(talos::check(talos));
    // If `cluster` or `issuer` is set as well, only that conflict is reported.
    if cluster.is_null() && issuer.is_null() {
        diagnostics.extend(config.check_talos());
    }
    // An unknown value may turn out to be null.
    let is_known = !cluster.is_unknown() && !issuer.is_unknown() && !talos.is_unknown();
    let unset = [cluster.is_null(), issuer.is_null(), talos.is_null()];
    if is_known && unset.into_iter().filter(|is_unset| !is_unset).count() != 1 {
        let detail = "Set cluster, such as etcd_cluster.k8s.cluster, or issuer, such as \
                      etcd_step_ca.main.issuer, or add a talos block.";
        diagnostics.error(
            Config::CLUSTER,
            "Exactly one of cluster, issuer and talos is required",
            detail,
        );
    }
    // These are write-only, so no state shows whether a value is new.
    let ping = config.ping.or_default();
    let urls = [
        (PingConfig::SUCCESS_URL, ping.success_url),
        (PingConfig::FAILURE_URL, ping.failure_url),
        (PingConfig::REHEARSAL_URL, ping.rehearsal_url),
    ];
    for (name, url) in urls {
        if let Some(Err(why)) = url.as_deref().map(trim_value).map(Endpoint::parse) {
            let detail = format!("{name} is not a valid URL: {why}. Its pings will fail.");
            diagnostics.warning(Config::PING.member(name), "Invalid URL", detail);
        }
    }
    let has_passphrase = config.storage.passphrase.known().is_some();
    if (has_passphrase || has_any(&secrets(config))) && config.secrets_version.is_null() {
        let detail = "Write-only attributes are not stored in the state, so the provider cannot \
                      detect changes to them. Set secrets_version = 1, and increase it whenever \
                      one of them changes.";
        diagnostics.error(Config::SECRETS_VERSION, "Missing secrets_version", detail);
    }
    diagnostics
}

/// Refuses an installation with incomplete or invalid secrets.
pub(super) fn require_secrets(
    config: &Config,
    view: &View,
    updates: &[SecretsUpdate],
) -> Result<(), Diagnostic> {
    if updates.iter().all(|update| update.written.is_empty() && !update.replaces_file) {
        return Ok(());
    }
    secrets::require(config, view, updates).map_err(crate::secrets_hint::add)?;
    check_write_only(config).errors().0.into_iter().next().map_or(Ok(()), Err)
}

/// Errors in the secrets that this run was given.
pub(super) fn check_write_only(config: &Config) -> Diagnostics {
    let storage = &config.storage;
    let mut diagnostics = passphrase::check(storage);
    if diagnostics.has_errors() {
        return diagnostics;
    }
    let missing = secrets::missing_for_creation(config).require();
    let is_complete = missing.is_ok();
    // Without `secrets_version`, no apply could supply the missing secrets.
    if let Err(error) = missing
        && config.secrets_version.is_null()
    {
        return error.with_hint("Set each of them, and secrets_version = 1.").into();
    }
    let is_known = storage.passphrase.is_wholly_known()
        && storage.s3.is_wholly_known()
        && storage.kms_credentials.is_wholly_known()
        && config.retention.is_wholly_known()
        && config.rehearsal.is_wholly_known()
        && config.ping.is_wholly_known()
        && config.proxy.is_wholly_known();
    let secrets = secrets(config);
    if is_known && is_complete && config.secrets_version.known().is_some() && !has_any(&secrets) {
        diagnostics
            .error(
                Config::SECRETS_VERSION,
                "secrets_version is set, but there are no secrets",
                "No write-only attribute has a value. Nothing was changed.",
            )
            .hint("Remove secrets_version, or set the secrets.");
    }
    if let Some(proxy) = &secrets.proxy
        && is_known
        && !proxy.url.is_empty()
        && store::check_proxy(proxy).is_err()
    {
        diagnostics.error(
            Config::PROXY,
            "Invalid proxy URL",
            "proxy.url must have the form http://[user:password@]host:port, or the same with \
             https. Percent-encode special characters in the password.",
        );
    }
    let recipients = storage.keys.recipients();
    if !recipients.is_empty()
        && storage.keys.recipients.is_wholly_known()
        && let Some(identity) = &secrets.identity
        && !identity.trim().is_empty()
        && let Err(error) = store::check_identity(identity, &recipients)
    {
        let cause = diagnostics::sentence(&error.to_string());
        diagnostics
            .error(
                Config::REHEARSAL.member(RehearsalConfig::IDENTITY),
                "The restore test cannot decrypt the backups",
                format!("{cause} Nothing was changed."),
            )
            .hint(
                "Set it to the age private key of one of the recipients, as in identity = \
                 file(\"identity.txt\").",
            );
    }
    diagnostics
}

/// Whether any secret is set.
fn has_any(secrets: &Secrets) -> bool {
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
    let texts = [identity, passphrase, success_url, failure_url, rehearsal_url];
    proxy.is_some()
        || keys.iter().any(|key| key.is_some())
        || texts.iter().any(|text| text.is_some())
}

/// Secrets of a configuration. Plans and states have none.
pub(super) fn secrets(config: &Config) -> Secrets {
    let ping = config.ping.or_default();
    let rehearsal = config.rehearsal.or_default();
    let url = |url: &Attr<String>| url.as_deref().map(|url| trim_value(url).to_owned());
    Secrets {
        proxy: config.proxy.known().map(|proxy| Proxy {
            url: url(&proxy.url).unwrap_or_default(),
            no_proxy: proxy.no_proxy.or_default(),
        }),
        kms_writing: config.storage.kms_credentials_key(),
        kms_reading: rehearsal.kms_credentials.or_default().key.credentials(),
        reading: rehearsal.key.credentials(),
        identity: rehearsal.identity.cloned(),
        passphrase: config.storage.passphrase(),
        protected_key: None,
        rehearsal_url: url(&ping.rehearsal_url),
        writing: config.storage.bucket_key(),
        deleting: config.retention.or_default().key.credentials(),
        success_url: url(&ping.success_url),
        failure_url: url(&ping.failure_url),
    }
}

/// Reads a configuration, plan or state.
pub(super) fn read(config: &Config, diagnostics: &mut Diagnostics) -> Read<Desired> {
    let config = &config.with_defaults(crate::clock::now_ms() / 1000);
    let nodes = &config.common.nodes;
    let cluster = &config.cluster;
    if !nodes.is_null() {
        diagnostics.extend(nodes.check());
    }
    diagnostics.extend(config.storage.near_misses());
    let ca = match &config.issuer.whole() {
        // `check` reports that both are missing.
        Attr::Null if cluster.is_null() => None,
        Attr::Null => {
            cluster_handle::read_issuer(cluster, diagnostics);
            None
        }
        ca => issuer_handle::read(ca, diagnostics),
    };
    let is_invalid = diagnostics.has_errors();
    let source = match ca {
        _ if nodes.is_null() || !config.unknown_inputs().is_empty() => None,
        Some(ca) => {
            let keys = ca.nodes.keys().filter_map(|key| NodeKey::parse(key).ok());
            Cluster::of_ca(&ca.issuer, keys)
        }
        None if cluster.is_null() => {
            // `check` reports the errors in the `talos` block.
            let source = config.talos.known().and_then(|talos| talos.read(&mut Diagnostics::new()));
            let keys = nodes.entries.keys().filter_map(|key| NodeKey::parse(key).ok());
            source.map(|source| Cluster::of_talos(source, keys))
        }
        None => cluster_handle::identify(cluster, diagnostics),
    };
    // A first plan does not know the cluster yet.
    if source.is_none() {
        let is_known = |s3: &S3Upload| {
            [s3.place.to_value(), s3.sse.to_value()].iter().all(Value::is_wholly_known)
        };
        if config.storage.s3.known().is_some_and(is_known) {
            config.storage.bucket(diagnostics);
        }
        if !is_invalid && !nodes.is_unknown {
            node::resolve(nodes, diagnostics);
        }
        read_interval(&config.point_in_time_recovery.or_default(), diagnostics);
        diagnostics.extend_known(config.check_without_cluster(), &config.to_value());
    }
    let desired = source.and_then(|of_cluster| {
        let mut found = Diagnostics::default();
        let desired = Desired::read(config, of_cluster, &mut found);
        if is_invalid {
            found.remove_at_attributes(&[Common::NODES]);
        }
        diagnostics.extend(found);
        if is_invalid {
            return None;
        }
        desired.map(|desired| Desired { record: record_of(config), ..desired })
    });
    Read { unknown: config.unknown_inputs(), nodes: nodes.clone(), issuer: None, desired }
}

/// The record for an import: the arguments and blocks. It contains no secrets, because no state
/// does.
#[allow(clippy::disallowed_methods, reason = "the names come from the model")]
fn record_of(config: &Config) -> String {
    let mut record: serde_json::Value = serde_json::from_str(&record(config)).unwrap_or_default();
    let values = config.to_value();
    // The records of other schedules stay as earlier releases wrote them.
    let blocks = BLOCKS.into_iter().chain(config.talos.known().map(|_| Config::TALOS));
    let blocks = blocks.chain(config.defaults.known().map(|_| Config::DEFAULTS));
    for name in blocks.map(AttributeName::as_str) {
        record[name] = json::to_json(values.get(name));
    }
    record.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_is_checked_while_the_cluster_is_unknown() {
        let mut s3 = S3Upload::default();
        (s3.place.bucket, s3.place.region) = ("s3://acme/prod".into(), "eu-central-1".into());
        let mut config = Config { cluster: Attr::unknown(), ..Config::default() };
        config.storage.s3 = s3.into();
        let mut diagnostics = Diagnostics::new();
        read(&config, &mut diagnostics);
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.summary == "Invalid bucket"),
            "{diagnostics:?}"
        );
    }

    #[test]
    fn a_missing_cluster_and_issuer_is_reported_once() {
        let mut config = Config::default();
        config.common.name = "nightly".into();
        let mut diagnostics = Diagnostics::new();
        assert!(read(&config, &mut diagnostics).desired.is_none());
        diagnostics.extend(check(&config));
        let summaries = diagnostics.iter().map(|found| found.summary.as_str());
        let summaries: Vec<_> = summaries.filter(|text| text.contains("cluster")).collect();
        assert_eq!(summaries, ["Exactly one of cluster, issuer and talos is required"]);
    }
}
