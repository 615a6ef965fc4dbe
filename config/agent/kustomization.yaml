# The reclaim agent for workstations. Add this directory to the resources of the overlay that installs the operator, so
# that both get the same image. It runs on a node only if the machine's slot or schedule sets killIfCommands.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - account.yaml
  - role.yaml
  - policy.yaml
  - daemon_set.yaml
# To use your registry, add `newName: <your registry>/homelab-autoscaler` to this entry, here or in an overlay.
images:
  - name: homelab-autoscaler
    newTag: 0.7.0
