# The default tag of Cluster Autoscaler for each Kubernetes minor version. A later version gets the newest tag.
# Add only published tags. They are listed in this file:
# https://github.com/kubernetes/k8s.io/blob/main/registry.k8s.io/images/k8s-staging-autoscaling/images.yaml
"29": v1.29.5
"30": v1.30.7
"31": v1.31.5
"32": v1.32.7
"33": v1.33.6
"34": v1.34.6
"35": v1.35.3
"36": v1.36.2
"37": v1.37.0
