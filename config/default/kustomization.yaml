# The complete installation. Apply it with `kubectl apply -k config/default`. It contains no Groups or slots, so it
# powers no machine on or off.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../crd
  - ../manager
  - ../rbac
  - ../pool
  - ../webhook
  - ../grpc
  - ../network-policy
# Optional components. Enable them here or in your overlay:
# components:
#   - ../components/high-availability
#   - ../components/all-namespaces
#   - ../components/cert-manager
#   - ../components/cluster-api
#   - ../components/workload-clusters
#   - ../components/cluster-autoscaler
#   - ../components/allow-control-plane
#   - ../components/notifications
#   - ../components/web-ui
#   - ../components/home-assistant
#   - ../components/grafana
#   - ../components/following-apps
#   - ../components/wake-on-connection
#   - ../components/wake-on-lan
#   - ../prometheus
