# Python packages are updated by workflows/update-locks.yml. CONTRIBUTING.md lists what must be updated manually.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
