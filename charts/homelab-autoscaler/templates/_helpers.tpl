{{- define "homelab-autoscaler.name" -}}
{{ .Values.nameOverride | default "homelab-autoscaler" }}
{{- end }}

{{- /* A cluster has only one installation, so the name does not include the release name. */}}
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
{{- $requested := int .Values.replicaCount }}
{{- and .Values.highAvailability.enabled (eq $requested 1) | ternary 2 $requested }}
{{- end }}

{{- define "homelab-autoscaler.image" -}}
{{- $image := .Values.image }}
{{- $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "homelab-autoscaler.clusterAutoscaler.minor" -}}
{{- /* KubeVersion.Minor is not always a number, for example "34+". */}}
{{- .Values.clusterAutoscaler.kubernetesMinor | default (semver .Capabilities.KubeVersion.Version).Minor | toString | trimPrefix "1." }}
{{- end }}

{{- define "homelab-autoscaler.clusterAutoscaler.image" -}}
{{- $image := .Values.clusterAutoscaler.image }}
{{- $minor := include "homelab-autoscaler.clusterAutoscaler.minor" . }}
{{- $tags := .Files.Get "cluster-autoscaler-tags.yaml" | fromYaml }}
{{- $known := get $tags $minor | default (get $tags (keys $tags | sortAlpha | last)) }}
{{- $image.repository }}:{{ $image.tag | default $known }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- /* The values of a repeatable flag in extraArgs, as a JSON list. The argument is (list CONTEXT FLAG). */}}
{{- define "homelab-autoscaler.flagValues" -}}
{{- $flag := printf "%s[= ]" (last .) }}
{{- $values := list }}
{{- range regexFindAll (print $flag "[^ ]+") (join " " (first .).Values.extraArgs) -1 }}
  {{- $values = append $values (regexReplaceAll $flag . "") }}
{{- end }}
{{- toJson $values }}
{{- end }}

{{- define "homelab-autoscaler.webUI.port" -}}
{{ ternary 80 443 .Values.webUI.plaintext }}
{{- end }}

{{- /* Traefik's name for the web UI's ServersTransport, or nothing if the chart creates none. */}}
{{- define "homelab-autoscaler.webUI.serversTransport" -}}
{{- $hasTraefik := .Capabilities.APIVersions.Has "traefik.io/v1alpha1" }}
{{- if and .Values.webUI.ingress.enabled (not .Values.webUI.plaintext) $hasTraefik }}
{{- .Release.Namespace }}-homelab-autoscaler-web-ui@kubernetescrd
{{- end }}
{{- end }}

{{- define "homelab-autoscaler.webUI.ingressAnnotations" -}}
{{- $ours := .Values.webUI.plaintext | ternary (dict) (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}
{{- merge (dict) (.Values.webUI.ingress.annotations | default dict) $ours | toYaml }}
{{- end }}
