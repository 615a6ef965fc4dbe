"""Admission policies that allow `hostNetwork` for Wake-on-LAN Jobs and for nothing else.

Wake-on-LAN needs the node's network, and Pod Security can allow that only for a whole namespace. The pools' namespace
is therefore labeled `privileged`, and ValidatingAdmissionPolicies enforce the `restricted` profile instead. The only
exception is `hostNetwork` for the operator's Wake-on-LAN pods. The policies are stricter than `restricted` where
lifecycle Jobs need less (SELinux types, sysctls, container probes).

Guarantee: a user with write access to everything in the namespace, except these policies and the Namespace object,
cannot run their own code on the node's network. No user can modify or exec into the pods that run there.

Limitations:

- Pods are unrestricted between the labeling of the namespace and the policies taking effect.
- The creator of a Job that is older than the policies is not checked.
- A pod's image is compared with the API server's cached copy of the operator's Deployment. Once the binding of
  `WAKE_IMAGE_POLICY` has been deleted, that copy stops updating until the API server restarts
  (https://github.com/kubernetes/kubernetes/issues/130887).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.policies.builder import (
    Policy,
    is_operator,
    or_default,
    policy_manifests,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces
from homelab_autoscaler.power.request import COMMAND, PROBE_COMMAND

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject

POOL_PODS_POLICY: Final = f"{MANAGER}-pool-pods"
"""Enforces the `restricted` profile on every pod."""
WAKE_PODS_POLICY: Final = f"{MANAGER}-wake-pods"
"""Defines which pods may use `hostNetwork`."""
WAKE_IMAGE_POLICY: Final = f"{MANAGER}-wake-image"
"""Restricts the image of the `hostNetwork` pods of startup Jobs. For probes, only `WAKE_JOBS_POLICY` protects it."""
WAKE_JOBS_POLICY: Final = f"{MANAGER}-wake-jobs"
"""Restricts who may create Jobs whose pods use `hostNetwork`."""
CONNECTIONS_POLICY: Final = f"{MANAGER}-pool-connections"
"""Denies exec, attach, port-forward and proxy requests to pods."""

_LABELS: Final = {"app.kubernetes.io/name": MANAGER}
_JOB_CONTROLLER_USERS: Final = ("system:serviceaccount:kube-system:job-controller", "system:kube-controller-manager")
"""The users that create the pods of Jobs. The second applies if controllers have no separate ServiceAccounts."""
_SPEC_CHANGED: Final = {"spec-changed": "request.operation != 'UPDATE' || object.spec != oldObject.spec"}
"""Skips updates that change only metadata. Label and finalizer changes must succeed for any pod."""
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
_ONLY_WAKE_PODS: Final = "only Wake-on-LAN pods can use hostNetwork in this namespace, and such a pod"
_APP_ARMOR_PREFIX: Final = "container.apparmor.security.beta.kubernetes.io/"


def wake_on_lan_objects(install: InstallNamespaces, namespaces: Sequence[str] = (POOLS_NAMESPACE,)) -> list[JsonObject]:
    """Return all manifests in the order in which to apply them: first the policies, then the namespaces.

    Args:
        install: The installation's namespaces, which locate the operator.
        namespaces: The namespaces of the pools that use Wake-on-LAN.
    """
    return [
        *policy_manifests(wake_on_lan_policies(install, namespaces)),
        *(_privileged_namespace(name) for name in namespaces),
    ]


def wake_on_lan_policies(install: InstallNamespaces, namespaces: Sequence[str] = (POOLS_NAMESPACE,)) -> list[Policy]:
    """Return the policies. See `wake_on_lan_objects` for the arguments."""
    pods = [resource_rule("", "pods", "pods/ephemeralcontainers")]
    connections = ("pods/attach", "pods/exec", "pods/portforward", "pods/proxy")
    return [
        Policy(
            name=POOL_PODS_POLICY,
            namespaces=namespaces,
            rules=pods,
            conditions=_SPEC_CHANGED,
            **_restricted_validations(),
        ),
        Policy(
            name=WAKE_PODS_POLICY,
            namespaces=namespaces,
            rules=pods,
            conditions=_SPEC_CHANGED | _uses_host_network("object.spec"),
            **_wake_pod_validations(),
        ),
        Policy(
            name=WAKE_IMAGE_POLICY,
            namespaces=namespaces,
            rules=[resource_rule("", "pods", operations=["CREATE"])],
            conditions=_uses_host_network("object.spec"),
            validations=[_image_validation()],
            # If the Deployment is missing, every request that matches this binding is denied, regardless of
            # matchConditions. The selector therefore matches as few pods as possible.
            deployment=(install.manager, MANAGER),
            object_labels={names.LABEL_JOB_TYPE: names.JOB_TYPE_STARTUP},
        ),
        Policy(
            name=WAKE_JOBS_POLICY,
            namespaces=namespaces,
            rules=[resource_rule("batch", "jobs")],
            conditions=_uses_host_network("object.spec.template.spec"),
            validations=[_job_creator_validation(install)],
        ),
        Policy(
            name=CONNECTIONS_POLICY,
            namespaces=namespaces,
            rules=[resource_rule("", *connections, operations=["CONNECT"])],
            validations=[
                require(
                    "false",
                    "exec, attach, port-forward and proxy are disabled in this namespace, because its pods "
                    "can use hostNetwork (Helm value wakeOnLan.enabled). Use kubectl logs instead",
                )
            ],
        ),
    ]


def _restricted_validations() -> JsonObject:
    """Return the validations for the Pod Security `restricted` profile, except for `hostNetwork`."""
    is_allowed_volume = " || ".join(f"has(v.{volume_type})" for volume_type in _ALLOWED_VOLUMES)
    hooks = ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe")
    has_no_hooks = " && ".join(f"!has(c.{hook})" for hook in hooks)
    # CEL variables. `pod` is the pod's securityContext, `each` lists those of the containers, and `all` lists both.
    variables = {
        "containers": (
            "object.spec.containers"
            f" + ({or_default('object.spec.initContainers', '[]')})"
            f" + ({or_default('object.spec.ephemeralContainers', '[]')})"
        ),
        "pod": or_default("object.spec.securityContext", "{}"),
        "each": f"variables.containers.map(c, {or_default('c.securityContext', '{}')})",
        "all": "variables.each + [variables.pod]",
        "annotations": or_default("object.metadata.annotations", "{}"),
    }
    # Each key is the requirement as the error message states it, and each value is its CEL expression.
    rules = {
        "no hostPID and no hostIPC": (
            "!(has(object.spec.hostPID) && object.spec.hostPID) && !(has(object.spec.hostIPC) && object.spec.hostIPC)"
        ),
        "no privileged container": "variables.each.all(s, !has(s.privileged) || !s.privileged)",
        "allowPrivilegeEscalation: false in each container": (
            "variables.each.all(s, has(s.allowPrivilegeEscalation) && !s.allowPrivilegeEscalation)"
        ),
        "capabilities.drop: [ALL] in each container, and no added capability except NET_BIND_SERVICE": (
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
            f"variables.annotations.all(key, !key.startsWith('{_APP_ARMOR_PREFIX}') || "
            "variables.annotations[key] != 'unconfined')"
        ),
        "no seLinuxOptions": "variables.all.all(s, !has(s.seLinuxOptions))",
        "no procMount": "variables.each.all(s, !has(s.procMount) || s.procMount == 'Default')",
        "no sysctls": "!has(variables.pod.sysctls) || variables.pod.sysctls.size() == 0",
        "no hostProcess": (
            "variables.all.all(s, !has(s.windowsOptions) || !has(s.windowsOptions.hostProcess) || "
            "!s.windowsOptions.hostProcess)"
        ),
        f"no volumes except {', '.join(_ALLOWED_VOLUMES)}": (
            f"!has(object.spec.volumes) || object.spec.volumes.all(v, {is_allowed_volume})"
        ),
        "no hostPort": (
            "variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))"
        ),
        "no probes and no lifecycle hooks": f"variables.containers.all(c, {has_no_hooks})",
    }
    return {
        "variables": variables,
        "validations": [
            require(rule, f"pods in this namespace must meet Pod Security restricted, which requires {requirement}")
            for requirement, rule in rules.items()
        ],
    }


def _wake_pod_validations() -> JsonObject:
    """Return the validations that limit a `hostNetwork` pod to running the Wake-on-LAN driver."""
    power_request = f"object.metadata.annotations['{names.ANNOTATION_POWER_REQUEST}']"
    job_types = [names.JOB_TYPE_STARTUP, names.JOB_TYPE_PROBE]
    commands = [list(COMMAND), list(PROBE_COMMAND)]
    # CEL variables. `powerRequest` is the annotation with the power driver's instructions, as JSON.
    variables = {
        "container": "object.spec.containers[0]",
        "powerRequest": (
            f"has(object.metadata.annotations) && '{names.ANNOTATION_POWER_REQUEST}' in object.metadata.annotations"
            f" ? {power_request} : ''"
        ),
        "env": "has(variables.container.env) ? variables.container.env : []",
        "volumes": "has(object.spec.volumes) ? object.spec.volumes : []",
    }
    # Each key is the requirement as the error message states it, and each value is its CEL expression.
    rules = {
        "cannot be modified": "request.operation == 'CREATE'",
        "must belong to a startup Job or a probe Job": (
            f"request.userInfo.username in [{', '.join(repr(user) for user in _JOB_CONTROLLER_USERS)}]"
            " && has(object.metadata.ownerReferences)"
            " && object.metadata.ownerReferences.exists(o, o.kind == 'Job' && has(o.controller) && o.controller)"
            f" && has(object.metadata.labels) && '{names.LABEL_JOB_TYPE}' in object.metadata.labels"
            f" && object.metadata.labels['{names.LABEL_JOB_TYPE}'] in {job_types}"
        ),
        "must have one container, without ports": (
            "object.spec.containers.size() == 1 && !has(object.spec.initContainers)"
            " && !has(object.spec.ephemeralContainers) && !has(variables.container.ports)"
        ),
        f"must run `{' '.join(COMMAND)}` with the wakeOnLan driver": (
            f"has(variables.container.command) && variables.container.command in {commands}"
            ' && !has(variables.container.args) && variables.powerRequest.contains(\'"driver": "wakeOnLan"\')'
        ),
        "must not mount a ServiceAccount token": (
            "has(object.spec.automountServiceAccountToken) && !object.spec.automountServiceAccountToken"
        ),
        "must not use any Secret except the one in secureOnSecretName": (
            "variables.volumes.all(v, has(v.secret) && "
            "variables.powerRequest.contains('\"secureOnSecretName\": \"' + v.secret.secretName + '\"'))"
            " && !has(variables.container.envFrom)"
            " && variables.env.all(e, !has(e.valueFrom) || has(e.valueFrom.fieldRef))"
        ),
    }
    return {
        "variables": variables,
        "validations": [require(rule, f"{_ONLY_WAKE_PODS} {requirement}") for requirement, rule in rules.items()],
    }


def _image_validation() -> JsonObject:
    """Return the validation that compares the pod's image with the operator's Deployment (the policy's params)."""
    return require(
        "params.spec.template.spec.containers.exists(c, c.name == 'manager' && "
        "(c.image == object.spec.containers[0].image || has(c.args) && "
        "c.args.exists(flag, flag == '--driver-image=' + object.spec.containers[0].image)))",
        f"{_ONLY_WAKE_PODS} must use the image of the operator's Deployment or of its --driver-image flag",
    )


def _job_creator_validation(install: InstallNamespaces) -> JsonObject:
    """Return the validation that lets only the operator create a `hostNetwork` Job or change its pod template.

    The whole template is protected, because its annotations hold the driver's instructions. Other users may still
    suspend or label the Job.
    """
    return require(
        f"{is_operator(install)} || request.operation == 'UPDATE' && object.spec.template == oldObject.spec.template",
        "only the operator can create or change Jobs that use hostNetwork in this namespace",
    )


def _uses_host_network(spec: str) -> dict[str, str]:
    return {"uses-host-network": f"has({spec}.hostNetwork) && {spec}.hostNetwork"}


def _privileged_namespace(name: str) -> JsonObject:
    """Return a Namespace in which Pod Security allows all pods, but still audits and warns at `restricted`."""
    levels = {"enforce": "privileged", "audit": "restricted", "warn": "restricted"}
    labels = {f"pod-security.kubernetes.io/{mode}": level for mode, level in levels.items()}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {**_LABELS, **labels}}}
