{{- /* Helm applies custom resources in the alphabetical order of their kinds, so a Group exists before its slots. */}}
{{- $groupOfMachine := dict }}
{{- range $group, $spec := .Values.groups }}
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: {{ $group | quote }}
  {{- include "homelab-pools.metadata" $ | nindent 2 }}
spec:
  {{- /* The operator can be older than this chart, and then has another default for the adoption. */}}
  {{- $groupSpec := set (omit $spec "machines") "adoptRunningMachines" (dig "adoptRunningMachines" true $spec) }}
  {{- set $groupSpec "manualPowerOn" (dig "manualPowerOn" (dict "keepFor" "2h") $spec) | toYaml | nindent 2 }}
{{- range $name, $machine := $spec.machines }}
{{- with get $groupOfMachine $name }}
  {{- fail (printf "The machine %s is in both groups.%s.machines and groups.%s.machines. A machine can be in only one Group, so remove one entry." $name . $group) }}
{{- end }}
{{- $_ := set $groupOfMachine $name $group }}
---
apiVersion: infra.homecluster.dev/v2alpha1
kind: Node
metadata:
  name: {{ $name | quote }}
  {{- include "homelab-pools.metadata" $ | nindent 2 }}
    infra.homecluster.dev/group: {{ $group | quote }}
spec:
  {{- if $machine.probe }}
  {{- toYaml $machine | nindent 2 }}
  {{- else }}
  {{- set (deepCopy $machine) "kubernetesNodeName" ($machine.kubernetesNodeName | default $name) | toYaml | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
