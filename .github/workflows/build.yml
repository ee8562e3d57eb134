# Builds both helpers and the provider for every platform on native runners, smoke-tests each provider there, and writes the SBOM.
# On the Ubuntu runners, it also runs a cluster with upstream's archives.
# The release workflow calls it. Start it by hand to try a release without publishing anything.
# A tag is built without a cache, so that no other run can influence what is published.
name: build
on:
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  helper:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # Pins the C compiler, which a reproducible build depends on.
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - if: github.ref_type != 'tag'
        uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
      - run: cargo lab release helper
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: part-helper-${{ runner.arch }}
          path: target/parts
          if-no-files-found: error

  linux:
    needs: helper
    strategy:
      matrix:
        include:
          - { platform: linux_amd64, runner: ubuntu-24.04 }
          - { platform: linux_arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - if: github.ref_type != 'tag'
        uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: part-helper-*
          merge-multiple: true
          path: target/parts
      - run: cargo lab release provider
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: part-${{ matrix.platform }}
          path: target/parts/terraform-provider-etcd_*
          if-no-files-found: error

  darwin:
    needs: helper
    strategy:
      matrix:
        include:
          - { platform: darwin_amd64, runner: macos-15-intel }
          - { platform: darwin_arm64, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - if: github.ref_type != 'tag'
        uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: part-helper-*
          merge-multiple: true
          path: target/parts
      # The lab does not run on macOS.
      - name: Build the provider
        env:
          PLATFORM: ${{ matrix.platform }}
        run: |
          rustup toolchain install
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          helper=$PWD/target/parts/etcd-node_${version}_linux
          export ETCD_NODE_EMBED=${helper}_amd64:${helper}_arm64
          export RUSTFLAGS="--remap-path-prefix=$HOME/.cargo=/cargo --remap-path-prefix=$PWD=/build"
          cargo build --locked --profile optimised --package terraform-provider-etcd
          cp target/optimised/terraform-provider-etcd "target/parts/terraform-provider-etcd_${version}_$PLATFORM"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: part-${{ matrix.platform }}
          path: target/parts/terraform-provider-etcd_*
          if-no-files-found: error

  smoke:
    needs: [linux, darwin]
    strategy:
      fail-fast: false
      matrix:
        target:
          - { platform: linux_amd64, runner: ubuntu-24.04 }
          - { platform: linux_arm64, runner: ubuntu-24.04-arm }
          - { platform: darwin_amd64, runner: macos-15-intel }
          - { platform: darwin_arm64, runner: macos-15 }
        # The oldest and the newest supported versions.
        clis:
          - { tofu: 1.11.5, terraform: 1.11.4 }
          - { tofu: 1.13.15, terraform: 1.15.5 }
    runs-on: ${{ matrix.target.runner }}
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: part-${{ matrix.target.platform }}
          path: part
      - uses: opentofu/setup-opentofu@9d84900f3238fab8cd84ce47d658d25dd008be2f # v1.0.8
        with:
          tofu_version: ${{ matrix.clis.tofu }}
          tofu_wrapper: false
      - uses: hashicorp/setup-terraform@b9cd54a3c349d3f38e8881555d616ced269862dd # v3.1.2
        with:
          terraform_version: ${{ matrix.clis.terraform }}
          terraform_wrapper: false
      - name: Install, init, validate and plan
        run: |
          chmod +x part/*
          tests/smoke/run part/* tofu terraform

  real-machine:
    needs: linux
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux_amd64, runner: ubuntu-24.04 }
          - { platform: linux_arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: part-${{ matrix.platform }}
          path: part
      - uses: opentofu/setup-opentofu@9d84900f3238fab8cd84ce47d658d25dd008be2f # v1.0.8
        with:
          tofu_version: 1.13.15
          tofu_wrapper: false
      # sshd ignores the authorized keys of a home directory that others can write to.
      - name: Start sshd
        run: |
          if [ ! -x /usr/sbin/sshd ]; then
            sudo apt-get -qq update
            sudo apt-get -qq install --yes openssh-server
          fi
          sudo ssh-keygen -A
          sudo systemctl start ssh.service
          chmod go-w ~
      - name: Create, repair, restore and destroy a cluster with upstream's archives
        run: |
          chmod +x part/*
          tests/smoke/real-machine.sh --modify-this-machine part/* tofu

  sbom:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          environment-name: sbom
          create-args: syft=1.44.0
          init-shell: none
      - run: rustup toolchain install
      - run: micromamba run --name sbom .github/sbom.sh
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: sbom
          path: target/sbom
          if-no-files-found: error
