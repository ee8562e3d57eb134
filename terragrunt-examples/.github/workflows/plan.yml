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
      - uses: actions/checkout@11d5960a326750d5838078e36cf38b85af677262 # v4.4.0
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
          TFVARS_CA: ${{ secrets.TFVARS_CA }}
          TFVARS_CONFIG: ${{ secrets.TFVARS_CONFIG }}
          TFVARS_EVENTS: ${{ secrets.TFVARS_EVENTS }}
          TFVARS_K8S: ${{ secrets.TFVARS_K8S }}
          PROXMOX_VE_API_TOKEN: ${{ secrets.PROXMOX_VE_API_TOKEN }}
