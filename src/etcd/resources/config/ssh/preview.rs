//! Plans without SSH credentials, as for a pull request.

use model::{Diagnostics, Path};
use planner::config::nodes::Nodes;

use crate::context::Context;

/// Names the hosts that such a plan has not observed. The CLI merges the warnings of all resources.
pub(super) fn warn(context: &Context, nodes: &Nodes) -> Diagnostics {
    let hosts = context.previewed_hosts(nodes);
    let mut diagnostics = Diagnostics::new();
    if !hosts.is_empty() {
        diagnostics
            .warning(
                Path::NONE,
                "This plan is a preview without SSH credentials",
                format!(
                    "No SSH key, agent or password is available for {}, so the plan relies on what \
                     the state last recorded. It has not observed drift, health or new hosts. An \
                     apply observes them, and refuses a disruptive step that this plan does not \
                     list.",
                    hosts.join(", ")
                ),
            )
            .hint(
                "To apply, set private_key_file or ETCD_SSH_PRIVATE_KEY, or add a key to an SSH \
                   agent.",
            );
    }
    diagnostics
}
