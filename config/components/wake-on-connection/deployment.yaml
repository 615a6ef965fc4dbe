# The host network and the added capabilities need the level privileged, so the watcher has a namespace of its own.
apiVersion: v1
kind: Namespace
metadata:
  name: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: watcher
  namespace: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: watcher
  namespace: homelab-autoscaler-watcher
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  # Only one watcher may answer for an address.
  replicas: 1
  strategy:
    type: Recreate
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler-watcher
  template:
    metadata:
      labels:
        app.kubernetes.io/name: homelab-autoscaler-watcher
    spec:
      serviceAccountName: watcher
      automountServiceAccountToken: true
      enableServiceLinks: false
      hostNetwork: true
      # The node's resolver knows the names of the clients in the LAN.
      dnsPolicy: Default
      securityContext:
        # Added capabilities do not reach the processes of other users.
        runAsUser: 0
        runAsGroup: 0
        seccompProfile:
          type: RuntimeDefault
      # Do not run on a machine that can be powered off.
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
      # A control plane node may be the only node that stays on.
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        - {key: node-role.kubernetes.io/master, operator: Exists}
        - {key: node-role.kubernetes.io/controlplane, operator: Exists}
        - {key: node-role.kubernetes.io/controller, operator: Exists}
        - {key: node-role.kubernetes.io/etcd, operator: Exists}
        - {key: CriticalAddonsOnly, operator: Exists}
      containers:
        - name: watcher
          image: homelab-autoscaler
          args:
            - watcher
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          resources:
            requests:
              cpu: 10m
              memory: 96Mi
            limits:
              memory: 96Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              # NET_RAW opens packet sockets. NET_ADMIN adds neighbour entries, for clients on the watcher's own node.
              add: [NET_ADMIN, NET_RAW]
