# A pod that needs the virtual machine. See docs/use-cases/hypervisor.md.
apiVersion: batch/v1
kind: Job
metadata:
  name: on-vm
  namespace: default
spec:
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      nodeSelector: {infra.homecluster.dev/group: vms}
      containers:
        - name: work
          image: busybox:1.37
          command: [sleep, "60"]
          resources:
            requests: {cpu: "1", memory: 1Gi}
