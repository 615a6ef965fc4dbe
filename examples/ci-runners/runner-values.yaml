# Values for GitHub's gha-runner-scale-set chart. See docs/use-cases/ci-runners.md.
githubConfigUrl: https://github.com/OWNER/REPOSITORY
githubConfigSecret: github
minRunners: 0  # a waiting runner would keep its machine on
maxRunners: 4
template:
  spec:
    restartPolicy: Never
    nodeSelector: {infra.homecluster.dev/group: ci}
    containers:
      - name: runner
        image: ghcr.io/actions/actions-runner:latest
        command: [/home/runner/run.sh]
        resources:
          requests: {cpu: "3", memory: 8Gi}  # two runners fit on each machine
