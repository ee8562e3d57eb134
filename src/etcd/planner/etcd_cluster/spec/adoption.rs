//! Settings for taking over a cluster that another tool created.

use model::{AttributeName, Diagnostics};

use super::config::{Config, CredentialFiles};
use crate::name::NodeKey;

/// How much of a cluster is taken over from the previous tool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Adoption {
    /// Members move to this provider's units now, with one restart each.
    pub converges: bool,
    /// Jobs of the previous tool to disable, each with its node.
    pub retired: Vec<(NodeKey, String)>,
    /// Features that clients may lose when members converge, as the plan names them.
    pub accepted_losses: Vec<String>,
    /// The paths of the certificate and the key in `take_over_credentials`.
    pub credentials: Option<[String; 2]>,
    /// Members keep etcd's default, an enabled gRPC gateway, because the configuration does not set
    /// the option.
    ///
    /// This alone never causes a restart: members that were converged without the gateway run so
    /// until their configuration file is written for another reason.
    pub keeps_gateway: bool,
}

impl Adoption {
    /// Reads `converge` and `retire`.
    pub(crate) fn read(
        converge: Option<&str>,
        retire: &[String],
        takes_over: bool,
        diagnostics: &mut Diagnostics,
    ) -> Self {
        if let Some(other) = converge.filter(|word| *word != "now") {
            let detail = format!("converge is {other:?}. Set it to \"now\", or omit it.");
            diagnostics.error(Config::CONVERGE, "Invalid value", detail);
        }
        let mut retired = Vec::new();
        for entry in retire {
            let parts = entry.split_once(": ");
            if let Some((Ok(key), job)) = parts.map(|(key, job)| (NodeKey::parse(key), job)) {
                retired.push((key, job.to_owned()));
            } else {
                let detail = format!(
                    "{entry:?} does not start with a node key. Use the format that the plan \
                     shows, such as \"1: etcd-backup.timer\"."
                );
                diagnostics.error(Config::RETIRE, "Invalid job", detail);
            }
        }
        for (attribute, is_set) in
            [(Config::CONVERGE, converge.is_some()), (Config::RETIRE, !retire.is_empty())]
        {
            if is_set && !takes_over {
                diagnostics.warning(
                    attribute,
                    format!("{attribute} has no effect without take_over"),
                    "Remove the attribute.",
                );
            }
        }
        Self { converges: converge.is_some(), retired, ..Self::default() }
    }

    /// Reads `take_over_credentials`.
    pub(crate) fn read_credentials(
        files: Option<&CredentialFiles>,
        takes_over: bool,
        diagnostics: &mut Diagnostics,
    ) -> Option<[String; 2]> {
        const ATTRIBUTE: AttributeName = Config::TAKE_OVER_CREDENTIALS;
        let files = files?;
        let paths = [files.certificate_file.or_default(), files.key_file.or_default()];
        for (name, path) in
            [CredentialFiles::CERTIFICATE_FILE, CredentialFiles::KEY_FILE].into_iter().zip(&paths)
        {
            let is_plain =
                |part: &str| !["", ".", ".."].contains(&part) && !part.contains(char::is_control);
            if !path.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_plain)) {
                // The value is not shown, because it may be the key itself.
                let detail = format!(
                    "{name} must be the absolute path of a file on every host, not the file's \
                     content."
                );
                diagnostics.error(ATTRIBUTE, "Invalid path", detail);
            }
        }
        if !takes_over {
            let summary = format!("{ATTRIBUTE} has no effect without take_over");
            diagnostics.warning(ATTRIBUTE, summary, "Remove the attribute.");
        }
        Some(paths)
    }

    /// Whether a job on a node's host should be disabled.
    pub(crate) fn retires(&self, key: &NodeKey, job: &str) -> bool {
        self.retired.iter().any(|(node, name)| node == key && name == job)
    }
}
