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

{{- /* Two ways to lose what is stored. Without a cluster, as in `helm template`, nothing is found. */}}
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
{{- end }}
