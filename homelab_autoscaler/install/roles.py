"""Builds RBAC roles and bindings from lists of permissions.

The lists for the operator and the agent are in `permissions.py`. The list for the optional bundled Cluster Autoscaler
is in this module.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.permissions import (
    AGENT_PERMISSIONS,
    CLUSTER_API_PERMISSIONS,
    CONNECTION_PERMISSIONS,
    FOLLOWING_APPS_PERMISSIONS,
    FORWARD_AUTH_PERMISSIONS,
    HOME_ASSISTANT_ACCOUNT,
    HOME_ASSISTANT_CLUSTER_PERMISSIONS,
    HOME_ASSISTANT_OPT_IN_ROLES,
    HOME_ASSISTANT_POOL_PERMISSIONS,
    KUBECONFIG_PERMISSIONS,
    MANAGER_PERMISSIONS,
    PUBLIC_PERMISSIONS,
    WATCHER_PERMISSIONS,
    WEB_ACCOUNT,
    WEB_ACCOUNT_PERMISSIONS,
    WEB_UI_PERMISSIONS,
    WORKLOAD_CLUSTER_PERMISSIONS,
    Permission,
    PermissionScope,
)
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject

_RBAC_GROUP: Final = "rbac.authorization.k8s.io"
_CLUSTER_WIDE: Final = None
"""Pass this as the namespace to get a ClusterRole instead of a Role."""
MANAGER: Final = "homelab-autoscaler"
"""The name of the operator's ServiceAccount and the prefix of its role names."""
POOLS_NAMESPACE: Final = "homelab-pools"
"""The default namespace for pools."""
AGENT: Final = "reclaim-agent"
"""The name of the agent's ServiceAccount and DaemonSet."""
WATCHER: Final = "watcher"
"""The name of the watcher's ServiceAccount and Deployment."""
REMOTE_MANAGER: Final = f"{MANAGER}-remote"
"""The name of the operator's ServiceAccount and roles in a workload cluster."""

AUTOSCALER: Final = "homelab-cluster-autoscaler"
"""The name of the bundled Cluster Autoscaler's Deployment, ServiceAccount, roles and Lease. Not the upstream name."""
AUTOSCALER_STATUS: Final = "cluster-autoscaler-status"
"""The ConfigMap to which Cluster Autoscaler writes its status."""
MIN_AUTOSCALER_MINOR_BY_RESOURCE: Final = {
    "volumeattachments": 32,
    "deviceclasses": 35,
    "resourceclaims": 35,
    "resourceslices": 35,
}
"""Resources that only newer Cluster Autoscaler releases read, with the first release that does. 32 means 1.32."""

_AUTOSCALER_WATCHED_RESOURCES: Final = {
    "": ("namespaces", "persistentvolumeclaims", "persistentvolumes", "pods", "replicationcontrollers", "services"),
    "apps": ("daemonsets", "replicasets", "statefulsets"),
    "batch": ("jobs",),
    "policy": ("poddisruptionbudgets",),
    "storage.k8s.io": ("csidrivers", "csinodes", "csistoragecapacities", "storageclasses", "volumeattachments"),
    "resource.k8s.io": ("deviceclasses", "resourceclaims", "resourceslices"),
}
"""The resources that the scheduler uses, by API group.

Cluster Autoscaler syncs an informer for each of them before its first loop. If one permission is missing, it appears
healthy but never scales.
"""

