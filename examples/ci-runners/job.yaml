# Three pods of a runner's size, to try the pool without a CI system. See docs/use-cases/ci-runners.md.
apiVersion: batch/v1
kind: Job
metadata:
  name: builds
  namespace: default
spec:
  parallelism: 3
  completions: 3
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      nodeSelector: {infra.homecluster.dev/group: ci}
      containers:
        - name: build
          image: busybox:1.37
          command: [sleep, "60"]
          resources:
            requests: {cpu: "3", memory: 8Gi}
