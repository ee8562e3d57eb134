#!/bin/sh
# Plans all units below the current directory without changing anything. The last lines list the problems of each unit, and the
# command to run. Exits with code 0 if there is no problem, 2 if there is one, and 1 if a unit could not be planned. Requires
# jq.
# shellcheck source-path=SCRIPTDIR disable=SC2016
case $0 in */*) live=${0%/*} ;; *) live=. ;; esac
. "$live/common/units/plan-units.sh"
has_failed=false
# shellcheck disable=SC2119
plan_units || has_failed=true
[ -s "$plans/report.json" ] || exit 1

# For a unit whose plan failed, each error with its explanation, or the whole output if there is none.
failed='
  def words: [splits("\\s+") | select(. != "")] | join(" ");
  def is_source: test("^ +(with|on) ");
  .[] | select(.Result == "failed")
  | (.Cause // "it could not be planned" | gsub("\n *exit status.*|\n *[*] .*|^error occurred:"; "") | gsub("\n +\n"; "\n\n")) as $output
  | [$output | split("\n *Error: "; "")[1:][] | split("\n\n") | map(select(is_source | not) | words | select(. != ""))[:2] | join(": ")] as $errors
  | {unit: .Name, command: "plan", problems: [$errors[] // ($output | words)]}'

# For other units, each status other than ready, each drift and each problem of this provider's resources, each problem of a Talos
# node, a wrong root_fingerprint, and each other change.
planned='
  [.prior_state.values.root_module // {} | recurse(.child_modules[]?) | .resources[]? | select(is_ours).values] as $objects
  | [$objects[].status? | strings | select(. != "ready")] as $statuses
  | [.checks[]? | select(.address.to_display == "check.nodes") | .instances[]?.problems[]?.message | split("\n")[1:][]] as $nodes
  | [.checks[]? | select(.address.to_display == "check.root_fingerprint") | .instances[]?.problems[]?.message] as $roots
  | [.resource_changes[]? | select(.change.actions - ["no-op", "read"] != [])] as $changes
  | [$changes[] | select((is_ours | not) or (.change.before.drift | length == 0)).address] as $unapplied
  | {unit: $unit, command: (if $changes == [] then "plan" else "apply" end), problems: [
      ($statuses | sort_by(test("quorum") | not)[]),
      $objects[].drift[]?,
      ($objects[] | "\(.name?): \(.problems[]?)"),
      $nodes[],
      $roots[],
      ($unapplied | select(. != []) | "its configuration was not applied: \(join(", "))")
    ]}'

summary='
  def once: reduce .[] as $line ([]; . + ([$line] - .));
  sort_by(.unit)[] | select(.problems != [])
  | "\n\(.unit): (cd \(.unit) && terragrunt \(.command))", "  - \(.problems | once[])"'

jq "$failed" "$plans/report.json" >"$plans/problems" || exit 1
read_plans "$planned" >>"$plans/problems" || exit 1
wrong=$(jq --slurp --raw-output "$summary" "$plans/problems") || exit 1
[ -n "$wrong" ] && printf '%s\n' "$wrong"
! $has_failed || exit 1
[ -z "$wrong" ] || exit 2
