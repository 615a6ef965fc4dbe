"""What a cluster needs for the agents on machines that have an owner.

An agent is a pod on somebody's workstation. Its rights are what roles can say (every node, every field) cut down by a
policy of the API server to what it does: three annotations on the node that it runs on. The policy needs the node's
name in the tokens of pods, which Kubernetes writes from 1.30 on.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.roles import AGENT, AGENT_LABELS, MANAGER, Place, agent_roles

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

IMAGE: Final = MANAGER
"""The image's name in the manifests; kustomize puts the one of a registry in its place."""
POLICY: Final = f"{MANAGER}-{AGENT}"
"""The policy and its binding."""
ANNOTATIONS: Final = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)
"""All that an agent may change."""

_ADMISSION: Final = "admissionregistration.k8s.io/v1"
_NODE_OF_TOKEN: Final = "authentication.kubernetes.io/node-name"  # noqa: S105 - the name of a claim
_KEPT: Final = (
    "metadata.labels",
    "metadata.finalizers",
    "metadata.ownerReferences",
    "metadata.generateName",
    "spec",
    "status",
)
_USER: Final = 65532
_ALIVE: Final = "/run/reclaim-agent/alive"
_ALIVE_SECONDS: Final = 150
"""The agent touches the file each minute while it sees processes."""
_MACHINE_ID: Final = "/etc/machine-id"
_HOST_MACHINE_ID: Final = f"/host{_MACHINE_ID}"


def agent_objects(place: Place, image: str = IMAGE, *, older_kernels: bool = False) -> list[JsonObject]:
    """Everything, in an order in which it can be applied.

    Args:
        place: where the manager runs, which writes the agents' configuration.
        image: the manager's; the agent is in it.
        older_kernels: for machines with a kernel before 6.6, see `agent_daemon_set`.
    """
    return [
        *agent_account(),
        *agent_roles(place),
        *agent_policy(),
        agent_daemon_set(image, older_kernels=older_kernels),
    ]


def agent_account() -> list[JsonObject]:
    """The agents' namespace and service account.

    Only the host's own namespaces of processes and of the network have the kernel's process events, and no pod
    security profile but `privileged` allows them. So nothing else belongs into this namespace.
    """
    levels = {f"pod-security.kubernetes.io/{mode}": "privileged" for mode in ("enforce", "audit", "warn")}
    return [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": _metadata(names.AGENT_NAMESPACE, **levels)},
        {
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {**_metadata(AGENT), "namespace": names.AGENT_NAMESPACE},
            "automountServiceAccountToken": False,
        },
    ]


def agent_policy() -> list[JsonObject]:
    """The policy that holds an agent to its own node and its three annotations, and what puts it into force."""
    told = f"request.userInfo.extra['{_NODE_OF_TOKEN}']"
    ours = ", ".join(f"'{key}'" for key in ANNOTATIONS)
    annotations = "has({0}.metadata.annotations) ? {0}.metadata.annotations : {{}}"
    spec = {
        "failurePolicy": "Fail",
        "matchConstraints": {
            "resourceRules": [
                {"apiGroups": [""], "apiVersions": ["*"], "operations": ["*"], "resources": ["nodes", "nodes/*"]}
            ]
        },
        "matchConditions": [
            {
                "name": "the-agents-account",
                "expression": f"request.userInfo.username == 'system:serviceaccount:{names.AGENT_NAMESPACE}:{AGENT}'",
            }
        ],
        "variables": [
            {
                "name": "nodes",
                "expression": (
                    f"has(request.userInfo.extra) && '{_NODE_OF_TOKEN}' in request.userInfo.extra ? {told} : []"
                ),
            },
            {"name": "ours", "expression": f"[{ours}]"},
            {"name": "before", "expression": annotations.format("oldObject")},
            {"name": "after", "expression": annotations.format("object")},
        ],
        "validations": [
            _rule("request.operation == 'UPDATE'", "an agent only changes its node"),
            _rule("variables.nodes == [request.name]", "an agent only changes the node that its token is bound to"),
            _rule(
                "variables.after.all(key, key in variables.ours || "
                "key in variables.before && variables.before[key] == variables.after[key])"
                " && variables.before.all(key, key in variables.ours || key in variables.after)",
                f"of its node an agent only changes the annotations {', '.join(ANNOTATIONS)}",
            ),
            *(_rule(_same(path), f"an agent does not change {path} of its node") for path in _KEPT),
        ],
    }
    return [
        {"apiVersion": _ADMISSION, "kind": "ValidatingAdmissionPolicy", "metadata": _metadata(POLICY), "spec": spec},
        {
            "apiVersion": _ADMISSION,
            "kind": "ValidatingAdmissionPolicyBinding",
            "metadata": _metadata(POLICY),
            "spec": {"policyName": POLICY, "validationActions": ["Deny"]},
        },
    ]


