apiVersion: v1
kind: ServiceAccount
metadata:
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
automountServiceAccountToken: false
---
# Denies all incoming traffic. Probes are not affected, because they come from the node.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler-home-assistant
  policyTypes: [Ingress]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: homelab-autoscaler-home-assistant
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  # A second bridge would find the first one running, and stop.
  replicas: 1
  strategy:
    type: Recreate
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler-home-assistant
  template:
    metadata:
      labels:
        app.kubernetes.io/name: homelab-autoscaler-home-assistant
    spec:
      serviceAccountName: homelab-autoscaler-home-assistant
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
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
        - name: bridge
          image: homelab-autoscaler
          args:
            - home-assistant
            - --namespace=homelab-pools
            - --broker=mqtt://mqtt.example
            - --control=mode
            - --control=wake
            - --control=wake-for
            - --freeze-duration=4h
            - --discovery-prefix=homeassistant
            - --credentials=/etc/mqtt
            - --health-address=:8081
          ports:
            - name: health
              containerPort: 8081
              protocol: TCP
          # Ready means that the bridge is connected to the broker and to the API server.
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
          resources:
            requests:
              cpu: 10m
              memory: 192Mi
            limits:
              memory: 192Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: mqtt
              mountPath: /etc/mqtt
              readOnly: true
      volumes:
        # Optional, because a broker may allow anonymous clients.
        - name: mqtt
          secret:
            secretName: homelab-autoscaler-mqtt
            defaultMode: 0440
            optional: true
