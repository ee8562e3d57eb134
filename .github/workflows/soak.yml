# Runs the soak in shards. Running a job again resumes it. See CONTRIBUTING.md.
name: soak
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        number: [1, 2, 3, 4]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      # Earlier releases are built from their commits.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: ./.github/actions/lab
      - id: verdicts
        uses: actions/cache/restore@v4
        with:
          path: /var/lib/etcd-lab/soak
          key: verdicts-${{ github.sha }}-${{ matrix.number }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: verdicts-${{ github.sha }}-${{ matrix.number }}-
      - name: Run the tests that have not passed
        env:
          ETCD_LAB_MIRROR: ${{ vars.DEBIAN_MIRROR }}
          SHARD: ${{ matrix.number }}/${{ strategy.job-total }}
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo lab soak --shard "$SHARD" --budget 240
      - name: Let the cache read what root built
        run: sudo chown --recursive "$USER" target ~/.cargo /var/lib/etcd-lab/programs
      - if: always()
        uses: actions/cache/save@v4
        with:
          path: /var/lib/etcd-lab/soak
          key: ${{ steps.verdicts.outputs.cache-primary-key }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: verdicts-${{ matrix.number }}
          path: /var/lib/etcd-lab/soak
          overwrite: true

  report:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/lab
        with:
          cache: "false"
      - uses: actions/download-artifact@v4
        with:
          pattern: verdicts-*
          merge-multiple: true
          path: /var/lib/etcd-lab/soak
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo lab soak --report
