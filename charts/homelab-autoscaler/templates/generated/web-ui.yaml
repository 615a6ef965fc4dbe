{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.webUI.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
  namespace: '{{ .Release.Namespace }}'
rules:
  - apiGroups:
      - ''
    resourceNames:
      - homelab-autoscaler-web-ui
    resources:
      - secrets
    verbs:
      - get
      - patch
{{- end }}
{{- end }}
{{- if .Values.webUI.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
rules:
  - apiGroups:
      - authentication.k8s.io
    resources:
      - tokenreviews
    verbs:
      - create
  - apiGroups:
      - authorization.k8s.io
    resources:
      - subjectaccessreviews
    verbs:
      - create
  - apiGroups:
      - infra.homecluster.dev
    resources:
      - nodehistories
    verbs:
      - list
{{- end }}
{{- end }}
{{- if .Values.webUI.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui-reader
rules:
  - nonResourceURLs:
      - /dashboard
      - '/api/v1/*'
    verbs:
      - get
{{- end }}
{{- end }}
{{- if .Values.webUI.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
  namespace: '{{ .Release.Namespace }}'
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: homelab-autoscaler-web-ui
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.webUI.enabled }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: homelab-autoscaler-web-ui
subjects:
  - kind: ServiceAccount
    name: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
    namespace: '{{ .Release.Namespace }}'
{{- end }}
{{- end }}
{{- if .Values.webUI.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
  namespace: '{{ .Release.Namespace }}'
  {{- with include "homelab-autoscaler.webUI.serversTransport" . }}
  annotations:
    traefik.ingress.kubernetes.io/service.serverstransport: {{ . | quote }}
  {{- end }}
spec:
  ports:
    - name: web-ui
      port: {{ include "homelab-autoscaler.webUI.port" . }}
      protocol: TCP
      targetPort: web-ui
  selector:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
{{- end }}
{{- if .Values.webUI.enabled }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-web-ui
  namespace: '{{ .Release.Namespace }}'
spec:
  ingress:
    - ports:
        - port: web-ui
          protocol: TCP
      {{- with .Values.networkPolicy.webUIIngress }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  policyTypes:
    - Ingress
{{- end }}
{{- end }}
