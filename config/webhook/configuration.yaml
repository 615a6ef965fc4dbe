# The validating webhook checks new objects and spec changes of the operator's custom resources.
#
# It does not check deletions, status updates, metadata updates or objects that are being deleted, so it cannot block a
# shutdown. It also skips the operator's own claims and reclaims, so that the operator never waits for itself.
#
# failurePolicy is Ignore, because the controllers enforce the same rules. components/high-availability changes it to
# Fail for slots and claims.
#
# There is no namespaceSelector. In a namespace that the operator does not manage, the webhook only returns a warning.
#
# The operator sets and renews caBundle.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: homelab-autoscaler
  labels:
    app.kubernetes.io/name: homelab-autoscaler
webhooks:
  - name: nodeclaim-v2alpha1.kb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /validate-nodeclaims
        port: 443
    rules:
      - apiGroups: [infra.homecluster.dev]
        apiVersions: [v2alpha1]
        resources: [nodeclaims]
        operations: [CREATE]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 3
    matchConditions:
      - name: not-the-manager
        expression: request.userInfo.username != "system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler"
  - name: node-v2alpha1.kb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /validate-nodes
        port: 443
    rules:
      - apiGroups: [infra.homecluster.dev]
        apiVersions: [v2alpha1]
        resources: [nodes]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 3
    matchConditions:
      - name: the-spec-changes-or-a-user-writes-requests
        expression: >-
          request.operation == "CREATE" || object.spec != oldObject.spec ||
          request.userInfo.username != "system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler" &&
          has(object.metadata.annotations) && "infra.homecluster.dev/requests" in object.metadata.annotations
      - name: not-being-deleted
        expression: '!has(object.metadata.deletionTimestamp)'
  - name: group-v2alpha1.kb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /validate-groups
        port: 443
    rules:
      - apiGroups: [infra.homecluster.dev]
        apiVersions: [v2alpha1]
        resources: [groups]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 3
    matchConditions:
      - name: the-spec-changes
        expression: request.operation == "CREATE" || object.spec != oldObject.spec
      - name: not-being-deleted
        expression: '!has(object.metadata.deletionTimestamp)'
  - name: nodereclaim-v2alpha1.kb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /validate-nodereclaims
        port: 443
    rules:
      - apiGroups: [infra.homecluster.dev]
        apiVersions: [v2alpha1]
        resources: [nodereclaims]
        operations: [CREATE]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 3
    matchConditions:
      - name: not-the-manager
        expression: request.userInfo.username != "system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler"
  - name: scheduledmachine-v1beta1.kb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /validate-scheduledmachines
        port: 443
    rules:
      - apiGroups: [5spot.finos.org]
        apiVersions: [v1beta1, v1alpha1]
        resources: [scheduledmachines]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 3
    matchConditions:
      - name: the-spec-changes
        expression: request.operation == "CREATE" || object.spec != oldObject.spec
      - name: not-being-deleted
        expression: '!has(object.metadata.deletionTimestamp)'
      - name: not-the-manager
        expression: request.userInfo.username != "system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler"
  - name: timebasedspotschedule-v1alpha1.kb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /validate-timebasedspotschedules
        port: 443
    rules:
      - apiGroups: [spotschedules.5spot.finos.org]
        apiVersions: [v1alpha1]
        resources: [timebasedspotschedules]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 3
    matchConditions:
      - name: the-spec-changes
        expression: request.operation == "CREATE" || object.spec != oldObject.spec
      - name: not-being-deleted
        expression: '!has(object.metadata.deletionTimestamp)'
      - name: not-the-manager
        expression: request.userInfo.username != "system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler"
  # Denies nothing. It delays a new node's first pods until the operator has added the machine's taints.
  - name: node-taints.infra.homecluster.dev
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: homelab-autoscaler-webhook
        namespace: homelab-autoscaler-system
        path: /wait-for-taints
        port: 443
    rules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [nodes]
        operations: [UPDATE]
        scope: Cluster
    objectSelector:
      matchExpressions:
        - {key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}
    matchPolicy: Equivalent
    failurePolicy: Ignore
    sideEffects: None
    timeoutSeconds: 5
    matchConditions:
      - name: removes-the-not-ready-taint
        expression: >-
          [oldObject, object].map(node, has(node.spec.taints) && node.spec.taints.exists(taint,
          taint.key == "node.kubernetes.io/not-ready" && taint.effect == "NoSchedule")) == [true, false]
