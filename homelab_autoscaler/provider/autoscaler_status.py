"""Checks that Cluster Autoscaler is running and configured correctly. Each Group reports the results as conditions.

One check detects that the autoscaler has stopped calling. The other finds missing `--startup-taint` flags. The gRPC
protocol does not expose flags, so they are read from the autoscaler's Deployment.
"""

from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import find_condition, new_condition
from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.runtime import ApiError, NotFoundError
from homelab_autoscaler.util.time_zones import format_in_zone

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime import Client, Clock

log = structlog.get_logger(__name__)

_STARTUP_TAINT_PREFIXES: Final = (
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
)
"""Cluster Autoscaler treats taints with these prefixes as startup taints even without a flag."""
DISCONNECTED_AFTER: Final = 600.0
"""Seconds without a call after which the autoscaler counts as disconnected. It normally calls every 10 seconds."""


class AutoscalerCallTracker:
    """Tracks when Cluster Autoscaler last called. Thread-safe; shared by the provider and the Group controller."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._waiting_for_call_since = clock.monotonic()
        self._last_call: datetime | None = None

    def record_call(self) -> None:
        """Record a `Refresh` call, which the autoscaler makes at the start of each loop."""
        self._waiting_for_call_since = self._clock.monotonic()
        self._last_call = self._clock.now()

    def is_connected(self, group: Group) -> bool:
        """Return whether the autoscaler has called recently. After a restart, the Group's status shows that."""
        is_recent = self._clock.monotonic() - self._waiting_for_call_since < DISCONNECTED_AFTER
        return is_recent and (self._last_call is not None or group.reports_connected_autoscaler)

    def conditions(self, current: Sequence[Condition]) -> list[Condition]:
        """Return the AutoscalerConnected condition, or nothing while a new leader waits for its first call.

        `current` holds the Group's stored conditions. The message changes only when the state does. Otherwise every
        autoscaler loop would cause a status write.
        """
        if self._clock.monotonic() - self._waiting_for_call_since < DISCONNECTED_AFTER:
            if self._last_call is None:
                return []
            message = "Cluster Autoscaler is connected"
            return [new_condition(GroupCondition.AUTOSCALER_CONNECTED, True, "Connected", message)]
        previous = find_condition(current, GroupCondition.AUTOSCALER_CONNECTED)
        # `_last_call` is lost on a restart. The previous condition shows whether an earlier leader was called.
        if self._last_call is None and (previous is None or previous.reason == "NeverCalled"):
            message = (
                "Cluster Autoscaler has never connected, so it does not scale this pool. To "
                "install it, set the Helm value clusterAutoscaler.enabled=true, or add the Kustomize component "
                "config/components/cluster-autoscaler"
            )
            return [new_condition(GroupCondition.AUTOSCALER_CONNECTED, False, "NeverCalled", message)]
        since = f"since {format_in_zone(self._last_call)}" if self._last_call else "since the operator started"
        message = (
            f"Cluster Autoscaler has not called the operator {since}. Check that its pod is running, and check the "
            "address and certificates in its cloud-config"
        )
        return [new_condition(GroupCondition.AUTOSCALER_CONNECTED, False, "Disconnected", message)]


def parse_flags(deployment: Deployment) -> dict[str, list[str]]:
    """Return the values of each command-line flag in the Deployment, keyed by the flag's name without dashes."""
    values: dict[str, list[str]] = {}
    arguments = [
        argument
        for container in deployment.spec.template.spec.containers
        for argument in (*container.command, *container.args)
    ]
    for argument, following in zip(arguments, [*arguments[1:], ""], strict=False):
        if not argument.startswith("-"):
            continue
        key, equals, value = argument.lstrip("-").partition("=")
        if not equals:  # Either `--flag value`, or a boolean `--flag`.
            value = following if following and not following.startswith("-") else "true"
        values.setdefault(key, []).append(value)
    return values


def describe_missing_startup_taints(flag_values: dict[str, list[str]], groups: Iterable[Group]) -> str:
    """Return a message that lists the missing `--startup-taint` flags for the groups, or "" if none is missing."""
    configured = {*flag_values.get("startup-taint", []), *flag_values.get("ignore-taint", [])}
    taints = {taint.key for group in groups for taint in group.spec.node_readiness_taints}
    missing = " ".join(
        f"--startup-taint={key}" for key in sorted(taints - configured) if not key.startswith(_STARTUP_TAINT_PREFIXES)
    )
    if not missing:
        return ""
    return (
        "Cluster Autoscaler assumes that pods do not fit on a booting node that has a readiness taint. Add the taint "
        f"keys to the Helm value clusterAutoscaler.startupTaints, or add {missing}"
    )


class AutoscalerFlags:
    """Reads the flags of Cluster Autoscaler's Deployment on demand.

    Args:
        client: Reads the Deployment.
        clock: Measures the age of the cached flags.
        deployment: The Deployment's namespace and name.
        ttl: Seconds for which the flags are cached.
    """

    def __init__(self, client: Client, clock: Clock, deployment: tuple[str, str], ttl: float) -> None:
        self._client = client
        self._clock = clock
        self._namespace, self._name = deployment
        self._ttl = ttl
        self._stale_at = clock.monotonic()
        self._flag_values: dict[str, list[str]] | None = None

    def startup_taint_warning(self, group: Group) -> str:
        """Return the warning for this group, or "" if no flag is missing or the Deployment does not exist."""
        if self._clock.monotonic() >= self._stale_at:
            self._read()
            self._stale_at = self._clock.monotonic() + self._ttl
        flag_values = self._flag_values
        if flag_values is None:
            return ""
        text = describe_missing_startup_taints(flag_values, [group])
        return f"{text} to Deployment {self._namespace}/{self._name}" if text else ""

    def _read(self) -> None:
        try:
            self._flag_values = parse_flags(self._client.get(Deployment, self._name, self._namespace))
        except ApiError as error:
            log.warning("failed to read the flags of Cluster Autoscaler", error=str(error))
            if isinstance(error, NotFoundError):  # After any other error, keep the flags that were read last.
                self._flag_values = None
