"""Runs `run MACHINE -- COMMAND` on virtual time."""

import contextlib
import io
import math
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.script import HeldMachine

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.cluster import Cluster

_TIMEOUT_SECONDS: Final = 900


class Script:
    """A script that waits until its machine is ready, and then runs for `seconds`.

    Attributes:
        running_since: When the machine was ready. It is infinite while the script waits.
    """

    def __init__(self, connection: Cluster, slot: Node, now: float, seconds: float) -> None:
        self.running_since = math.inf
        self._claim = HeldMachine(connection, slot)
        self._seconds = seconds
        self._ends_at = now + _TIMEOUT_SECONDS

    def step(self, now: float) -> str:
        """Request the machine, or extend the request. Return why the script has to exit, or "" if it continues."""
        if now >= self._ends_at:
            return "it has timed out" if self.running_since == math.inf else "it has finished"
        with contextlib.redirect_stderr(io.StringIO()):
            try:
                if self.running_since < math.inf:
                    self._claim.extend()
                elif self._claim.request() is None:
                    self.running_since, self._ends_at = now, now + self._seconds
            except (ActionError, CommandError) as error:
                return str(error)[:150]
        return ""

    def finish(self) -> None:
        """Do what the CLI does when it exits, for any reason."""
        self._claim.finish()
