"""The Pod Security `restricted` profile as CEL, for pods and Jobs that a namespace's own level may not cover.

`hostNetwork` is left to the policy that uses these rules. They are stricter than `restricted` where power Jobs need
less (SELinux types, sysctls, container probes).
"""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.install.policies.builder import or_default, require

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject

_APP_ARMOR_PREFIX: Final = "container.apparmor.security.beta.kubernetes.io/"


def pod_variables(pod: str) -> dict[str, str]:
    """Return the CEL variables for `restricted_validations`. `pod` is the path of a pod or a pod template."""
    return {
        "spec": f"{pod}.spec",
        "containers": (
            f"{pod}.spec.containers + {or_default(f'{pod}.spec.initContainers', '[]')}"
            f" + {or_default(f'{pod}.spec.ephemeralContainers', '[]')}"
        ),
        "volumes": or_default(f"{pod}.spec.volumes", "[]"),
        "annotations": f"has({pod}.metadata) && has({pod}.metadata.annotations) ? {pod}.metadata.annotations : {{}}",
        # `pod` is the pod's securityContext, `each` lists those of the containers, and `all` lists both.
        "pod": or_default(f"{pod}.spec.securityContext", "{}"),
        "each": f"variables.containers.map(c, {or_default('c.securityContext', '{}')})",
        "all": "variables.each + [variables.pod]",
    }


def restricted_validations(subject: str, volume_types: Sequence[str]) -> list[JsonObject]:
    """Return the validations. `subject` starts each message, for example "pods in this namespace"."""
    is_allowed_volume = " || ".join(f"has(v.{volume_type})" for volume_type in volume_types)
    hooks = ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe")
    has_no_hooks = " && ".join(f"!has(c.{hook})" for hook in hooks)
    # Each key is the requirement as the error message states it, and each value is its CEL expression.
    rules = {
        "no hostPID and no hostIPC": (
            f"!{or_default('variables.spec.hostPID', 'false')} && !{or_default('variables.spec.hostIPC', 'false')}"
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
        f"no volumes except {', '.join(volume_types)}": (f"variables.volumes.all(v, {is_allowed_volume})"),
        "no hostPort": (
            "variables.containers.all(c, !has(c.ports) || c.ports.all(p, !has(p.hostPort) || p.hostPort == 0))"
        ),
        "no probes and no lifecycle hooks": f"variables.containers.all(c, {has_no_hooks})",
    }
    return [
        require(rule, f"{subject} must meet Pod Security restricted, which requires {requirement}")
        for requirement, rule in rules.items()
    ]
