# Adds a Gateway API HTTPRoute for the web UI. Needs the components web-ui and web-ui-plaintext. Patch the host name,
# and set parentRefs to an HTTPS listener of your Gateway.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - route.yaml