AUTOSCALER_PERMISSIONS: Final = (
    *(
        Permission(
            PermissionScope.CLUSTER,
            group,
            resource,
            ("get", "list", "watch"),
            "simulate scheduling and check whether pods can move",
        )
        for group, resources in _AUTOSCALER_WATCHED_RESOURCES.items()
        for resource in resources
    ),
    Permission(PermissionScope.CLUSTER, "", "nodes", ("get", "list", "update", "watch"), "taint nodes for scale-down"),
    Permission(PermissionScope.CLUSTER, "", "pods/eviction", ("create",), "drain"),
    Permission(PermissionScope.CLUSTER, "", "events", ("create", "patch"), "report whether a pod triggered a scale-up"),
    Permission(
        PermissionScope.MANAGER,
        "",
        "configmaps",
        ("create", "list", "watch"),
        "status; priority expander configuration",
    ),
    Permission(
        PermissionScope.MANAGER,
        "",
        "configmaps",
        ("delete", "get", "update"),
        "status",
        names=(AUTOSCALER_STATUS,),
    ),
    Permission(PermissionScope.MANAGER, "coordination.k8s.io", "leases", ("create",), "leader election"),
    Permission(
        PermissionScope.MANAGER,
        "coordination.k8s.io",
        "leases",
        ("get", "update"),
        "leader election",
        names=(AUTOSCALER,),
    ),
)
READ_AUTOSCALER_FLAGS: Final = Permission(
    PermissionScope.MANAGER, "apps", "deployments", ("get",), "read the --startup-taint flags", names=(AUTOSCALER,)
)
"""Lets the operator read Cluster Autoscaler's flags from its Deployment. The `--autoscaler` option needs this."""


@dataclass(frozen=True, slots=True)
class InstallNamespaces:
    """The namespaces of an installation.

    Attributes:
        manager: The operator's namespace.
        pools: The namespace of Groups, slots, claims and lifecycle Jobs.
    """

    manager: str = names.DEFAULT_NAMESPACE
    pools: str = POOLS_NAMESPACE


def rbac_rules(permissions: Iterable[Permission]) -> list[JsonObject]:
    """Convert permissions to RBAC rules, in order. Those with the same API group, verbs and names share a rule."""
    grouped: dict[tuple[str, tuple[str, ...], tuple[str, ...]], list[str]] = {}
    for permission in permissions:
        grouped.setdefault((permission.group, permission.verbs, permission.names), []).append(permission.resource)
    rules = []
    for (group, verbs, resource_names), resources in grouped.items():
        rule: JsonObject = {"apiGroups": [group], "resources": resources}
        if resource_names:
            rule["resourceNames"] = list(resource_names)
        rule["verbs"] = list(verbs)
        rules.append(rule)
    return rules


def manager_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the operator's roles and bindings, except those for the pools' namespace and optional features."""
    everyone = {"apiGroup": _RBAC_GROUP, "kind": "Group", "name": "system:authenticated"}
    return [
        *_grant_to_manager("manager", _in_scope(PermissionScope.CLUSTER), _CLUSTER_WIDE, namespaces),
        *_grant_to_manager("manager", _in_scope(PermissionScope.MANAGER), namespaces.manager, namespaces),
        *_grant_to_manager(
            "node-leases", _in_scope(PermissionScope.NODE_LEASES), names.NODE_LEASE_NAMESPACE, namespaces
        ),
        *_grant_to_manager("node-events", _in_scope(PermissionScope.NODE_EVENTS), "default", namespaces),
        *_role_and_binding(f"{MANAGER}-liveness", PUBLIC_PERMISSIONS, _CLUSTER_WIDE, everyone),
    ]


def pool_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the role and binding that prepare a namespace for pools."""
    permissions = [*_in_scope(PermissionScope.POOLS), *_in_scope(PermissionScope.JOBS)]
    return _grant_to_manager("pools", permissions, namespaces.pools, namespaces)


def all_namespaces_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the ClusterRole and binding for pools in all namespaces. Running Jobs still requires `pool_roles`."""
    return _grant_to_manager("pools", _in_scope(PermissionScope.POOLS), _CLUSTER_WIDE, namespaces)


def cluster_api_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the ClusterRole and binding for managing Cluster API machines."""
    return _grant_to_manager("cluster-api", CLUSTER_API_PERMISSIONS, _CLUSTER_WIDE, namespaces)


