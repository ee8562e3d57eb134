#!/bin/sh
# Plans all units below the current directory without changing anything. The last lines list each problem, its unit, and the
# command to run. Exits with code 0 if there is no problem, 2 if there is one, and 1 if a unit could not be planned. Requires
# jq.
for program in terragrunt jq; do
  command -v "$program" >/dev/null || {
    echo "$program is not on the PATH. No unit was checked."
    exit 1
  }
done
plans=$(mktemp -d) || exit 1 # Plans contain secrets.
trap 'rm -rf "$plans"' EXIT
mkdir "$plans/units"

terragrunt run --all --non-interactive --queue-ignore-errors --json-out-dir "$plans/units" \
  --report-file "$plans/report.json" --report-format json plan -- -detailed-exitcode
code=$?
[ -s "$plans/report.json" ] || exit 1

# For a unit whose plan failed, report each error, or the whole output if there is none.
failed='
  .[] | select(.Result == "failed")
  | [.Cause // "it could not be planned" | splits("\n *") | select(test("^(exit status.*|[*].*|error occurred:|)$") | not)] as $said
  | "\(.Name): \(($said[] | select(startswith("Error: "))) // ($said | join(" ")) | rtrimstr(".")). See: (cd \(.Name) && terragrunt plan)"'

# For other units, report each status other than ready, each drift, and each problem of a resource or a Talos node. Otherwise report
# unapplied changes.
unwell='
  [.prior_state.values.root_module // {} | recurse(.child_modules[]?) | .resources[]?.values] as $objects
  | [.checks[]? | select(.address.to_display == "check.nodes") | .instances[]?.problems[]?.message | split("\n")[1:][]] as $nodes
  | any(.resource_changes[]?; .change.actions - ["no-op", "read"] != []) as $changes
  | [([$objects[].status? | strings | select(. != "ready")] | unique | sort_by(test("quorum") | not)[]), $objects[].drift[]?, ($objects[] | "\(.name?): \(.problems[]?)"), $nodes[]] as $wrong
  | select($changes or $wrong != [])
  | "\($unit): \($wrong[] // "its configuration was not applied"). \(if $changes then "Run" else "See" end): (cd \($unit) && terragrunt \(if $changes then "apply" else "plan" end))"'

wrong=$(
  jq -r "$failed" "$plans/report.json"
  cd "$plans/units" && find . -name tfplan.json | sort | while read -r plan; do
    jq -r --arg unit "$(dirname "${plan#./}")" "$unwell" "$plan"
  done
)
[ -n "$wrong" ] && printf '%s\n' "$wrong"
case "$code" in
0 | 2) ;;
*) exit 1 ;;
esac
[ -z "$wrong" ] || exit 2
