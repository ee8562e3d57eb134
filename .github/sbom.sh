#!/usr/bin/env bash
# Writes the CycloneDX SBOM of the provider and its embedded helper to target/sbom. Needs cargo and syft, and compiles nothing.
set -euo pipefail
cd "$(dirname "$0")/.."

version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

# The helper, `node`, is embedded as a binary, so it is no dependency of the provider.
cargo tree --locked --package terraform-provider-etcd --package node --edges normal,build --prefix none \
  --target={x86_64,aarch64}-{unknown-linux-gnu,apple-darwin} >"$work/built"

# Cargo.lock also lists the crates of tests, of other platforms and of disabled features.
awk '
  NR == FNR { built[$1, $2]; next }
  !/^\[\[package\]\]/ || ($2, "v" $4) in built { print $0 "\n" }
' "$work/built" RS= FS='"' Cargo.lock >"$work/Cargo.lock"

SYFT_CHECK_FOR_APP_UPDATE=false SYFT_FILE_METADATA_SELECTION=none syft scan "file:$work/Cargo.lock" \
  --source-name terraform-provider-etcd --source-version "$version" \
  --output "cyclonedx-json=target/sbom/terraform-provider-etcd_${version}_sbom.cdx.json"
