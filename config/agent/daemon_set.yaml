# Generated from homelab_autoscaler/install/agent.py by hack/generate_rbac.py. Do not edit.
# That file explains the design.
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: reclaim-agent
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    app.kubernetes.io/component: reclaim-agent
  namespace: homelab-autoscaler-agent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler
      app.kubernetes.io/component: reclaim-agent
  template:
    metadata:
      labels:
        app.kubernetes.io/name: homelab-autoscaler
        app.kubernetes.io/component: reclaim-agent
    spec:
      serviceAccountName: reclaim-agent
      automountServiceAccountToken: true
      enableServiceLinks: false
      nodeSelector:
        5spot.finos.org/reclaim-agent: enabled
      tolerations:
      - operator: Exists
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 5
      hostPID: true
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: agent
        image: homelab-autoscaler
        args:
        - agent
        - --alive-file=/run/reclaim-agent/alive
        - --machine-id-path=/host/etc/machine-id
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        readinessProbe:
          exec:
            command:
            - sh
            - -c
            - test $(($(date +%s) - $(stat -c %Y /run/reclaim-agent/alive))) -lt 150
          initialDelaySeconds: 20
          periodSeconds: 30
          timeoutSeconds: 10
        resources:
          requests:
            cpu: 10m
            memory: 64Mi
          limits:
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: machine-id
          mountPath: /host/etc/machine-id
          readOnly: true
        - name: run
          mountPath: /run/reclaim-agent
      volumes:
      - name: machine-id
        hostPath:
          path: /etc/machine-id
          type: File
      - name: run
        emptyDir:
          medium: Memory
          sizeLimit: 1Mi
