"""The rules for a probe that another device may be answering. See docs/design/standalone-machines.md#another-device.

A doubt only ever adds a harmless startup and an activity check. Nothing here writes.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.power.result import FAILED_ANSWERS
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.responder import Identity, Responder

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.power.result import PowerResult

_FASTEST_BOOT: Final = timedelta(seconds=3)
"""A response within this time is not the result of the startup, whose Job may have ended before it sent anything."""


def current_record(snapshot: SlotSnapshot) -> Responder:
    """Return the record of the current boot, or an empty one for it."""
    record, boot_id = Responder.read(snapshot.slot), snapshot.boot.id
    return record if record.boot_id == boot_id else Responder(boot_id)


def is_in_doubt(snapshot: SlotSnapshot) -> bool:
    """Return whether a standalone machine responds, but neither a startup nor a check shows that it is that machine."""
    boot, identity = snapshot.boot, current_record(snapshot).identity
    if not _responds(snapshot) or boot.state is not State.UP or identity is Identity.CONFIRMED:
        return False
    is_started = boot.since is not None and boot.began_at is not None and boot.since - boot.began_at >= _FASTEST_BOOT
    return identity is Identity.WRONG_HOST_KEY or boot.is_outside or not is_started


def startup_due_at(snapshot: SlotSnapshot) -> datetime | None:
    """Return when a requested machine gets a startup although its probe succeeds, or None."""
    record = current_record(snapshot)
    if record.requested_at is None or record.was_started or not is_in_doubt(snapshot):
        return None
    if not has_harmless_startup(snapshot.slot):
        return None
    # The machine itself may have gone off just before the request, and the probe may not show that yet.
    off_time = None if record.identity is Identity.WRONG_HOST_KEY else snapshot.slot.spec.min_off_time
    return record.requested_at + (off_time or timedelta())


def needs_check(snapshot: SlotSnapshot) -> bool:
    """Return whether the activity check has to run, to find a wrong host key or to see that it has been corrected."""
    record = current_record(snapshot)
    is_unknown = record.identity is None and record.requested_at is not None
    return _checked_server(snapshot) != "" and (is_unknown or record.identity is Identity.WRONG_HOST_KEY)


def changes_for_result(snapshot: SlotSnapshot, result: PowerResult) -> dict[str, str | None]:
    """Return the annotation change for the result of an activity check. A boot without doubt causes none."""
    record = current_record(snapshot)
    if result.wrong_host_key and _responds(snapshot):
        identity = Identity.WRONG_HOST_KEY
    elif not is_in_doubt(snapshot):
        return {}
    elif result.activity is None or result.activity in FAILED_ANSWERS:
        identity = record.identity or Identity.UNCONFIRMED
    else:
        identity = Identity.CONFIRMED
    return replace(record, identity=identity).changes_to(snapshot.slot)


def wrong_host_key_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return the condition for a check that has found a wrong host key in this boot, or None."""
    server = _checked_server(snapshot)
    if not server or current_record(snapshot).identity is not Identity.WRONG_HOST_KEY:
        return None
    message = (
        f"the host key of {server} does not match spec.activityCheck.ssh.hostKey, so another device may have the "
        "machine's address. Reserve that address for the machine in your DHCP server. If the machine was reinstalled, "
        "run `homelab-autoscaler init` for it again"
    )
    return new_condition(SlotCondition.NEEDS_HUMAN, True, "WrongHostKey", message)


def _responds(snapshot: SlotSnapshot) -> bool:
    return snapshot.slot.spec.probe is not None and snapshot.is_running


def _checked_server(snapshot: SlotSnapshot) -> str:
    """Return the host of a responding machine's SSH check, or ""."""
    check = snapshot.slot.spec.activity_check
    return str(check.ssh.get("host", "")) if check and check.ssh and _responds(snapshot) else ""
