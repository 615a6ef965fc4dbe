# Allows all sources, because clients and reverse proxies can be anywhere, and every request is authenticated.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: homelab-autoscaler-web-ui
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: web-ui
          protocol: TCP
