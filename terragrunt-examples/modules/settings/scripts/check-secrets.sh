# Rejects files of secrets that other users can read. Arguments: the files, which may be missing.
for file; do
  if [ "${file#/}" = "$file" ]; then
    echo "secrets_directory and ETCD_SECRETS_DIRECTORY must be absolute paths." >&2
    exit 1
  fi
  if [ -e "$file" ] && [ -n "$(find -L "$file" -perm -040 -o -perm -004)" ]; then
    echo "Other users can read the secrets in $file. Run: chmod 600 $file" >&2
    exit 1
  fi
done
