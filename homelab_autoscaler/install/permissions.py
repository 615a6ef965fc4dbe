"""The RBAC permissions of the operator, its optional components and the agent, each with the reason for it.

A test runs the whole operator with only these permissions. It fails if a request is denied or a permission is never
used, so this list stays in sync with the code.
"""

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from homelab_api import names
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_api.spotschedules import v1alpha1 as spotschedules
from homelab_autoscaler.connections.messages import REPORTS, TARGETS
from homelab_autoscaler.lifecycle.other_controllers import OTHER_CONTROLLERS

_INFRA_GROUP: Final = names.GROUP
_SCHEDULE_GROUP: Final = fivespot.GROUP
_SCHEDULE_PROVIDERS_REASON: Final = "read the answers of schedule providers, whose kinds are not known in advance"
_COORDINATION: Final = "coordination.k8s.io"

LEADER_LEASE: Final = "homelab-autoscaler"
"""The name of the leader election Lease."""
WEBHOOK_SERVICE: Final = "homelab-autoscaler-webhook"
"""The name of the webhook's Service, and of the Secret with its certificate."""
CERTIFICATE_SECRETS: Final = (
    "homelab-autoscaler-grpc-ca",
    "homelab-autoscaler-grpc-client",
    "homelab-autoscaler-grpc-server",
    WEBHOOK_SERVICE,
)
"""The Secrets that the operator creates and reads: the certificates of the provider and the webhook."""
RENEWED_SECRETS: Final = tuple(name for name in CERTIFICATE_SECRETS if not name.endswith("-ca"))
"""The Secrets that the operator renews. The provider's CA is left out: delete its Secret to get a new one."""
WEBHOOK_CONFIGURATION: Final = "homelab-autoscaler"
"""The ValidatingWebhookConfiguration whose caBundle the operator maintains."""


class PermissionScope(StrEnum):
    """Where a permission is granted: cluster-wide or in a specific namespace."""

    CLUSTER = "cluster"
    POOLS = "pools"
    """The namespace of the Groups, slots and claims, or all namespaces if the operator watches all."""
    JOBS = "jobs"
    """Only the namespaces that are prepared for pools. A user who can create Jobs can read a namespace's Secrets."""
    MANAGER = "own"
    """The namespace in which the operator runs."""
    NODE_LEASES = "node-leases"
    """`kube-node-lease`, which holds the kubelets' Leases."""
    AGENTS = "agents"
    """The namespace of the agents and their ConfigMaps."""
    WATCHER = "watcher"
    """The namespace of the watcher and its two ConfigMaps."""
    NODE_EVENTS = "node-events"
    """`default`, which holds the events about Nodes."""


@dataclass(frozen=True, slots=True)
class Permission:
    """A set of RBAC verbs on one resource.

    Attributes:
        scope: Where the permission is granted.
        group: The API group, or "" for the core group.
        resource: The plural resource name, optionally followed by `/<subresource>`.
        verbs: The RBAC verbs.
        reason: What the permission is needed for.
        names: The `resourceNames` to restrict it to, or empty for all objects. RBAC cannot restrict `create` by name.
            With `list`, only requests that select one object by name are allowed.
    """

    scope: PermissionScope
    group: str
    resource: str
    verbs: tuple[str, ...]
    reason: str
    names: tuple[str, ...] = ()


def _schedule_provider_status(scope: PermissionScope) -> list[Permission]:
    resources = [kind.resource for kind in spotschedules.KINDS]
    return [Permission(scope, info.group, f"{info.plural}/status", ("patch",), "status updates") for info in resources]


