# Makes the webhook require the API server's client certificate. First configure the API server and create the ConfigMap
# homelab-autoscaler-webhook-client-ca, as docs/security/hardening.md describes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --webhook-client-ca=/etc/webhook-client-ca/ca.crt
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: webhook-client-ca, mountPath: /etc/webhook-client-ca, readOnly: true}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: webhook-client-ca, configMap: {name: homelab-autoscaler-webhook-client-ca}}
