//! The kind of value of every string argument.

use Kind::{
    Bucket, BucketUrl, Certificate, CertificateName, Duration, Fingerprint, Host, JumpHost,
    MemberDirectory, Other, Password, Prefix, Recipient, SudoPassword, Url,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Surrounding whitespace and brackets are dropped.
    Host,
    JumpHost,
    CertificateName,
    Duration,
    MemberDirectory,
    Bucket,
    Prefix,
    BucketUrl,
    Url,
    Fingerprint,
    Certificate,
    Recipient,
    Password,
    SudoPassword,
    /// It has no variants here, for the reason beside its row.
    Other,
}

/// Each word is the end of a path, such as `etcd_cluster.restore.s3.prefix`. The longest one wins.
const KINDS: &[(Kind, &str)] = &[
    (Host, "nodes.host nodes.address nodes.advertise nodes.server_sans"),
    (JumpHost, "bastion.host jump_host.host"),
    (CertificateName, "sans server_sans"),
    (Duration, "create read update delete connect_timeout auto_compaction_retention"),
    (Duration, "lifetime certificate_lifetime default_lifetime min_lifetime max_lifetime"),
    (Duration, "extra_options interval recovery_windows_period"),
    (MemberDirectory, "data_dir wal_dir bin_dir config_dir certificate_dir"),
    (Bucket, "bucket"),
    (Prefix, "s3.prefix"),
    (BucketUrl, "s3.endpoint"),
    (Url, "endpoint kms_endpoint join_endpoints node_endpoints mirror url urls factory_url"),
    (Url, "success_url failure_url rehearsal_url"),
    (Fingerprint, "fingerprint root_fingerprint release_sha256"),
    (Certificate, "ca_certificate trusted_roots import_certificate parent_root signed_chain"),
    (Recipient, "recipients"),
    (Password, "password passphrase"),
    (SudoPassword, "sudo_password"),
    // Names, keywords and arbitrary text, which have one spelling.
    (Other, "name alias user username group node active_node gone_nodes proxmox.nodes instance"),
    (Other, "read_only_user"),
    (Other, "cluster provisioner provisioner_name common_name admin_user ssh_profile state_name"),
    (Other, "confirm_recovery content content_version"),
    (Other, "trigger triggers renew_trigger restart_trigger password_version password_versions"),
    (Other, "region kms_region kms_key_id sse_kms_key_id encrypters decrypters tags compression"),
    (Other, "server_side_encryption auto_compaction_mode client_admission converge delivery"),
    (Other, "accept_losses retire key_mode reload_unit take_over_unit may_issue roles users"),
    (Other, "access key permission.prefix range_end certificate_domain no_proxy"),
    (Other, "client_address metrics_address"),
    (Other, "architecture bootloader image_format format mode platform engine storage transfer"),
    (Other, "extensions kernel_args meta options names file_name artifact_id proxy_command"),
    // Formats that only one parser reads, and whose variants are in the tests of that parser.
    (Other, "schedule to_time from schematic csr version talos_version kubernetes_version"),
    (Other, "repository artifact_repository image imager base_installer extension_images tag oci"),
    (Other, "installer_image installer_image_digest source.sha256 insecure"),
    (Other, "certificate private_key known_hosts host_key identity import_key"),
    (Other, "talos.endpoints talos.ca_certificate talos.ca_key"),
    // Files, secrets and hosts that are judged when they are used.
    (Other, "directory path cache sha256sums local_file ca_file config_file certificate_file"),
    (Other, "key_file known_hosts_file private_key_file import_certificate_file import_key_file"),
    (Other, "token api_token access_key_id secret_access_key issuer_password passwords"),
    (Other, "passphrase.value restore.passphrase hosts builder.host"),
];

/// Objects that another resource has written, and `nodes` that only override SSH settings.
const HANDLES: [&str; 5] =
    [".cluster.", ".issuer.nodes.", "schedule.issuer.", "etcd_rbac.nodes.", "etcd_snapshot.nodes."];

pub(super) fn of(path: &str) -> Option<Kind> {
    if HANDLES.iter().any(|handle| path.contains(handle)) {
        return Some(Other);
    }
    let rows = KINDS.iter().flat_map(|(kind, ends)| ends.split(' ').map(|end| (*kind, end)));
    let matches = rows.filter(|(_, end)| path.ends_with(&format!(".{end}")));
    matches.max_by_key(|(_, end)| end.len()).map(|(kind, _)| kind)
}
