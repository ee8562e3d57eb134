#!/usr/bin/env bash
# Tests a built provider on the machine that runs this script. See `usage`.
set -euo pipefail

readonly CONSENT_FLAG=--modify-this-machine
readonly EXIT_USAGE=64
readonly EXIT_REFUSED=69

# These follow from real-machine/main.tf.
readonly CLUSTER=smoke
readonly MEMBER_UNIT=etcd-smoke-1.service
readonly MEMBER_CONFIGURATION=/etc/etcd/etcd-smoke-1-conf.yaml
readonly PORTS=(2379 2380 9000)

readonly HELPER=/opt/etcd-node/current/etcd-node
readonly LEDGERS=(/var/lib/etcd-node/ledger.json /etc/etcd-node/ledger.json)
# Where the provider installs files. None of these may hold a file before the test, or after the destroy.
readonly PRODUCT_PATHS=(
  /etc/etcd /etc/etcd-node /etc/step-ca /etc/tmpfiles.d/00-etcd-smoke.conf
  /opt/bin/{etcd,etcdctl,etcdutl,step,step-ca} /opt/etcd /opt/etcd-node /opt/step /opt/step-ca
  /var/lib/etcd-members /var/lib/etcd-node
)
# Directories that the provider may create, and that other software can share.
readonly SHARED_DIRECTORIES=(/etc/deleted /opt/bin)

usage() {
  cat <<END
Usage: $0 $CONSENT_FLAG [--mirror DIRECTORY|URL] [--etcd-version VERSION] PROVIDER CLI

Creates a CA and one etcd member on this machine, over SSH to 127.0.0.1. Then finds and repairs drift, takes and
restores a backup, and destroys everything. PROVIDER is a provider binary, and CLI is tofu or terraform.

  $CONSENT_FLAG  Required. The test installs systemd units and system users, and adds a temporary key
                         to ~/.ssh/authorized_keys. If other users can write to /opt or /opt/bin, the provider
                         removes that permission permanently. Use a disposable machine.
  --mirror               Use this mirror instead of upstream's archives. If it holds custom builds, set
                         ETCD_DOWNLOAD_SHA256SUMS to their checksum file.
  --etcd-version         Default: the provider's default version.

It needs Linux with systemd, sshd on port 22, and root or passwordless sudo. It refuses to run where etcd or step-ca
exists. Exit codes: 0 passed, 1 failed, $EXIT_USAGE invalid command line, $EXIT_REFUSED refused. The last two change nothing.
END
}

log() {
  printf '\n==> %s\n' "$*"
}

fail() {
  printf 'smoke test failed: %s\n' "$*" >&2
  exit 1
}

refuse() {
  printf 'Refusing to run: %s\nNothing was changed.\n' "$*" >&2
  exit "$EXIT_REFUSED"
}

reject_arguments() {
  printf '%s\n\n' "$*" >&2
  usage >&2
  exit "$EXIT_USAGE"
}

as_root() {
  if [ "$EUID" -eq 0 ]; then
    "$@"
  else
    sudo --non-interactive "$@"
  fi
}

run_cli() {
  "$cli" -chdir="$module" "$@"
}

etcdctl() {
  as_root "$HELPER" etcdctl "$CLUSTER" -- "$@"
}

# Command line

parse_arguments() {
  local has_consent=false
  mirror=
  etcd_version=
  while [[ ${1:-} == -* ]]; do
    case $1 in
      "$CONSENT_FLAG") has_consent=true ;;
      --mirror | --etcd-version)
        [ -n "${2:-}" ] || reject_arguments "$1 needs a value."
        if [ "$1" = --mirror ]; then mirror=$2; else etcd_version=$2; fi
        shift
        ;;
      -h | --help)
        usage
        exit 0
        ;;
      *) reject_arguments "Unknown option $1." ;;
    esac
    shift
  done
  [ $# -eq 2 ] || reject_arguments "Expected PROVIDER and CLI after the options."
  $has_consent || reject_arguments "Refusing to run without $CONSENT_FLAG. Nothing was changed."
  provider=$1
  cli=$2
}

