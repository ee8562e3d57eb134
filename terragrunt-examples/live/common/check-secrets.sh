#!/bin/sh
# Rejects files of secrets that other users can read. A file may be missing.
for file; do
  case "$file" in
  /*) ;;
  *)
    echo "ETCD_SECRETS_DIRECTORY must be an absolute path." >&2
    exit 1
    ;;
  esac
  if [ -e "$file" ] && [ -n "$(find -L "$file" -perm -040 -o -perm -004)" ]; then
    echo "Other users can read the secrets in $file. Run: chmod 600 $file" >&2
    exit 1
  fi
done
