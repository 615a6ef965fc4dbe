{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
  namespace: '{{ .Release.Namespace }}'
spec:
  ingress:
    - ports:
        - port: webhook
          protocol: TCP
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app: cluster-autoscaler
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              k8s-app: cluster-autoscaler
        - namespaceSelector: {}
          podSelector:
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values:
                  - cluster-autoscaler
                  - clusterapi-cluster-autoscaler
                  - externalgrpc-cluster-autoscaler
      ports:
        - port: grpc
          protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  policyTypes:
    - Ingress
{{- end }}
