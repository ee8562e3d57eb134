# Publishes a tag such as v0.3.0 as a signed release. See docs/releasing.md.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  check:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - name: Require a signing key
        env:
          HAS_KEY: ${{ secrets.GPG_PRIVATE_KEY != '' && vars.GPG_FINGERPRINT != '' }}
        run: |
          if [ "$HAS_KEY" != true ]; then
            echo "::error::Both registries require a signature. Set the secret GPG_PRIVATE_KEY and the variable GPG_FINGERPRINT."
            exit 1
          fi
      # The demo trusts every key in this file, so it must hold no other.
      - name: Require the signing key's public key in the repository
        env:
          GPG_FINGERPRINT: ${{ vars.GPG_FINGERPRINT }}
          KEY_FILE: .github/release-key.asc
        run: |
          remedy="Run 'gpg --armor --export $GPG_FINGERPRINT >$KEY_FILE', commit, and tag again."
          if ! keys=$(gpg --batch --with-colons --show-keys "$KEY_FILE"); then
            echo "::error::$KEY_FILE is missing or is not an OpenPGP key. $remedy"
            exit 1
          fi
          if grep -Eq '^(sec|ssb):' <<<"$keys"; then
            echo "::error::$KEY_FILE contains a private key. Revoke that key, and create a new one."
            exit 1
          fi
          committed=$(awk -F: '$1 == "fpr" && previous == "pub" { print $10 } { previous = $1 }' <<<"$keys" | xargs)
          expected=${GPG_FINGERPRINT// /}
          if [ "$committed" != "${expected^^}" ]; then
            echo "::error::$KEY_FILE must hold only the key $GPG_FINGERPRINT, but it holds $committed. $remedy"
            exit 1
          fi
      - name: Require the tag's version in the sources and the changelog
        run: |
          version=${GITHUB_REF_NAME#v}
          if ! grep -Fxq "version = \"$version\"" Cargo.toml || ! grep -Fq "## $version - " CHANGELOG.md; then
            echo "::error::Run 'cargo lab release prepare $version', commit, and tag again."
            exit 1
          fi

  audit:
    uses: ./.github/workflows/audit.yml

  checksums:
    uses: ./.github/workflows/checksums.yml

  # Includes the smoke test on real machines.
  build:
    needs: [check, audit, checksums]
    uses: ./.github/workflows/build.yml

  pack:
    needs: build
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: part-*
          merge-multiple: true
          path: target/parts
      # Build scripts of dependencies run here, before the key is present.
      - run: cargo lab --help
      - name: Pack and sign
        env:
          GPG_PRIVATE_KEY: ${{ secrets.GPG_PRIVATE_KEY }}
          GPG_FINGERPRINT: ${{ vars.GPG_FINGERPRINT }}
        run: |
          gpg --batch --import <<<"$GPG_PRIVATE_KEY"
          cargo lab release pack --sign "$GPG_FINGERPRINT"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: dist
          path: target/dist
          if-no-files-found: error

  # A job of its own, so that no build script runs with the permission to sign provenance.
  attest:
    needs: pack
    runs-on: ubuntu-24.04
    permissions:
      attestations: write
      contents: read
      id-token: write
    steps:
      # Each artifact gets a directory of its name.
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: |
            dist/*
            sbom/*
            part-helper-*/*

  publish:
    needs: attest
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: dist
          path: dist
      # The SBOM stays out of the checksum file: the Terraform Registry rejects a release that lists other files there.
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: sbom
          path: sbom
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* sbom/* --verify-tag \
            --notes "[Changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)"
