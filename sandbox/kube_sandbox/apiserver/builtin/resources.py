"""The list of built-in resources that the server registers at startup."""

from typing import TYPE_CHECKING

from kube_sandbox.apiserver.builtin import selectable_fields
from kube_sandbox.apiserver.builtin.printers import cells, columns
from kube_sandbox.apiserver.builtin.strategies import (
    admission_policies,
    basic,
    disruption_budgets,
    events,
    jobs,
    networking,
    nodes,
    pods,
    rbac,
    services,
    storage,
    webhooks,
    workloads,
)
from kube_sandbox.apiserver.builtin.types import shape_of
from kube_sandbox.apiserver.registry.resources import ALL_VERBS, Resource, Strategy, Subresource

if TYPE_CHECKING:
    from collections.abc import Iterable

_GET_AND_MODIFY = ("get", "patch", "update")
_CREATE = ("create",)


def _status_subresource(kind: str) -> Subresource:
    return Subresource("status", kind, _GET_AND_MODIFY)


def _scale_subresource() -> Subresource:
    return Subresource("scale", "Scale", _GET_AND_MODIFY, group="autoscaling", version="v1")


_POD_SUBRESOURCES = (
    _status_subresource("Pod"),
    Subresource("binding", "Binding", _CREATE),
    Subresource("eviction", "Eviction", _CREATE, group="policy", version="v1"),
    Subresource("log", "Pod", ("get",)),
    Subresource("exec", "PodExecOptions", ("create", "get")),
    Subresource("attach", "PodAttachOptions", ("create", "get")),
    Subresource("portforward", "PodPortForwardOptions", ("create", "get")),
    Subresource("proxy", "PodProxyOptions", ("create", "delete", "get", "patch", "update")),
    Subresource("ephemeralcontainers", "Pod", _GET_AND_MODIFY),
)
_SCALE_PATHS = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}

