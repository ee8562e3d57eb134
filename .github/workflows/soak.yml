# Runs the soak in shards. Running a job again resumes it. See tests/README.md.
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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: ./.github/actions/lab
      - id: verdicts
        uses: actions/cache/restore@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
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
        uses: actions/cache/save@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: /var/lib/etcd-lab/soak
          key: ${{ steps.verdicts.outputs.cache-primary-key }}
      - if: always()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: verdicts-${{ matrix.number }}
          path: /var/lib/etcd-lab/soak
          overwrite: true

  report:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/lab
        with:
          cache: "false"
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: verdicts-*
          merge-multiple: true
          path: /var/lib/etcd-lab/soak
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo lab soak --report
