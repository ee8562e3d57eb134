#!/bin/sh
# Rejects inputs that the current unit's module does not declare, because OpenTofu silently ignores them.
told=$(TG_LOG_LEVEL=info TG_LOG_DISABLE=false terragrunt hcl validate --inputs --log-custom-format '%msg' 2>&1)
case "$told" in
*'required inputs'*) ;;
*)
  printf '%s\n' "$told" >&2
  exit 1
  ;;
esac
unknown=$(printf '%s\n' "$told" | sed -n '/are unused:/,/required inputs/s/^[[:space:]]*- //p' | xargs)
[ -z "$unknown" ] && exit
echo "The module has no input named ${unknown}." >&2
exit 1
