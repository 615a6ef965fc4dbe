{{- range $name, $spec := .Values.schedules }}
---
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: {{ $name | quote }}
  {{- include "homelab-pools.metadata" $ | nindent 2 }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- range $kind, $providers := dict "TimeBasedSpotSchedule" .Values.timeBasedSchedules "PrometheusSpotSchedule" .Values.prometheusSchedules }}
{{- range $name, $spec := $providers }}
---
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: {{ $kind }}
metadata:
  name: {{ $name | quote }}
  {{- include "homelab-pools.metadata" $ | nindent 2 }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
