{{- /* Ends with the labels, so that the caller can add more. */}}
{{- define "homelab-pools.metadata" -}}
namespace: {{ .Values.namespace | quote }}
{{- if .Values.keep }}
annotations:
  helm.sh/resource-policy: keep
  argocd.argoproj.io/sync-options: Prune=false
{{- end }}
labels:
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}
