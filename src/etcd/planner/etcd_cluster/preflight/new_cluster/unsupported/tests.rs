use model::Diagnostic;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{config, desired, host_mut, lose, observed, read, run_check},
        spec::{config::Config, restore::Restore},
        state::cluster::ClusterState,
    },
    observation::observed::Observed,
    options::OptionsConfig,
};

fn with(version: &str, extra: &[(&str, &str)]) -> Desired {
    let extra = extra.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    read(&Config {
        version: version.into(),
        options: OptionsConfig { extra_options: extra.collect(), ..OptionsConfig::default() },
        ..config(3)
    })
}

fn reported(diagnostic: &Diagnostic) -> String {
    let kind = if diagnostic.is_error() { "error" } else { "warning" };
    format!("{kind} {}: {}", diagnostic.path.dotted(), diagnostic.summary)
}

/// The diagnostics for a new cluster. Also asserts that an existing cluster gets the same ones as
/// warnings.
fn check(version: &str, extra: &[(&str, &str)]) -> Vec<String> {
    let configured = with(version, extra).with(|next| next.id.clear());
    let mut new = Diagnostics::default();
    run_check(check_settings, None, &configured, &Observed::default(), &mut new);
    assert!(new.0.iter().all(Diagnostic::is_error), "{new:?}");
    let mut changed = Diagnostics::default();
    run_check(check_settings, Some(&desired(3)), &configured, &Observed::default(), &mut changed);
    assert_eq!(new.0, changed.0);
    let mut standing = Diagnostics::default();
    run_check(check_settings, Some(&configured), &configured, &Observed::default(), &mut standing);
    assert_eq!(standing.0.len(), new.0.len());
    assert!(!standing.has_errors(), "{standing:?}");
    new.0.iter().map(reported).collect()
}

#[test]
fn refuses_versions_that_accept_clients_of_other_clusters() {
    for version in ["3.5.0", "3.5.13", "3.5.14"] {
        let wrong = format!("error version: etcd {version} accepts clients of other clusters");
        assert_eq!(check(version, &[]), [wrong]);
    }
    for version in ["3.5.15", "3.5.37", "3.6.0", "3.7.5"] {
        assert_eq!(check(version, &[]), [""; 0]);
    }
}