def following_apps_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the ClusterRole and binding for scaling the apps that follow a machine."""
    return _grant_to_manager("following-apps", FOLLOWING_APPS_PERMISSIONS, _CLUSTER_WIDE, namespaces)


def kubeconfig_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the ClusterRole and binding for reading the kubeconfigs of workload clusters."""
    return _grant_to_manager("kubeconfigs", KUBECONFIG_PERMISSIONS, _CLUSTER_WIDE, namespaces)


def workload_cluster_roles() -> list[JsonObject]:
    """Return the ServiceAccount for a restricted kubeconfig of a workload cluster, with its roles and bindings."""
    subject = _service_account_subject(REMOTE_MANAGER, names.AGENT_NAMESPACE)
    metadata = {"name": REMOTE_MANAGER, "namespace": names.AGENT_NAMESPACE}
    objects: list[JsonObject] = [{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}]
    for scope, namespace in ((PermissionScope.CLUSTER, _CLUSTER_WIDE), (PermissionScope.AGENTS, names.AGENT_NAMESPACE)):
        objects += _role_and_binding(REMOTE_MANAGER, _in_scope(scope, WORKLOAD_CLUSTER_PERMISSIONS), namespace, subject)
    return objects


def web_ui_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the roles and bindings for a web UI that listens on a non-loopback address. Their suffix is "web-ui"."""
    return [
        *_grant_to_manager("web-ui", _in_scope(PermissionScope.CLUSTER, WEB_UI_PERMISSIONS), _CLUSTER_WIDE, namespaces),
        *_grant_to_manager(
            "web-ui", _in_scope(PermissionScope.MANAGER, WEB_UI_PERMISSIONS), namespaces.manager, namespaces
        ),
    ]


def forward_auth_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the ServiceAccount that acts for the users of a forward-auth proxy, and the roles for using it."""
    metadata = {"name": WEB_ACCOUNT, "namespace": namespaces.manager, "labels": {"app.kubernetes.io/name": MANAGER}}
    subject = _service_account_subject(WEB_ACCOUNT, namespaces.manager)
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata, "automountServiceAccountToken": False},
        # Cluster-wide, because the operator can manage pools and schedules in any namespace.
        *_role_and_binding(WEB_ACCOUNT, WEB_ACCOUNT_PERMISSIONS, _CLUSTER_WIDE, subject),
        *_grant_to_manager("forward-auth", FORWARD_AUTH_PERMISSIONS, namespaces.manager, namespaces),
    ]


def home_assistant_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the Home Assistant bridge's roles and bindings, except those of the opt-in controls."""
    subject = _service_account_subject(HOME_ASSISTANT_ACCOUNT, namespaces.manager)
    objects = _role_and_binding(HOME_ASSISTANT_ACCOUNT, HOME_ASSISTANT_CLUSTER_PERMISSIONS, _CLUSTER_WIDE, subject)
    for suffix in HOME_ASSISTANT_POOL_PERMISSIONS:
        if suffix not in HOME_ASSISTANT_OPT_IN_ROLES:
            objects += home_assistant_pool_role(suffix, namespaces)
    return objects


