# Rejects files of secrets that other users can read, and a unit's secrets in the file that all units read.
# Arguments: the files, which may be missing.
of_a_unit='backup_secrets|import_key|issuer_password|rbac_passwords|restore_(identity|passphrase|secrets)|snapshot_secrets'
for file; do
  if [ "${file#/}" = "$file" ]; then
    echo "secrets_directory and ETCD_SECRETS_DIRECTORY must be absolute paths." >&2
    exit 1
  fi
  if [ -e "$file" ] && [ -n "$(find -L "$file" -perm -040 -o -perm -004)" ]; then
    echo "Other users can read the secrets in $file. Run: chmod 600 $file" >&2
    exit 1
  fi
  # The last file is the unit's own, whatever its name.
  shift
  if [ $# -gt 0 ] && [ "${file##*/}" = common.tfvars ] && grep -Eqs "^[[:space:]]*($of_a_unit)[[:space:]]*=" "$file"; then
    echo "All units read $file, so it may set only secret_access_keys. Move its other secrets to UNIT.tfvars." >&2
    exit 1
  fi
done
