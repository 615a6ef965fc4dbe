{{- /* Checks that values.schema.json cannot express. This file renders nothing. */}}
{{- $pools := .Values.pools.namespace }}
{{- $extra := .Values.allNamespaces.namespaces | default list }}
{{- $reserved := dict "kube-system" "the cluster's Secrets" .Release.Namespace "the operator's Secrets, because it is the release namespace" }}
{{- range $value, $workload := dict "agent" "agent" "wakeOnConnection" "watcher" }}
  {{- if (get $.Values $value).enabled }}
    {{- $namespace := print "homelab-autoscaler-" $workload }}
    {{- if eq $.Release.Namespace $namespace }}
      {{- fail (printf "The namespace %q is reserved for the %s when %s.enabled is true. Install the release with a different --namespace." $namespace $workload $value) }}
    {{- end }}
    {{- $_ := set $reserved $namespace (print "the privileges of the " $workload) }}
  {{- end }}
{{- end }}
{{- range $value, $namespaces := dict "pools.namespace" (list $pools) "allNamespaces.namespaces" $extra }}
  {{- range $namespace := $namespaces }}
    {{- with get $reserved $namespace }}
      {{- fail (printf "%s cannot be %q. Power Jobs in that namespace could use %s. Set %s to a namespace that contains only pools." $value $namespace . $value) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if has $pools $extra }}
  {{- fail (printf "allNamespaces.namespaces contains %q, which is already pools.namespace. Remove it from allNamespaces.namespaces." $pools) }}
{{- end }}
{{- if and $extra (not .Values.allNamespaces.enabled) }}
  {{- fail (printf "allNamespaces.namespaces is %v, but the operator manages only pools.namespace. Set allNamespaces.enabled=true." $extra) }}
{{- end }}
{{- if and .Values.clusterAPI.workloadClusters.enabled (not .Values.clusterAPI.enabled) }}
  {{- fail "clusterAPI.workloadClusters.enabled is true, but only Cluster API machines can join a workload cluster. Set clusterAPI.enabled=true." }}
{{- end }}
{{- with .Values.webUI }}
  {{- range $name, $part := pick . "forwardAuth" "httpRoute" "ingress" }}
    {{- if and $part.enabled (not $.Values.webUI.enabled) }}
      {{- fail (printf "webUI.%s.enabled is true, but the web UI has no Service. Set webUI.enabled=true." $name) }}
    {{- end }}
    {{- if and $part.enabled (hasKey $part "host") (not $part.host) }}
      {{- fail (printf "webUI.%s.host is empty. Set it to the host name of the web UI, for example machines.example.com." $name) }}
    {{- end }}
  {{- end }}
  {{- if and .plaintext (not .enabled) }}
    {{- fail "webUI.plaintext is true, but the web UI has no Service. Set webUI.enabled=true." }}
  {{- end }}
  {{- if and .httpRoute.enabled (not .httpRoute.parentRefs) }}
    {{- fail "webUI.httpRoute.parentRefs is empty, so no Gateway would serve the route. Set the name and namespace of your Gateway in it." }}
  {{- end }}
  {{- if and .httpRoute.enabled (not .plaintext) (not .httpRoute.caConfigMap) }}
    {{- fail "The Gateway cannot verify the web UI's certificate. Set webUI.httpRoute.caConfigMap to a ConfigMap with its CA, or set webUI.plaintext=true to use plain HTTP behind the Gateway." }}
  {{- end }}
  {{- if and .httpRoute.enabled .plaintext .httpRoute.caConfigMap }}
    {{- fail "webUI.httpRoute.caConfigMap makes the Gateway use TLS, but webUI.plaintext is true. Remove one of the two values." }}
  {{- end }}
{{- end }}
{{- if .Values.clusterAutoscaler.enabled }}
  {{- range $value, $name := dict "nameOverride" .Values.nameOverride "fullnameOverride" .Values.fullnameOverride "serviceAccount.name" .Values.serviceAccount.name }}
    {{- if or (eq $name "homelab-cluster-autoscaler") (and (eq $value "nameOverride") (eq $name "cluster-autoscaler")) }}
      {{- fail (printf "%s cannot be %q, because the chart uses that name for Cluster Autoscaler. Set %s to a different name." $value $name $value) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* Changes that would lose data or leave a machine unmanaged. `lookup` finds nothing in `helm template`. */}}
{{- with lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "nodes.infra.homecluster.dev" }}
  {{- $annotations := .metadata.annotations | default dict }}
  {{- $clusterSchema := get $annotations "homelab-autoscaler.dev/schema" | int }}
  {{- $chartSchema := index $.Chart.Annotations "homelab-autoscaler.dev/schema" | int }}
  {{- if and $.Values.crds.enabled (gt $clusterSchema $chartSchema) }}
    {{- fail (printf "The CRDs in the cluster (schema %d) are newer than those in this chart (schema %d). Replacing them would permanently remove fields from your objects. To downgrade, add --set crds.enabled=false." $clusterSchema $chartSchema) }}
  {{- end }}
  {{- $owned := and $.Release.IsUpgrade (eq (get $annotations "meta.helm.sh/release-name") $.Release.Name) }}
  {{- if and $owned (not $.Values.crds.enabled) (ne (get $annotations "helm.sh/resource-policy") "keep") }}
    {{- fail "crds.enabled=false would delete the CRDs and all of their objects, because the release has crds.keep=false. First upgrade the installed version with --set crds.keep=true." }}
  {{- end }}
  {{- $flags := list }}
  {{- if $.Release.IsUpgrade }}
    {{- $manager := lookup "apps/v1" "Deployment" $.Release.Namespace (include "homelab-autoscaler.fullname" $) }}
    {{- range dig "spec" "template" "spec" "containers" list $manager }}
      {{- $flags = concat $flags (.args | default list) }}
    {{- end }}
  {{- end }}
  {{- if and (has "--following-apps" $flags) (not $.Values.followingApps.enabled) }}
    {{- $commands := list }}
    {{- range $kind := list "Deployment" "StatefulSet" }}
      {{- range (lookup "apps/v1" $kind "" "").items }}
        {{- $count := dig "metadata" "annotations" "infra.homecluster.dev/stopped-replicas" "" . }}
        {{- if and (regexMatch "^[1-9][0-9]*$" $count) (not .spec.replicas) }}
          {{- $commands = append $commands (printf "kubectl scale %s %s -n %s --replicas=%s" (lower $kind) .metadata.name .metadata.namespace $count) }}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- with $commands }}
      {{- fail (printf "followingApps.enabled=false would leave stopped apps at zero replicas. Run `homelab-autoscaler on MACHINE --wait` for their machines, and upgrade again when the apps run. Or start them yourself: %s" (join "; " .)) }}
    {{- end }}
  {{- end }}
  {{- if and $.Release.IsUpgrade (not $.Values.allNamespaces.enabled) }}
    {{- if not (has (print "--namespace=" $pools) $flags) }}
      {{- range (lookup "infra.homecluster.dev/v2alpha1" "Node" "" "").items }}
        {{- $namespace := .metadata.namespace }}
        {{- $managed := or (has "--all-namespaces" $flags) (has (print "--namespace=" $namespace) $flags) }}
        {{- if and $managed (ne $namespace $pools) }}
          {{- fail (printf "With pools.namespace=%s, the operator would stop managing the machine %s/%s. Delete the slots in %s first, or set allNamespaces.enabled=true and add %s to allNamespaces.namespaces." $pools $namespace .metadata.name $namespace $namespace) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