def home_assistant_pool_role(suffix: str, namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return one role of the Home Assistant bridge in the pools' namespace, and its binding."""
    subject = _service_account_subject(HOME_ASSISTANT_ACCOUNT, namespaces.manager)
    permissions = HOME_ASSISTANT_POOL_PERMISSIONS[suffix]
    return _role_and_binding(f"{HOME_ASSISTANT_ACCOUNT}-{suffix}", permissions, namespaces.pools, subject)


def agent_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the agent's roles and bindings, and the role that the operator needs in the agent's namespace."""
    name = f"{MANAGER}-{AGENT}"
    subject = _service_account_subject(AGENT, names.AGENT_NAMESPACE)
    objects = [
        *_role_and_binding(name, _in_scope(PermissionScope.CLUSTER, AGENT_PERMISSIONS), _CLUSTER_WIDE, subject),
        *_role_and_binding(name, _in_scope(PermissionScope.AGENTS, AGENT_PERMISSIONS), names.AGENT_NAMESPACE, subject),
        # Nodes are cluster-scoped, so their events are stored in the `default` namespace.
        *_role_and_binding(name, _in_scope(PermissionScope.NODE_EVENTS, AGENT_PERMISSIONS), "default", subject),
    ]
    for manifest in objects:
        manifest["metadata"]["labels"] = dict(AGENT_LABELS)
    return [
        *objects,
        *_grant_to_manager("agents", _in_scope(PermissionScope.AGENTS), names.AGENT_NAMESPACE, namespaces),
    ]


def watcher_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return the roles and bindings of the watcher and of the operator in the watcher's namespace."""
    subject = _service_account_subject(WATCHER, names.WATCHER_NAMESPACE)
    return [
        *_role_and_binding(f"{MANAGER}-{WATCHER}", WATCHER_PERMISSIONS, names.WATCHER_NAMESPACE, subject),
        *_grant_to_manager("connections", CONNECTION_PERMISSIONS, names.WATCHER_NAMESPACE, namespaces),
    ]


def autoscaler_roles(namespaces: InstallNamespaces) -> list[JsonObject]:
    """Return Cluster Autoscaler's roles and bindings, and the role that lets the operator read its flags."""
    subject = _service_account_subject(AUTOSCALER, namespaces.manager)
    return [
        *_role_and_binding(
            AUTOSCALER, _in_scope(PermissionScope.CLUSTER, AUTOSCALER_PERMISSIONS), _CLUSTER_WIDE, subject
        ),
        *_role_and_binding(
            AUTOSCALER, _in_scope(PermissionScope.MANAGER, AUTOSCALER_PERMISSIONS), namespaces.manager, subject
        ),
        *_grant_to_manager("flags", [READ_AUTOSCALER_FLAGS], namespaces.manager, namespaces),
    ]


def _in_scope(scope: PermissionScope, permissions: Iterable[Permission] = MANAGER_PERMISSIONS) -> list[Permission]:
    return [permission for permission in permissions if permission.scope is scope]


def _service_account_subject(name: str, namespace: str) -> JsonObject:
    return {"kind": "ServiceAccount", "name": name, "namespace": namespace}


def _grant_to_manager(
    suffix: str, permissions: Iterable[Permission], role_namespace: str | None, namespaces: InstallNamespaces
) -> list[JsonObject]:
    """Return a role and its binding to the operator's ServiceAccount.

    The role's name ends in `suffix`, except that "manager" selects the operator's main role, which has no suffix.
    """
    name = MANAGER if suffix == "manager" else f"{MANAGER}-{suffix}"
    return _role_and_binding(name, permissions, role_namespace, _service_account_subject(MANAGER, namespaces.manager))


def _role_and_binding(
    name: str, permissions: Iterable[Permission], namespace: str | None, subject: JsonObject
) -> list[JsonObject]:
    """Return a Role and its binding, or a ClusterRole and its binding if `namespace` is None."""
    kind = "ClusterRole" if namespace is None else "Role"
    metadata: JsonObject = {"name": name} if namespace is None else {"name": name, "namespace": namespace}
    metadata["labels"] = {"app.kubernetes.io/name": MANAGER}
    role: JsonObject = {
        "apiVersion": f"{_RBAC_GROUP}/v1",
        "kind": kind,
        "metadata": metadata,
        "rules": rbac_rules(permissions),
    }
    binding: JsonObject = {
        "apiVersion": f"{_RBAC_GROUP}/v1",
        "kind": f"{kind}Binding",
        "metadata": metadata,
        "roleRef": {"apiGroup": _RBAC_GROUP, "kind": kind, "name": name},
        "subjects": [subject],
    }
    return [role, binding]
