#!/usr/bin/env bash
# Usage: run.sh COMMAND...
#
# Runs a command of a workflow with the SSH credentials and the etcd secrets in temporary files, and copies its output to the
# job summary. Exits with the command's code.
set -euo pipefail

if ! command -v jq >/dev/null; then
  echo "::error::Nothing was planned, because jq is not on the runner's PATH."
  exit 1
fi

# The workflow passes all configuration variables as one JSON object. Export those that the units read.
settings='^(TG|ETCD|TALOS|PROXMOX|AWS|SSH)_[A-Z0-9_]+$'
for name in $(jq -r --arg settings "$settings" 'keys[] | select(test($settings))' <<<"$VARIABLES"); do
  export "$name=$(jq -r --arg name "$name" '.[$name]' <<<"$VARIABLES")"
done
# GitHub passes a missing secret as an empty string, which would override the defaults of the units.
for name in $(compgen -e | grep -E "$settings"); do
  [ -n "${!name}" ] || unset "$name"
done
if [ -z "${TG_STATE_BUCKET:-}" ] && ! grep -Eqs '^ *bucket *= *"[^"]' "$(dirname "$0")/../live/common/state.hcl"; then
  echo "::error::Nothing was planned, because a checkout has no state. Set bucket in live/common/state.hcl, or the variable TG_STATE_BUCKET."
  exit 1
fi

scratch=$(mktemp -d "$RUNNER_TEMP/terragrunt.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
if [ -n "${SSH_PRIVATE_KEY:-}" ]; then
  export TG_SSH_PRIVATE_KEY_FILE=$scratch/key
  (umask 077 && printf '%s\n' "$SSH_PRIVATE_KEY" >"$TG_SSH_PRIVATE_KEY_FILE")
fi
if [ -n "${SSH_BACKUP_KEY:-}" ]; then
  export TG_BACKUP_SSH_KEY_FILE=$scratch/backup-key
  (umask 077 && printf '%s\n' "$SSH_BACKUP_KEY" >"$TG_BACKUP_SSH_KEY_FILE")
fi
if [ -n "${SSH_KNOWN_HOSTS:-}" ]; then
  export TG_SSH_KNOWN_HOSTS_FILE=$scratch/known_hosts
  printf '%s\n' "$SSH_KNOWN_HOSTS" >"$TG_SSH_KNOWN_HOSTS_FILE"
fi
unset SSH_PRIVATE_KEY SSH_BACKUP_KEY SSH_KNOWN_HOSTS
export ETCD_SECRETS_DIRECTORY=$scratch
if [ -n "${REGISTRY_TOKEN:-}" ]; then
  (umask 077 && printf '%s\n' "$REGISTRY_TOKEN" >"$scratch/registry-token")
fi
unset REGISTRY_TOKEN
for name in $(compgen -e | grep '^TFVARS_'); do
  unit=$(tr 'A-Z_' 'a-z-' <<<"${name#TFVARS_}")
  (umask 077 && printf '%s\n' "${!name}" >"$scratch/$unit.tfvars")
  unset "$name"
done

# Without a lock, a plan writes nothing to the bucket, and a cancelled job blocks no apply.
export TF_CLI_ARGS_plan="-lock=false" TF_CLI_ARGS=-no-color TF_INPUT=false TG_NO_COLOR=true TG_NON_INTERACTIVE=true

# The output quotes the configuration and the hosts, so the runner must not read workflow commands from it.
token=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
echo "::stop-commands::$token"
code=0
"$@" 2>&1 | tee "$scratch/output" || code=$?
printf '\n::%s::\n' "$token"

# A summary holds at most 1 MiB. changes.sh starts with its result, and nightly.sh ends with it.
excerpt() {
  if [ "$(wc -c <"$1")" -le 800000 ] && [ "$(wc -l <"$1")" -le 20000 ]; then
    cat "$1"
  else
    head -c 400000 "$1" | sed -n 1,10000p
    printf '\n[The middle is omitted.]\n'
    tail -c 400000 "$1" | tail -n 10000
  fi
}

# No text can end an indented code block. Markdown also ends a line at a carriage return.
{
  printf 'Exit code %s. The log has the whole output.\n\n' "$code"
  excerpt "$scratch/output" | tr -d '\r' | sed 's/^/    /'
} >>"$GITHUB_STEP_SUMMARY"
exit "$code"
