"""Rights of the Cluster Autoscaler that can be installed with the manager.

It fills a cache of every kind that the scheduler looks at before its first loop: with one right too few it runs, looks
healthy, and never scales.
"""

from __future__ import annotations

from typing import Final

from homelab_autoscaler.install.rights import Right, Scope

AUTOSCALER: Final = "homelab-cluster-autoscaler"
"""Its Deployment, account, roles and Lease: not the usual name, which another autoscaler of the cluster may have."""
SINCE_MINOR: Final = {"volumeattachments": 32, "deviceclasses": 35, "resourceclaims": 35, "resourceslices": 35}
"""What only later releases read, with the first that does."""

_CACHED: Final = {
    "": ("namespaces", "persistentvolumeclaims", "persistentvolumes", "pods", "replicationcontrollers", "services"),
    "apps": ("daemonsets", "replicasets", "statefulsets"),
    "batch": ("jobs",),
    "policy": ("poddisruptionbudgets",),
    "storage.k8s.io": ("csidrivers", "csinodes", "csistoragecapacities", "storageclasses", "volumeattachments"),
    "resource.k8s.io": ("deviceclasses", "resourceclaims", "resourceslices"),
}

AUTOSCALER_RIGHTS: Final = (
    *(
        Right(
            Scope.CLUSTER, group, resource, ("get", "list", "watch"), "where a pod would fit, and whether it may move"
        )
        for group, resources in _CACHED.items()
        for resource in resources
    ),
    Right(Scope.CLUSTER, "", "nodes", ("get", "list", "update", "watch"), "its taints on nodes that are to go"),
    Right(Scope.CLUSTER, "", "pods/eviction", ("create",), "its drain"),
    Right(Scope.CLUSTER, "", "pods/status", ("update",), "conditions of pods that wait"),
    Right(Scope.CLUSTER, "", "events", ("create", "patch"), "why a pod does or does not bring a machine"),
    Right(Scope.OWN, "", "configmaps", ("create", "list", "watch"), "its status; the priority expander's settings"),
    Right(Scope.OWN, "", "configmaps", ("delete", "get", "update"), "its status", ("cluster-autoscaler-status",)),
    Right(Scope.OWN, "coordination.k8s.io", "leases", ("create",), "election"),
    Right(Scope.OWN, "coordination.k8s.io", "leases", ("get", "update"), "election", (AUTOSCALER,)),
)
FLAGS_RIGHT: Final = Right(Scope.OWN, "apps", "deployments", ("get",), "which startup taints it knows", (AUTOSCALER,))
"""What the manager needs for `--autoscaler`."""
