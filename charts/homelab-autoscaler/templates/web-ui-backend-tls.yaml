{{- /* Makes a reverse proxy trust the CA of the web UI's certificate. */}}
{{- $serverName := printf "homelab-autoscaler-web-ui.%s.svc" .Release.Namespace }}
{{- if include "homelab-autoscaler.webUI.serversTransport" . }}
---
apiVersion: traefik.io/v1alpha1
kind: ServersTransport
metadata:
  name: homelab-autoscaler-web-ui
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- include "homelab-autoscaler.labels" . | nindent 4 }}
spec:
  serverName: {{ $serverName }}
  {{- /* Deprecated, but the Traefik 2 of older k3s releases lacks its successor rootCAs. */}}
  rootCAsSecrets: [homelab-autoscaler-web-ui]
{{- end }}
{{- if and .Values.webUI.httpRoute.enabled .Values.webUI.httpRoute.caConfigMap }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: homelab-autoscaler-web-ui
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- include "homelab-autoscaler.labels" . | nindent 4 }}
spec:
  targetRefs:
    - {group: "", kind: Service, name: homelab-autoscaler-web-ui}
  validation:
    hostname: {{ $serverName }}
    caCertificateRefs:
      - {group: "", kind: ConfigMap, name: {{ .Values.webUI.httpRoute.caConfigMap | quote }}}
{{- end }}
