# Gets the webhook certificate from cert-manager instead of the operator's built-in CA.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - certificate.yaml
patches:
  # cert-manager maintains caBundle, so the operator needs no access to the webhook configuration.
  - target:
      kind: ClusterRole
      name: homelab-autoscaler
    patch: |-
      - op: test
        path: /rules/0/resources/0
        value: validatingwebhookconfigurations
      - op: remove
        path: /rules/0
  - target:
      kind: ValidatingWebhookConfiguration
      name: homelab-autoscaler
    patch: |-
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingWebhookConfiguration
      metadata:
        name: homelab-autoscaler
        annotations:
          cert-manager.io/inject-ca-from: homelab-autoscaler-system/homelab-autoscaler-webhook
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --webhook-cert-dir=/etc/webhook
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: webhook, mountPath: /etc/webhook, readOnly: true}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: webhook, secret: {secretName: homelab-autoscaler-webhook, defaultMode: 0440}}