# The provider runs in another directory, so its paths must be absolute.
resolve_arguments() {
  [[ -f $provider && -x $provider ]] || reject_arguments "The provider $provider is not an executable file."
  provider=$(realpath "$provider")
  command -v "$cli" >/dev/null || reject_arguments "The CLI $cli was not found."
  if [[ -n $mirror && $mirror != *://* ]]; then
    [ -d "$mirror" ] || reject_arguments "The mirror $mirror is not a directory."
    mirror=$(realpath "$mirror")
  fi
  checksums=
  if [[ -n $mirror && -n ${ETCD_DOWNLOAD_SHA256SUMS:-} ]]; then
    [ -f "$ETCD_DOWNLOAD_SHA256SUMS" ] || reject_arguments "ETCD_DOWNLOAD_SHA256SUMS does not name a file."
    checksums=$(realpath "$ETCD_DOWNLOAD_SHA256SUMS")
  fi
}

# Observation. Each `list_` function prints one line per finding, and fails if it cannot observe the machine.

list_existing() {
  # shellcheck disable=SC2016 # The inner shell expands the variable.
  as_root sh -c 'for path; do if [ -e "$path" ] || [ -L "$path" ]; then echo "$path"; fi; done' sh "$@"
}

list_ledgers() {
  list_existing "${LEDGERS[@]}" | sed 's/^/ledger: /'
}

list_files() {
  local paths path
  paths=$(list_existing "${PRODUCT_PATHS[@]}") || return
  for path in $paths; do
    as_root find "$path" ! -type d -printf 'file: %p\n' -quit || return
  done
}

list_units() {
  local patterns=('etcd*' 'step-ca*' 'step-renew-*' 'compact-etcd-*' 'restore-crl-*' 'peer-proxy-*')
  # With patterns, `list-unit-files` fails if none matches.
  {
    systemctl list-unit-files --no-legend --full &&
      systemctl list-units --all --no-legend --full --plain "${patterns[@]}"
  } | awk '$1 ~ /^(etcd|step-ca|step-renew-|compact-etcd-|restore-crl-|peer-proxy-)/ && !seen[$1]++ {
    print "unit: " $1
  }'
}

list_processes() {
  as_root ps -e -o pid= -o comm= | awk '$2 ~ /^(etcd|etcd-[0-9].*|etcd-node|step-ca)$/ { print "process: " $2 " (" $1 ")" }'
}

list_listeners() {
  local port
  for port in "$@"; do
    ss --no-header --listening --tcp --numeric "sport = :$port" | awk '{ print "listener: " $4 }' || return
  done
}

list_test_accounts() {
  awk -F: '$1 == "etcd-smoke" || $1 == "step-ca" { print "user: " $1 }' /etc/passwd
}

list_traces() {
  list_ledgers && list_files && list_units && list_processes && list_listeners "${PORTS[@]}" && list_test_accounts
}

# The provider rejects a loopback address for a node. IPv4 addresses come first.
first_address() {
  { ip -oneline -4 address show up scope global && ip -oneline -6 address show up scope global; } |
    awk 'NR == 1 { sub("/.*", "", $4); print $4 }'
}

# Checks before any change

require_prerequisites() {
  local program
  [ -d /run/systemd/system ] || refuse "this machine does not run systemd."
  for program in awk find flock getent ip ps ss ssh-keygen; do
    command -v "$program" >/dev/null || refuse "$program is not installed."
  done
  as_root true || refuse "the test needs root or passwordless sudo."
  [ -n "$(list_listeners 22)" ] || refuse "nothing listens on port 22. Start sshd."
  [ -n "$(first_address)" ] || refuse "this machine has no IP address with global scope."
  compgen -G '/etc/ssh/ssh_host_*_key.pub' >/dev/null || refuse "/etc/ssh has no public host key."
}

# Two runs that start together would both find no cluster. Locking an existing directory leaves no lock file.
lock_machine() {
  exec 9</etc/systemd
  flock --nonblock 9 || refuse "another run of this test is in progress."
}

require_no_cluster() {
  local traces
  traces=$(list_traces) || refuse "could not check whether this machine has a cluster."
  [ -z "$traces" ] || refuse "this machine has a cluster or a CA, the remains of one, or a service on their ports:"$'\n'"$traces"
}

# Setup

record_absent_paths() {
  local path existing
  absent_paths=()
  for path in "${PRODUCT_PATHS[@]}" "${SHARED_DIRECTORIES[@]}"; do
    existing=$(list_existing "$path")
    [ -n "$existing" ] || absent_paths+=("$path")
  done
}

# Keeps the user's settings, plugins and caches out of the test, and the test's out of the user's home.
isolate_environment() {
  unset "${!TF_@}" "${!ETCD_@}" "${!XDG_@}" SSH_AUTH_SOCK
  export HOME=$scratch TMPDIR=$scratch CHECKPOINT_DISABLE=1 TF_INPUT=0 TF_CLI_ARGS=-no-color TF_IN_AUTOMATION=1
}

set_variables() {
  export TF_VAR_ssh_user=$user
  TF_VAR_address=$(first_address)
  TF_VAR_passphrase=$(head --bytes 24 /dev/urandom | base64)
  export TF_VAR_address TF_VAR_passphrase
  [ -z "$mirror" ] || export TF_VAR_download_mirror=$mirror
  [ -z "$checksums" ] || export ETCD_DOWNLOAD_SHA256SUMS=$checksums
  [ -z "$etcd_version" ] || export TF_VAR_etcd_version=$etcd_version
}

initialize_module() {
  log "Install the provider"
  mkdir "$module"
  cp "$(dirname "${BASH_SOURCE[0]}")/real-machine/main.tf" "$module"
  "$provider" install
  run_cli init
}

# The keys come from the disk, so the provider cannot reach another machine through a forwarded port.
record_host_keys() {
  awk '{ print "127.0.0.1", $1, $2 }' /etc/ssh/ssh_host_*_key.pub >"$module/known_hosts"
}

authorize_key() {
  log "Authorize a temporary SSH key for $user"
  ssh-keygen -q -t ed25519 -N '' -C etcd-smoke-test -f "$module/id_ed25519"
  public_key=$(<"$module/id_ed25519.pub")
  local entry="from=\"127.0.0.1\" $public_key"
  if [ ! -d "${authorized_keys%/*}" ]; then
    mkdir --mode 700 "${authorized_keys%/*}"
    created_ssh_directory=true
  fi
  if [ ! -e "$authorized_keys" ]; then
    install --mode 600 /dev/null "$authorized_keys"
    created_authorized_keys=true
  fi
  if [ -s "$authorized_keys" ]; then
    # The entry goes first, because the last line may lack a newline.
    sed --in-place --follow-symlinks "1i $entry" "$authorized_keys"
  else
    echo "$entry" >>"$authorized_keys"
  fi
}

# The test

apply() {
  local status
  run_cli apply -auto-approve
  status=$(run_cli output -raw status)
  [ "$status" = ready ] || fail "the cluster's status is \"$status\", expected \"ready\"."
}

expect_value() {
  local key=$1 expected=$2 actual
  actual=$(etcdctl get "$key" --print-value-only)
  [ "$actual" = "$expected" ] || fail "the key $key has the value \"$actual\", expected \"$expected\"."
}

expect_empty_plan() {
  run_cli plan -detailed-exitcode || fail "the plan failed or is not empty."
}

expect_drift() {
  local code=0 sentence
  run_cli plan -detailed-exitcode | tee "$scratch/plan.txt" || code=$?
  [ "$code" -eq 2 ] || fail "the plan exited with code $code, expected 2 for changes."
  for sentence in "$@"; do
    grep --quiet --fixed-strings "$sentence" "$scratch/plan.txt" || fail "the plan does not report \"$sentence\"."
  done
}

create_cluster() {
  log "Create a CA and a member"
  needs_destroy=true
  apply
  systemctl is-active step-ca.service || fail "step-ca.service is not active."
  etcdctl put before-backup original
  expect_value before-backup original
  expect_empty_plan
}

repair_drift() {
  log "Find and repair drift"
  echo 'log-level: debug' | as_root tee --append "$MEMBER_CONFIGURATION"
  as_root systemctl stop "$MEMBER_UNIT"
  expect_drift "$MEMBER_CONFIGURATION was edited" "unit $MEMBER_UNIT is stopped"
  apply
  local configuration
  configuration=$(as_root cat "$MEMBER_CONFIGURATION")
  [[ $configuration != *log-level* ]] || fail "$MEMBER_CONFIGURATION still has the edit."
  systemctl is-active "$MEMBER_UNIT" || fail "$MEMBER_UNIT is not active."
  expect_value before-backup original
  expect_empty_plan
}

take_backup() {
  log "Take a backup"
  export TF_VAR_take_snapshot=true
  apply
  snapshot=$(run_cli output -raw snapshot)
  [ -s "$snapshot" ] || fail "the snapshot $snapshot is missing or empty."
}

restore_backup() {
  log "Change the data, and restore the backup"
  etcdctl del before-backup
  etcdctl put after-backup later
  expect_value before-backup ''
  expect_value after-backup later
  export TF_VAR_restore_from=$snapshot
  apply
  expect_value before-backup original
  expect_value after-backup ''
  expect_empty_plan
}

# A restore moves the member's data aside, and a destroy keeps that copy even with `delete_data`.
# It is the test's own, because the test refuses to start if /var/lib/etcd-members holds a file.
remove_replaced_data() {
  as_root sh -c 'rm --recursive --force /var/lib/etcd-members/deleted/etcd-smoke-1-*'
}

destroy_cluster() {
  log "Destroy everything"
  run_cli destroy -auto-approve
  needs_destroy=false
  remove_replaced_data
  local traces
  traces=$(list_traces)
  [ -z "$traces" ] || fail "the destroy has left:"$'\n'"$traces"
}

# Cleanup. Bash ignores `set -e` in these functions, because `clean_up` tests their results.

print_journal() {
  log "The journal of the member and the CA"
  as_root journalctl --no-pager --since "-${SECONDS}s" --lines 40 --unit "$MEMBER_UNIT" --unit step-ca.service
}

# A plan uploads the helper, and only the destruction of a resource removes it.
remove_unused_helper() {
  local ledgers
  ledgers=$(list_ledgers) || return
  [ -n "$ledgers" ] || as_root rm --recursive --force /opt/etcd-node/cache
}

destroy_after_failure() {
  log "Destroy what the failed test has created"
  # The restore block may be the cause of the failure.
  unset TF_VAR_restore_from
  run_cli destroy -auto-approve && remove_replaced_data && remove_unused_helper
}

# Removes only directories that did not exist before the test and hold no file, so it cannot delete data.
remove_empty_directories() {
  local paths path
  paths=$(list_existing "${absent_paths[@]}") || return
  for path in $paths; do
    as_root find "$path" -type d -empty -printf 'removing the empty directory %p\n' -delete || return
  done
}

revoke_key() {
  if [[ -n $public_key && -s $authorized_keys ]]; then
    # A public key has no other characters that are special in a basic regular expression.
    sed --in-place --follow-symlinks "\\|$public_key|d" "$authorized_keys" || return
  fi
  if $created_authorized_keys && [ ! -s "$authorized_keys" ]; then
    rm "$authorized_keys" || return
  fi
  if $created_ssh_directory; then
    rmdir --ignore-fail-on-non-empty "${authorized_keys%/*}"
  fi
}

report_remains() {
  local traces
  traces=$(list_traces) || return
  [ -n "$traces" ] || return 0
  printf 'The test could not remove:\n%s\n' "$traces" >&2
  if [ -e "$HELPER" ]; then
    echo "As root, list its resources with \`$HELPER status\`, and remove them with \`$HELPER leave\`." >&2
  fi
  return 1
}

clean_up() {
  local code=$?
  # A closed terminal or pipe must not end the cleanup before the key is revoked.
  trap '' HUP PIPE
  trap : INT TERM
  set +e
  if $needs_destroy; then
    print_journal
    destroy_after_failure
  fi
  log "Clean up"
  revoke_key || code=1
  remove_empty_directories || code=1
  rm --recursive --force "$scratch" || code=1
  report_remains || code=1
  if [ "$code" -eq 0 ]; then
    echo "smoke test passed: $cli"
    exit 0
  fi
  echo "smoke test failed: $cli" >&2
  exit 1
}

main() {
  parse_arguments "$@"
  resolve_arguments
  require_prerequisites
  lock_machine
  require_no_cluster
  record_absent_paths

  user=$(id --user --name)
  # sshd uses the home directory of the account, which can differ from $HOME.
  authorized_keys=$(getent passwd "$user" | cut --delimiter : --fields 6)/.ssh/authorized_keys
  public_key=
  created_ssh_directory=false
  created_authorized_keys=false
  needs_destroy=false
  scratch=$(realpath "$(mktemp --directory --tmpdir etcd-smoke.XXXXXX)")
  module=$scratch/module
  trap clean_up EXIT
  # Bash runs this trap only after the current command, so the CLI can save its state first.
  trap 'exit 1' HUP INT PIPE TERM

  isolate_environment
  set_variables
  initialize_module
  record_host_keys
  authorize_key

  create_cluster
  repair_drift
  take_backup
  restore_backup
  destroy_cluster
}

main "$@"
