"""A manager's first question to its cluster, whose network may come later than the manager does."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.cli.cluster import ServerAwayError, check_cluster

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import ClientConfig, Clock, StopSignal

log = structlog.get_logger("homelab_autoscaler.manager")
_PAUSE: Final = 2.0


def await_cluster(config: ClientConfig, namespace: str | None, clock: Clock, stop: StopSignal) -> bool:
    """Ask until the API server answers; False when told to stop before.

    It has no limit of its own: no probe is answered meanwhile, so the pod's startup probe is the limit.

    Raises:
        CommandError: the server refuses us, or does not know our kinds.
    """
    while not stop.is_set():
        try:
            check_cluster(config, namespace)
        except ServerAwayError as error:
            log.warning("waiting for the API server", why=str(error))
            clock.sleep(_PAUSE, stop)
        else:
            break
    return not stop.is_set()
