# Allows Wake-on-LAN, whose Jobs need hostNetwork. The pools' namespace gets the Pod Security level privileged, and
# admission policies enforce the restricted level for everything except these Jobs. For pools in other namespaces, see
# docs/guides/power/pod-networks.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
patches:
  - target:
      kind: Namespace
      name: homelab-pools
    patch: |-
      apiVersion: v1
      kind: Namespace
      metadata:
        name: homelab-pools
        labels:
          infra.homecluster.dev/wake-on-lan: "true"
          pod-security.kubernetes.io/enforce: privileged
          pod-security.kubernetes.io/audit: restricted
          pod-security.kubernetes.io/warn: restricted
  - target:
      kind: Deployment
      name: homelab-autoscaler
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --wake-on-lan
