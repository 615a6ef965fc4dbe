# A nightly backup of a volume to the NAS. The NFS volume wakes the NAS. See docs/use-cases/nas.md.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly
spec:
  schedule: "0 3 * * *"
  timeZone: Europe/Berlin  # your time zone
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 72000  # 20 hours; a backup that hangs would keep the NAS on
      template:
        spec:
          restartPolicy: OnFailure
          containers:
            - name: restic
              image: restic/restic:0.18.0
              command:
                - sh
                - -ec
                - |
                  restic cat config >/dev/null || restic init
                  restic backup --host homelab /data
              env:
                - {name: RESTIC_REPOSITORY, value: /backup/restic}
                - name: RESTIC_PASSWORD
                  valueFrom:
                    secretKeyRef: {name: restic, key: password}
              volumeMounts:
                - {name: data, mountPath: /data, readOnly: true}
                - {name: backup, mountPath: /backup}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data}  # your data
            - name: backup
              nfs: {server: nas.example.com, path: /backup}  # your share
