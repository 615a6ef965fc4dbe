apiVersion: v1
kind: ServiceAccount
metadata:
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
data:
  cloud-config.yaml: |
    address: homelab-autoscaler-grpc.homelab-autoscaler-system.svc:50051
    cert: /etc/homelab-autoscaler/tls.crt
    key: /etc/homelab-autoscaler/tls.key
    cacert: /etc/homelab-autoscaler/ca.crt
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: homelab-cluster-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: cluster-autoscaler
  template:
    metadata:
      labels:
        # The operator's NetworkPolicy allows connections from pods with this label.
        app.kubernetes.io/name: cluster-autoscaler
    spec:
      serviceAccountName: homelab-cluster-autoscaler
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      # Do not run on a machine that can be scaled down.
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
        - name: cluster-autoscaler
          image: registry.k8s.io/autoscaling/cluster-autoscaler:v1.35.3
          command: [/cluster-autoscaler]
          args:
            - --cloud-provider=externalgrpc
            - --cloud-config=/etc/cluster-autoscaler/cloud-config.yaml
            - --namespace=homelab-autoscaler-system
            - --leader-elect-resource-name=homelab-cluster-autoscaler
            # By default, a node that has run once replaces the pool's template for ten years.
            - --node-info-cache-expire-time=1m
            # Add one flag for each key in spec.nodeReadinessTaints of your Groups. This is the default key.
            - --startup-taint=node.cilium.io/agent-not-ready
          ports:
            - name: http
              containerPort: 8085
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /health-check
              port: http
            periodSeconds: 20
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 50m
              memory: 512Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: cloud-config
              mountPath: /etc/cluster-autoscaler
              readOnly: true
            - name: client
              mountPath: /etc/homelab-autoscaler
              readOnly: true
      volumes:
        - name: cloud-config
          configMap:
            name: homelab-cluster-autoscaler
        # Cluster Autoscaler reads its certificate only once, so the pod must wait until the operator has created it.
        - name: client
          secret:
            secretName: homelab-autoscaler-grpc-client
            optional: false
            defaultMode: 0440
