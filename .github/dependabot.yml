# The cooldown leaves time for a compromised version to be noticed and withdrawn. It does not delay security updates.
version: 2
updates:
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/lab]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    commit-message:
      prefix: deps
    groups:
      crates:
        update-types: [minor, patch]