# Each entry is (API group, package, kind, plural, short names, namespaced, has a status subresource, strategy).
# The package is the prefix of the kind's name in the generated types.json, and ends with the API version.
# The strategy holds the kind's defaulting and validation. `Strategy()` adds none of its own.
_STORED_KINDS: list[tuple[str, str, str, str, tuple[str, ...], bool, bool, Strategy]] = [
    ("", "core.v1", "Namespace", "namespaces", ("ns",), False, True, basic.NAMESPACE),
    ("", "core.v1", "Node", "nodes", ("no",), False, True, nodes.NODE),
    ("", "core.v1", "Pod", "pods", ("po",), True, True, pods.POD),
    ("", "core.v1", "ConfigMap", "configmaps", ("cm",), True, False, basic.CONFIG_MAP),
    ("", "core.v1", "Secret", "secrets", (), True, False, basic.SECRET),
    ("", "core.v1", "ServiceAccount", "serviceaccounts", ("sa",), True, False, basic.SERVICE_ACCOUNT),
    ("", "core.v1", "Service", "services", ("svc",), True, True, services.SERVICE),
    (
        "",
        "core.v1",
        "ReplicationController",
        "replicationcontrollers",
        ("rc",),
        True,
        True,
        workloads.REPLICATION_CONTROLLER,
    ),
    ("", "core.v1", "ResourceQuota", "resourcequotas", ("quota",), True, True, Strategy()),
    ("", "core.v1", "PersistentVolume", "persistentvolumes", ("pv",), False, True, storage.PERSISTENT_VOLUME),
    (
        "",
        "core.v1",
        "PersistentVolumeClaim",
        "persistentvolumeclaims",
        ("pvc",),
        True,
        True,
        storage.PERSISTENT_VOLUME_CLAIM,
    ),
    ("", "core.v1", "Event", "events", ("ev",), True, False, events.CORE_V1),
    ("apps", "apps.v1", "Deployment", "deployments", ("deploy",), True, True, workloads.DEPLOYMENT),
    ("apps", "apps.v1", "ReplicaSet", "replicasets", ("rs",), True, True, workloads.REPLICA_SET),
    ("apps", "apps.v1", "DaemonSet", "daemonsets", ("ds",), True, True, workloads.DAEMON_SET),
    ("apps", "apps.v1", "StatefulSet", "statefulsets", ("sts",), True, True, workloads.STATEFUL_SET),
    ("batch", "batch.v1", "Job", "jobs", (), True, True, jobs.JOB),
    ("batch", "batch.v1", "CronJob", "cronjobs", ("cj",), True, True, jobs.CRON_JOB),
    ("coordination.k8s.io", "coordination.v1", "Lease", "leases", (), True, False, basic.LEASE),
    ("events.k8s.io", "events.v1", "Event", "events", ("ev",), True, False, events.EVENTS_V1),
    (
        "policy",
        "policy.v1",
        "PodDisruptionBudget",
        "poddisruptionbudgets",
        ("pdb",),
        True,
        True,
        disruption_budgets.POD_DISRUPTION_BUDGET,
    ),
    ("rbac.authorization.k8s.io", "rbac.v1", "Role", "roles", (), True, False, rbac.ROLE),
    ("rbac.authorization.k8s.io", "rbac.v1", "RoleBinding", "rolebindings", (), True, False, rbac.BINDING),
    ("rbac.authorization.k8s.io", "rbac.v1", "ClusterRole", "clusterroles", (), False, False, rbac.ROLE),
    (
        "rbac.authorization.k8s.io",
        "rbac.v1",
        "ClusterRoleBinding",
        "clusterrolebindings",
        (),
        False,
        False,
        rbac.BINDING,
    ),
    (
        "networking.k8s.io",
        "networking.v1",
        "NetworkPolicy",
        "networkpolicies",
        ("netpol",),
        True,
        False,
        networking.NETWORK_POLICY,
    ),
    ("networking.k8s.io", "networking.v1", "Ingress", "ingresses", ("ing",), True, True, networking.INGRESS),
    (
        "networking.k8s.io",
        "networking.v1",
        "IngressClass",
        "ingressclasses",
        (),
        False,
        False,
        networking.INGRESS_CLASS,
    ),
    ("node.k8s.io", "node.v1", "RuntimeClass", "runtimeclasses", (), False, False, Strategy()),
    ("storage.k8s.io", "storage.v1", "StorageClass", "storageclasses", ("sc",), False, False, storage.STORAGE_CLASS),
    ("storage.k8s.io", "storage.v1", "CSIDriver", "csidrivers", (), False, False, storage.CSI_DRIVER),
    ("storage.k8s.io", "storage.v1", "CSINode", "csinodes", (), False, False, Strategy()),
    ("storage.k8s.io", "storage.v1", "CSIStorageCapacity", "csistoragecapacities", (), True, False, Strategy()),
    ("storage.k8s.io", "storage.v1", "VolumeAttachment", "volumeattachments", (), False, True, Strategy()),
    (
        "scheduling.k8s.io",
        "scheduling.v1",
        "PriorityClass",
        "priorityclasses",
        ("pc",),
        False,
        False,
        basic.PRIORITY_CLASS,
    ),
    (
        "admissionregistration.k8s.io",
        "admissionregistration.v1",
        "ValidatingWebhookConfiguration",
        "validatingwebhookconfigurations",
        (),
        False,
        False,
        webhooks.CONFIGURATION,
    ),
    (
        "admissionregistration.k8s.io",
        "admissionregistration.v1",
        "ValidatingAdmissionPolicy",
        "validatingadmissionpolicies",
        (),
        False,
        True,
        admission_policies.POLICY,
    ),
    (
        "admissionregistration.k8s.io",
        "admissionregistration.v1",
        "ValidatingAdmissionPolicyBinding",
        "validatingadmissionpolicybindings",
        (),
        False,
        False,
        admission_policies.BINDING,
    ),
    (
        "apiextensions.k8s.io",
        "apiextensions.v1",
        "CustomResourceDefinition",
        "customresourcedefinitions",
        ("crd", "crds"),
        False,
        True,
        basic.CUSTOM_RESOURCE_DEFINITION,
    ),
]
# These resources define their own Name column.
_CUSTOM_NAME_COLUMN = {"events", "ingressclasses", "storageclasses"}
# API versions that are stored as another version, with their (to_storage, from_storage) conversions.
_CONVERSIONS = {
    ("events.k8s.io", "v1"): (events.to_core, events.from_core),
}
# Review resources support only `create` and are never stored.
# Each entry is (API group, package, kind, plural).
_REVIEWS = [
    ("authorization.k8s.io", "authorization.v1", "SelfSubjectAccessReview", "selfsubjectaccessreviews"),
    ("authorization.k8s.io", "authorization.v1", "SubjectAccessReview", "subjectaccessreviews"),
    ("authorization.k8s.io", "authorization.v1", "SelfSubjectRulesReview", "selfsubjectrulesreviews"),
    ("authentication.k8s.io", "authentication.v1", "SelfSubjectReview", "selfsubjectreviews"),
    ("authentication.k8s.io", "authentication.v1", "TokenReview", "tokenreviews"),
]
# The resources that `kubectl get all` lists.
_CATEGORY_ALL = {
    "pods", "services", "deployments", "replicasets", "replicationcontrollers", "daemonsets", "statefulsets", "jobs",
    "cronjobs",
}  # fmt: skip
_SCALABLE = {"deployments", "replicasets", "replicationcontrollers", "statefulsets"}


