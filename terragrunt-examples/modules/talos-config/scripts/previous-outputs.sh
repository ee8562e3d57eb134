# Passes the unit's current outputs to its module, as the variable previous_outputs.
# Argument: read, or ignore to pass none.
file=previous.auto.tfvars.json
umask 077
rm -f $file
outputs="{}"
if [ "$1" = read ] && ! outputs=$("$TG_CTX_TF_PATH" output -json); then
  echo "The state cannot be read, so the addresses of this cluster's etcd members are unknown. Nothing was changed. Restore access to the state, and run the command again." >&2
  exit 1
fi
printf '{"previous_outputs": %s}' "$outputs" >$file