#[test]
fn refuses_options_that_make_a_cluster_unusable() {
    const RANGE: &str = "Value out of range";
    const SUITES: &str = "Members cannot start with these cipher suites";
    const TOKEN: &str = "Members cannot start with this auth-token";
    for (name, value, wrong) in [
        ("max-request-bytes", "0", RANGE),
        ("max-request-bytes", "9223372036854775807", RANGE),
        ("max-txn-ops", "0", RANGE),
        ("max-concurrent-streams", "1", RANGE),
        ("max-concurrent-streams", "4294967296", RANGE),
        ("max-learners", "0", RANGE),
        ("bcrypt-cost", "31", RANGE),
        ("compact-hash-check-time", "0s", RANGE),
        ("distributed-tracing-sampling-rate", "1000001", RANGE),
        ("enable-grpc-gateway", "true", "The gRPC gateway requires http_gateway"),
        ("cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", SUITES),
        ("cipher-suites", "TLS_AES_128_GCM_SHA256", SUITES),
        ("auth-token", "jwt,sign-method=RS256", TOKEN),
        ("auth-token", "jwt,sign-method=HS256,pub-key=/a", TOKEN),
        ("auth-token", "jwt,sign-method=ES256,priv-key=/a,ttl=1", TOKEN),
        ("LeaseCheckpointPersist", "true", "Members cannot start with this feature gate"),
    ] {
        let wrong = format!("error extra_options.{name}: {wrong}");
        assert_eq!(check("3.6.18", &[(name, value)]), [wrong], "{name} {value}");
    }
    for (name, value) in [
        ("max-request-bytes", "10485760"),
        ("max-concurrent-streams", "100"),
        ("enable-grpc-gateway", "false"),
        (
            "cipher-suites",
            "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        ),
        ("auth-token", "simple"),
        ("auth-token", "jwt,sign-method=ES256,pub-key=/a,ttl=10m"),
        ("feature-gates", "LeaseCheckpoint=true,LeaseCheckpointPersist=true"),
    ] {
        assert_eq!(check("3.6.18", &[(name, value)]), [""; 0], "{name} {value}");
    }
}

const NO_TLS_1_2: &str =
    "extra_options.cipher-suites: TLS 1.2 clients cannot connect with these cipher suites";

#[test]
fn rsa_only_suites_block_the_switch_of_keys_but_no_takeover_or_recovery() {
    let suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384";
    let own_keys = with("3.5.37", &[("cipher-suites", suites)]);
    let adopted = own_keys.with(|next| next.trust = Trust::PreviousTool);
    let found = |before: Option<&Desired>, desired: &Desired| {
        let mut found = Diagnostics::default();
        run_check(check_settings, before, desired, &Observed::default(), &mut found);
        found.0
    };
    let restored = own_keys.with(|next| next.restore = Some(Restore::default()));
    let replaced = own_keys.with(|next| drop(next.nodes.pop_last()));
    for (before, desired) in [
        (None, &adopted),
        (Some(&adopted), &adopted),
        (None, &restored),
        (Some(&own_keys), &replaced),
    ] {
        let found: Vec<_> = found(before, desired).iter().map(reported).collect();
        assert_eq!(found, [format!("warning {NO_TLS_1_2}")]);
    }

    let switch = found(Some(&adopted), &own_keys).remove(0);
    assert_eq!(reported(&switch), format!("error {NO_TLS_1_2}"));
    let (_, advised) = switch.hint.split_once("\"cipher-suites\" = ").expect("a line");
    let corrected = with("3.5.37", &[("cipher-suites", advised.trim_matches('"'))]);
    assert!(advised.contains(suites) && found(Some(&adopted), &corrected).is_empty());
}

#[test]
fn refuses_rsa_only_suites() {
    let rsa = ("cipher-suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
    assert_eq!(check("3.5.37", &[rsa]), [format!("error {NO_TLS_1_2}")]);
    assert_eq!(
        check("3.5.37", &[rsa, ("tls-max-version", "TLS1.2")]),
        ["error extra_options.cipher-suites: Clients cannot connect with these cipher suites"]
    );
}

#[test]
fn refuses_cbc_as_the_only_suite_for_the_keys_of_members() {
    let suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA";
    let options = [("cipher-suites", suites), ("tls-max-version", "TLS1.2")];
    assert_eq!(check("3.5.37", &options).len(), 1);
}

#[test]
fn refuses_a_token_whose_keys_etcd_cannot_read() {
    let token = ("auth-token", "jwt,sign-method=RS256,priv-key=/etc/jwt.pem");
    let desired = with("3.5.37", &[token]);
    let mut facts = observed(&desired);
    for (node, user, mode) in [("1", "etcd", 0o400), ("2", "root", 0o640)] {
        let file = FileFact {
            user: user.to_owned(),
            group: "root".to_owned(),
            mode,
            ..FileFact::default()
        };
        let files = &mut host_mut(&mut facts, node).files;
        files.insert("/etc/jwt.pem".to_owned(), file);
    }
    let check = |facts: &Observed| {
        let mut diagnostics = Diagnostics::default();
        check_token_files(&ClusterState::new(&desired, facts), &mut diagnostics);
        diagnostics.0.iter().map(reported).collect::<Vec<_>>()
    };
    assert_eq!(
        check(&facts),
        ["error extra_options.auth-token: etcd cannot read /etc/jwt.pem on node 2 (10.0.1.12), \
          node 3 (10.0.1.13)"]
    );
    lose(&mut facts, "2");
    lose(&mut facts, "3");
    assert_eq!(check(&facts), [""; 0]);
}

#[test]
fn take_over_stays_until_members_can_read_allowed_hostname() {
    let is_refused = |version: &str| {
        let desired = with(version, &[]);
        let before = desired.with(|next| next.trust = Trust::PreviousTool);
        let mut unchanged = Diagnostics::default();
        run_check(check_settings, Some(&before), &before, &Observed::default(), &mut unchanged);
        assert!(!unchanged.has_errors(), "{unchanged:?}");
        let mut diagnostics = Diagnostics::default();
        run_check(check_settings, Some(&before), &desired, &Observed::default(), &mut diagnostics);
        diagnostics.has_errors()
    };
    assert_eq!(["3.5.13", "3.5.14", "3.5.15"].map(is_refused), [true, true, false]);
}

#[test]
fn refuses_an_option_that_the_patch_release_ignores() {
    let option = [("compaction-sleep-interval", "20ms")];
    assert_eq!(
        check("3.5.15", &option),
        ["error extra_options.compaction-sleep-interval: Option requires a later etcd version"]
    );
    for version in ["3.5.16", "3.6.0"] {
        assert_eq!(check(version, &option), [""; 0]);
    }
}

#[test]
fn refuses_options_that_contradict_tls_1_3() {
    let minimum = ("tls-min-version", "TLS1.3");
    let suites = ("cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    assert_eq!(check("3.5.37", &[minimum]), [""; 0]);
    assert_eq!(
        check("3.5.37", &[minimum, suites]),
        ["error extra_options.cipher-suites: Members cannot start with these cipher suites"]
    );
    assert_eq!(
        check("3.5.37", &[minimum, ("tls-max-version", "TLS1.2")]),
        ["error extra_options.tls-min-version: Members cannot start with these TLS versions"]
    );
    assert_eq!(
        with("3.5.37", &[("tls-min-version", "TLS1.2")]),
        with("3.5.37", &[]),
        "stating the default restarts nothing"
    );
}
