# Arguments: the cluster's directory if a destroy is to be refused, or "", and the unit's file of secrets if it has one.
#
# Terragrunt generates files with mode 0644, and those with variables hold secrets. In the cache of an earlier tree, the file
# of patches would add to the settings.
rm -f patches.auto.tfvars.json
chmod 700 . && chmod 600 ./*.auto.tfvars.json || exit 1
[ -z "$2" ] || sh "$(dirname "$0")/check-secrets.sh" "$2" || exit 1
[ -z "$1" ] || [ "$TG_CTX_COMMAND" = init ] || exec sh "$(dirname "$0")/protect.sh" "$1"
