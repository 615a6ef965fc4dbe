# A typical pod of a Deployment, with a sidecar. bench_pods.py fills in the variables.
metadata:
  name: app-$app-7d9c6b5f48-$number
  generateName: app-$app-7d9c6b5f48-
  labels:
    app.kubernetes.io/name: app-$app
    app.kubernetes.io/instance: app-$app-production
    app.kubernetes.io/component: server
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/version: 1.$app.3
    helm.sh/chart: app-$app-4.2.0
    pod-template-hash: 7d9c6b5f48
  annotations:
    checksum/config: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
    prometheus.io/scrape: "true"
    prometheus.io/port: "9090"
  ownerReferences:
    - {apiVersion: apps/v1, kind: ReplicaSet, name: app-$app-7d9c6b5f48, uid: 6f1c2a9e-4b7d-4c1e-9a53-000000000$app, controller: true, blockOwnerDeletion: true}
spec:
  nodeName: $node
  nodeSelector: {kubernetes.io/os: linux}
  serviceAccountName: app-$app
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: server
      image: registry.example/app-$app:1.$app.3
      args: [--config=/etc/app/config.yaml, --listen=:8080, --log-format=json]
      ports: [{name: http, containerPort: 8080}]
      env:
        - {name: TZ, value: Europe/Berlin}
        - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: app-$app, key: database-url}}}
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      resources: {requests: {cpu: 100m, memory: "${app}Mi"}, limits: {memory: 1Gi}}
      readinessProbe: {httpGet: {path: /ready, port: http}}
      livenessProbe: {httpGet: {path: /health, port: http}}
      volumeMounts:
        - {name: config, mountPath: /etc/app}
        - {name: kube-api-access-$number, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
    - name: metrics
      image: registry.example/exporter:0.14.0
      ports: [{name: metrics, containerPort: 9090}]
      resources: {requests: {cpu: 10m, memory: 32Mi}}
  volumes:
    - {name: config, configMap: {name: app-$app}}
    - name: kube-api-access-$number
      projected:
        sources:
          - serviceAccountToken: {path: token, expirationSeconds: 3607}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
status:
  phase: Running
  hostIP: 192.0.2.10
  podIP: 198.51.100.7
  startTime: "2026-03-04T09:00:00Z"
  conditions:
    - {type: PodReadyToStartContainers, status: "True", lastTransitionTime: "2026-03-04T09:00:02Z"}
    - {type: Initialized, status: "True", lastTransitionTime: "2026-03-04T09:00:00Z"}
    - {type: Ready, status: "True", lastTransitionTime: "2026-03-04T09:00:12Z"}
    - {type: ContainersReady, status: "True", lastTransitionTime: "2026-03-04T09:00:12Z"}
    - {type: PodScheduled, status: "True", lastTransitionTime: "2026-03-04T09:00:00Z"}
  containerStatuses:
    - name: server
      image: registry.example/app-$app:1.$app.3
      imageID: registry.example/app-$app@sha256:2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae
      containerID: containerd://fcde2b2edba56bf408601fb721fe9b5c338d10ee429ea04fae5511b68fb$number
      ready: true
      started: true
      restartCount: 0
      state: {running: {startedAt: "2026-03-04T09:00:02Z"}}
    - name: metrics
      image: registry.example/exporter:0.14.0
      imageID: registry.example/exporter@sha256:baa5a0964d3320fbc0c6a922140453c8513ea24ab8fd0577034804a967248096
      containerID: containerd://21f58d27f827d295ffcd860c65045685e3baf1ad4506caa0140113b3166$number
      ready: true
      started: true
      restartCount: 0
      state: {running: {startedAt: "2026-03-04T09:00:02Z"}}
