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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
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
          TFVARS_CA: ${{ secrets.TFVARS_CA }}
          TFVARS_CONFIG: ${{ secrets.TFVARS_CONFIG }}
          TFVARS_EVENTS: ${{ secrets.TFVARS_EVENTS }}
          TFVARS_K8S: ${{ secrets.TFVARS_K8S }}
          PROXMOX_VE_API_TOKEN: ${{ secrets.PROXMOX_VE_API_TOKEN }}
