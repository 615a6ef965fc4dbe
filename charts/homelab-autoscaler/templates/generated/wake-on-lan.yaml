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
  name: homelab-autoscaler-pool-connections
  annotations:
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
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
          - CONNECT
        resources:
          - pods/attach
          - pods/exec
          - pods/portforward
          - pods/proxy
          - services/proxy
        scope: '*'
  validations:
    - expression: 'false'
      message: 'exec, attach, port-forward and proxy are disabled in this namespace, because its pods can use hostNetwork (Helm value wakeOnLan.enabled). Use kubectl logs instead'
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
  name: homelab-autoscaler-pool-pods
  annotations:
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.operation != ''UPDATE'' || object.spec != oldObject.spec'
      name: spec-changed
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
          - UPDATE
        resources:
          - pods
          - pods/ephemeralcontainers
        scope: '*'
  validations:
    - expression: '!(has(variables.spec.hostPID) ? variables.spec.hostPID : false) && !(has(variables.spec.hostIPC) ? variables.spec.hostIPC : false)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no hostPID and no hostIPC'
      reason: Forbidden
    - expression: 'variables.each.all(s, !has(s.privileged) || !s.privileged)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no privileged container'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.allowPrivilegeEscalation) && !s.allowPrivilegeEscalation)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires allowPrivilegeEscalation: false in each container'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.capabilities) && has(s.capabilities.drop) && ''ALL'' in s.capabilities.drop && (!has(s.capabilities.add) || s.capabilities.add.all(added, added == ''NET_BIND_SERVICE'')))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires capabilities.drop: [ALL] in each container, and no added capability except NET_BIND_SERVICE'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.runAsNonRoot) ? s.runAsNonRoot : has(variables.pod.runAsNonRoot) && variables.pod.runAsNonRoot)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires runAsNonRoot: true for each container'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.runAsUser) || s.runAsUser != 0)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no runAsUser: 0'
      reason: Forbidden
    - expression: 'variables.each.all(s, has(s.seccompProfile) || has(variables.pod.seccompProfile)) && variables.all.all(s, !has(s.seccompProfile) || s.seccompProfile.type != ''Unconfined'')'
      message: 'pods in this namespace must meet Pod Security restricted, which requires seccompProfile RuntimeDefault or Localhost for each container'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.appArmorProfile) || s.appArmorProfile.type != ''Unconfined'') && variables.annotations.all(key, !key.startsWith(''container.apparmor.security.beta.kubernetes.io/'') || variables.annotations[key] != ''unconfined'')'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no appArmorProfile Unconfined'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.seLinuxOptions))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no seLinuxOptions'
      reason: Forbidden
    - expression: 'variables.each.all(s, !has(s.procMount) || s.procMount == ''Default'')'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no procMount'
      reason: Forbidden
    - expression: '!has(variables.pod.sysctls) || variables.pod.sysctls.size() == 0'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no sysctls'
      reason: Forbidden
    - expression: 'variables.all.all(s, !has(s.windowsOptions) || !has(s.windowsOptions.hostProcess) || !s.windowsOptions.hostProcess)'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no hostProcess'
      reason: Forbidden
    - expression: 'variables.volumes.all(v, has(v.configMap) || has(v.csi) || has(v.downwardAPI) || has(v.emptyDir) || has(v.ephemeral) || has(v.persistentVolumeClaim) || has(v.projected) || has(v.secret))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no volumes except configMap, csi, downwardAPI, emptyDir, ephemeral, persistentVolumeClaim, projected, secret'
      reason: Forbidden
    - expression: 'variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no hostPort'
      reason: Forbidden
    - expression: 'variables.containers.all(c, !has(c.lifecycle) && !has(c.livenessProbe) && !has(c.readinessProbe) && !has(c.startupProbe))'
      message: 'pods in this namespace must meet Pod Security restricted, which requires no probes and no lifecycle hooks'
      reason: Forbidden
  variables:
    - expression: object.spec
      name: spec
    - expression: 'object.spec.containers + (has(object.spec.initContainers) ? object.spec.initContainers : []) + (has(object.spec.ephemeralContainers) ? object.spec.ephemeralContainers : [])'
      name: containers
    - expression: '(has(object.spec.volumes) ? object.spec.volumes : [])'
      name: volumes
    - expression: 'has(object.metadata) && has(object.metadata.annotations) ? object.metadata.annotations : {}'
      name: annotations
    - expression: '(has(object.spec.securityContext) ? object.spec.securityContext : {})'
      name: pod
    - expression: 'variables.containers.map(c, (has(c.securityContext) ? c.securityContext : {}))'
      name: each
    - expression: 'variables.each + [variables.pod]'
      name: all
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
    - expression: 'params.spec.template.spec.containers.exists(c, c.name == ''manager'' && (c.image == object.spec.containers[0].image || has(c.args) && c.args.exists(flag, flag == ''--driver-image='' + object.spec.containers[0].image)))'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must use the image of the operator''s Deployment or of its --driver-image flag'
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
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-wake-pods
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
  validations:
    - expression: 'request.userInfo.username in [''system:serviceaccount:kube-system:job-controller'', ''system:kube-controller-manager''] && has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == ''Job'' && has(o.controller) && o.controller) && has(object.metadata.labels) && ''type'' in object.metadata.labels && object.metadata.labels[''type''] in [''startup'', ''probe'']'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must belong to a startup Job or a probe Job'
      reason: Forbidden
    - expression: 'object.spec.containers.size() == 1 && !has(object.spec.initContainers) && !has(object.spec.ephemeralContainers) && !has(variables.container.ports)'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must have one container, without ports'
      reason: Forbidden
    - expression: 'has(variables.container.command) && variables.container.command in [[''homelab-autoscaler'', ''power'', ''run''], [''homelab-autoscaler'', ''power'', ''probe'']] && !has(variables.container.args) && !has(variables.container.workingDir) && variables.powerRequest.contains(''"driver": "wakeOnLan"'') && variables.powerRequest.split(''"driver"'').size() == 2 && !variables.powerRequest.contains(''\\'')'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must run `homelab-autoscaler power run` with the wakeOnLan driver'
      reason: Forbidden
    - expression: '!(has(object.spec.automountServiceAccountToken) ? object.spec.automountServiceAccountToken : true)'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must not mount a ServiceAccount token'
      reason: Forbidden
    - expression: '(has(object.spec.volumes) ? object.spec.volumes : []).all(v, has(v.secret) && variables.powerRequest.contains(''"secureOnSecretName": "'' + v.secret.secretName + ''"'')) && !has(variables.container.envFrom) && variables.env.all(e, !has(e.valueFrom) || has(e.valueFrom.fieldRef))'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must not use any Secret except the one in secureOnSecretName'
      reason: Forbidden
    - expression: '!(has(object.spec.enableServiceLinks) ? object.spec.enableServiceLinks : true) && variables.env.all(e, has(e.valueFrom) ? e.name in variables.fieldPaths && e.valueFrom.fieldRef.fieldPath == variables.fieldPaths[e.name] : e.name in [''HOMELAB_SLOT'', ''HOMELAB_SLOT_UID'', ''HOMELAB_OPERATION'', ''HOMELAB_CLAIM_UID'', ''HOMELAB_CLAIM'', ''HOMELAB_NODE'', ''JOB_NAME'', ''HOMELAB_POWER_SECRETS'', ''HOMELAB_POWER_MESSAGE''])'
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must have only the operator''s environment variables'
      reason: Forbidden
    - expression: '(has(variables.container.volumeMounts) ? variables.container.volumeMounts : []).all(m, m.mountPath.matches(''^/var/run/homelab/secrets/[a-z0-9][-.a-z0-9]*$'')) && variables.container.terminationMessagePath == ''/dev/termination-log'''
      message: 'only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod must mount files only in /var/run/homelab/secrets'
      reason: Forbidden
  variables:
    - expression: 'object.spec.containers[0]'
      name: container
    - expression: '(object != null && has(object.metadata.annotations) ? object.metadata.annotations : {})'
      name: annotations
    - expression: '''infra.homecluster.dev/power-order'' in variables.annotations ? variables.annotations[''infra.homecluster.dev/power-order''] : '''''
      name: powerRequest
    - expression: '(has(variables.container.env) ? variables.container.env : [])'
      name: env
    - expression: '{''HOMELAB_POWER_ORDER'': "metadata.annotations[''infra.homecluster.dev/power-order'']", ''HOMELAB_POWER_RELEASED'': "metadata.annotations[''infra.homecluster.dev/released'']"}'
      name: fieldPaths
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
  name: homelab-autoscaler-wake-updates
  annotations:
    helm.sh/resource-policy: keep