MANAGER_PERMISSIONS: Final = (
    # The pools' namespace. Here, `nodes` are slots and not Kubernetes Nodes.
    Permission(
        PermissionScope.POOLS,
        _INFRA_GROUP,
        "groups",
        ("get", "list", "patch", "watch"),
        "informer; uncached check; format conversion; finalizer; restore a freeze",
    ),
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "groups/status", ("patch",), "status updates"),
    Permission(
        PermissionScope.POOLS,
        _INFRA_GROUP,
        "nodes",
        ("get", "list", "patch", "watch"),
        "informer; uncached check; lock; finalizer",
    ),
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodes/status", ("patch",), "status updates"),
    Permission(
        PermissionScope.POOLS,
        _INFRA_GROUP,
        "nodeclaims",
        ("create", "delete", "get", "list", "patch", "watch"),
        "informer; uncached check; scale-up and adoption; finalizer; end reason; garbage collection",
    ),
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodeclaims/status", ("patch",), "phase transitions"),
    Permission(
        PermissionScope.POOLS,
        _INFRA_GROUP,
        "nodereclaims",
        ("create", "delete", "get", "list", "patch", "watch"),
        "informer; uncached check; owners' reclaim requests; finalizer; cleanup when the slot is deleted",
    ),
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodereclaims/status", ("patch",), "status updates"),
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodehistories", ("create", "get", "patch"), "boots and energy"),
    Permission(PermissionScope.POOLS, "batch", "jobs", ("list", "watch"), "informer; uncached check"),
    Permission(
        PermissionScope.JOBS,
        "batch",
        "jobs",
        ("create", "delete", "get", "patch"),
        "lifecycle Jobs: create suspended, find an earlier attempt, uncached check, unsuspend, delete",
    ),
    Permission(PermissionScope.POOLS, "", "events", ("create", "patch"), "events of claims, slots and groups"),
    Permission(PermissionScope.JOBS, "", "events", ("list",), "find out why a lifecycle Job has no pod"),
    Permission(
        PermissionScope.POOLS,
        _SCHEDULE_GROUP,
        "scheduledmachines",
        ("get", "list", "patch", "watch"),
        "informer; validating webhook; finalizer; format conversion",
    ),
    *_schedule_provider_status(PermissionScope.POOLS),
    Permission(PermissionScope.POOLS, _SCHEDULE_GROUP, "scheduledmachines/status", ("patch",), "status updates"),
    Permission(
        PermissionScope.POOLS, fivespot.SCHEDULE_PROVIDER_GROUP, "*", ("list", "watch"), _SCHEDULE_PROVIDERS_REASON
    ),
    # The operator's namespace.
    Permission(PermissionScope.MANAGER, _COORDINATION, "leases", ("create",), "leader election"),
    Permission(PermissionScope.MANAGER, _COORDINATION, "leases", ("get", "patch"), "leader election", (LEADER_LEASE,)),
    Permission(PermissionScope.MANAGER, "", "secrets", ("create",), "the operator's certificates"),
    Permission(PermissionScope.MANAGER, "", "secrets", ("get",), "the operator's certificates", CERTIFICATE_SECRETS),
    Permission(PermissionScope.MANAGER, "", "secrets", ("patch",), "certificate renewal", RENEWED_SECRETS),
    Permission(PermissionScope.MANAGER, "", "pods", ("patch",), "the leader label that the Service selects"),
    Permission(
        PermissionScope.MANAGER,
        "",
        "configmaps",
        ("create", "delete", "get", "list", "patch"),
        "the saved modes, freezes and schedule overrides",
    ),
    # The namespace of the kubelet Leases.
    Permission(PermissionScope.NODE_LEASES, _COORDINATION, "leases", ("get",), "read kubelet heartbeats"),
    # The `default` namespace, which holds events about nodes.
    Permission(
        PermissionScope.NODE_EVENTS, "", "events", ("create", "patch"), "report rejected or unhandled reclaim requests"
    ),
    # The agents' namespace.
    Permission(
        PermissionScope.AGENTS,
        "",
        "configmaps",
        ("create", "delete", "get", "patch"),
        "each agent's list of programs to watch for",
    ),
    # Cluster-wide. The cert-manager component removes the first rule.
    Permission(
        PermissionScope.CLUSTER,
        "admissionregistration.k8s.io",
        "validatingwebhookconfigurations",
        ("get", "patch"),
        "keep the webhook's caBundle up to date",
        (WEBHOOK_CONFIGURATION,),
    ),
    Permission(
        PermissionScope.CLUSTER,
        "",
        "nodes",
        ("delete", "get", "list", "patch", "watch"),
        "informer; cordon, taints, labels, providerID; delete the Node of a powered-off machine",
    ),
    Permission(PermissionScope.CLUSTER, "", "nodes/status", ("patch",), "mark a kept Node as powered off"),
    Permission(
        PermissionScope.CLUSTER,
        _COORDINATION,
        "leases",
        ("list",),
        "detect whether the controller of finos/5-spot or homecluster-dev/homelab-autoscaler is running",
        tuple(other.lease for other in OTHER_CONTROLLERS),
    ),
    Permission(
        PermissionScope.CLUSTER,
        "",
        "pods",
        ("delete", "list", "watch"),
        "drain timeout; leftover pods of finished Jobs; state of the agents; mounts; Rook; wake on demand",
    ),
    Permission(
        PermissionScope.CLUSTER,
        "apiextensions.k8s.io",
        "customresourcedefinitions",
        ("get",),
        "check the schema version of the CRDs",
        (
            *(f"{kind}.{_INFRA_GROUP}" for kind in ("groups", "nodeclaims", "nodereclaims", "nodes")),
            f"scheduledmachines.{_SCHEDULE_GROUP}",
            *(kind.resource.group_resource for kind in spotschedules.KINDS),
        ),
    ),
    Permission(PermissionScope.CLUSTER, "policy", "poddisruptionbudgets", ("list", "watch"), "find idle machines"),
    Permission(PermissionScope.CLUSTER, "", "pods/eviction", ("create",), "drain"),
    Permission(
        PermissionScope.CLUSTER,
        "storage.k8s.io",
        "volumeattachments",
        ("list",),
        "check attached volumes before a shutdown",
    ),
    Permission(
        PermissionScope.CLUSTER,
        "",
        "persistentvolumes",
        ("list", "watch"),
        "keep a Node that a volume is pinned to; mounts; wake on demand",
    ),
    Permission(
        PermissionScope.CLUSTER, "storage.k8s.io", "csinodes", ("get",), "keep a Node with a node-local storage driver"
    ),
    Permission(
        PermissionScope.CLUSTER,
        "",
        "persistentvolumeclaims",
        ("get", "list", "watch"),
        "find volumes of pods that stay on the node; mounts; wake on demand",
    ),
    Permission(PermissionScope.CLUSTER, "storage.k8s.io", "storageclasses", ("list", "watch"), "wake on demand"),
    Permission(PermissionScope.CLUSTER, "apps", "daemonsets", ("list", "watch"), "wake on demand"),
    *(
        Permission(PermissionScope.CLUSTER, "resource.k8s.io", resource, ("list", "watch"), "wake on demand with DRA")
        for resource in ("deviceclasses", "resourceclaims", "resourceclaimtemplates", "resourceslices")
    ),
    Permission(PermissionScope.CLUSTER, "", "events", ("create",), "events of pending pods"),
)

