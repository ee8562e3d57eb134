# Arguments: the cluster's directory if a destroy is to be refused, or "", and the unit's files of secrets if it has any.
#
# Terragrunt's cache keeps a file that a unit no longer generates. This one would apply every patch twice.
rm -f patches.auto.tfvars.json

# Terragrunt generates files with mode 0644, and those with variables hold secrets.
chmod 700 . && chmod 600 ./*.auto.tfvars.json || exit 1
protected_cluster=$1
shift
sh "$(dirname "$0")/check-secrets.sh" "$@" || exit 1
[ -z "$protected_cluster" ] || [ "$TG_CTX_COMMAND" = init ] || exec sh "$(dirname "$0")/protect.sh" "$protected_cluster"
