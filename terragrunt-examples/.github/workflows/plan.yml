# Plans all units for a pull request. live/README.md describes the setup.
name: plan
on:
  pull_request:
permissions:
  contents: read
concurrency:
  group: plan-${{ github.event.pull_request.number }}
  cancel-in-progress: true
jobs:
  etcd:
    # A preview needs no SSH key and no backup secret. Let this environment read only the states below etcd/.
    environment: etcd-plan
    if: ${{ github.event.pull_request.head.repo.full_name == github.repository && !contains(vars.UNITS_DIRECTORY, 'live/clusters') }}
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - name: Preview the etcd units
        run: bash "$GITHUB_WORKSPACE/.github/run.sh" env ETCD_READ_ONLY=true "$GITHUB_WORKSPACE/live/changes.sh" --full -refresh=false
        working-directory: ${{ contains(vars.UNITS_DIRECTORY, 'live/etcd') && vars.UNITS_DIRECTORY || 'live/etcd' }}
        env:
          VARIABLES: ${{ toJSON(vars) }}
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}

  talos:
    # The code of the pull request can read the administrators' secrets in these states. Set PLAN_TALOS only if this environment
    # requires a reviewer.
    environment: plan
    if: ${{ vars.PLAN_TALOS == 'true' && github.event.pull_request.head.repo.full_name == github.repository && !contains(vars.UNITS_DIRECTORY, 'live/etcd') }}
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
        with:
          persist-credentials: false
      - name: Plan the other units
        run: bash "$GITHUB_WORKSPACE/.github/run.sh" env 'TG_FILTER=!./etcd/**' "$GITHUB_WORKSPACE/live/changes.sh" --full
        working-directory: ${{ vars.UNITS_DIRECTORY || 'live' }}
        env:
          VARIABLES: ${{ toJSON(vars) }}
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          SSH_PRIVATE_KEY: ${{ secrets.BUILDER_SSH_KEY }}
          SSH_BACKUP_KEY: ${{ secrets.READ_ONLY_SSH_KEY }}
          REGISTRY_TOKEN: ${{ secrets.REGISTRY_TOKEN }}
          PROXMOX_VE_API_TOKEN: ${{ secrets.PROXMOX_VE_API_TOKEN }}
