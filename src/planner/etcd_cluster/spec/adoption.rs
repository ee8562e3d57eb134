//! Settings for taking over a cluster that another tool created.

use crate::{name::NodeKey, problem::Problems};

/// How much of a cluster is taken over from the previous tool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Adoption {
    /// Members move to this provider's units now, with one restart each.
    pub converges: bool,
    /// Jobs of the previous tool to disable, each with its node.
    pub retired: Vec<(NodeKey, String)>,
    /// Features that clients may lose when members converge, as the plan names them.
    pub accepted_losses: Vec<String>,
    /// Members keep etcd's default, an enabled gRPC gateway, because the configuration does not set the option.
    ///
    /// This alone never causes a restart: members that 0.2.1 converged run without the gateway until their configuration
    /// file is written for another reason.
    pub keeps_gateway: bool,
}

impl Adoption {
    /// Reads `converge` and `retire`.
    pub(crate) fn read(
        converge: Option<&str>,
        retire: &[String],
        takes_over: bool,
        problems: &mut Problems,
    ) -> Self {
        if let Some(other) = converge.filter(|word| *word != "now") {
            let detail = format!("converge is {other:?}. Set it to \"now\", or omit it.");
            problems.error(&["converge"], "Invalid value", detail);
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
                problems.error(&["retire"], "Invalid job", detail);
            }
        }
        for (attribute, is_set) in [
            ("converge", converge.is_some()),
            ("retire", !retire.is_empty()),
        ] {
            if is_set && !takes_over {
                problems.warning(
                    &[attribute],
                    format!("{attribute} has no effect without take_over"),
                    "Remove the attribute.",
                );
            }
        }
        Self {
            converges: converge.is_some(),
            retired,
            ..Self::default()
        }
    }

    /// Whether a job on a node's host should be disabled.
    pub(crate) fn retires(&self, key: &NodeKey, job: &str) -> bool {
        self.retired
            .iter()
            .any(|(node, name)| node == key && name == job)
    }
}
