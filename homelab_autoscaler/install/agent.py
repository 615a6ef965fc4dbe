"""Manifests that install the reclaim agent, and a script that removes it.

The agent is a pod on a user's workstation. `policies/agent.py` restricts its token. See docs/design/reclaim.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.policies.agent import AGENT_ANNOTATIONS, agent_policies
from homelab_autoscaler.install.policies.builder import policy_manifests
from homelab_autoscaler.install.roles import AGENT, MANAGER, InstallNamespaces, agent_roles
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

IMAGE: Final = MANAGER
"""The image name in the manifests. Kustomize replaces it with a full image reference."""

_NONROOT_UID: Final = 65532
_ALIVE_FILE: Final = "/run/reclaim-agent/alive"
_ALIVE_MAX_AGE: Final = 150
"""Maximum age of `_ALIVE_FILE` in seconds. The agent touches the file every minute while it can see processes."""
_MACHINE_ID_PATH: Final = "/etc/machine-id"
_MACHINE_ID_MOUNT: Final = f"/host{_MACHINE_ID_PATH}"


def agent_objects(
    namespaces: InstallNamespaces, image: str = IMAGE, *, older_kernels: bool = False
) -> list[JsonObject]:
    """Return all of the agent's manifests, in the order in which to apply them.

    Args:
        namespaces: The operator's namespaces, for the binding that lets the operator write the agents' ConfigMaps.
        image: The operator's image, which also contains the agent.
        older_kernels: See `agent_daemon_set`.
    """
    return [
        *agent_namespace_and_service_account(),
        *agent_roles(namespaces),
        *policy_manifests(agent_policies()),
        agent_daemon_set(image, older_kernels=older_kernels),
    ]


def agent_namespace_and_service_account() -> list[JsonObject]:
    """Return the agents' Namespace and ServiceAccount.

    Kernel process events are available only in the host's PID and network namespaces, which require the `privileged`
    Pod Security level. Do not run anything else in this namespace.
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


def agent_daemon_set(image: str = IMAGE, *, older_kernels: bool = False) -> JsonObject:
    """Return the DaemonSet. It runs on the nodes that the operator has labeled for the agent.

    Args:
        image: The operator's image.
        older_kernels: Run as root with NET_ADMIN. Kernels before 6.6, and some later ones, require this for process
            events. Without events, the agent polls all processes four times a second.
    """
    user = 0 if older_kernels else _NONROOT_UID
    capabilities = {"drop": ["ALL"]}
    if older_kernels:
        capabilities["add"] = ["NET_ADMIN"]
    container = {
        "name": "agent",
        "image": image,
        "args": ["agent", f"--alive-file={_ALIVE_FILE}", f"--machine-id-path={_MACHINE_ID_MOUNT}"],
        "env": [{"name": "NODE_NAME", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        # An HTTP probe would need a port on the host network, where it might already be in use.
        "readinessProbe": {
            "exec": {
                "command": [
                    "sh",
                    "-c",
                    f"test $(($(date +%s) - $(stat -c %Y {_ALIVE_FILE}))) -lt {_ALIVE_MAX_AGE}",
                ]
            },
            # A probe that runs before the agent has created the file would cause a Warning event.
            "initialDelaySeconds": 20,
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
            {"name": "machine-id", "mountPath": _MACHINE_ID_MOUNT, "readOnly": True},
            {"name": "run", "mountPath": _ALIVE_FILE.rpartition("/")[0]},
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
            # The file must exist. The agent uses the machine ID to verify that it annotates its own machine's node.
            {"name": "machine-id", "hostPath": {"path": _MACHINE_ID_PATH, "type": "File"}},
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


_REQUESTED_NODES_TEMPLATE: Final = (
    '{{range .items}}{{if exists .metadata "annotations" "'
    + names.ANNOTATION_RECLAIM_REQUESTED
    + '"}}{{.metadata.name}} {{end}}{{end}}'
)
"""A Go template for kubectl that prints the names of the nodes with a reclaim request."""


def agent_teardown_script(*, with_requests: bool = False) -> Iterator[str]:
    """Yield the lines of an idempotent `sh` script that removes the agent and its labels.

    The agents are deleted first, so that they cannot make new requests. The node label is removed after the other
    objects, because the operator restores it while the agents' namespace exists.

    Args:
        with_requests: Also remove reclaim requests that the operator has not handled. If False, the script only
            lists the nodes that have one.
    """
    delete_command = "kubectl delete --ignore-not-found"
    yield "set -eu"
    yield f"{delete_command} namespace/{names.AGENT_NAMESPACE}"
    for body in agent_objects(InstallNamespaces()):
        metadata = body["metadata"]
        namespace = metadata.get("namespace")
        # The agents' namespace and everything in it were deleted above.
        if body["kind"] != "Namespace" and namespace != names.AGENT_NAMESPACE:
            namespace_flag = f" --namespace={namespace}" if namespace else ""
            yield f"{delete_command}{namespace_flag} {body['kind'].lower()}/{metadata['name']}"
    yield f"kubectl label nodes --all {names.LABEL_RECLAIM_AGENT}-"
    annotation_removals = " ".join(f"{key}-" for key in AGENT_ANNOTATIONS)
    if with_requests:
        yield f"kubectl annotate nodes --all {annotation_removals}"
        return
    yield f"requested=$(kubectl get nodes -o go-template='{_REQUESTED_NODES_TEMPLATE}')"
    yield (
        'test -z "$requested" || echo "These nodes have a reclaim request that the operator has not handled: $requested'
        f'(to remove it, run: kubectl annotate nodes NODE {annotation_removals})" >&2'
    )
