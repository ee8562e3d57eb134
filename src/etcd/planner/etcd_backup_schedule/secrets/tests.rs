use model::Attr;

use super::*;
use crate::{
    backup::{AccessKey, Passphrase},
    etcd_backup_schedule::{
        Step,
        config::{PingConfig, RehearsalConfig},
        fixture::{applied, config, key, observe, read_valid, retention},
        required::steps,
        updates,
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::facts::Fact,
};

/// A schedule with a passphrase, a bucket key and a ping URL, in a run that was given no secret.
fn without_secrets() -> Config {
    let mut config = config();
    config.storage.keys = crate::backup::Keys::default();
    config.storage.passphrase = Passphrase::default().into();
    config.storage.s3.known_mut().expect("a bucket").key.access_key_id = "writer".into();
    config.ping = PingConfig::default().into();
    config
}

/// What was applied has these optional secrets.
fn view_of(before: &Config, after: &Config, optional: &[SecretName]) -> View {
    let before = read_valid(before);
    let mut hosts = applied(&before);
    for (key, host) in &mut hosts {
        let file = host.files.get_mut(&secrets_file(&before.name)).expect("the secrets");
        file.secrets = before.secrets.required.clone();
        file.secrets.retain(|name, _| may_have(&before, key, name));
        file.secrets.extend(optional.iter().map(|name| (name.clone(), String::new())));
    }
    let desired = read_valid(after).with_previous(&before);
    View { before: Some(before), ..View::of(desired, observe(hosts)) }
}

fn edited(edit: impl FnOnce(&mut Config)) -> (Config, View) {
    let mut config = without_secrets();
    edit(&mut config);
    let view = view_of(&without_secrets(), &config, &[SecretName::SuccessUrl]);
    (config, view)
}

fn host<'a>(view: &'a mut View, node: &str) -> &'a mut HostFacts {
    match view.observed.hosts.get_mut(&key(node)) {
        Some(Fact::Known(host)) => host,
        _ => panic!("node {node} is not observed"),
    }
}

fn lacks(config: &Config, view: &View) -> String {
    let refusal = require(config, view, &updates(view)).err();
    refusal
        .map_or_default(|diagnostic| diagnostic.cause)
        .replace(" The stored secrets were not changed.", "")
}

fn names(names: &BTreeSet<SecretName>) -> Vec<&str> {
    names.iter().map(SecretName::as_str).collect()
}

fn backups(view: &View) -> Vec<String> {
    let steps = steps(view).into_iter().filter(|step| matches!(step, Step::TakeBackup { .. }));
    steps.map(|step| step.to_string()).collect()
}

#[test]
fn an_edit_that_concerns_no_secret_keeps_all_and_needs_none() {
    let (config, view) = edited(|config| config.schedule = "12h".into());
    let updates = updates(&view);
    assert_eq!(updates.len(), 3);
    for update in updates {
        assert_eq!(names(&update.written), [""; 0]);
        assert_eq!(
            names(&update.kept),
            ["s3.secret_access_key", "passphrase.value", "ping.success_url"]
        );
    }
    assert_eq!(lacks(&config, &view), "");
    assert_eq!(backups(&view), [""; 0]);
}

#[test]
fn a_new_version_writes_all_and_compares_none() {
    let (config, view) = edited(|config| config.secrets_version = 2.into());
    assert_eq!(lacks(&config, &view), "s3.secret_access_key, passphrase.value are not set.");
    for update in updates(&view) {
        assert!(update.kept.is_empty() && update.reference_nodes.is_empty());
    }
    assert_eq!(backups(&view), ["take a backup on node 1"]);
}

#[test]
fn a_new_key_id_writes_and_verifies_only_that_key() {
    let (config, view) = edited(|config| {
        config.storage.s3.known_mut().expect("a bucket").key.access_key_id = "next".into();
    });
    assert_eq!(lacks(&config, &view), "s3.secret_access_key is not set.");
    assert_eq!(backups(&view).len(), 3);
    let wave = crate::etcd_backup_schedule::wave(&steps(&view));
    assert!(wave.len() == 2 && wave.iter().all(|step| *step.node() == key("1")), "{wave:?}");
}

#[test]
fn a_key_id_that_an_earlier_release_never_wrote_plans_nothing() {
    let (_, mut view) = edited(|_| {});
    let file = host(&mut view, "1").files.get_mut("/etc/etcd-node/secrets/backup-k8s.json");
    file.expect("the secrets").secrets.insert(SecretName::BucketKey, "former".to_owned());
    assert_eq!(steps(&view), []);
}

