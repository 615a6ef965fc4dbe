{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.certManager.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-webhook
  namespace: '{{ .Release.Namespace }}'
spec:
  dnsNames:
    - 'homelab-autoscaler-webhook.{{ .Release.Namespace }}.svc'
    - 'homelab-autoscaler-webhook.{{ .Release.Namespace }}'
  issuerRef:
    name: homelab-autoscaler-webhook
  secretName: homelab-autoscaler-webhook
{{- end }}
{{- if .Values.certManager.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-webhook
  namespace: '{{ .Release.Namespace }}'
spec:
  selfSigned: {}
{{- end }}
