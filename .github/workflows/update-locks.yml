# Dependabot cannot regenerate requirements/*.lock, so this workflow does.
name: Update Python packages

on:
  schedule:
    - cron: "43 4 1 * *"
  workflow_dispatch:

permissions: {}

concurrency:
  group: ${{ github.workflow }}

jobs:
  update:
    name: Open a pull request
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write # push the branch
      pull-requests: write # open the pull request
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version-file: .python-version
      - run: make lock ARGS=--upgrade
      - name: Push the changes and open a pull request
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if git diff --quiet -- requirements; then
            echo "All locked packages are up to date."
            exit 0
          fi
          branch="update-locks-$GITHUB_RUN_ID"
          git switch --create "$branch"
          git -c user.name="github-actions[bot]" -c user.email="github-actions[bot]@users.noreply.github.com" \
            commit --message "Update the locked Python packages" -- requirements
          gh auth setup-git
          git push origin "$branch"
          gh pr create --head "$branch" --title "Update the locked Python packages" \
            --body "If the checks do not start, close and reopen this pull request."
