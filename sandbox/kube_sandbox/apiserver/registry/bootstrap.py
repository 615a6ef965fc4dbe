"""The default objects that exist in a new cluster."""

import uuid

from kube_sandbox.apiserver.handlers.context import SYSTEM_NAMESPACES, ServerState
from kube_sandbox.apiserver.store import Key

_RBAC_GROUP = "rbac.authorization.k8s.io"
_DISCOVERY_PATHS = [
    "/api",
    "/api/*",
    "/apis",
    "/apis/*",
    "/healthz",
    "/livez",
    "/openapi",
    "/openapi/*",
    "/readyz",
    "/version",
    "/version/",
]
# The default ClusterRoles. All authenticated users can use discovery and review their own permissions.
_ROLES = {
    "cluster-admin": [
        {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]},
        {"nonResourceURLs": ["*"], "verbs": ["*"]},
    ],
    "system:discovery": [{"nonResourceURLs": _DISCOVERY_PATHS, "verbs": ["get"]}],
    "system:basic-user": [
        {
            "apiGroups": ["authorization.k8s.io"],
            "resources": ["selfsubjectaccessreviews", "selfsubjectrulesreviews"],
            "verbs": ["create"],
        },
        {"apiGroups": ["authentication.k8s.io"], "resources": ["selfsubjectreviews"], "verbs": ["create"]},
    ],
    "system:public-info-viewer": [
        {"nonResourceURLs": ["/healthz", "/livez", "/readyz", "/version", "/version/"], "verbs": ["get"]}
    ],
}
# For each ClusterRole, the groups in its ClusterRoleBinding of the same name.
_BINDINGS = {
    "cluster-admin": ["system:masters"],
    "system:discovery": ["system:authenticated"],
    "system:basic-user": ["system:authenticated"],
    "system:public-info-viewer": ["system:authenticated", "system:unauthenticated"],
}
_PRIORITY_CLASSES = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}


def bootstrap(state: ServerState) -> None:
    """Create the system namespaces, the default RBAC objects and the system PriorityClasses.

    The change log is emptied afterwards.
    A watch from one of the first revisions then fails as expired, as on a cluster that has been running for a while.
    """
    now = state.timestamp()

    def create(
        collection: str, api_version: str, kind: str, name: str, content: dict[str, object], labels: dict[str, str]
    ) -> None:
        key = Key("", name)
        metadata: dict[str, object] = {"name": name, "uid": str(uuid.uuid4()), "creationTimestamp": now}
        if labels:
            metadata["labels"] = labels
        state.store.put(collection, key, {"kind": kind, "apiVersion": api_version, "metadata": metadata, **content})

    for name in SYSTEM_NAMESPACES:
        content = {"spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"}}
        create("/namespaces", "v1", "Namespace", name, content, {"kubernetes.io/metadata.name": name})
    labels = {"kubernetes.io/bootstrapping": "rbac-defaults"}
    for name, rules in _ROLES.items():
        create(f"{_RBAC_GROUP}/clusterroles", f"{_RBAC_GROUP}/v1", "ClusterRole", name, {"rules": rules}, labels)
    for name, groups in _BINDINGS.items():
        content = {
            "roleRef": {"apiGroup": _RBAC_GROUP, "kind": "ClusterRole", "name": name},
            "subjects": [{"apiGroup": _RBAC_GROUP, "kind": "Group", "name": group} for group in groups],
        }
        create(f"{_RBAC_GROUP}/clusterrolebindings", f"{_RBAC_GROUP}/v1", "ClusterRoleBinding", name, content, labels)
    for name, value in _PRIORITY_CLASSES.items():
        content = {"value": value, "preemptionPolicy": "PreemptLowerPriority"}
        create("scheduling.k8s.io/priorityclasses", "scheduling.k8s.io/v1", "PriorityClass", name, content, labels={})
    state.store.forget_history()
