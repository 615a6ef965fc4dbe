apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: homelab-autoscaler-web-ui
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  # Browsers accept the session cookie only over HTTPS. Without a secretName, the controller's default certificate is used.
  tls:
    - hosts: [machines.example.com]
  rules:
    - host: machines.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: homelab-autoscaler-web-ui
                port:
                  name: web-ui
