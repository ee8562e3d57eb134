# Prints "true" if a state has an output, and nothing if it does not or cannot be read.
# Arguments: a configuration in JSON with only the backend, and the output's name.
directory=$(mktemp -d) || exit 0
trap 'rm -rf "$directory"' EXIT
cd "$directory" || exit 0
printf '%s' "$1" >backend.tf.json
cli=${TG_TF_PATH:-$(command -v tofu || echo terraform)}
unset TF_DATA_DIR
if { "$cli" init -input=false && "$cli" output -json "$2"; } >/dev/null 2>&1; then echo true; fi
