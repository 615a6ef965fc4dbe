{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-grpc
  namespace: '{{ .Release.Namespace }}'
spec:
  ports:
    - appProtocol: grpc
      name: grpc
      port: 50051
      protocol: TCP
      targetPort: grpc
  selector:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    infra.homecluster.dev/leader: 'true'
