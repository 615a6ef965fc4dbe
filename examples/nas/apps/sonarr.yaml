# An app that runs only while the NAS is on. It needs the Helm value followingApps.enabled.
# See docs/guides/following-apps.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: sonarr
  namespace: default
spec:
  # Uses the default StorageClass. To choose another one, set storageClassName.
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 2Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sonarr
  namespace: default
  annotations:
    infra.homecluster.dev/follows-machine: nas
spec:
  # Do not set replicas. The operator manages that field.
  strategy:
    type: Recreate  # two pods must not share the database
  selector:
    matchLabels: {app: sonarr}
  template:
    metadata:
      labels: {app: sonarr}
    spec:
      containers:
        - name: sonarr
          image: lscr.io/linuxserver/sonarr:4.0.15
          ports:
            - {name: http, containerPort: 8989}
          volumeMounts:
            - {name: config, mountPath: /config}
            - {name: media, mountPath: /media}
      volumes:
        - name: config
          persistentVolumeClaim: {claimName: sonarr}
        - name: media
          nfs: {server: nas.example.com, path: /media}  # your share
---
apiVersion: v1
kind: Service
metadata:
  name: sonarr
  namespace: default
spec:
  selector: {app: sonarr}
  ports:
    - {name: http, port: 8989, targetPort: http}
