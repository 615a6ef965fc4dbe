"""The RBAC permissions of the optional bundled Cluster Autoscaler.

Before its first loop, Cluster Autoscaler syncs an informer for every kind that the scheduler uses. If one permission is
missing, it appears healthy but never scales.
"""

from __future__ import annotations

from typing import Final

from homelab_autoscaler.install.permissions import Permission, PermissionScope

AUTOSCALER: Final = "homelab-cluster-autoscaler"
"""The name of its Deployment, ServiceAccount, roles and Lease. It avoids a clash with another Cluster Autoscaler."""
FIRST_MINOR_VERSION: Final = {"volumeattachments": 32, "deviceclasses": 35, "resourceclaims": 35, "resourceslices": 35}
"""Resources that only newer releases read, with the first minor version that does."""

_WATCHED_RESOURCES: Final = {
    "": ("namespaces", "persistentvolumeclaims", "persistentvolumes", "pods", "replicationcontrollers", "services"),
    "apps": ("daemonsets", "replicasets", "statefulsets"),
    "batch": ("jobs",),
    "policy": ("poddisruptionbudgets",),
    "storage.k8s.io": ("csidrivers", "csinodes", "csistoragecapacities", "storageclasses", "volumeattachments"),
    "resource.k8s.io": ("deviceclasses", "resourceclaims", "resourceslices"),
}

AUTOSCALER_PERMISSIONS: Final = (
    *(
        Permission(
            PermissionScope.CLUSTER,
            group,
            resource,
            ("get", "list", "watch"),
            "simulate scheduling and check whether pods can move",
        )
        for group, resources in _WATCHED_RESOURCES.items()
        for resource in resources
    ),
    Permission(PermissionScope.CLUSTER, "", "nodes", ("get", "list", "update", "watch"), "taint nodes for scale-down"),
    Permission(PermissionScope.CLUSTER, "", "pods/eviction", ("create",), "drain"),
    Permission(PermissionScope.CLUSTER, "", "pods/status", ("update",), "conditions of pending pods"),
    Permission(PermissionScope.CLUSTER, "", "events", ("create", "patch"), "report whether a pod triggered a scale-up"),
    Permission(
        PermissionScope.MANAGER,
        "",
        "configmaps",
        ("create", "list", "watch"),
        "status; priority expander configuration",
    ),
    Permission(
        PermissionScope.MANAGER, "", "configmaps", ("delete", "get", "update"), "status", ("cluster-autoscaler-status",)
    ),
    Permission(PermissionScope.MANAGER, "coordination.k8s.io", "leases", ("create",), "leader election"),
    Permission(
        PermissionScope.MANAGER, "coordination.k8s.io", "leases", ("get", "update"), "leader election", (AUTOSCALER,)
    ),
)
READ_AUTOSCALER_FLAGS: Final = Permission(
    PermissionScope.MANAGER, "apps", "deployments", ("get",), "read the --startup-taint flags", (AUTOSCALER,)
)
"""The permission that the operator needs for `--autoscaler`."""
