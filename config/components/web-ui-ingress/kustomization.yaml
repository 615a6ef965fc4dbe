# Adds an Ingress for the web UI. Needs the components web-ui and web-ui-plaintext. Patch both host names.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - ingress.yaml
