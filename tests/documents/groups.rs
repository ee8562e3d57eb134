//! How the longest reference page groups its attributes, and how the Registry groups the guides.

use std::fs;

use tf_plugin::docs::Group;

use crate::{links::pages, root};

const CLUSTER: &[Group<'static>] = &[
    ("Essential", &["name", "nodes", "issuer", "version", "deletion_protection"]),
    (
        "Network",
        &[
            "client_port",
            "client_address",
            "peer_port",
            "server_sans",
            "metrics_port",
            "metrics_address",
        ],
    ),
    (
        "Client access",
        &["client_admission", "admin_user", "http_gateway", "certificate_revocation"],
    ),
    (
        "Certificates",
        &[
            "certificate_lifetime",
            "renewal_timers",
            "trusted_roots",
            "certificate_domain",
            "issuer_password",
        ],
    ),
    (
        "Tuning",
        &[
            "quota_backend_bytes",
            "auto_compaction_mode",
            "auto_compaction_retention",
            "snapshot_count",
            "heartbeat_interval_ms",
            "election_timeout_ms",
            "extra_options",
        ],
    ),
    (
        "Files on hosts",
        &[
            "data_dir",
            "wal_dir",
            "bin_dir",
            "config_dir",
            "certificate_dir",
            "user",
            "release_sha256",
        ],
    ),
    (
        "Maintenance",
        &["defragmentation_hour", "restart_trigger", "renew_trigger", "read_only_user", "timeouts"],
    ),
    ("Restore and destroy", &["restore", "final_snapshot", "delete_data", "forget_unreachable"]),
    (
        "Takeover and migration",
        &[
            "take_over",
            "take_over_credentials",
            "converge",
            "accept_losses",
            "retire",
            "join_endpoints",
            "clients_moved",
            "plaintext_client_port",
        ],
    ),
    (
        "Outputs",
        &[
            "endpoints",
            "endpoints_joined",
            "client_certificate",
            "members",
            "cluster",
            "status",
            "drift",
            "change_plan",
            "id",
            "problems",
            "generation",
            "restored_from",
            "incarnation",
            "certificate_scope",
            "host_keys",
        ],
    ),
];

pub(crate) fn of(resource: &str) -> &'static [Group<'static>] {
    if resource == "etcd_cluster" { CLUSTER } else { &[] }
}

#[test]
fn the_readme_lists_every_guide_in_its_group() {
    let readme = fs::read_to_string(root().join("README.md")).expect("the README");
    let guides = pages(&root().join("docs/guides"));
    assert!(guides.len() > 20, "{guides:?}");
    for path in guides {
        let guide = fs::read_to_string(&path).expect("a guide");
        let group = guide.lines().find_map(|line| line.strip_prefix("subcategory: "));
        let row = format!("| {} | ", group.expect("a subcategory").trim_matches('"'));
        let link = format!("(docs/guides/{})", path.file_name().expect("a file").display());
        assert!(
            readme.lines().any(|line| line.starts_with(&row) && line.contains(&link)),
            "the README has no row {row:?} with {link}"
        );
    }
}