#[test]
fn a_new_role_needs_only_its_own_secrets() {
    let (config, view) = edited(|config| {
        retention(config).node = "2".into();
        retention(config).key.access_key_id = "deleter".into();
    });
    assert_eq!(lacks(&config, &view), "retention.secret_access_key is not set.");
    let (config, view) = edited(|config| {
        config.rehearsal =
            RehearsalConfig { node: "3".into(), ..RehearsalConfig::default() }.into();
    });
    assert_eq!(lacks(&config, &view), "passphrase.value is not set.");
    let [update] = &updates(&view)[..] else { panic!("one host") };
    assert!(update.kept.contains(&SecretName::ProtectedKey) && update.writes_passphrase());
    assert_eq!(update.reference_nodes, ["1", "2", "3"].map(key));
}

#[test]
fn a_new_or_damaged_host_is_compared_with_the_others_and_takes_a_backup() {
    let damages: [fn(&mut HostFacts); 3] = [
        |host| *host = HostFacts::default(),
        |host| host.files.retain(|path, _| !path.contains("/secrets/")),
        |host| {
            let file = host.files.get_mut("/etc/etcd-node/secrets/backup-k8s.json");
            file.expect("the secrets").sha256 = "edited".to_owned();
        },
    ];
    for damage in damages {
        let (_, mut view) = edited(|_| {});
        damage(host(&mut view, "2"));
        view.observed.hosts.insert(key("3"), Fact::Unknown("timed out".to_owned()));
        let [update] = &updates(&view)[..] else { panic!("one host") };
        assert_eq!(names(&update.written), ["s3.secret_access_key", "passphrase.value"]);
        assert_eq!(update.reference_nodes, [key("1")]);
        assert_eq!(update.unreachable, [key("3")]);
        assert_eq!(backups(&view), ["take a backup on node 2, to verify its secrets"]);
    }
}

#[test]
fn secrets_whose_verification_failed_are_written_again() {
    let (config, mut view) = edited(|_| {});
    let mut manifest = Manifest::on(host(&mut view, "2")).expect("a manifest");
    manifest.unverified.secrets.insert(SecretName::BucketKey);
    host(&mut view, "2").owner.as_mut().expect("an owner").manifest = manifest.to_json();
    assert_eq!(lacks(&config, &view), "s3.secret_access_key is not set.");
    assert_eq!(backups(&view), ["take a backup on node 2, to verify its secrets"]);
}

#[test]
fn an_identity_is_replaced_only_if_its_recipient_may_have_been_removed() {
    let with = |recipients: &[&str]| {
        let mut config = config();
        config.storage.keys.recipients = recipients.iter().copied().collect();
        config.rehearsal =
            RehearsalConfig { node: "3".into(), ..RehearsalConfig::default() }.into();
        config
    };
    let lacking = |after: Config| lacks(&after, &view_of(&with(&["age1a"]), &after, &[]));
    assert_eq!(lacking(with(&["age1a", "age1b"])), "");
    assert_eq!(lacking(with(&["age1b"])), "rehearsal.identity is not set.");
}

#[test]
fn a_removed_block_drops_its_secrets() {
    let (_, view) = edited(|config| {
        config.schedule = "12h".into();
        config.ping = Attr::Null;
    });
    assert!(updates(&view).iter().all(|update| !update.kept.contains(&SecretName::SuccessUrl)));
}

/// Whether a `ping` block with this URL may install a new host, beside hosts with version 1.
fn may_install(stored: &[SecretName], success_url: &str, version: i64) -> bool {
    let mut before = config();
    before.storage.s3.known_mut().expect("a bucket").key =
        AccessKey { access_key_id: "writer".into(), secret_access_key: "secret".into() };
    before.ping = PingConfig { success_url: success_url.into(), ..PingConfig::default() }.into();
    let after = Config { secrets_version: version.into(), ..before.clone() };
    let mut view = view_of(&before, &after, stored);
    *host(&mut view, "3") = HostFacts::default();
    lacks(&after, &view).is_empty()
}

#[test]
fn only_a_new_version_drops_a_stored_url_and_never_the_last() {
    let both = [SecretName::SuccessUrl, SecretName::FailureUrl];
    let url = "https://ping.test";
    assert!(may_install(&both[..1], url, 1));
    assert!(!may_install(&both, url, 1));
    assert!(may_install(&both, url, 2));
    assert!(!may_install(&both, "", 2));
}

#[test]
fn a_block_that_never_had_a_url_is_reinstalled() {
    assert!(may_install(&[], "", 1));
}
