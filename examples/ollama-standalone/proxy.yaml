# A stock nginx in front of Ollama. Its pod wakes the machine. See docs/use-cases/ollama-standalone.md.
apiVersion: v1
kind: Namespace
metadata:
  name: ollama
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: proxy
  namespace: ollama
data:
  default.conf: |
    map $http_upgrade $connection_upgrade {
      default upgrade;
      '' close;
    }
    server {
      listen 8080;
      client_max_body_size 0;  # images and model files are large
      location / {
        proxy_pass http://192.0.2.71:11434;  # your GPU machine
        proxy_http_version 1.1;
        proxy_set_header Host $http_host;
        proxy_set_header Upgrade $http_upgrade;  # for WebSockets
        proxy_set_header Connection $connection_upgrade;
        proxy_buffering off;  # send each token immediately
        proxy_request_buffering off;
        proxy_read_timeout 30m;  # loading a model takes time
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ollama
  namespace: ollama
spec:
  # Do not set replicas. KEDA manages that field.
  selector:
    matchLabels: {app: ollama}
  template:
    metadata:
      labels: {app: ollama}
      annotations:
        infra.homecluster.dev/needs-machines: llm-1  # the name of your slot
    spec:
      containers:
        - name: nginx
          image: nginxinc/nginx-unprivileged:1.28-alpine
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:  # nginx forwards it to Ollama, so KEDA holds requests until the machine has booted
            httpGet: {path: /, port: http}
            periodSeconds: 2
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/nginx/conf.d}
      volumes:
        - name: config
          configMap: {name: proxy}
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