PUBLIC_PERMISSIONS: Final = (
    Permission(
        PermissionScope.CLUSTER, _COORDINATION, "leases", ("list",), "see whether the operator runs", (LEADER_LEASE,)
    ),
)
"""Granted to all authenticated users. The Lease has only the name of the operator's pod and some times."""

AGENT_PERMISSIONS: Final = (
    Permission(PermissionScope.CLUSTER, "", "nodes", ("get", "patch"), "write reclaim requests to its own node"),
    Permission(PermissionScope.AGENTS, "", "configmaps", ("get", "list", "watch"), "read the programs to watch for"),
    Permission(PermissionScope.NODE_EVENTS, "", "events", ("create",), "events for the machine's owner"),
)
"""The agent's permissions.

The agent may only change three annotations on its own Node. RBAC cannot express that, so the admission policy in
`policies/agent.py` enforces it.
"""

WATCHER_PERMISSIONS: Final = (
    Permission(PermissionScope.WATCHER, "", "configmaps", ("list", "watch"), "read the machines", (TARGETS,)),
    Permission(PermissionScope.WATCHER, "", "configmaps", ("patch",), "report connections", (REPORTS,)),
)
"""The watcher's permissions. The admission policy in `policies/watcher.py` limits the patch to its own report."""
CONNECTION_PERMISSIONS: Final = (
    Permission(PermissionScope.WATCHER, "", "configmaps", ("create", "list", "watch"), "the two ConfigMaps; informer"),
    Permission(
        PermissionScope.WATCHER,
        "",
        "configmaps",
        ("patch",),
        "remove the reports of stopped watchers; publish the machines",
        (REPORTS, TARGETS),
    ),
)
"""What the operator needs to work with the watcher. The Kustomize component `wake-on-connection` grants it."""

FOLLOWING_APPS_PERMISSIONS: Final = (
    *(
        Permission(PermissionScope.CLUSTER, "apps", resource, ("list", "patch", "watch"), "informer; stop; restore")
        for resource in ("deployments", "statefulsets")
    ),
    Permission(PermissionScope.CLUSTER, "", "events", ("patch",), "count the repeated events of an app"),
)
"""The Kustomize component `following-apps` grants them. The policy in `policies/apps.py` limits a workload's patch."""

