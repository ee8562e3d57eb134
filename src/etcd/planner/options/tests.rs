use std::collections::BTreeSet;

use model::Diagnostics;

use super::*;

/// The non-default lines of the configuration file, followed by the problems.
fn check(version: &str, extra: &[(&str, &str)]) -> Vec<String> {
    read(version, &[], extra)
}

/// Like [`check`], for attributes and the default version.
fn attributes(given: &[(&'static str, &str)]) -> Vec<String> {
    read("3.5.37", given, &[])
}

fn read(version: &str, given: &[(&'static str, &str)], extra: &[(&str, &str)]) -> Vec<String> {
    let version = Version::parse(version).expect("a version");
    let config = OptionsConfig {
        attributes: given.iter().copied().collect(),
        extra_options: extra.iter().copied().collect(),
    };
    let mut diagnostics = Diagnostics::default();
    let options = Options::read(&config, &version, &mut diagnostics);
    let defaults = Options::default().configuration_entries(&version, &[]);
    let mut lines = options.configuration_entries(&version, &[]);
    lines.retain(|line| !defaults.contains(line));
    let chosen = lines.into_iter().map(|(name, value)| format!("{name}: {value}"));
    let wrong = diagnostics.0.into_iter().map(|diagnostic| {
        let kind = if diagnostic.is_error() { "error" } else { "warning" };
        format!("{kind} {}: {}", diagnostic.path.dotted(), diagnostic.summary)
    });
    chosen.chain(wrong).collect()
}

#[test]
fn writes_values_as_etcd_reads_them() {
    let lines = check(
        "3.7.5",
        &[
            ("max-request-bytes", "3145728"),
            ("enable-pprof", "true"),
            ("cors", "*"),
            ("grpc-keepalive-timeout", "20s"),
            ("log-level", "debug"),
            ("auth-token", "jwt,sign-method=ES256,priv-key=/etc/etcd/jwt.pem,ttl=10m"),
            ("cipher-suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_AES_128_GCM_SHA256"),
        ],
    );
    assert_eq!(
        lines,
        [
            "auth-token: \"jwt,sign-method=ES256,priv-key=/etc/etcd/jwt.pem,ttl=10m\"",
            "cipher-suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_AES_128_GCM_SHA256]",
            "cors: \"*\"",
            "enable-pprof: true",
            "grpc-keepalive-timeout: 20000000000",
            "log-level: \"debug\"",
            "max-request-bytes: 3145728",
        ]
    );
}

#[test]
fn names_follow_the_version() {
    let option = [("snapshot-catchup-entries", "5000")];
    assert_eq!(check("3.5.37", &option), ["experimental-snapshot-catch-up-entries: 5000"]);
    for version in ["3.6.18", "3.7.5"] {
        assert_eq!(check(version, &option), ["snapshot-catchup-entries: 5000"]);
    }
    let later = [("max-learners", "2")];
    assert_eq!(
        check("3.5.37", &later),
        ["error extra_options.max-learners: Option requires a later etcd version"]
    );
    assert_eq!(check("3.6.18", &later), ["max-learners: 2"]);
}

#[test]
fn refuses_values_of_another_type() {
    for (name, value) in [
        ("max-request-bytes", "1.5"),
        ("enable-pprof", "yes"),
        ("cors", "a\nforce-new-cluster: true"),
        ("corrupt-check-time", "4"),
        ("corrupt-check-time", "99999999999h"),
        ("log-level", "nonsense"),
        ("log-level", ""),
        ("metrics", "all"),
        ("backend-bbolt-freelist-type", "hashmap"),
        ("tls-max-version", "TLS1.1"),
        ("auth-token", "nonsense"),
        ("auth-token", "jwt"),
        ("auth-token", "jwt,sign-method=RS1"),
        ("auth-token", "jwt,sign-method=RS256,sign-method=RS256"),
        ("auth-token", "simple,x"),
        ("cipher-suites", "TLS_RSA_WITH_RC4_128_SHA"),
        ("cipher-suites", ""),
        ("cors", "a.example"),
        ("cors", "https://a.example"),
    ] {
        let wrong = format!("error extra_options.{name}: Invalid value");
        assert_eq!(check("3.5.37", &[(name, value)]), [wrong], "{value}");
    }
}

#[test]
fn refuses_numbers_that_etcd_cannot_hold() {
    for (name, value) in [("max-request-bytes", "-1"), ("max-txn-ops", "9223372036854775808")] {
        let wrong = format!("error extra_options.{name}: Value out of range");
        assert_eq!(check("3.5.37", &[(name, value)]), [wrong], "{value}");
    }
}

#[test]
fn refuses_what_the_provider_sets_itself() {
    for name in ["data-dir", "force-new-cluster", "initial-cluster-state"] {
        assert_eq!(
            check("3.5.37", &[(name, "x")]),
            [format!("error extra_options.{name}: Option is set by the provider")]
        );
    }
}

#[test]
fn rejects_an_unknown_option_with_a_suggestion() {
    let version = crate::release::version::latest_version();
    let mut diagnostics = Diagnostics::default();
    let options = OptionsConfig {
        extra_options: [("max-request-byte", "1")].into_iter().collect(),
        ..OptionsConfig::default()
    };
    let read = Options::read(&options, &version, &mut diagnostics);
    assert_eq!(read, Options::default());
    let diagnostic = &diagnostics.0[0];
    assert!(diagnostic.is_error());
    assert_eq!(diagnostic.path.dotted(), "extra_options.max-request-byte");
    assert!(diagnostic.detail().ends_with("Did you mean max-request-bytes?"));
    assert!(!diagnostic.detail().contains("experimental"), "{diagnostic:?}");
}

/// Every flag of 3.5, 3.6 and 3.7.
const FLAGS: &str = "\
    advertise-client-urls auth-token auth-token-ttl auto-compaction-mode auto-compaction-retention \
     auto-tls backend-batch-interval backend-batch-limit backend-bbolt-freelist-type bcrypt-cost \
     bootstrap-defrag-threshold-megabytes cert-file cipher-suites client-cert-allowed-hostname \
     client-cert-auth client-cert-file client-crl-file client-key-file compact-hash-check-time \
     compaction-batch-limit compaction-sleep-interval config-file corrupt-check-time cors \
     data-dir discovery discovery-cacert discovery-cert discovery-dial-timeout \
     discovery-endpoints discovery-insecure-skip-tls-verify discovery-insecure-transport \
     discovery-keepalive-time discovery-keepalive-timeout discovery-key discovery-password \
     discovery-proxy discovery-request-timeout discovery-srv discovery-srv-name discovery-token \
     discovery-user distributed-tracing-address distributed-tracing-instance-id \
     distributed-tracing-sampling-rate distributed-tracing-service-name downgrade-check-time \
     election-timeout enable-distributed-tracing enable-grpc-gateway enable-log-rotation \
     enable-pprof enable-v2 experimental-bootstrap-defrag-threshold-megabytes \
     experimental-compact-hash-check-enabled experimental-compact-hash-check-time \
     experimental-compaction-batch-limit experimental-compaction-sleep-interval \
     experimental-corrupt-check-time experimental-distributed-tracing-address \
     experimental-distributed-tracing-instance-id experimental-distributed-tracing-sampling-rate \
     experimental-distributed-tracing-service-name experimental-downgrade-check-time \
     experimental-enable-distributed-tracing experimental-enable-lease-checkpoint \
     experimental-enable-lease-checkpoint-persist experimental-enable-v2v3 \
     experimental-initial-corrupt-check experimental-memory-mlock \
     experimental-peer-skip-client-san-verification experimental-snapshot-catchup-entries \
     experimental-stop-grpc-service-on-defrag experimental-txn-mode-write-with-shared-buffer \
     experimental-warning-apply-duration experimental-warning-unary-request-duration \
     experimental-watch-progress-notify-interval force-new-cluster grpc-keepalive-interval \
     grpc-keepalive-min-time grpc-keepalive-timeout heartbeat-interval host-whitelist \
     initial-advertise-peer-urls initial-cluster initial-cluster-state initial-cluster-token \
     initial-election-tick-advance key-file listen-client-http-urls listen-client-urls \
     listen-metrics-urls listen-peer-urls log-format log-level log-outputs \
     log-rotation-config-json logger max-concurrent-streams max-learners max-request-bytes \
     max-snapshots max-txn-ops max-wals memory-mlock metrics name peer-auto-tls \
     peer-cert-allowed-cn peer-cert-allowed-hostname peer-cert-file peer-client-cert-auth \
     peer-client-cert-file peer-client-key-file peer-crl-file peer-key-file \
     peer-skip-client-san-verification peer-trusted-ca-file pre-vote proxy-dial-timeout \
     proxy-failure-wait proxy-read-timeout proxy-refresh-interval proxy-write-timeout \
     quota-backend-bytes raft-read-timeout raft-write-timeout self-signed-cert-validity \
     snapshot-catchup-entries snapshot-count socket-reuse-address socket-reuse-port \
     strict-reconfig-check tls-max-version tls-min-version trusted-ca-file unsafe-no-fsync \
     version wal-dir warning-apply-duration warning-unary-request-duration \
     watch-progress-notify-interval ";

#[test]
fn every_flag_is_accepted_or_rejected_with_a_reason() {
    for name in FLAGS.split_whitespace() {
        for version in ["3.5.37", "3.6.18", "3.7.5"] {
            let lines = check(version, &[(name, "nonsense")]);
            assert!(!lines.concat().contains("Unknown option"), "{name}");
        }
    }
}

#[test]
fn accepts_any_name_and_writes_the_one_of_the_version() {
    for (given, value, in_3_5, in_3_7) in [
        (
            "experimental-corrupt-check-time",
            "4h",
            "experimental-corrupt-check-time: 14400000000000",
            "corrupt-check-time: 14400000000000",
        ),
        (
            "experimental-snapshot-catchup-entries",
            "10",
            "experimental-snapshot-catch-up-entries: 10",
            "snapshot-catchup-entries: 10",
        ),
        (
            "experimental-stop-grpc-service-on-defrag",
            "true",
            "experimental-stop-grpc-service-on-defrag: true",
            "feature-gates: \
             \"CompactHashCheck=true,InitialCorruptCheck=true,StopGRPCServiceOnDefrag=true\"",
        ),
        (
            "feature-gates",
            "StopGRPCServiceOnDefrag=true",
            "experimental-stop-grpc-service-on-defrag: true",
            "feature-gates: \
             \"CompactHashCheck=true,InitialCorruptCheck=true,StopGRPCServiceOnDefrag=true\"",
        ),
        ("log-outputs", "stdout", "log-outputs: [stdout]", "log-outputs: [stdout]"),
    ] {
        assert_eq!(check("3.5.37", &[(given, value)]), [in_3_5]);
        assert_eq!(check("3.7.5", &[(given, value)]), [in_3_7]);
    }
    for (given, value, wrong) in [
        ("feature-gates", "Nonsense=true", "Unknown option"),
        ("feature-gates", "LeaseCheckpoint", "Invalid value"),
        ("feature-gates", "CompactHashCheck=false", "Option is set by the provider"),
        ("feature-gates", "PriorityRequest=true", "Option requires a later etcd version"),
        ("log-outputs", "/var/log/etcd.log", "Invalid value"),
        ("enable-v2", "true", "Option is set by the provider"),
        ("listen-client-http-urls", "http://0.0.0.0:8080", "Option is set by the provider"),
    ] {
        let wrong = format!("error extra_options.{given}: {wrong}");
        assert_eq!(check("3.6.18", &[(given, value)]), [wrong], "{value}");
    }
    let twice = [("corrupt-check-time", "1h"), ("experimental-corrupt-check-time", "2h")];
    assert_eq!(
        check("3.6.18", &twice)[1..],
        ["error extra_options.experimental-corrupt-check-time: Duplicate option"]
    );
}

#[test]
fn no_option_is_listed_twice() {
    let names: BTreeSet<&str> = OPTIONS.iter().map(|option| option.name).collect();
    assert_eq!(names.len(), OPTIONS.len());
}

#[test]
fn elections_wait_for_five_heartbeats() {
    let timing = |heartbeat, election| {
        attributes(&[("heartbeat_interval_ms", heartbeat), ("election_timeout_ms", election)])
    };
    assert_eq!(timing("100", "500"), ["heartbeat-interval: 100", "election-timeout: 500"]);
    assert_eq!(
        timing("100", "499")[2..],
        ["error election_timeout_ms: Election timeout too short"]
    );
    assert_eq!(timing("20", "5")[2..], ["error election_timeout_ms: Election timeout too short"]);
    assert_eq!(timing("100", "50001")[1..], ["error election_timeout_ms: Value out of range"]);
    assert_eq!(timing("0", "500")[1..], ["error heartbeat_interval_ms: Value out of range"]);
}

#[test]
fn checks_sizes_and_retention() {
    for (attribute, value, wrong) in [
        ("snapshot_count", "0", "error snapshot_count: Value out of range"),
        ("snapshot_count", "-1", "error snapshot_count: Value out of range"),
        ("quota_backend_bytes", "0", "error quota_backend_bytes: Value out of range"),
        ("auto_compaction_mode", "never", "error auto_compaction_mode: Invalid value"),
    ] {
        assert_eq!(attributes(&[(attribute, value)]), [wrong]);
    }
    let large = attributes(&[("quota_backend_bytes", "9663676416")]);
    assert_eq!(large[1..], ["warning quota_backend_bytes: Large quota"]);
    let retention = |mode, text| {
        let given = [("auto_compaction_mode", mode), ("auto_compaction_retention", text)];
        let mut lines = attributes(&given);
        lines.retain(|line| line.starts_with("error"));
        lines
    };
    for (mode, text) in [("periodic", "0"), ("periodic", "30m"), ("revision", "1000")] {
        assert_eq!(retention(mode, text), [""; 0], "{mode} {text}");
    }
    for (mode, text) in
        [("periodic", ""), ("periodic", "8M"), ("periodic", "99999999999"), ("revision", "30m")]
    {
        let bad = ["error auto_compaction_retention: Invalid value"];
        assert_eq!(retention(mode, text), bad, "{mode} {text}");
    }
}

#[test]
fn an_explicit_default_is_no_change() {
    assert_eq!(attributes(&[("snapshot_count", "10000")]), [""; 0]);
    assert_eq!(check("3.6.18", &[("enable-grpc-gateway", "false")]), [""; 0]);
}

#[test]
fn a_retention_reaches_etcd_in_its_own_syntax() {
    let literal = |text| Value::Retention.literal(text).expect("a retention");
    assert_eq!(["8", "480m", "7 days"].map(literal), ["\"8\"", "\"480m\"", "\"168h\""]);
}
