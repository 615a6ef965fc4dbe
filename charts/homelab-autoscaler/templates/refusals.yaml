{{- /* What the schema cannot refuse. Nothing is rendered here. */}}
{{- $further := .Values.allNamespaces.prepare | default list }}
{{- if has .Release.Namespace (append $further .Values.pools.namespace) }}
  {{- fail (printf "pools.namespace or allNamespaces.prepare names %q, the release's namespace, where Jobs could use the manager's Secrets: choose another" .Release.Namespace) }}
{{- end }}
{{- if has .Values.pools.namespace $further }}
  {{- fail (printf "allNamespaces.prepare names %q, which is pools.namespace: leave it out" .Values.pools.namespace) }}
{{- end }}
{{- if and $further (not .Values.allNamespaces.enabled) }}
  {{- fail (printf "allNamespaces.prepare names %v, which nobody would serve: set allNamespaces.enabled=true" $further) }}
{{- end }}
{{- $pools := append $further .Values.pools.namespace }}
{{- if has "kube-system" $pools }}
  {{- fail "pools.namespace or allNamespaces.prepare names \"kube-system\", where Jobs could use the cluster's Secrets: choose another" }}
{{- end }}
{{- if and .Values.agent.enabled (has "homelab-autoscaler-agent" (append $pools .Release.Namespace)) }}
  {{- fail "the namespace \"homelab-autoscaler-agent\" is the agent's alone: choose another for the release, pools.namespace and allNamespaces.prepare" }}
{{- end }}
{{- $names := list .Values.nameOverride .Values.fullnameOverride .Values.serviceAccount.name }}
{{- if and .Values.clusterAutoscaler.enabled (or (eq .Values.nameOverride "cluster-autoscaler") (has "homelab-cluster-autoscaler" $names)) }}
  {{- fail (printf "nameOverride, fullnameOverride and serviceAccount.name are %q, and one is Cluster Autoscaler's: choose another" $names) }}
{{- end }}

{{- /* Ways to lose what is stored, or a machine. Without a cluster, as in `helm template`, nothing is found. */}}
{{- with lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "nodes.infra.homecluster.dev" }}
  {{- $said := .metadata.annotations | default dict }}
  {{- $there := get $said "homelab-autoscaler.dev/schema" | int }}
  {{- $ours := index $.Chart.Annotations "homelab-autoscaler.dev/schema" | int }}
  {{- if and $.Values.crds.enabled (gt $there $ours) }}
    {{- fail (printf "the cluster's CRDs have schema %d, and this chart's, of schema %d, would drop fields for good: add --set crds.enabled=false" $there $ours) }}
  {{- end }}
  {{- $owned := and $.Release.IsUpgrade (eq (get $said "meta.helm.sh/release-name") $.Release.Name) }}
  {{- if and $owned (not $.Values.crds.enabled) (ne (get $said "helm.sh/resource-policy") "keep") }}
    {{- fail "crds.enabled=false would delete the CRDs with every slot and claim: first upgrade the installed version with crds.keep=true" }}
  {{- end }}
  {{- if and $.Release.IsUpgrade (not $.Values.allNamespaces.enabled) }}
    {{- $manager := lookup "apps/v1" "Deployment" $.Release.Namespace (include "homelab-autoscaler.fullname" $) }}
    {{- $flags := list }}
    {{- range dig "spec" "template" "spec" "containers" list $manager }}
      {{- $flags = concat $flags (.args | default list) }}
    {{- end }}
    {{- if not (has (print "--namespace=" $.Values.pools.namespace) $flags) }}
      {{- range (lookup "infra.homecluster.dev/v2alpha1" "Node" "" "").items }}
        {{- $where := .metadata.namespace }}
        {{- $served := or (has "--all-namespaces" $flags) (has (print "--namespace=" $where) $flags) }}
        {{- if and $served (ne $where $.Values.pools.namespace) }}
          {{- fail (printf "pools.namespace is %q, so nobody would switch the machine of slot %s/%s any more: delete the slots there first, or set allNamespaces.enabled=true and name %s in allNamespaces.prepare" $.Values.pools.namespace $where .metadata.name $where) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
