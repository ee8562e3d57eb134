# Approves a plan only if it has no drift to repair, and updates only harmless arguments of etcd resources.
#
#   tofu show -json etcd.plan > plan.json && jq -r -f policy.jq plan.json
#
# Prints the reasons for a review, and then exits with code 5. Use a refreshed plan: a preview has not seen the drift.

# The arguments that may change without a review. A plan does not show write-only values, so any update of a backup schedule could change its secrets.
def harmless: {
  etcd_cluster: ["snapshot_count", "heartbeat_interval_ms", "election_timeout_ms", "defragmentation_hour", "timeouts"],
  etcd_client_certificate: ["renew_trigger", "timeouts"]
};

# What the provider reports about any update.
def reports: ["change_plan", "drift", "generation", "status"];

def changed:
  . as $change
  | [.before, .after, .after_unknown | keys[]] | unique[]
  | select($change.before[.] != $change.after[.] or ([$change.after_unknown[.] | ..] | any(. == true)));

def reasons:
  .resource_changes[]?
  | select(.mode == "managed" and .change.actions != ["no-op"])
  | .address as $address
  | if .change.actions != ["update"] then
      "\($address): \(.change.actions | join(", "))"
    else
      ((harmless[.type] // []) + reports) as $allowed
      | (.change.before.drift[]? | "\($address): drift: \(.)"),
        (select(.change.before.status != "ready") | "\($address): the status is not ready"),
        (.change | changed | select(IN($allowed[]) | not) | "\($address): \(.) changes")
    end;

[(select(.errored) | "the plan has failed"), reasons, (.action_invocations[]? | "\(.address): action")] | if . == [] then "approved" else map(. + "\n") | add | halt_error end
