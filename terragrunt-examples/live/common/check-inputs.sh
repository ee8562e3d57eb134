#!/bin/sh
# Rejects inputs that the module in the current directory does not declare, because OpenTofu silently ignores them.
# Terragrunt passes inputs as TF_VAR_ variables. The argument lists those that were set before, as `--list` prints them.
list() { awk 'BEGIN { for (name in ENVIRON) if (sub(/^TF_VAR_/, "", name)) print name }'; }
if [ "$1" = --list ]; then
  list
  exit
fi
declared=$(sed -n 's/^variable "\([^"]*\)".*/\1/p' ./*.tf)
list | grep -vxF "$1" | xargs sh "$(dirname "$0")/check-names.sh" all "The module has no input named" "$declared"