spec:
  failurePolicy: Fail
  matchConditions:
    - expression: 'request.kind.kind == ''Binding'' || (has(dyn(object).spec.hostNetwork) ? dyn(object).spec.hostNetwork : false)'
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
          - UPDATE
        resources:
          - pods
          - pods/ephemeralcontainers
          - pods/status
        scope: '*'
      - apiGroups:
          - ''
        apiVersions:
          - '*'
        operations:
          - CREATE
        resources:
          - bindings
          - pods/binding
        scope: '*'
  validations:
    - expression: 'request.kind.kind == ''Binding'' ? (object != null && has(object.metadata.annotations) ? object.metadata.annotations : {}).all(key, !key.startsWith(''infra.homecluster.dev/'')) : dyn(object).spec == dyn(oldObject).spec && has(object.metadata.annotations) == has(oldObject.metadata.annotations) && (!has(object.metadata.annotations) || object.metadata.annotations == oldObject.metadata.annotations)'
      message: 'the spec and the annotations of a pod that uses hostNetwork cannot be changed in this namespace'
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
  name: homelab-autoscaler-pool-connections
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
  policyName: homelab-autoscaler-pool-connections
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
  name: homelab-autoscaler-pool-pods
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
  policyName: homelab-autoscaler-pool-pods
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
  name: homelab-autoscaler-wake-pods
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
  policyName: homelab-autoscaler-wake-pods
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
  name: homelab-autoscaler-wake-updates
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
  policyName: homelab-autoscaler-wake-updates
  validationActions:
    - Deny
{{- end }}
