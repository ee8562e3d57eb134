# Takes a snapshot with the settings in BACKUP, by applying snapshot.tf to a temporary state.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/talos.sh"
unset TF_CLI_ARGS TF_CLI_ARGS_apply TF_CLI_ARGS_init TF_DATA_DIR TF_PLUGIN_CACHE_DIR TF_WORKSPACE

take() {
  cp "$SCRIPTS/snapshot.tf" "$SCRIPTS/../../talos-backup/variables.tf" "$work" || return
  if [ -n "$SECRETS_FILE" ]; then
    shared_file=$(dirname "$SECRETS_FILE")/common.tfvars
    sh "$SCRIPTS/../../settings/scripts/check-secrets.sh" "$shared_file" "$SECRETS_FILE" || return
    [ ! -e "$shared_file" ] || cp "$shared_file" "$work/common.auto.tfvars" || return
    [ ! -e "$SECRETS_FILE" ] || cp "$SECRETS_FILE" "$work/secrets.auto.tfvars" || return
  fi
  jq '.nodes |= map_values(select(.role == "controlplane")) | {
    backup: (env.BACKUP | fromjson),
    talos: {name: env.CLUSTER_NAME, endpoints: [.nodes[].address], ca_certificate: .client_configuration.ca_certificate},
    machine_configuration: .machine_configurations[.nodes | keys[0]]
  }' "$VARIABLES_FILE" >"$work/cluster.auto.tfvars.json" || return
  "$CLI" -chdir="$work" init -input=false -no-color >/dev/null || return
  "$CLI" -chdir="$work" apply -input=false -no-color -auto-approve
}

take || fail "The snapshot before the upgrade failed, so no node was upgraded. Repair the backup, or apply with -var skip_snapshot=true."
