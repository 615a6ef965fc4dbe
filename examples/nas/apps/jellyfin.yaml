# A media server in the cluster. A request makes KEDA start its pod, and the pod's NFS volume wakes the NAS.
# See docs/guides/following-apps.md#a-media-server-that-a-request-wakes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: jellyfin
  namespace: default
spec:
  # Uses the default StorageClass. To choose another one, set storageClassName.
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: jellyfin
  namespace: default
  # Do not add follows-machine or follows-signal. With either, the pod would not wake the NAS.
spec:
  # Do not set replicas. KEDA manages that field.
  strategy:
    type: Recreate  # two pods must not share the database
  selector:
    matchLabels: {app: jellyfin}
  template:
    metadata:
      labels: {app: jellyfin}
    spec:
      containers:
        - name: jellyfin
          image: jellyfin/jellyfin:10.11.0
          ports:
            - {name: http, containerPort: 8096}
          readinessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 2
          volumeMounts:
            - {name: config, mountPath: /config}
            - {name: media, mountPath: /media, readOnly: true}
      volumes:
        - name: config
          persistentVolumeClaim: {claimName: jellyfin}
        - name: media
          nfs: {server: nas.example.com, path: /media}  # your share
---
apiVersion: v1
kind: Service
metadata:
  name: jellyfin
  namespace: default
spec:
  selector: {app: jellyfin}
  ports:
    - {name: http, port: 8096, targetPort: http}
