# Ollama with one GPU, and a volume for its models. See docs/use-cases/ollama.md.
apiVersion: v1
kind: Namespace
metadata:
  name: ollama
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: models
  namespace: ollama
spec:
  # Uses the default StorageClass. To choose another one, set storageClassName.
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 100Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ollama
  namespace: ollama
spec:
  # Do not set replicas. KEDA manages that field.
  strategy:
    type: Recreate  # a rolling update would need a second GPU
  selector:
    matchLabels: {app: ollama}
  template:
    metadata:
      labels: {app: ollama}
    spec:
      # runtimeClassName: nvidia  # if NVIDIA's container runtime is not the default, as on k3s and Talos
      tolerations:  # in case your GPU node has this taint
        - {key: nvidia.com/gpu, operator: Exists, effect: NoSchedule}
      containers:
        - name: ollama
          image: ollama/ollama:0.24.0
          env:
            - {name: OLLAMA_HOST, value: "0.0.0.0:11434"}
          ports:
            - {name: http, containerPort: 11434}
          readinessProbe:
            httpGet: {path: /, port: http}
            periodSeconds: 2
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {nvidia.com/gpu: 1}
          volumeMounts:
            - {name: models, mountPath: /root/.ollama}
      volumes:
        - name: models
          persistentVolumeClaim: {claimName: models}
---
apiVersion: v1
kind: Service
metadata:
  name: ollama
  namespace: ollama
spec:
  selector: {app: ollama}
  ports:
    - {name: http, port: 11434, targetPort: http}
