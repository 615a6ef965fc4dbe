# Shows machines and pools in Home Assistant, through an MQTT broker. See docs/guides/home-assistant.md. In your overlay,
# replace the --broker flag. If the broker requires a login or a private CA, create the Secret homelab-autoscaler-mqtt.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - role.yaml
  - policy.yaml
  - deployment.yaml
replacements:
  - source:
      kind: Deployment
      name: homelab-autoscaler
      fieldPath: spec.template.spec.containers.0.image
    targets:
      - select:
          kind: Deployment
          name: homelab-autoscaler-home-assistant
        fieldPaths: [spec.template.spec.containers.0.image]
