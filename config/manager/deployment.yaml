apiVersion: apps/v1
kind: Deployment
metadata:
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  # One is enough: a replica more shortens the gap when its node fails (see components/high-availability). Only the
  # holder of the Lease acts; the others answer admission and wait.
  replicas: 1
  revisionHistoryLimit: 3
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler
  template:
    metadata:
      labels:
        app.kubernetes.io/name: homelab-autoscaler
      annotations:
        kubectl.kubernetes.io/default-container: manager
        # The autoscaler must not move the one that switches its machines.
        cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
    spec:
      serviceAccountName: homelab-autoscaler
      # The service account mounts no token by itself; this pod is the one that needs it.
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      # More than the 30 s that the manager takes to end its passes and give its Lease back.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      # Never on a machine that it may switch off. The pools' nodes carry this label from their first boot on.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: infra.homecluster.dev/group
                    operator: DoesNotExist
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: homelab-autoscaler
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
          effect: NoSchedule
      containers:
        - name: manager
          image: homelab-autoscaler
          args:
            - manager
            - --namespace=homelab-pools
            - --webhook-address=:9443
            - --job-priority-class=homelab-autoscaler-job
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          ports:
            - name: metrics
              containerPort: 8080
              protocol: TCP
            - name: health
              containerPort: 8081
              protocol: TCP
            - name: webhook
              containerPort: 9443
              protocol: TCP
            - name: grpc
              containerPort: 50051
              protocol: TCP
          # Alive: the process answers and has not outlived its Lease. Ready: caches are filled, and admission has a
          # certificate that is valid now. A standby is ready, too.
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 20
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
          startupProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 2
            failureThreshold: 60
          # It asks for all the memory that it may use: a kubelet under pressure first evicts who uses more than that.
          # No limit of CPU, since a leader that is throttled renews its Lease late.
          resources:
            requests:
              cpu: 50m
              memory: 256Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: tmp
              mountPath: /tmp
      volumes:
        # Keys pass through files for a moment on their way into TLS: in memory, never on a disk.
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 8Mi
