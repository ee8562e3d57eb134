# Fails if a unit has drifted, is unhealthy, or has unapplied changes. live/README.md describes the setup.
name: drift
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: drift
jobs:
  drift:
    # Restrict this environment to the default branch.
    environment: drift
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check all units
        run: bash "$GITHUB_WORKSPACE/.github/run.sh" "$GITHUB_WORKSPACE/live/nightly.sh"
        working-directory: ${{ vars.UNITS_DIRECTORY || 'live' }}
        env:
          VARIABLES: ${{ toJSON(vars) }}
          SSH_PRIVATE_KEY: ${{ secrets.SSH_PRIVATE_KEY }}
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          ETCD_BACKUP_SECRET_ACCESS_KEY: ${{ secrets.ETCD_BACKUP_SECRET_ACCESS_KEY }}
          ETCD_RETENTION_SECRET_ACCESS_KEY: ${{ secrets.ETCD_RETENTION_SECRET_ACCESS_KEY }}
          ETCD_RESTORE_TEST_SECRET_ACCESS_KEY: ${{ secrets.ETCD_RESTORE_TEST_SECRET_ACCESS_KEY }}
          ETCD_RESTORE_TEST_IDENTITY: ${{ secrets.ETCD_RESTORE_TEST_IDENTITY }}
          ETCD_PATRONI_PASSWORD: ${{ secrets.ETCD_PATRONI_PASSWORD }}
          PROXMOX_VE_API_TOKEN: ${{ secrets.PROXMOX_VE_API_TOKEN }}
