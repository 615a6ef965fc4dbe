# Serves the web UI as plain HTTP on port 80 of its Service, for a reverse proxy that terminates TLS. Tokens and cookies
# then cross the pod network unencrypted. List this component after web-ui.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --web-plaintext
  # Traefik uses TLS for every backend on port 443.
  - target:
      kind: Service
      name: homelab-autoscaler-web-ui
    patch: |-
      - op: replace
        path: /spec/ports/0/port
        value: 80
