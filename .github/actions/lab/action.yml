name: lab
description: Installs what `cargo lab` cannot, and restores its builds and peers.
inputs:
  cache:
    description: Whether the job builds enough to need the caches.
    default: "true"
runs:
  using: composite
  steps:
    - uses: actions/setup-go@40f1582b2485089dde7abd97c1529aa768e1baff # v5.6.0
      with:
        go-version: "1.26"
        cache: false
    - uses: hashicorp/setup-terraform@b9cd54a3c349d3f38e8881555d616ced269862dd # v3.1.2
      with:
        terraform_version: 1.15.5
        terraform_wrapper: false
    # Without it, the tests that need MinIO are skipped.
    - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      with:
        init-shell: none
    - name: Install the toolchain and the keys that verify Debian's packages
      shell: bash
      run: |
        rustup toolchain install
        sudo apt-get -qq update
        sudo apt-get -qq install --yes debian-archive-keyring
    - shell: bash
      run: sudo install --directory --owner "$USER" /var/lib/etcd-lab
    - if: inputs.cache == 'true'
      uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
    # The base roots are not cached, because the runner's user cannot restore the owners of their files.
    - if: inputs.cache == 'true'
      uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
      with:
        key: peers-${{ github.job }}-${{ runner.arch }}-${{ hashFiles('tests/lab/programs/**', 'tests/lab/release/earlier.rs') }}
        restore-keys: peers-${{ github.job }}-${{ runner.arch }}-
        path: |
          /var/lib/etcd-lab/programs
          /var/lib/etcd-lab/releases/*/provider
          /var/lib/etcd-lab/releases/*/sources
          /var/lib/etcd-lab/times.tsv
