# The dashboard, with the label by which the sidecar of Grafana's chart finds it. hack/generate_dashboard.py writes it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: homelab-autoscaler-dashboard
    namespace: homelab-autoscaler-system
    files:
      - homelab-autoscaler.json
    options:
      disableNameSuffixHash: true
      labels:
        app.kubernetes.io/name: homelab-autoscaler
        grafana_dashboard: "1"
