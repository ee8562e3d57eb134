# Checks Cargo.lock against the RustSec advisory database. See docs/releasing.md.
name: audit
on:
  schedule:
    - cron: "43 4 * * *"
  pull_request:
    paths: [Cargo.lock, .cargo/audit.toml, .github/workflows/audit.yml]
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          environment-name: audit
          create-args: cargo-audit=0.22.1
          init-shell: none
      - run: rustup toolchain install
      - run: micromamba run --name audit cargo-audit audit --deny unsound
