# Work that may be interrupted. See docs/use-cases/gaming-pc.md.
apiVersion: batch/v1
kind: Job
metadata:
  name: render
  namespace: default
spec:
  backoffLimit: 20  # each reclaim counts as a failed attempt
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      nodeSelector: {infra.homecluster.dev/group: desktops}
      tolerations:
        - {key: nvidia.com/gpu, operator: Exists, effect: NoSchedule}
      containers:
        - name: render
          image: busybox:1.37
          command: [sleep, "300"]
          resources:
            requests: {cpu: "2", memory: 4Gi}
