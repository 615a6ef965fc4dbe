"""Restrict the ServiceAccounts, Secrets, images, priority and host network access of a slot's Jobs.

This keeps a user who can edit a slot from gaining the operator's own permissions. The validating webhook checks the
policy. The operator checks it again before building a Job, for slots that the webhook did not see.
"""

from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from homelab_api.v2alpha1 import MinimalPodSpec, Node
    from homelab_api.v2alpha1.pod import ContainerSpec


TOKEN_DIRECTORY: Final = "/var/run/secrets/kubernetes.io/serviceaccount"  # noqa: S105 - a path, not a secret
"""The directory in which Kubernetes clients look for the pod's ServiceAccount token."""
PREVIOUS_OPERATOR_ACCOUNTS: Final = ("controller-manager", "homelab-autoscaler-controller-manager")
"""The ServiceAccounts of the operator of homecluster-dev/homelab-autoscaler, which its examples give to Jobs."""

_WAKE_ON_LAN_DISABLED: Final = (
    "Wake-on-LAN needs Jobs with hostNetwork, which are disabled. Set the Helm value wakeOnLan.enabled=true, or add "
    "the Kustomize component config/components/wake-on-lan"
)


def token_not_mounted_reason(pod: MinimalPodSpec, patterns: Sequence[str]) -> str | None:
    """Return why the pod does not get its ServiceAccount token. None if it gets one or names no ServiceAccount.

    Tokens are mounted only for ServiceAccounts that the installation allows explicitly. Otherwise any user who can edit
    a slot could act as any ServiceAccount in its namespace.

    Args:
        pod: A pod spec of the slot.
        patterns: Globs of the ServiceAccounts whose token may be mounted.
    """
    account = pod.service_account
    if not account:
        return None
    if not _is_allowed(account, tuple(patterns)):
        return (
            f'the token of ServiceAccount "{account}" is not mounted. If the script needs the API server, add the '
            f"operator flag --allowed-service-account={account} (Helm value extraArgs)"
        )
    if any(volume.mount_path.rstrip("/") == TOKEN_DIRECTORY for volume in pod.volumes):
        return (
            f'the token of ServiceAccount "{account}" is not mounted because a volume uses {TOKEN_DIRECTORY}. Change '
            "the mountPath of that volume"
        )
    return None


