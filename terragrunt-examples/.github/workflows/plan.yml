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
  plan:
    # A plan runs the code of the pull request with access to the hosts. Require a reviewer for this environment.
    environment: plan
    if: github.event.pull_request.head.repo.full_name == github.repository
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Plan
        run: bash "$GITHUB_WORKSPACE/.github/run.sh" terragrunt run --all plan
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
