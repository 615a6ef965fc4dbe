# Power Jobs accept no connections. To restrict where they can connect, add `to` with your management network to the
# last rule. See docs/security/hardening.md.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: homelab-autoscaler-jobs
  namespace: homelab-pools
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  egress:
    # DNS.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    # All destinations. With Cilium, an ipBlock would match no nodes or pods, even for 0.0.0.0/0.
    - {}
