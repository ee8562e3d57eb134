#!/bin/sh
# Usage: changes.sh [--full] [PLAN OPTION]...
#
# Plans all units below the current directory without changing anything, and prints each unit's changes, steps, warnings and
# errors. With --full, the whole plans follow. Exits with code 1 if a unit could not be planned, and otherwise with code 0.
# Requires jq.
# shellcheck source-path=SCRIPTDIR disable=SC2016
case $0 in */*) live=${0%/*} ;; *) live=. ;; esac
. "$live/common/units/plan-units.sh"
is_full=false
[ "${1:-}" != --full ] || { is_full=true && shift; }

# A plan file has no warnings, so they come from the log, which names the unit of each message.
unset TG_TF_FORWARD_STDOUT TG_LOG_DISABLE TG_LOG_CUSTOM_FORMAT
export TG_LOG_FORMAT=json TG_LOG_LEVEL=info
code=0
plan_units "$@" >"$plans/log" 2>&1 || code=1

print_log_errors() {
  jq --raw-input --raw-output '(fromjson? | objects // {level: "error", msg: .}) | select(.level == "error").msg' "$plans/log"
}
if [ ! -s "$plans/report.json" ]; then
  echo "No unit was planned."
  print_log_errors
  exit 1
fi

# Only this provider's values are shown, because it marks its secrets.
changes='
  def action: {"no-op": "", create: "create", update: "update", delete: "DESTROY", forget: "FORGET"}[.actions | join(" ")] // "REPLACE";
  def is_plain($name): [.before[$name], .after[$name] | iterables] + [.before_sensitive[$name]?, .after_sensitive[$name]? | select(. == true)] == [];
  def attributes($has_values):
    (.before + .after | keys - (if $has_values then ["change_plan", "drift", "generation", "problems", "status"] else [] end))[] as $name
    | select(.before[$name] != .after[$name] and .after_unknown[$name] != true)
    | if $has_values and is_plain($name) then "\($name): \(.before[$name] | tojson) -> \(.after[$name] | tojson)" else "\($name) changes" end;
  def steps:
    if is_ours then .change | ("drift: " + .before.drift[]?), (select(.after.change_plan != .before.change_plan) | .after.change_plan[]?)
    elif .type == "terraform_data" and .name == "rollout" and ([.change.after_sensitive.input? | .. | select(. == true)] == [])
    then .change.after.input? | arrays[] | strings
    else empty end;
  {$unit, order: 1, lines: [
    (.resource_changes[]? | select(.change.actions != ["read"]) | .address as $address
      | (.previous_address // empty | "move \(.) to \($address)"),
        (.change.importing // empty | "import \($address)"),
        (select(.change | action != "") | is_ours as $has_values
          | "\(.change | action) \($address)",
            "  " + ((.change | select(.before != null and .after != null) | attributes($has_values)), steps))),
    # The outputs of a new unit are no news.
    (["no-op", (select(any(.resource_changes[]?; .change.actions == ["create"])) | "create")] as $expected
      | [.output_changes // {} | to_entries[] | select(.value.actions - $expected != []).key] | select(. != []) | "outputs: \(join(", "))")
  ]}'

# The output of each plan, by unit.
outputs='
  [inputs | fromjson? | objects | select(.level == "stdout" and .["tf-command-args"][0] == "plan")]
  | group_by(.["working-dir"])[] | {unit: (.[0]["working-dir"] // "."), text: (map(.msg) | add)}'

# Warnings lose the paragraphs that quote the configuration.
warnings='
  def lines: split("\n─")[0] | split("\n\n")[] | select(test("^ +(with|on) ") | not) | split("\n")[] | select(. != "");
  {unit, order: 2, lines: [.text | split("\nWarning: ")[1:][] | [lines] | "Warning: \(.[0])", "  \(.[1:][])"]}'

errors='
  .[] | select(.Result != "succeeded" and .Result != "excluded")
  | {unit: .Name, order: 0, lines: ["FAILED", (.Cause // .Reason // empty | ltrimstr("error occurred:") | split("\n")[] | select(test("\\S")))]}'

summary='
  group_by(.unit)[] | .[0].unit as $unit | [sort_by(.order)[].lines[]]
  | if . == [] then "\($unit): no changes" else "\($unit):", "  \(.[])" end'

jq --null-input --raw-input "$outputs" "$plans/log" >"$plans/outputs" || exit 1
{ jq "$errors" "$plans/report.json" && read_plans "$changes" && jq "$warnings" "$plans/outputs"; } >"$plans/lines" || exit 1
jq --slurp --raw-output "$summary" "$plans/lines" || exit 1

# The report has no cause for Terragrunt's own errors, such as a dependency without outputs.
has_causes='map(select(.Result == "failed") | has("Cause")) | any and all'
if [ $code != 0 ] && ! jq --exit-status "$has_causes" "$plans/report.json" >/dev/null; then
  print_log_errors
fi

# A hook names the environment's overrides, in plain text.
grep '^Note: ' "$plans/log" | sort -u
if $is_full; then
  jq --raw-output '"\nThe whole plan of \(.unit):\n\(.text)"' "$plans/outputs" || exit 1
fi
exit $code
