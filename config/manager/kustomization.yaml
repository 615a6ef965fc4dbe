apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - priority_class.yaml
  - deployment.yaml
# To use your registry, add `newName: <your registry>/homelab-autoscaler` to this entry, here or in an overlay.
images:
  - name: homelab-autoscaler
    newTag: 0.7.0