def _subresources(kind: str, plural: str, *, has_status: bool) -> dict[str, Subresource]:
    subresources: Iterable[Subresource] = (_status_subresource(kind),) if has_status else ()
    if plural == "pods":
        subresources = _POD_SUBRESOURCES
    elif plural == "serviceaccounts":
        subresources = (Subresource("token", "TokenRequest", _CREATE, group="authentication.k8s.io", version="v1"),)
    elif plural == "namespaces":
        subresources = (*subresources, Subresource("finalize", kind, ("update",)))
    elif plural in _SCALABLE:
        subresources = (*subresources, _scale_subresource())
    return {item.name: item for item in subresources}


def _categories(plural: str) -> tuple[str, ...]:
    if plural in _CATEGORY_ALL:
        return ("all",)
    return ("api-extensions",) if plural.startswith(("customresource", "validatingwebhook")) else ()


def builtin_resources() -> list[Resource]:
    """Return a new `Resource` for every built-in resource."""
    resources = []
    for group, package, kind, plural, short_names, namespaced, has_status, strategy in _STORED_KINDS:
        version = package.rpartition(".")[2]
        to_storage, from_storage = _CONVERSIONS.get((group, version), (None, None))
        resources.append(
            Resource(
                group=group,
                version=version,
                plural=plural,
                singular=kind.lower(),
                kind=kind,
                namespaced=namespaced,
                shape=shape_of(f"{package}.{kind}"),
                # Events of both API groups are stored in the collection of the core group.
                collection="/events" if plural == "events" else f"{group}/{plural}",
                short_names=short_names,
                categories=_categories(plural),
                subresources=_subresources(kind, plural, has_status=has_status),
                strategy=strategy,
                selectable_fields=selectable_fields.SELECTABLE.get((group, plural), {}),
                columns=columns.COLUMNS.get(plural, cells.DEFAULT_COLUMNS),
                name_column=plural not in _CUSTOM_NAME_COLUMN,
                to_storage=to_storage,
                from_storage=from_storage,
                scale=_SCALE_PATHS if plural in _SCALABLE else None,
            )
        )
    for group, package, kind, plural in _REVIEWS:
        resources.append(
            Resource(
                group=group,
                version="v1",
                plural=plural,
                singular=kind.lower(),
                kind=kind,
                namespaced=False,
                shape=shape_of(f"{package}.{kind}"),
                collection=f"{group}/{plural}",
                verbs=("create",),
            )
        )
    assert all(set(item.verbs) <= set(ALL_VERBS) for item in resources)
    return resources
