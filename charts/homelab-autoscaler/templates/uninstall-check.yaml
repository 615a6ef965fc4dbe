{{- /* Blocks the uninstall while the operator is still needed to clean up nodes and remove finalizers. */}}
{{- define "homelab-autoscaler.check.metadata" -}}
name: homelab-autoscaler-uninstall-check
labels:
  app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  {{- include "homelab-autoscaler.labels" . | nindent 2 }}
annotations:
  helm.sh/hook: pre-delete
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- if not .Values.uninstall.force }}
{{- $name := "homelab-autoscaler-uninstall-check" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: {{ .Release.Namespace | quote }}
  {{- include "homelab-autoscaler.check.metadata" . | nindent 2 }}
automountServiceAccountToken: false
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "homelab-autoscaler.check.metadata" . | nindent 2 }}
rules:
  - apiGroups: [infra.homecluster.dev]
    resources: [groups, nodeclaims, nodereclaims, nodes]
    verbs: [list]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [list]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources: [prometheusspotschedules, timebasedspotschedules]
    verbs: [list]
  {{- if .Values.followingApps.enabled }}
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [list]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "homelab-autoscaler.check.metadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  namespace: {{ .Release.Namespace | quote }}
  {{- include "homelab-autoscaler.check.metadata" . | nindent 2 }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        # Differs from the operator's label, so that its Services do not select this pod.
        app.kubernetes.io/name: {{ $name }}
        {{- include "homelab-autoscaler.labels" . | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ pick (.Values.affinity | default dict) "nodeAffinity" | toJson }}
      containers:
        - name: check
          image: {{ include "homelab-autoscaler.image" . | quote }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          command: [homelab-autoscaler, uninstall-check]
          args:
            - --own-namespace={{ .Release.Namespace }}
            - --helm-revision={{ .Release.Name }} {{ .Release.Revision }}
          env: {{ toJson .Values.extraEnv }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
{{- end }}
