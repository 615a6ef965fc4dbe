"""What a cluster needs so that Jobs can wake machines by a packet.

Such a Job has to be in the network of its node, and Pod Security allows that to a whole namespace or to nobody. So the
pools' namespace is opened to everything, and policies of the API server take the place of what it was held to: all
that `restricted` demands of every pod, and the one exception for pods of the manager's own Jobs that send wake packets.
Where lifecycle Jobs need less than `restricted` allows (SELinux types, sysctls, probes) less is allowed.

Guarantee: whoever may write everything in the namespace, short of these policies and of the namespace itself, gets
nothing of their own into the network of a node, and nobody changes or enters what runs there.
Non-guarantees: between the namespace's opening and the policies' taking effect nothing holds its pods, and who made a
Job that was there before is not asked. The image is compared with what the API server knows of the manager's
Deployment; that stands still from the moment in which the binding that asks for it was deleted until the server is
started anew (kubernetes#130887).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, Place
from homelab_autoscaler.power.order import ASK_COMMAND, COMMAND

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject

PODS: Final = f"{MANAGER}-pool-pods"
"""Holds every pod to `restricted`."""
WAKE_PODS: Final = f"{MANAGER}-wake-pods"
"""Says which pods may be in the network of their node."""
WAKE_IMAGE: Final = f"{MANAGER}-wake-image"
"""Says which image they run."""
WAKE_JOBS: Final = f"{MANAGER}-wake-jobs"
"""Says who makes the Jobs of such pods."""
CONNECTIONS: Final = f"{MANAGER}-pool-connections"
"""Keeps everybody out of running pods."""

_ADMISSION: Final = "admissionregistration.k8s.io/v1"
_LABELS: Final = {"app.kubernetes.io/name": MANAGER}
_MAKERS: Final = ("system:serviceaccount:kube-system:job-controller", "system:kube-controller-manager")
"""Who makes the pods of Jobs; the second one where controllers have no accounts of their own."""
_HOST_NETWORK: Final = "has({0}.hostNetwork) && {0}.hostNetwork"
_CHANGED: Final = {
    "name": "its-spec-is-new",
    "expression": "request.operation != 'UPDATE' || object.spec != oldObject.spec",
}
"""What changes a pod's labels or finalizers is not judged: it has to pass whatever the pod is."""
_VOLUMES: Final = (
    *("configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "persistentVolumeClaim", "projected", "secret"),
)
_APP_ARMOR: Final = "container.apparmor.security.beta.kubernetes.io/"
_NO_ORDER: Final = "''"


def wake_objects(place: Place, namespaces: Sequence[str] = (POOLS_NAMESPACE,)) -> list[JsonObject]:
    """Everything, in an order in which it can be applied: policies first, then the namespaces that they hold.

    Args:
        place: where the manager runs.
        namespaces: of pools whose machines are woken.
    """
    return [*wake_policies(place, namespaces), *(_namespace(name) for name in namespaces)]


def wake_policies(place: Place, namespaces: Sequence[str] = (POOLS_NAMESPACE,)) -> list[JsonObject]:
    """The policies, each with what puts it into force; see `wake_objects`."""
    pods = _about("", ["pods", "pods/ephemeralcontainers"])
    jobs = _about("batch", ["jobs"])
    doors = _about("", ["pods/attach", "pods/exec", "pods/portforward", "pods/proxy"], ["CONNECT"])
    return [
        *_in_force(PODS, namespaces, {**pods, "matchConditions": [_CHANGED], **_restricted()}),
        *_in_force(
            WAKE_PODS,
            namespaces,
            {**pods, "matchConditions": [_CHANGED, _in_host("object.spec")], **_waking()},
        ),
        *_in_force(
            WAKE_IMAGE,
            namespaces,
            {
                "paramKind": {"apiVersion": "apps/v1", "kind": "Deployment"},
                **_about("", ["pods"], ["CREATE"]),
                "matchConditions": [_in_host("object.spec")],
                "validations": [_managers_image()],
            },
            # Without the Deployment every request is refused that this binding is about, whatever the conditions say:
            # so it is about the fewest.
            parameters={"name": MANAGER, "namespace": place.own, "parameterNotFoundAction": "Deny"},
            selector={"matchLabels": {names.LABEL_JOB_TYPE: names.JOB_TYPE_STARTUP}},
        ),
        *_in_force(
            WAKE_JOBS,
            namespaces,
            {**jobs, "matchConditions": [_in_host("object.spec.template.spec")], "validations": [_made_by(place)]},
        ),
        *_in_force(
            CONNECTIONS,
            namespaces,
            {
                **doors,
                "validations": [
                    _rule("false", "a pod here may be in the network of its node, so nobody enters one: read its log")
                ],
            },
        ),
    ]


def _restricted() -> JsonObject:
    """Pod Security's level `restricted`, but for `hostNetwork`."""
    optional = "has({0}) ? {0} : {1}"
    has_kind = " || ".join(f"has(v.{kind})" for kind in _VOLUMES)
    hooks = ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe")
    variables = {
        "containers": (
            "object.spec.containers"
            f" + ({optional.format('object.spec.initContainers', '[]')})"
            f" + ({optional.format('object.spec.ephemeralContainers', '[]')})"
        ),
        "pod": optional.format("object.spec.securityContext", "{}"),
        "each": f"variables.containers.map(c, {optional.format('c.securityContext', '{}')})",
        "all": "variables.each + [variables.pod]",
        "annotations": optional.format("object.metadata.annotations", "{}"),
    }
    rules = {
        "no hostPID and no hostIPC": (
            "!(has(object.spec.hostPID) && object.spec.hostPID) && !(has(object.spec.hostIPC) && object.spec.hostIPC)"
        ),
        "no privileged container": "variables.each.all(s, !has(s.privileged) || !s.privileged)",
        "allowPrivilegeEscalation: false in each container": (
            "variables.each.all(s, has(s.allowPrivilegeEscalation) && !s.allowPrivilegeEscalation)"
        ),
        "capabilities.drop: [ALL] in each container, and none added but NET_BIND_SERVICE": (
            "variables.each.all(s, has(s.capabilities) && has(s.capabilities.drop) && 'ALL' in s.capabilities.drop && "
            "(!has(s.capabilities.add) || s.capabilities.add.all(added, added == 'NET_BIND_SERVICE')))"
        ),
        "runAsNonRoot: true for each container": (
            "variables.each.all(s, has(s.runAsNonRoot) ? s.runAsNonRoot : "
            "has(variables.pod.runAsNonRoot) && variables.pod.runAsNonRoot)"
        ),
        "no runAsUser: 0": "variables.all.all(s, !has(s.runAsUser) || s.runAsUser != 0)",
        "seccompProfile RuntimeDefault or Localhost for each container": (
            "variables.each.all(s, has(s.seccompProfile) || has(variables.pod.seccompProfile)) && "
            "variables.all.all(s, !has(s.seccompProfile) || s.seccompProfile.type != 'Unconfined')"
        ),
        "no appArmorProfile Unconfined": (
            "variables.all.all(s, !has(s.appArmorProfile) || s.appArmorProfile.type != 'Unconfined') && "
            f"variables.annotations.all(key, !key.startsWith('{_APP_ARMOR}') || "
            "variables.annotations[key] != 'unconfined')"
        ),
        "no seLinuxOptions": "variables.all.all(s, !has(s.seLinuxOptions))",
        "no procMount": "variables.each.all(s, !has(s.procMount) || s.procMount == 'Default')",
        "no sysctls": "!has(variables.pod.sysctls) || variables.pod.sysctls.size() == 0",
        "no hostProcess": (
            "variables.all.all(s, !has(s.windowsOptions) || !has(s.windowsOptions.hostProcess) || "
            "!s.windowsOptions.hostProcess)"
        ),
        f"no volumes but {', '.join(_VOLUMES)}": (
            f"!has(object.spec.volumes) || object.spec.volumes.all(v, {has_kind})"
        ),
        "no hostPort": (
            "variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))"
        ),
        "no probes and no lifecycle hooks": (
            f"variables.containers.all(c, {' && '.join(f'!has(c.{hook})' for hook in hooks)})"
        ),
    }
    return {
        "variables": _variables(variables),
        "validations": [
            _rule(rule, f"pods of this namespace are held to Pod Security restricted: {what}")
            for what, rule in rules.items()
        ],
    }


def _waking() -> JsonObject:
    """What makes a pod one that sends wake packets for the manager, and can do nothing else."""
    order = f"object.metadata.annotations['{names.ANNOTATION_POWER_ORDER}']"
    kinds = [names.JOB_TYPE_STARTUP, names.JOB_TYPE_PROBE]
    commands = [list(COMMAND), list(ASK_COMMAND)]
    variables = {
        "container": "object.spec.containers[0]",
        "order": (
            f"has(object.metadata.annotations) && '{names.ANNOTATION_POWER_ORDER}' in object.metadata.annotations"
            f" ? {order} : {_NO_ORDER}"
        ),
        "env": "has(variables.container.env) ? variables.container.env : []",
        "volumes": "has(object.spec.volumes) ? object.spec.volumes : []",
    }
    rules = {
        "nobody changes it": "request.operation == 'CREATE'",
        "it comes from a startup Job, or from a probe": (
            f"request.userInfo.username in [{', '.join(repr(maker) for maker in _MAKERS)}]"
            " && has(object.metadata.ownerReferences)"
            " && object.metadata.ownerReferences.exists(o, o.kind == 'Job' && has(o.controller) && o.controller)"
            f" && has(object.metadata.labels) && '{names.LABEL_JOB_TYPE}' in object.metadata.labels"
            f" && object.metadata.labels['{names.LABEL_JOB_TYPE}'] in {kinds}"
        ),
        "it has one container, without ports": (
            "object.spec.containers.size() == 1 && !has(object.spec.initContainers)"
            " && !has(object.spec.ephemeralContainers) && !has(variables.container.ports)"
        ),
        f"it runs `{' '.join(COMMAND)}` and sends wake packets, or looks for their card": (
            f"has(variables.container.command) && variables.container.command in {commands}"
            ' && !has(variables.container.args) && variables.order.contains(\'"driver": "wakeOnLan"\')'
        ),
        "it has no token": (
            "has(object.spec.automountServiceAccountToken) && !object.spec.automountServiceAccountToken"
        ),
        "it has no Secret but that of secureOnSecretName": (
            "variables.volumes.all(v, has(v.secret) && "
            "variables.order.contains('\"secureOnSecretName\": \"' + v.secret.secretName + '\"'))"
            " && !has(variables.container.envFrom)"
            " && variables.env.all(e, !has(e.valueFrom) || has(e.valueFrom.fieldRef))"
        ),
    }
    return {
        "variables": _variables(variables),
        "validations": [
            _rule(rule, f"only what wakes machines may be in the network of a node: {what}")
            for what, rule in rules.items()
        ],
    }


def _managers_image() -> JsonObject:
    """The policy's parameter is the manager's Deployment: its image is known there, whoever set it."""
    return _rule(
        "params.spec.template.spec.containers.exists(c, c.name == 'manager' && "
        "(c.image == object.spec.containers[0].image || has(c.args) && "
        "c.args.exists(flag, flag == '--driver-image=' + object.spec.containers[0].image)))",
        "only what wakes machines may be in the network of a node: its image is that of the manager's Deployment, or "
        "the one of --driver-image there",
    )


def _made_by(place: Place) -> JsonObject:
    """Others may suspend such a Job or label it, but not say what it runs: its annotations are the driver's orders."""
    return _rule(
        f"request.userInfo.username == 'system:serviceaccount:{place.own}:{MANAGER}'"
        " || request.operation == 'UPDATE' && object.spec.template == oldObject.spec.template",
        "only the manager makes Jobs whose pods are in the network of a node",
    )


def _in_host(spec: str) -> JsonObject:
    return {"name": "in-the-network-of-its-node", "expression": _HOST_NETWORK.format(spec)}


def _about(group: str, resources: list[str], operations: Sequence[str] = ("CREATE", "UPDATE")) -> JsonObject:
    rule = {"apiGroups": [group], "apiVersions": ["*"], "operations": list(operations), "resources": resources}
    return {"failurePolicy": "Fail", "matchConstraints": {"resourceRules": [rule]}}


def _in_force(
    name: str,
    namespaces: Sequence[str],
    spec: JsonObject,
    *,
    parameters: JsonObject | None = None,
    selector: JsonObject | None = None,
) -> list[JsonObject]:
    """A policy, and its binding to these namespaces by a label that nobody can change."""
    named = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": list(namespaces)}
    chosen = {"namespaceSelector": {"matchExpressions": [named]}, **({"objectSelector": selector} if selector else {})}
    binding: JsonObject = {
        "policyName": name,
        **({"paramRef": parameters} if parameters else {}),
        "matchResources": chosen,
        "validationActions": ["Deny"],
    }
    metadata = {"name": name, "labels": _LABELS}
    return [
        {"apiVersion": _ADMISSION, "kind": "ValidatingAdmissionPolicy", "metadata": metadata, "spec": spec},
        {"apiVersion": _ADMISSION, "kind": "ValidatingAdmissionPolicyBinding", "metadata": metadata, "spec": binding},
    ]


def _namespace(name: str) -> JsonObject:
    """Pod Security lets everything pass, and still says what it would not."""
    levels = {"enforce": "privileged", "audit": "restricted", "warn": "restricted"}
    labels = {f"pod-security.kubernetes.io/{mode}": level for mode, level in levels.items()}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {**_LABELS, **labels}}}


def _variables(expressions: JsonObject) -> list[JsonObject]:
    return [{"name": name, "expression": expression} for name, expression in expressions.items()]


def _rule(expression: str, message: str) -> JsonObject:
    return {"expression": expression, "message": message, "reason": "Forbidden"}
