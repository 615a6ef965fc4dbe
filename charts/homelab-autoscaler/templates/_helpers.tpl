{{- define "homelab-autoscaler.name" -}}
{{ .Values.nameOverride | default "homelab-autoscaler" }}
{{- end }}

{{- /* Without the release's name: a cluster has one installation, and the docs' commands fit it. */}}
{{- define "homelab-autoscaler.fullname" -}}
{{ .Values.fullnameOverride | default (include "homelab-autoscaler.name" .) }}
{{- end }}

{{- define "homelab-autoscaler.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default (include "homelab-autoscaler.fullname" .) }}
{{- end }}

{{- define "homelab-autoscaler.labels" -}}
{{- $chart := printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- $ours := dict "helm.sh/chart" $chart "app.kubernetes.io/managed-by" .Release.Service }}
{{- merge $ours (.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{- define "homelab-autoscaler.replicas" -}}
{{- $asked := int .Values.replicaCount }}
{{- and .Values.highAvailability.enabled (eq $asked 1) | ternary 2 $asked }}
{{- end }}

{{- define "homelab-autoscaler.image" -}}
{{- $image := .Values.image }}
{{- $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "homelab-autoscaler.clusterAutoscaler.minor" -}}
{{- $why := "clusterAutoscaler.kubernetesMinor is empty: give that of your cluster, like 34 where `kubectl version` says v1.34" }}
{{- required $why .Values.clusterAutoscaler.kubernetesMinor | toString | trimPrefix "1." }}
{{- end }}

{{- define "homelab-autoscaler.clusterAutoscaler.image" -}}
{{- $image := .Values.clusterAutoscaler.image }}
{{- $minor := include "homelab-autoscaler.clusterAutoscaler.minor" . }}
{{- $first := get (.Files.Get "cluster-autoscaler-tags.yaml" | fromYaml) $minor | default (printf "v1.%s.0" $minor) }}
{{- $image.repository }}:{{ $image.tag | default $first }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}
