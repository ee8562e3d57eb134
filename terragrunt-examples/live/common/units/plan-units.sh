# What nightly.sh and changes.sh share. They source this file, which leaves a private directory in $plans until they exit.
# shellcheck shell=sh
for program in terragrunt jq; do
  command -v "$program" >/dev/null || {
    echo "$program is not on the PATH. No unit was checked."
    exit 1
  }
done
plans=$(mktemp -d) || exit 1 # Plans contain secrets.
trap 'rm -rf "$plans"' EXIT
trap 'exit 1' HUP INT TERM
mkdir "$plans/units"

# Plans all units below the current directory, with these arguments, and writes $plans/report.json. Fails if a unit does.
plan_units() {
  terragrunt run --all --non-interactive --queue-ignore-errors --json-out-dir "$plans/units" \
    --report-file "$plans/report.json" --report-format json plan -- -detailed-exitcode -no-color "$@"
  case $? in 0 | 2) ;; *) return 1 ;; esac
}

# Runs a jq program on each unit's plan, with the unit's directory in $unit. is_ours accepts this provider's resources.
read_plans() {
  find "$plans/units" -name tfplan.json | while read -r plan; do
    jq --arg unit "$(dirname "${plan#"$plans"/units/}")" 'def is_ours: .provider_name | endswith("/etcd-fleet/etcd");'"$1" "$plan" || exit 1
  done
}
