apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: homelab-autoscaler-web-ui
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  parentRefs:
    - name: gateway
  hostnames: [machines.example.com]
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - name: homelab-autoscaler-web-ui
          port: 80
      # Some gateways end a response after 15 seconds by default, which would interrupt the live updates.
      timeouts:
        request: 0s
