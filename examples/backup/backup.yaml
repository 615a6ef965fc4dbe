# A nightly backup of an NFS share to the backup machine's disk. See docs/use-cases/backup.md.
apiVersion: v1
kind: Namespace
metadata:
  name: backup
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: backup-disk
spec:
  capacity: {storage: 4Ti}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  claimRef: {name: backup-disk, namespace: backup}
  local: {path: /var/mnt/backup}  # your directory
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: kubernetes.io/hostname, operator: In, values: [backup-1]}  # your node
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backup-disk
  namespace: backup
spec:
  storageClassName: ""
  volumeName: backup-disk
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 4Ti}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly
  namespace: backup
spec:
  schedule: "0 3 * * *"
  timeZone: Europe/Berlin  # your time zone
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 72000  # 20 hours; a backup that hangs would keep the machine on
      template:
        spec:
          restartPolicy: Never
          tolerations:
            - {key: dedicated, value: backup, effect: NoSchedule}
          containers:
            - name: restic
              image: restic/restic:0.18.0
              command:
                - sh
                - -ec
                - |
                  test -e "$RESTIC_REPOSITORY/config" || restic init
                  restic backup --host homelab /data
              env:
                - {name: RESTIC_REPOSITORY, value: /backup/restic}
                - name: RESTIC_PASSWORD
                  valueFrom:
                    secretKeyRef: {name: restic, key: password}
              resources:
                requests: {cpu: "1", memory: 1Gi}
              volumeMounts:
                - {name: data, mountPath: /data, readOnly: true}
                - {name: backup, mountPath: /backup}
          volumes:
            - name: data
              nfs: {server: nas.example.com, path: /data}  # your share
            - name: backup
              persistentVolumeClaim: {claimName: backup-disk}