@dataclass(frozen=True, slots=True)
class PodPolicy:
    """What the Jobs of slots may use in this installation.

    Patterns are shell globs. None instead of patterns allows everything that is not explicitly forbidden.

    Attributes:
        forbidden_service_accounts: The operator's own ServiceAccounts.
        forbidden_secrets: The operator's own Secrets.
        service_accounts: Patterns of allowed ServiceAccounts. A token is mounted only if a pattern matches, so
            with None a pod may name a ServiceAccount but gets no token.
        secrets: Patterns of allowed Secrets.
        images: Patterns of allowed images.
        allow_wake_on_lan: Whether Jobs may use the host network, which Wake-on-LAN requires.
    """

    forbidden_service_accounts: frozenset[str] = frozenset()
    forbidden_secrets: frozenset[str] = frozenset()
    service_accounts: tuple[str, ...] | None = None
    secrets: tuple[str, ...] | None = None
    images: tuple[str, ...] | None = None
    allow_wake_on_lan: bool = False

    def violations(self, slot: Node) -> Iterator[tuple[str, str]]:
        """Yield (field path, message) for each violation in the slot's spec."""
        for name, pod in _pod_specs(slot):
            yield from self._pod_violations(f"spec.{name}", pod)
        for name, step in _custom_steps(slot):
            yield from self._container_violations(f"spec.power.{name}", step)
        if slot.spec.power is not None:
            startup = slot.spec.power.startup
            uses_wake_on_lan = startup is not None and startup.wake_on_lan is not None
            if uses_wake_on_lan and not self.allow_wake_on_lan:
                yield "spec.power.startup.wakeOnLan", _WAKE_ON_LAN_DISABLED
            for field, secret in _secret_references(slot.spec.power.to_json(), "spec.power"):
                yield from self._secret_violations(field, secret)
        if slot.spec.activity_check is not None:
            for field, secret in _secret_references(slot.spec.activity_check.to_json(), "spec.activityCheck"):
                yield from self._secret_violations(field, secret)

    def tokens_not_mounted(self, slot: Node) -> Iterator[tuple[str, str]]:
        """Yield (field path, message) for each pod that names a ServiceAccount but gets no token."""
        for name, pod in _pod_specs(slot):
            message = token_not_mounted_reason(pod, self.service_accounts or ())
            if message:
                yield f"spec.{name}.serviceAccount", message

    def _pod_violations(self, path: str, pod: MinimalPodSpec) -> Iterator[tuple[str, str]]:
        account = pod.service_account
        if account in self.forbidden_service_accounts:
            yield (
                f"{path}.serviceAccount",
                f'"{account}" is the operator\'s own ServiceAccount. Create a separate ServiceAccount for the script',
            )
        elif account in PREVIOUS_OPERATOR_ACCOUNTS and not _is_allowed(account, self.service_accounts or ()):
            fix = "Remove the field, or convert the file with `homelab-autoscaler manifests migrate`"
            yield f"{path}.serviceAccount", f'"{account}" is the ServiceAccount of the previous operator. {fix}'
        elif account and not _is_allowed(account, self.service_accounts):
            yield f"{path}.serviceAccount", _not_allowed(account, self.service_accounts, "--allowed-service-account")
        if pod.priority_class_name == names.FORBIDDEN_PRIORITY_CLASS:
            yield (
                f"{path}.priorityClassName",
                f'"{pod.priority_class_name}" would let the Job preempt the operator. Use "system-cluster-critical"',
            )
        yield from self._container_violations(path, pod)

    def _container_violations(self, path: str, container: ContainerSpec) -> Iterator[tuple[str, str]]:
        if not _is_allowed(container.image, self.images):
            yield f"{path}.image", _not_allowed(container.image, self.images, "--allowed-image")
        for index, volume in enumerate(container.volumes):
            yield from self._secret_violations(f"{path}.volumes[{index}].secretName", volume.secret_name)

    def _secret_violations(self, field: str, secret: str | None) -> Iterator[tuple[str, str]]:
        if secret in self.forbidden_secrets:
            yield field, f'"{secret}" belongs to the operator. Store the machine\'s credentials in a separate Secret'
        elif secret and not _is_allowed(secret, self.secrets):
            yield field, _not_allowed(secret, self.secrets, "--allowed-secret")


def _pod_specs(slot: Node) -> Iterator[tuple[str, MinimalPodSpec]]:
    spec = slot.spec
    pods = {
        "startupPodSpec": spec.startup_pod_spec,
        "shutdownPodSpec": spec.shutdown_pod_spec,
        "reclaimPodSpec": spec.reclaim_pod_spec,
    }
    yield from ((name, pod) for name, pod in pods.items() if pod is not None)


def _custom_steps(slot: Node) -> Iterator[tuple[str, ContainerSpec]]:
    """Yield the user-defined containers that run before or after a power driver."""
    power = slot.spec.power
    if power is not None and power.startup is not None and power.startup.after is not None:
        yield "startup.after", power.startup.after
    if power is not None and power.shutdown is not None and power.shutdown.before is not None:
        yield "shutdown.before", power.shutdown.before


def _secret_references(config: object, path: str) -> Iterator[tuple[str, str]]:
    """Yield (field path, name) for each Secret that a power driver's configuration refers to."""
    match config:
        case dict():
            for key, value in config.items():
                if key.endswith("ecretName") and isinstance(value, str):  # `secretName` or `<prefix>SecretName`
                    yield f"{path}.{key}", value
                elif key not in {"before", "after"}:  # These containers are checked through `_custom_steps`.
                    yield from _secret_references(value, f"{path}.{key}")
        case list():
            for index, value in enumerate(config):
                yield from _secret_references(value, f"{path}[{index}]")


def _is_allowed(name: str, patterns: tuple[str, ...] | None) -> bool:
    return patterns is None or any(fnmatchcase(name, pattern) for pattern in patterns)


def _not_allowed(name: str, patterns: tuple[str, ...] | None, flag: str) -> str:
    """Return the message for a name that matches none of the patterns of the operator's `flag`."""
    allowed = ", ".join(f'"{pattern}"' for pattern in patterns or ())
    return f'"{name}" is not allowed. Use one of {allowed}, or allow it with the flag {flag} (Helm value extraArgs)'
