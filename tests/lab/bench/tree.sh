# Creates, plans or removes a Terragrunt tree in the current directory.
#
#   EXAMPLES=… TERRAGRUNT=… bash tree.sh create|plan|remove etcd|talos|plain COUNT
set -euo pipefail
step=$1 layout=$2 count=$3
tree=$PWD/tree

# An OpenTofu that does nothing, and whose outputs satisfy every dependency.
write_stub() {
    cat >"$tree/tofu" <<'END'
#!/bin/sh
case $1 in
*version) echo "OpenTofu v1.12.0" ;;
init) mkdir -p .terraform/providers .terraform/modules && : >.terraform.lock.hcl ;;
output) echo '{}' ;;
esac
END
    chmod +x "$tree/tofu"
}

add_etcd_clusters() {
    local number unit
    for number in $(seq 4 "$count"); do
        unit=$tree/live/etcd/c$number
        mkdir "$unit"
        cp "$tree/live/etcd/k8s/terragrunt.hcl" "$unit"
        printf 'locals {\n  client_port = %d\n  peer_port = %d\n}\n' \
            $((3000 + 2 * number)) $((3001 + 2 * number)) >"$unit/cluster.hcl"
    done
}

add_talos_clusters() {
    local number cluster
    for number in $(seq 104 $((100 + count))); do
        cluster=$tree/live/clusters/cluster-$number
        cp -r "$tree/live/clusters/cluster-102" "$cluster"
        sed -i -E "s/(cluster_id +=).*/\1 $number/; s/(cluster_name +=).*/\1 \"c$number\"/" "$cluster/cluster.hcl"
    done
}

add_plain_units() {
    local number
    echo 'inputs = { settings = {} }' >"$tree/root.hcl"
    mkdir -p "$tree/plain/ca"
    cat >"$tree/plain/ca/terragrunt.hcl" <<END
include "root" {
  path = find_in_parent_folders("root.hcl")
}
terraform {
  source = "$tree/modules//etcd-cluster"
}
END
    for number in $(seq "$count"); do
        cp -r "$tree/plain/ca" "$tree/plain/c$number"
        cat >>"$tree/plain/c$number/terragrunt.hcl" <<END
dependency "ca" {
  config_path  = "../ca"
  mock_outputs = { issuer = "mock" }
}
inputs = { issuer = dependency.ca.outputs.issuer }
END
    done
}

case $step/$layout in
create/*)
    rm -rf "$tree"
    cp -r "$EXAMPLES" "$tree"
    write_stub
    ;;&
create/etcd) add_etcd_clusters ;;
create/talos) add_talos_clusters ;;
create/plain) add_plain_units ;;
plan/etcd) cd "$tree/live/etcd" ;;&
plan/talos) cd "$tree/live/clusters" ;;&
plan/plain) cd "$tree/plain" ;;&
plan/*)
    export TG_TF_PATH=$tree/tofu ETCD_SECRETS_DIRECTORY=$tree/secrets
    "$TERRAGRUNT" --non-interactive --no-color run --all plan
    ;;
remove/*) rm -rf "$tree" ;;
esac
