"""What Cluster Autoscaler was started with. Its protocol does not tell, so it is read from its Deployment."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.core.apps import Deployment
from homelab_autoscaler.runtime import ApiError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime import Client, Clock

log = structlog.get_logger(__name__)

_KNOWN_TAINTS: Final = (
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
)


def flags(deployment: Deployment) -> dict[str, list[str]]:
    """The values of each flag, without its dashes."""
    values: dict[str, list[str]] = {}
    words = [word for entry in deployment.spec.template.spec.containers for word in (*entry.command, *entry.args)]
    for word, following in zip(words, [*words[1:], ""], strict=False):
        if not word.startswith("-"):
            continue
        key, equals, value = word.lstrip("-").partition("=")
        if not equals:
            value = following if following and not following.startswith("-") else "true"
        values.setdefault(key, []).append(value)
    return values


def unknown_taints(given: dict[str, list[str]], groups: Iterable[Group]) -> str:
    """Which flags are lacking for the groups' readiness taints, as a sentence; "" if none is."""
    known = {*given.get("startup-taint", []), *given.get("ignore-taint", [])}
    taints = {taint.key for group in groups for taint in group.spec.node_readiness_taints}
    lacking = " ".join(f"--startup-taint={key}" for key in sorted(taints - known) if not key.startswith(_KNOWN_TAINTS))
    if not lacking:
        return ""
    return f"a machine that starts with a readiness taint is taken for one that pods do not fit on: add {lacking}"


class AutoscalerFlags:
    """The flags of the Deployment `(namespace, name)`, read when they are asked for and older than `keep` seconds."""

    def __init__(self, client: Client, clock: Clock, deployment: tuple[str, str], keep: float) -> None:
        self._client = client
        self._clock = clock
        self._namespace, self._name = deployment
        self._keep = keep
        self._stale_at = clock.monotonic()
        self._given: dict[str, list[str]] | None = None

    def unknown_taints(self, group: Group) -> str:
        """What the Group has to say of it; "" if all is well, or there is no such Deployment."""
        if self._clock.monotonic() >= self._stale_at:
            self._read()
            self._stale_at = self._clock.monotonic() + self._keep
        given = self._given
        text = "" if given is None else unknown_taints(given, [group])
        return text and f"{text} to Deployment {self._namespace}/{self._name}"

    def _read(self) -> None:
        try:
            self._given = flags(self._client.get(Deployment, self._name, self._namespace))
        except ApiError as error:
            log.warning("the flags of Cluster Autoscaler cannot be read", error=str(error))
            if isinstance(error, NotFoundError):
                self._given = None
