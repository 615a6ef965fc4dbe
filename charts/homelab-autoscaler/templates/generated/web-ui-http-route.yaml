{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.webUI.httpRoute.enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
  namespace: '{{ .Release.Namespace }}'
spec:
  hostnames:
    - {{ quote .Values.webUI.httpRoute.host }}
  {{- with default list .Values.webUI.httpRoute.parentRefs }}
  parentRefs:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - backendRefs:
        - name: homelab-autoscaler-web-ui
          port: {{ include "homelab-autoscaler.webUI.port" . }}
      matches:
        - path:
            type: PathPrefix
            value: '/'
      timeouts:
        request: '0s'
      {{- with .Values.webUI.httpRoute.filters }}
      filters:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
