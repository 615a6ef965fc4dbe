# Restricts traffic to the operator. Probes are not affected, because they come from the node. Egress is not restricted,
# because the address of the API server differs between clusters.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: homelab-autoscaler
  policyTypes: [Ingress]
  ingress:
    # The webhook is open to all sources, because a selector cannot match the API server. To restrict it, add `from`
    # with the addresses of your API servers. Cilium needs another policy for that: see docs/security/hardening.md.
    - ports:
        - port: webhook
          protocol: TCP
    # gRPC is open only to Cluster Autoscaler, with the labels of its upstream manifests and chart. Mutual TLS protects
    # the port in clusters that do not enforce NetworkPolicies.
    - ports:
        - port: grpc
          protocol: TCP
      from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app: cluster-autoscaler
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              k8s-app: cluster-autoscaler
        - namespaceSelector: {}
          podSelector:
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [cluster-autoscaler, clusterapi-cluster-autoscaler, externalgrpc-cluster-autoscaler]
