# Lets a forward-auth proxy authenticate the users of the web UI. Needs the component web-ui. See
# docs/guides/web-ui-access.md. First create the Secret that the proxy sends in the header X-Homelab-Proxy-Secret:
#   kubectl -n homelab-autoscaler-system create secret generic homelab-autoscaler-proxy \
#     --from-literal=secret=$(openssl rand -hex 32)
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
  - policy.yaml
patches:
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --web-proxy-secret-file=/etc/web-proxy/secret
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --web-user-header=Remote-User
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --web-groups-header=Remote-Groups
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: web-proxy, mountPath: /etc/web-proxy, readOnly: true}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: web-proxy, secret: {secretName: homelab-autoscaler-proxy, defaultMode: 0440, optional: true}}
