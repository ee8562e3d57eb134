# Rejects files of secrets that other users can read, and sets the variable is_new of an etcd unit.
# Arguments: the unit's files of secrets, which may be missing.
sh "$(dirname "$0")/check-secrets.sh" "$@" || exit 1

# OpenTofu ignores an input that the module lacks, and the module cannot tell false from the default of these two.
for name in $(awk 'BEGIN { for (name in ENVIRON) if (sub(/^TF_VAR_/, "", name)) print name }'); do
  grep -qsw -e "$name" terragrunt.hcl || continue
  case $name in delete_data | forget_unreachable) ;; *) grep -qF "variable \"$name\"" ./*.tf && continue ;; esac
  echo "The input $name of this unit's terragrunt.hcl could be ignored. Move it to its cluster.hcl or ca.hcl." >&2
  exit 1
done

is_new=true
"$TG_CTX_TF_PATH" output -json status >/dev/null 2>&1 && is_new=false
echo "is_new = $is_new" >new.auto.tfvars
