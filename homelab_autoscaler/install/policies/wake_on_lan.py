"""Admission policies that allow `hostNetwork` for Wake-on-LAN Jobs and for nothing else.

Wake-on-LAN needs the node's network, and Pod Security can allow that only for a whole namespace. The pools' namespace
is therefore labeled `privileged`, and these policies enforce the `restricted` profile instead. The only exception is
`hostNetwork` for a pod that runs the Wake-on-LAN driver from the operator's image.

The policies apply in each namespace with the label `LABEL_WAKE_ON_LAN`. The operator can create `hostNetwork` Jobs only
in such a namespace (see `operator_jobs.py`). docs/guides/power/pod-networks.md lists the guarantees and their limits.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changes_only,
    is_operator,
    is_unchanged,
    metadata_map,
    or_default,
    policy_manifests,
    require,
    resource_rule,
)
from homelab_autoscaler.install.policies.pod_security import pod_variables, restricted_validations
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces
from homelab_autoscaler.power import request
from homelab_autoscaler.slot.job_identity import ENV_CLAIM_UID, ENV_JOB_TYPE, ENV_SLOT, ENV_SLOT_UID

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject

POOL_PODS_POLICY: Final = f"{MANAGER}-pool-pods"
"""Enforces the `restricted` profile on every pod."""
WAKE_PODS_POLICY: Final = f"{MANAGER}-wake-pods"
"""Defines which pods may use `hostNetwork`."""
WAKE_UPDATES_POLICY: Final = f"{MANAGER}-wake-updates"
"""Denies changes to the spec and the annotations of those pods."""
WAKE_IMAGE_POLICY: Final = f"{MANAGER}-wake-image"
"""Restricts the image of those pods."""
WAKE_JOBS_POLICY: Final = f"{MANAGER}-wake-jobs"
"""Restricts who may create and change Jobs whose pods use `hostNetwork`."""
CONNECTIONS_POLICY: Final = f"{MANAGER}-pool-connections"
"""Denies exec, attach, port-forward and proxy requests."""

_JOB_CONTROLLER_USERS: Final = ["system:serviceaccount:kube-system:job-controller", "system:kube-controller-manager"]
"""The users that create the pods of Jobs. The second applies if controllers have no separate ServiceAccounts."""
_JOB_TYPES: Final = [names.JOB_TYPE_STARTUP, names.JOB_TYPE_WAKE, names.JOB_TYPE_PROBE]
_ALLOWED_VOLUMES: Final = (
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "persistentVolumeClaim",
    "projected",
    "secret",
)
_LITERAL_VARIABLES: Final = [
    ENV_SLOT,
    ENV_SLOT_UID,
    ENV_JOB_TYPE,
    ENV_CLAIM_UID,
    "HOMELAB_CLAIM",
    "HOMELAB_NODE",
    "JOB_NAME",
    request.ENV_SECRET_DIRS,
    request.ENV_MESSAGE_PATH,
]
"""Other variables, such as PYTHONPATH, could change what the container runs."""
_ONLY_WAKE_PODS: Final = "only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod"


def wake_on_lan_objects(install: InstallNamespaces, namespaces: Sequence[str] = (POOLS_NAMESPACE,)) -> list[JsonObject]:
    """Return all manifests in the order in which to apply them: first the policies, then the namespaces.

    Args:
        install: The installation's namespaces, which locate the operator.
        namespaces: The namespaces of the pools that use Wake-on-LAN.
    """
    policies = [*pool_pod_policies(), *wake_on_lan_policies(install)]
    return [*policy_manifests(policies), *map(_privileged_namespace, namespaces)]


def wake_on_lan_policies(install: InstallNamespaces) -> list[Policy]:
    """Return the policies that only an installation with Wake-on-LAN has."""
    return [_wake_image_policy(install), _wake_jobs_policy(install)]


def pool_pod_policies() -> list[Policy]:
    """Return the policies that replace Pod Security in a labelled namespace.

    Every installation has them, because Helm and kubectl make the namespace `privileged` before they create policies.
    """
    connections = ("pods/attach", "pods/exec", "pods/portforward", "pods/proxy", "services/proxy")
    return [
        Policy(
            name=POOL_PODS_POLICY,
            namespace_label=names.LABEL_WAKE_ON_LAN,
            rules=[resource_rule("", "pods", "pods/ephemeralcontainers")],
            # Label and finalizer changes must succeed for any pod.
            conditions={"spec-changed": "request.operation != 'UPDATE' || object.spec != oldObject.spec"},
            variables=pod_variables("object"),
            validations=restricted_validations("pods in this namespace", _ALLOWED_VOLUMES),
        ),
        _wake_pods_policy(),
        _wake_updates_policy(),
        Policy(
            name=CONNECTIONS_POLICY,
            namespace_label=names.LABEL_WAKE_ON_LAN,
            rules=[resource_rule("", *connections, operations=["CONNECT"])],
            validations=[
                require(
                    "false",
                    "exec, attach, port-forward and proxy are disabled in this namespace, because its pods can use "
                    "hostNetwork (Helm value wakeOnLan.enabled). Use kubectl logs instead",
                )
            ],
        ),
    ]


def _wake_pods_policy() -> Policy:
    request_key = names.ANNOTATION_POWER_REQUEST
    field_paths = {
        request.ENV_REQUEST: f"metadata.annotations['{request_key}']",
        request.ENV_UNSUSPEND_TOKEN: f"metadata.annotations['{names.ANNOTATION_UNSUSPEND_TOKEN}']",
    }
    # Each key is the requirement as the error message states it, and each value is its CEL expression.
    rules = {
        "must belong to a startup Job or a probe Job": (
            f"request.userInfo.username in {_JOB_CONTROLLER_USERS} && has(object.metadata.ownerReferences)"
            " && object.metadata.ownerReferences.exists(o, o.kind == 'Job' && has(o.controller) && o.controller)"
            f" && has(object.metadata.labels) && '{names.LABEL_JOB_TYPE}' in object.metadata.labels"
            f" && object.metadata.labels['{names.LABEL_JOB_TYPE}'] in {_JOB_TYPES}"
        ),
        "must have one container, without ports": (
            "object.spec.containers.size() == 1 && !has(object.spec.initContainers)"
            " && !has(object.spec.ephemeralContainers) && !has(variables.container.ports)"
        ),
        # CEL cannot parse JSON. Without escape sequences, a request with one "driver" key has only that driver.
        f"must run `{' '.join(request.COMMAND)}` with the wakeOnLan driver": (
            "has(variables.container.command)"
            f" && variables.container.command in {[list(request.COMMAND), list(request.PROBE_COMMAND)]}"
            " && !has(variables.container.args) && !has(variables.container.workingDir)"
            ' && variables.powerRequest.contains(\'"driver": "wakeOnLan"\')'
            " && variables.powerRequest.split('\"driver\"').size() == 2 && !variables.powerRequest.contains('\\\\')"
        ),
        "must not mount a ServiceAccount token": f"!{or_default('object.spec.automountServiceAccountToken', 'true')}",
        "must not use any Secret except the one in secureOnSecretName": (
            f"{or_default('object.spec.volumes', '[]')}.all(v, has(v.secret) && "
            "variables.powerRequest.contains('\"secureOnSecretName\": \"' + v.secret.secretName + '\"'))"
            " && !has(variables.container.envFrom)"
            " && variables.env.all(e, !has(e.valueFrom) || has(e.valueFrom.fieldRef))"
        ),
        "must have only the operator's environment variables": (
            f"!{or_default('object.spec.enableServiceLinks', 'true')} && variables.env.all(e, has(e.valueFrom)"
            " ? e.name in variables.fieldPaths && e.valueFrom.fieldRef.fieldPath == variables.fieldPaths[e.name]"
            f" : e.name in {_LITERAL_VARIABLES})"
        ),
        f"must mount files only in {request.SECRETS_PATH}": (
            f"{or_default('variables.container.volumeMounts', '[]')}"
            f".all(m, m.mountPath.matches('^{request.SECRETS_PATH}/[a-z0-9][-.a-z0-9]*$'))"
            f" && variables.container.terminationMessagePath == '{request.MESSAGE_PATH}'"
        ),
    }
    return Policy(
        name=WAKE_PODS_POLICY,
        namespace_label=names.LABEL_WAKE_ON_LAN,
        rules=[resource_rule("", "pods", operations=["CREATE"])],
        conditions=_uses_host_network("object.spec"),
        variables={
            "container": "object.spec.containers[0]",
            "annotations": metadata_map("object", "annotations"),
            "powerRequest": f"'{request_key}' in variables.annotations ? variables.annotations['{request_key}'] : ''",
            "env": or_default("variables.container.env", "[]"),
            "fieldPaths": str(field_paths),
        },
        validations=[require(rule, f"{_ONLY_WAKE_PODS} {requirement}") for requirement, rule in rules.items()],
    )


def _wake_updates_policy() -> Policy:
    """The kubelet reads the power request from an annotation when it starts the container.

    Annotations can also be written through the pod's status, and a Binding copies its annotations to the pod.
    """
    is_binding = "request.kind.kind == 'Binding'"
    return Policy(
        name=WAKE_UPDATES_POLICY,
        namespace_label=names.LABEL_WAKE_ON_LAN,
        rules=[
            resource_rule("", "pods", "pods/ephemeralcontainers", "pods/status", operations=["UPDATE"]),
            resource_rule("", "bindings", "pods/binding", operations=["CREATE"]),
        ],
        conditions={"uses-host-network": f"{is_binding} || {or_default('dyn(object).spec.hostNetwork', 'false')}"},
        validations=[
            require(
                f"{is_binding} ? {metadata_map('object', 'annotations')}.all(key, !key.startsWith('{names.GROUP}/'))"
                f" : dyn(object).spec == dyn(oldObject).spec && {is_unchanged('metadata.annotations')}",
                "the spec and the annotations of a pod that uses hostNetwork cannot be changed in this namespace",
            )
        ],
    )


def _wake_image_policy(install: InstallNamespaces) -> Policy:
    image = "object.spec.containers[0].image"
    return Policy(
        name=WAKE_IMAGE_POLICY,
        namespace_label=names.LABEL_WAKE_ON_LAN,
        rules=[resource_rule("", "pods", operations=["CREATE"])],
        deployment=(install.manager, MANAGER),
        # If the Deployment is missing, every pod with these labels is denied, regardless of the conditions.
        # `WAKE_PODS_POLICY` denies `hostNetwork` to pods without them.
        object_labels={names.LABEL_JOB_TYPE: _JOB_TYPES},
        conditions=_uses_host_network("object.spec"),
        validations=[
            require(
                f"params.spec.template.spec.containers.exists(c, c.name == 'manager' && c.image == {image})",
                f"{_ONLY_WAKE_PODS} must use the image of the operator's Deployment",
            )
        ],
    )


def _wake_jobs_policy(install: InstallNamespaces) -> Policy:
    """Other users may still suspend or label the Job. Its pod template holds the power request."""
    only_suspends = changes_only("dyn(oldObject.spec)", "dyn(object.spec)", ["suspend"])
    return Policy(
        name=WAKE_JOBS_POLICY,
        namespace_label=names.LABEL_WAKE_ON_LAN,
        rules=[resource_rule("batch", "jobs")],
        conditions=_uses_host_network("object.spec.template.spec"),
        validations=[
            require(
                f"{is_operator(install)} || request.operation == 'UPDATE' && {only_suspends}",
                "only the operator can create or change Jobs that use hostNetwork in this namespace",
            )
        ],
    )


def _uses_host_network(spec: str) -> dict[str, str]:
    return {"uses-host-network": f"has({spec}.hostNetwork) && {spec}.hostNetwork"}


def _privileged_namespace(name: str) -> JsonObject:
    """Return a Namespace in which Pod Security allows all pods, but still audits and warns at `restricted`."""
    levels = {"enforce": "privileged", "audit": "restricted", "warn": "restricted"}
    labels = {
        "app.kubernetes.io/name": MANAGER,
        names.LABEL_WAKE_ON_LAN: "true",
        **{f"pod-security.kubernetes.io/{mode}": level for mode, level in levels.items()},
    }
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}
