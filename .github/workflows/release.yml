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
      - uses: actions/checkout@v4
      - name: Require a signing key
        env:
          HAS_KEY: ${{ secrets.GPG_PRIVATE_KEY != '' && vars.GPG_FINGERPRINT != '' }}
        run: |
          if [ "$HAS_KEY" != true ]; then
            echo "::error::Both registries require a signature. Set the secret GPG_PRIVATE_KEY and the variable GPG_FINGERPRINT."
            exit 1
          fi
      - name: Require the tag's version in the sources and the changelog
        run: |
          version=${GITHUB_REF_NAME#v}
          if ! grep -Fxq "version = \"$version\"" Cargo.toml || ! grep -Fq "## $version - " CHANGELOG.md; then
            echo "::error::Run 'cargo lab release prepare $version', commit, and tag again."
            exit 1
          fi

  build:
    needs: check
    uses: ./.github/workflows/build.yml

  pack:
    needs: build
    runs-on: ubuntu-24.04
    container: rust:1.95.0-bookworm
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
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
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: target/dist
          if-no-files-found: error

  publish:
    needs: pack
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag \
            --notes "[Changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)"
