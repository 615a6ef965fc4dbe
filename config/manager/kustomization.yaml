apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - priority_class.yaml
  - deployment.yaml
# Where the image comes from is yours to say: add `newName: <your registry>/homelab-autoscaler` here, or the same entry
# in an overlay.
images:
  - name: homelab-autoscaler
    newTag: 0.1.0
