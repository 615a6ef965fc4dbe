{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.wakeOnLan.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-image
  annotations:
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'has(object.spec.hostNetwork) && object.spec.hostNetwork'
      name: uses-host-network
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - CREATE
        resources:
          - pods
        scope: '*'
  paramKind:
    apiVersion: apps/v1
    kind: Deployment
  validations:
    - expression: 'params.spec.template.spec.containers.exists(c, c.name == ''manager'' && c.image == object.spec.containers[0].image)'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must use the image of the operator''s Deployment'
      reason: Forbidden
{{- end }}
{{- if .Values.wakeOnLan.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-jobs
  annotations:
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'has(object.spec.template.spec.hostNetwork) && object.spec.template.spec.hostNetwork'
      name: uses-host-network
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups:
          - batch
        apiVersions:
          - '*'
        operations:
          - CREATE
          - UPDATE
        resources:
          - jobs
        scope: '*'
  validations:
    - expression: 'request.userInfo.username == ''system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}'' || request.operation == ''UPDATE'' && dyn(object.spec).all(key, key in [''suspend''] || key in dyn(oldObject.spec) && dyn(oldObject.spec)[key] == dyn(object.spec)[key]) && dyn(oldObject.spec).all(key, key in [''suspend''] || key in dyn(object.spec))'
      message: 'only the operator can create or change Jobs that use hostNetwork in this namespace'
      reason: Forbidden
{{- end }}
{{- if .Values.wakeOnLan.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-image
  annotations:
    helm.sh/resource-policy: keep
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: infra.homecluster.dev/wake-on-lan
          operator: Exists
    objectSelector:
      matchExpressions:
        - key: type
          operator: In
          values:
            - startup
            - wake
            - probe
  paramRef:
    name: {{ include "homelab-autoscaler.fullname" . | quote }}
    namespace: '{{ .Release.Namespace }}'
    parameterNotFoundAction: Deny
  policyName: homelab-autoscaler-wake-image
  validationActions:
    - Deny
{{- end }}
{{- if .Values.wakeOnLan.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-jobs
  annotations:
    helm.sh/resource-policy: keep
spec:
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: infra.homecluster.dev/wake-on-lan
          operator: Exists
    objectSelector: {}
  policyName: homelab-autoscaler-wake-jobs
  validationActions:
    - Deny
{{- end }}
