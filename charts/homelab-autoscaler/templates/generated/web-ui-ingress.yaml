{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.webUI.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
  namespace: '{{ .Release.Namespace }}'
  {{- with include "homelab-autoscaler.webUI.ingressAnnotations" . | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  rules:
    - host: {{ quote .Values.webUI.ingress.host }}
      http:
        paths:
          - backend:
              service:
                name: homelab-autoscaler-web-ui
                port:
                  name: web-ui
            path: '/'
            pathType: Prefix
  tls:
    - hosts:
        - {{ quote .Values.webUI.ingress.host }}
      {{- with .Values.webUI.ingress.tlsSecretName }}
      secretName: {{ . | quote }}
      {{- end }}
  {{- with .Values.webUI.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
{{- end }}
