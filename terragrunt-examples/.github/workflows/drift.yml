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
  etcd:
    # Its key runs one fixed command. Let this environment read only the states below etcd/.
    environment: etcd-drift
    if: ${{ !contains(vars.UNITS_DIRECTORY, 'live/clusters') }}
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - name: Check the etcd units
        run: bash "$GITHUB_WORKSPACE/.github/run.sh" env ETCD_READ_ONLY=true "$GITHUB_WORKSPACE/live/nightly.sh"
        working-directory: ${{ contains(vars.UNITS_DIRECTORY, 'live/etcd') && vars.UNITS_DIRECTORY || 'live/etcd' }}
        env:
          VARIABLES: ${{ toJSON(vars) }}
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          SSH_PRIVATE_KEY: ${{ secrets.READ_ONLY_SSH_KEY }}

  talos:
    # These states hold the administrators' secrets. Restrict this environment to the default branch.
    environment: drift
    if: ${{ !contains(vars.UNITS_DIRECTORY, 'live/etcd') }}
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - name: Check the other units
        run: bash "$GITHUB_WORKSPACE/.github/run.sh" env 'TG_FILTER=!./etcd/**' "$GITHUB_WORKSPACE/live/nightly.sh"
        working-directory: ${{ vars.UNITS_DIRECTORY || 'live' }}
        env:
          VARIABLES: ${{ toJSON(vars) }}
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          SSH_PRIVATE_KEY: ${{ secrets.BUILDER_SSH_KEY }}
          SSH_BACKUP_KEY: ${{ secrets.READ_ONLY_SSH_KEY }}
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN }}
          PROXMOX_VE_API_TOKEN: ${{ secrets.PROXMOX_VE_API_TOKEN }}
