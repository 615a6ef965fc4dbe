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
      {{- with .Values.networkPolicy.webhookIngress }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    -
      {{- with .Values.networkPolicy.grpcIngress }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        - port: grpc
          protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  policyTypes:
    - Ingress
{{- end }}
