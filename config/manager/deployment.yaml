apiVersion: apps/v1
kind: Deployment
metadata:
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  # A second replica shortens the downtime after a node failure. See components/high-availability. Only the leader
  # powers machines. The other replicas serve the webhook.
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
        # Cluster Autoscaler must not evict the operator that it depends on.
        cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
    spec:
      serviceAccountName: homelab-autoscaler
      # The ServiceAccount disables automounting, but this pod needs the token.
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      # The operator needs up to 30 s to finish its reconciles and release its Lease.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      # Do not run on a machine that can be powered off. The operator adds both labels to the nodes of every pool.
      # A kubelet cannot remove the second one.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: infra.homecluster.dev/group
                    operator: DoesNotExist
                  - key: node-restriction.kubernetes.io/homelab-namespace
                    operator: DoesNotExist
          # Control plane nodes stay on, whereas other nodes may be added to a pool later.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference:
                matchExpressions:
                  - key: node-role.kubernetes.io/control-plane
                    operator: Exists
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                # Ignore the pods of the previous version, or every upgrade would move the operator to a worker.
                matchLabelKeys: [pod-template-hash]
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: homelab-autoscaler
      # A control plane node may be the only node that stays on.
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        - {key: node-role.kubernetes.io/master, operator: Exists}
        - {key: node-role.kubernetes.io/controlplane, operator: Exists}
        - {key: node-role.kubernetes.io/controller, operator: Exists}
        - {key: node-role.kubernetes.io/etcd, operator: Exists}
        - {key: CriticalAddonsOnly, operator: Exists}
      containers:
        - name: manager
          image: homelab-autoscaler
          args:
            - manager
            - --namespace=homelab-pools
            - --webhook-address=:9443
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
          # Live means that the process responds and has not lost its Lease. Ready means that the caches are synced and
          # the webhook has a valid certificate. A standby replica is also ready.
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
          # The memory request equals the limit, because the kubelet first evicts pods that exceed their request. There
          # is no CPU limit, because a throttled leader renews its Lease too late.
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
        # The TLS library loads private keys from temporary files, which must not reach a disk.
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 8Mi
