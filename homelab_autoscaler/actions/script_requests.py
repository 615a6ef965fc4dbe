"""The request of one `run MACHINE -- COMMAND`, which expires unless it is renewed. See docs/design/claims.md."""

import secrets
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.modes import change_requests, check_may_power_on, with_retry
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.slot.requests import (
    ENDED_SCRIPTS,
    MAX_SCRIPTS,
    SCRIPT_EXPIRY,
    StoredRequests,
    UserRequest,
    why_kept_off,
)
from homelab_autoscaler.slot.unreadable import why_unreadable

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.actions.base import Actor

_RENEW_AFTER: Final = timedelta(seconds=30)
_LINGER: Final = timedelta(minutes=1)
"""How long the machine stays on after a command, for the next one."""


class ScriptRequest:
    """One command's entry in a slot's stored requests. It changes no other entry."""

    def __init__(self, actor: Actor, slot: Node) -> None:
        self._actor, self._slot, self._id = actor, slot, secrets.token_hex(4)
        self._until: datetime | None = None
        self._has_finished = False

    def renew(self) -> Node:
        """Create the request, or renew it if that is due. Call this every few seconds. Return the slot.

        Raises:
            ActionError: The machine cannot be powered on, or a user has deleted its claim.
            ApiError: A request failed.
        """
        if self._until is None:
            check_may_power_on(self._actor, self._slot)
        try:
            change = change_requests(self._actor, self._slot, self._renewed)
        except ActionError:
            # A slot that was created again has this request too, so the next call renews it there.
            self._slot = self._actor.client.get(Node, self._slot.name, self._slot.namespace)
            raise
        self._until = change.after.scripts[self._id].until
        if rejection := why_kept_off(change.slot, self._actor.clock.now()):
            raise ActionError(rejection)
        return change.slot

    def finish(self) -> None:
        """End the request, if it was made. Raise like `renew`."""

        def end(slot: Node, record: StoredRequests) -> StoredRequests:
            self._check_readable(slot)
            others = {key: script for key, script in record.scripts.items() if key != self._id}
            ended = {ENDED_SCRIPTS: UserRequest(self._now() + _LINGER)} if self._id in record.scripts else {}
            return replace(record, scripts=others | ended)

        self._has_finished = True  # Another thread may be renewing. Its write then conflicts with this one.
        if self._until is not None:
            change_requests(self._actor, self._slot, end)

    def _renewed(self, slot: Node, record: StoredRequests) -> StoredRequests:
        self._check_readable(slot)
        now, own = self._now(), record.scripts.get(self._id)
        if self._has_finished:
            raise ActionError("the command has ended")
        if own is not None and own.until is not None and own.until > now + SCRIPT_EXPIRY - _RENEW_AFTER:
            return record
        running = {key: script for key, script in record.scripts.items() if key != ENDED_SCRIPTS}
        if own is None:
            if rejection := why_kept_off(slot, now):
                raise ActionError(rejection)
            if self._until is not None and now < self._until and not record.has_requests and is_restored(slot):
                self._until = now + SCRIPT_EXPIRY
                raise ActionError("a user has deleted its NodeClaim")
            if len(running) >= MAX_SCRIPTS:
                raise ActionError(f"{slot.name} already has {MAX_SCRIPTS} commands. Wait until one of them has ended.")
            record = with_retry(slot, record)
        return replace(
            record, scripts=running | {self._id: UserRequest(now + SCRIPT_EXPIRY, self._actor.recorded_name)}
        )

    def _check_readable(self, slot: Node) -> None:
        if problem := why_unreadable(slot, StoredRequests):
            raise ActionError(f"{slot.name} cannot be powered on: {problem}.")

    def _now(self) -> datetime:
        return self._actor.clock.now().replace(microsecond=0)