def agent_daemon_set(image: str = IMAGE, *, older_kernels: bool = False) -> JsonObject:
    """The agent on every node with its label, which the manager sets where an owner asks for it.

    Args:
        image: the manager's.
        older_kernels: before 6.6, and on some later ones, the kernel tells of processes only to root with NET_ADMIN;
            without them the agent looks at all processes four times a second.
    """
    user = 0 if older_kernels else _USER
    capabilities = {"drop": ["ALL"], **({"add": ["NET_ADMIN"]} if older_kernels else {})}
    container = {
        "name": "agent",
        "image": image,
        "args": ["agent", f"--alive-file={_ALIVE}", f"--machine-id-path={_HOST_MACHINE_ID}"],
        "env": [{"name": "NODE_NAME", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        # Without a port: on the host's network it could be taken. The file is touched while processes are seen.
        "readinessProbe": {
            "exec": {
                "command": [
                    "sh",
                    "-c",
                    f"test $(($(date +%s) - $(stat -c %Y {_ALIVE}))) -lt {_ALIVE_SECONDS}",
                ]
            },
            "periodSeconds": 30,
            "timeoutSeconds": 10,
        },
        "resources": {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "64Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": capabilities,
        },
        "volumeMounts": [
            {"name": "machine-id", "mountPath": _HOST_MACHINE_ID, "readOnly": True},
            {"name": "run", "mountPath": _ALIVE.rpartition("/")[0]},
        ],
    }
    pod = {
        "serviceAccountName": AGENT,
        "automountServiceAccountToken": True,
        "enableServiceLinks": False,
        "nodeSelector": {names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED},
        "tolerations": [{"operator": "Exists"}],
        "priorityClassName": "system-node-critical",
        "terminationGracePeriodSeconds": 5,
        "hostPID": True,
        "hostNetwork": True,
        "dnsPolicy": "ClusterFirstWithHostNet",
        "securityContext": {
            "runAsNonRoot": not older_kernels,
            "runAsUser": user,
            "runAsGroup": user,
            "fsGroup": user,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [container],
        "volumes": [
            # A file that must be there: the agent writes to no node but that of this machine.
            {"name": "machine-id", "hostPath": {"path": _MACHINE_ID, "type": "File"}},
            {"name": "run", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}},
        ],
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {**_metadata(AGENT), "namespace": names.AGENT_NAMESPACE},
        "spec": {
            "selector": {"matchLabels": dict(AGENT_LABELS)},
            "template": {"metadata": {"labels": dict(AGENT_LABELS)}, "spec": pod},
        },
    }


def _metadata(name: str, **labels: str) -> JsonObject:
    return {"name": name, "labels": {**AGENT_LABELS, **labels}}


def _rule(expression: str, message: str) -> JsonObject:
    return {"expression": expression, "message": message, "reason": "Forbidden"}


def _same(path: str) -> str:
    """That a field which may be missing is as it was."""
    new, old = f"object.{path}", f"oldObject.{path}"
    return f"has({new}) == has({old}) && (!has({new}) || {new} == {old})"
