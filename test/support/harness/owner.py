"""Simulates a machine's owner, who reclaims the machine and later returns it."""

import contextlib
from typing import TYPE_CHECKING, Final

from harness.schedule import SCHEDULE_NAME, ScheduleClient
from homelab_api import names
from homelab_api.core import CoreNode, Namespace
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.reclaim.auto_return import RECLAIM_ANNOTATIONS
from homelab_autoscaler.runtime import AlreadyExistsError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from harness.pool import PoolClient

RECLAIM_COMMANDS: Final = ("steam",)
"""The processes that trigger a reclaim."""


class MachineOwner:
    """The owner of one machine."""

    def __init__(self, pool: PoolClient, machine: str) -> None:
        self._pool = pool
        self._machine = machine
        self._node = f"node-{machine}"

    def set_reclaim_commands(self, *commands: str) -> None:
        """Set the slot's `killIfCommands`. Without arguments, opt the machine out of reclaims."""
        with contextlib.suppress(AlreadyExistsError):
            self._pool.client.create(Namespace.from_json({"metadata": {"name": names.AGENT_NAMESPACE}}))
        body = {"spec": {"killIfCommands": [*commands]}}
        self._pool.client.patch(Node, self._machine, self._pool.namespace, MergePatch(body))

    def request_reclaim(self, number: int = 1) -> None:
        """Annotate the Node with a reclaim request, as the agent does. Each `number` is a distinct request."""
        request_annotations = {
            names.ANNOTATION_RECLAIM_REQUESTED: "true",
            names.ANNOTATION_RECLAIM_REASON: "process-match: steam",
            names.ANNOTATION_RECLAIM_REQUESTED_AT: f"2026-03-04T10:{number:02}:00Z",
        }
        self._pool.client.patch(
            CoreNode, self._node, None, MergePatch({"metadata": {"annotations": request_annotations}})
        )

    def return_machine(self) -> None:
        """Return the machine, as `homelab-autoscaler return` does."""
        if ScheduleClient(self._pool).current is not None:
            metadata = {"annotations": dict.fromkeys(RECLAIM_ANNOTATIONS)}
            body = {"metadata": metadata, "spec": {"schedule": {"enabled": True}}}
            self._pool.client.patch(ScheduledMachine, SCHEDULE_NAME, self._pool.namespace, MergePatch(body))
        self._pool.return_machine(self._machine)

    @property
    def reclaim(self) -> NodeReclaim | None:
        """The machine's NodeReclaim, or None if it is not reclaimed."""
        with contextlib.suppress(NotFoundError):
            return self._pool.client.get(NodeReclaim, self._machine, self._pool.namespace)
        return None

    @property
    def phase(self) -> str:
        """The phase of the NodeReclaim, or "gone" if there is none."""
        reclaim = self.reclaim
        return "gone" if reclaim is None else str(reclaim.status.phase or "")

    @property
    def has_pending_request(self) -> bool:
        """Whether the Node has a reclaim request annotation."""
        node = self._pool.node(self._node)
        return node is not None and names.ANNOTATION_RECLAIM_REQUESTED in node.metadata.annotations