WEB_UI_SERVICE: Final = "homelab-autoscaler-web-ui"
"""The name of the web UI's Service and of the Secret with its certificate, session key and pending sign-ins."""
WEB_UI_PERMISSIONS: Final = (
    Permission(
        PermissionScope.CLUSTER, "authentication.k8s.io", "tokenreviews", ("create",), "authenticate web UI users"
    ),
    Permission(
        PermissionScope.CLUSTER, "authorization.k8s.io", "subjectaccessreviews", ("create",), "authorize web UI users"
    ),
    Permission(PermissionScope.CLUSTER, _INFRA_GROUP, "nodehistories", ("list",), "the savings of each month"),
    Permission(
        PermissionScope.MANAGER,
        "",
        "secrets",
        ("get", "patch"),
        "the web UI's certificate, session key and pending sign-ins",
        (WEB_UI_SERVICE,),
    ),
)
"""Needed if the web UI listens on a non-loopback address. The Kustomize component `web-ui` grants them."""

ACTION_READ_PERMISSIONS: Final = (
    *(
        Permission(PermissionScope.POOLS, _INFRA_GROUP, resource, ("get", "list"), "find the target of an action")
        for resource in ("groups", "nodes", "nodeclaims", "nodereclaims")
    ),
    Permission(
        PermissionScope.POOLS, _SCHEDULE_GROUP, "scheduledmachines", ("get", "list"), "find a machine's schedule"
    ),
)
"""Needed by a ServiceAccount that runs any action. `policies/action_accounts.py` limits the writes below to fields."""
MODE_PERMISSIONS: Final = (Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodes", ("patch",), "on; auto"),)
KEEP_OFF_PERMISSIONS: Final = (
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodes", ("keep-off", "patch"), "on; off; auto"),
)
RECLAIM_PERMISSIONS: Final = (
    Permission(PermissionScope.POOLS, _INFRA_GROUP, "nodereclaims", ("create", "delete", "reclaim"), "reclaim; return"),
    Permission(
        PermissionScope.POOLS, _SCHEDULE_GROUP, "scheduledmachines", ("patch",), "enable after a return; extend; skip"
    ),
)
FREEZE_PERMISSIONS: Final = (Permission(PermissionScope.POOLS, _INFRA_GROUP, "groups", ("patch",), "freeze; unfreeze"),)

WEB_ACCOUNT: Final = "homelab-autoscaler-web-actions"
"""The ServiceAccount that acts for the users of a forward-auth proxy. No pod uses it."""
WEB_TOKEN_SECONDS: Final = 600
"""The lifetime of its tokens, which is the shortest that Kubernetes allows."""
WEB_ACCOUNT_PERMISSIONS: Final = (
    *ACTION_READ_PERMISSIONS,
    *KEEP_OFF_PERMISSIONS,
    *RECLAIM_PERMISSIONS,
    *FREEZE_PERMISSIONS,
)
FORWARD_AUTH_PERMISSIONS: Final = (
    Permission(PermissionScope.MANAGER, "", "serviceaccounts/token", ("create",), "act for web users", (WEB_ACCOUNT,)),
)
"""What the operator needs behind a forward-auth proxy. The Kustomize component `web-ui-forward-auth` grants it."""

HOME_ASSISTANT_ACCOUNT: Final = "homelab-autoscaler-home-assistant"
"""The name of the Home Assistant bridge's ServiceAccount and Deployment, and the prefix of its role names."""
HOME_ASSISTANT_CLUSTER_PERMISSIONS: Final = (
    Permission(PermissionScope.CLUSTER, "", "nodes", ("list", "watch"), "explain the status of a machine"),
    Permission(PermissionScope.CLUSTER, "", "namespaces", ("get",), "identify the cluster", ("kube-system",)),
)
HOME_ASSISTANT_POOL_PERMISSIONS: Final = {
    "read": tuple(replace(entry, verbs=(*entry.verbs, "watch")) for entry in ACTION_READ_PERMISSIONS),
    "mode": MODE_PERMISSIONS,
    "mode-off": KEEP_OFF_PERMISSIONS,
    "reclaim": RECLAIM_PERMISSIONS,
    "freeze": FREEZE_PERMISSIONS,
}
"""By the suffix of the role's name. Each control has its own role, so that an installation can leave it out."""
HOME_ASSISTANT_OPT_IN_ROLES: Final = ("freeze", "mode-off", "reclaim")
"""One action on `entity_id: all` could lose work through these controls, so each has its own Kustomize component."""

ACTION_ACCOUNTS: Final = (HOME_ASSISTANT_ACCOUNT, WEB_ACCOUNT)
"""The optional ServiceAccounts that run actions. An admission policy of the same name limits each."""

_PART_VERBS: Final = ("create", "delete", "get")
_CAPI_OBJECTS_REASON: Final = "bootstrap and infrastructure objects: create, delete"
CLUSTER_API_PERMISSIONS: Final = (
    Permission(
        PermissionScope.CLUSTER, _SCHEDULE_GROUP, "scheduledmachines", ("list", "patch", "watch"), "informer; finalizer"
    ),
    *_schedule_provider_status(PermissionScope.CLUSTER),
    Permission(PermissionScope.CLUSTER, _SCHEDULE_GROUP, "scheduledmachines/status", ("patch",), "status updates"),
    Permission(
        PermissionScope.CLUSTER, fivespot.SCHEDULE_PROVIDER_GROUP, "*", ("list", "watch"), _SCHEDULE_PROVIDERS_REASON
    ),
    Permission(PermissionScope.CLUSTER, "", "events", ("create", "patch"), "events of ScheduledMachines"),
    Permission(
        PermissionScope.CLUSTER, "cluster.x-k8s.io", "clusters", ("get",), "skip Clusters that are being deleted"
    ),
    Permission(PermissionScope.CLUSTER, "controlplane.cluster.x-k8s.io", "*", ("get",), "the version of a new Machine"),
    Permission(
        PermissionScope.CLUSTER,
        "cluster.x-k8s.io",
        "machines",
        (*_PART_VERBS, "patch"),
        "the Machine of a ScheduledMachine",
    ),
    Permission(PermissionScope.CLUSTER, "bootstrap.cluster.x-k8s.io", "*", _PART_VERBS, _CAPI_OBJECTS_REASON),
    Permission(PermissionScope.CLUSTER, "infrastructure.cluster.x-k8s.io", "*", _PART_VERBS, _CAPI_OBJECTS_REASON),
    Permission(PermissionScope.CLUSTER, "k0smotron.io", "k0sworkerconfigs", _PART_VERBS, _CAPI_OBJECTS_REASON),
    Permission(PermissionScope.CLUSTER, "k0smotron.io", "remotemachines", _PART_VERBS, _CAPI_OBJECTS_REASON),
)
"""Cluster-wide permissions for Cluster API machines. The Kustomize component `cluster-api` grants them.

The kinds of the installed Cluster API providers are not known in advance, so the bootstrap, control plane and
infrastructure API groups use a wildcard.
"""

NO_SECRET: Final = "NO_SECRET"  # noqa: S105 - not a password
"""A name that no Secret can have. In RBAC, an empty `resourceNames` would allow every Secret."""
KUBECONFIG_PERMISSIONS: Final = (
    Permission(PermissionScope.CLUSTER, "", "secrets", ("get",), "the kubeconfigs of workload clusters", (NO_SECRET,)),
)
"""Needed to reach workload clusters. The Kustomize component `workload-clusters` grants it. Users set the names."""

WORKLOAD_CLUSTER_PERMISSIONS: Final = (
    Permission(
        PermissionScope.CLUSTER,
        "",
        "nodes",
        ("get", "list", "patch", "watch"),
        "reachability check; reclaim requests; cordon, taints and the agent's label",
    ),
    Permission(PermissionScope.CLUSTER, "", "pods", ("delete", "list"), "drain; reclaim; state of the agents"),
    Permission(PermissionScope.CLUSTER, "", "pods/eviction", ("create",), "drain"),
    Permission(PermissionScope.CLUSTER, "storage.k8s.io", "volumeattachments", ("list",), "wait for volumes to detach"),
    Permission(PermissionScope.CLUSTER, "", "persistentvolumeclaims", ("get",), "find volumes of pods that stay"),
    *(permission for permission in MANAGER_PERMISSIONS if permission.scope is PermissionScope.AGENTS),
)
"""What the user of a kubeconfig needs in a workload cluster. config/workload-cluster grants it to a ServiceAccount."""
