//! Lets the hosts of a bridge reach each other on a machine that filters bridged traffic.
//!
//! For example, Docker before 27.3 passes the frames of all bridges to iptables, and sets the
//! policy of `FORWARD` to `DROP`. The lab then adds one rule, which matches only traffic within its
//! own bridge, and removes it with the bridge.

use std::fs;

use crate::command::{self, run};

const TOOLS: [&str; 2] = ["iptables", "ip6tables"];

pub(super) fn admit(bridge: &str) -> Result<(), command::Error> {
    for tool in TOOLS {
        if filters_bridges(tool) && rule(tool, "--check", bridge).is_err() {
            rule(tool, "--insert", bridge)?;
        }
    }
    Ok(())
}

pub(super) fn remove(bridge: &str) {
    for tool in TOOLS {
        // Most machines have no such rule, or no iptables.
        let _ = rule(tool, "--delete", bridge);
    }
}

fn filters_bridges(tool: &str) -> bool {
    let setting = fs::read_to_string(format!("/proc/sys/net/bridge/bridge-nf-call-{tool}"));
    setting.is_ok_and(|value| value.trim() == "1")
        && run(&[tool, "--wait", "--list-rules", "FORWARD"])
            .is_ok_and(|rules| rules.trim() != "-P FORWARD ACCEPT")
}

fn rule(tool: &str, operation: &str, bridge: &str) -> Result<String, command::Error> {
    run(&[tool, "--wait", operation, "FORWARD", "-i", bridge, "-o", bridge, "-j", "ACCEPT"])
}
