# Exposes the web UI and its JSON API through the Service homelab-autoscaler-web-ui, with TLS. Users sign in with a
# QR code or a token. Without this component, the operator serves no web UI.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
  - reader_role.yaml
  - service.yaml
  - network_policy.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --web-address=:8443
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value: {name: web-ui, containerPort: 8443, protocol: TCP}
