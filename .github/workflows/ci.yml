name: ci
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
defaults:
  run:
    shell: bash
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/lab
      # The lab boots containers, which requires root.
      - name: Run all tests
        env:
          # Optional. It is empty in pull requests from forks, which use debootstrap's default mirror.
          ETCD_LAB_MIRROR: ${{ vars.DEBIAN_MIRROR }}
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" bash .ci/run
      - name: Let the cache read what root built
        run: sudo chown --recursive "$USER" target ~/.cargo /var/lib/etcd-lab/programs

  macos:
    runs-on: macos-15
    steps:
      - uses: actions/checkout@v4
      - uses: opentofu/setup-opentofu@v1
        with:
          tofu_version: 1.11.5
          tofu_wrapper: false
      - uses: Swatinem/rust-cache@v2
      - name: Build and smoke-test the provider, without helpers
        run: |
          rustup toolchain install
          cargo build --locked --package provider --bin terraform-provider-etcd
          tests/smoke/run target/debug/terraform-provider-etcd tofu
      - name: Check that the tests without hosts compile
        run: |
          brew install protobuf
          cargo check --locked --tests

  workflows:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26"
          cache: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yml terragrunt-examples/.github/workflows/*.yml
      - run: shellcheck tests/smoke/run
