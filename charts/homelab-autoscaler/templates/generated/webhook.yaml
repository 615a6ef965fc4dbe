{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-webhook
  namespace: '{{ .Release.Namespace }}'
spec:
  ports:
    - name: webhook
      port: 443
      protocol: TCP
      targetPort: webhook
  selector:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler
  {{- if .Values.certManager.enabled }}
  annotations:
    cert-manager.io/inject-ca-from: '{{ .Release.Namespace }}/homelab-autoscaler-webhook'
  {{- end }}
webhooks:
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /validate-nodeclaims
        port: 443
    {{- if .Values.highAvailability.enabled }}
    failurePolicy: Fail
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchConditions:
      - expression: 'request.userInfo.username != "system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}"'
        name: not-the-manager
    matchPolicy: Equivalent
    name: nodeclaim-v2alpha1.kb.io
    rules:
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - v2alpha1
        operations:
          - CREATE
        resources:
          - nodeclaims
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 3
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /validate-nodes
        port: 443
    {{- if .Values.highAvailability.enabled }}
    failurePolicy: Fail
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchConditions:
      - expression: 'request.operation == "CREATE" || object.spec != oldObject.spec || request.userInfo.username != "system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}" && has(object.metadata.annotations) && "infra.homecluster.dev/requests" in object.metadata.annotations'
        name: the-spec-changes-or-a-user-writes-requests
      - expression: '!has(object.metadata.deletionTimestamp)'
        name: not-being-deleted
    matchPolicy: Equivalent
    name: node-v2alpha1.kb.io
    rules:
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - v2alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - nodes
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 3
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /validate-groups
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - expression: 'request.operation == "CREATE" || object.spec != oldObject.spec'
        name: the-spec-changes
      - expression: '!has(object.metadata.deletionTimestamp)'
        name: not-being-deleted
    matchPolicy: Equivalent
    name: group-v2alpha1.kb.io
    rules:
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - v2alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - groups
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 3
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /validate-nodereclaims
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - expression: 'request.userInfo.username != "system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}"'
        name: not-the-manager
    matchPolicy: Equivalent
    name: nodereclaim-v2alpha1.kb.io
    rules:
      - apiGroups:
          - infra.homecluster.dev
        apiVersions:
          - v2alpha1
        operations:
          - CREATE
        resources:
          - nodereclaims
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 3
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /validate-scheduledmachines
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - expression: 'request.operation == "CREATE" || object.spec != oldObject.spec'
        name: the-spec-changes
      - expression: '!has(object.metadata.deletionTimestamp)'
        name: not-being-deleted
      - expression: 'request.userInfo.username != "system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}"'
        name: not-the-manager
    matchPolicy: Equivalent
    name: scheduledmachine-v1beta1.kb.io
    rules:
      - apiGroups:
          - '5spot.finos.org'
        apiVersions:
          - v1beta1
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - scheduledmachines
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 3
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /validate-timebasedspotschedules
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - expression: 'request.operation == "CREATE" || object.spec != oldObject.spec'
        name: the-spec-changes
      - expression: '!has(object.metadata.deletionTimestamp)'
        name: not-being-deleted
      - expression: 'request.userInfo.username != "system:serviceaccount:{{ .Release.Namespace }}:{{ include "homelab-autoscaler.serviceAccountName" . }}"'
        name: not-the-manager
    matchPolicy: Equivalent
    name: timebasedspotschedule-v1alpha1.kb.io
    rules:
      - apiGroups:
          - spotschedules.5spot.finos.org
        apiVersions:
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - timebasedspotschedules
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 3
  - admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: '{{ .Release.Namespace }}'
        path: /wait-for-taints
        port: 443
    failurePolicy: Ignore
    matchConditions:
      - expression: '[oldObject, object].map(node, has(node.spec.taints) && node.spec.taints.exists(taint, taint.key == "node.kubernetes.io/not-ready" && taint.effect == "NoSchedule")) == [true, false]'
        name: removes-the-not-ready-taint
    matchPolicy: Equivalent
    name: node-taints.infra.homecluster.dev
    objectSelector:
      matchExpressions:
        - key: node-role.kubernetes.io/control-plane
          operator: DoesNotExist
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - nodes
        scope: Cluster
    sideEffects: None
    timeoutSeconds: 5
