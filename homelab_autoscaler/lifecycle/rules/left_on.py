"""When a machine stays on without a claim. Each function returns the reason for users, or "" if it does not apply.

See docs/design/power-off.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.slot.power_test import STARTUP_CHANGED, power_test_advice

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

LEFT_ON: Final = "LeftOn"


def renamed_node(snapshot: SlotSnapshot) -> str:
    """The machine runs under another node name."""
    if not (name := snapshot.identity.other_node_name):
        return ""
    return f'the machine is running as node "{name}", which would not be drained. Correct spec.kubernetesNodeName'


def untested_startup(snapshot: SlotSnapshot) -> str:
    """The startup settings have changed since the power test."""
    if not snapshot.awaits_retest:
        return ""
    return f"{STARTUP_CHANGED}, so it might not power on again. {power_test_advice(snapshot.slot)}"


def no_shutdown_method(snapshot: SlotSnapshot) -> str:
    """The machine is only woken."""
    spec = snapshot.slot.spec
    if spec.has_shutdown or spec.unsupported_reason or (spec.probe is None and not snapshot.is_host):
        return ""
    return "it has no shutdown method, so the operator only wakes it"


def host_without_check(snapshot: SlotSnapshot) -> str:
    """Nothing can tell whether the host has guests."""
    if not snapshot.is_host or not snapshot.lacks_check:
        return ""
    return "it is the host of other machines, so only an activity check allows a power-off. Set spec.activityCheck"


def standalone_without_check(snapshot: SlotSnapshot) -> str:
    """Nothing can tell whether the standalone machine is in use."""
    is_ordered_off = snapshot.keep_off or snapshot.is_tested_off or snapshot.is_forced_off
    if snapshot.slot.spec.probe is None or snapshot.is_host or not snapshot.lacks_check or is_ordered_off:
        return ""
    return f"it has no activity check, so only a user or a power cut powers it off. {_check_advice(snapshot)}"


def owner_without_check(snapshot: SlotSnapshot) -> str:
    """Nothing can tell whether the owner is at the machine."""
    if not snapshot.is_left_to_owner:
        return ""
    problem = "it has an owner and no activity check, so only a user or a power cut powers it off"
    return f"{problem}. {_check_advice(snapshot)}"


def _check_advice(snapshot: SlotSnapshot) -> str:
    return f"Set spec.activityCheck, or run `homelab-autoscaler off {snapshot.slot.name}`"


_CAUSES: Final = (
    renamed_node,
    untested_startup,
    no_shutdown_method,
    host_without_check,
    standalone_without_check,
    owner_without_check,
)


def why_left_on(snapshot: SlotSnapshot) -> str:
    """Return why the operator does not power the machine off when its claim ends, or "" if it does."""
    return next(filter(None, (cause(snapshot) for cause in _CAUSES)), "")


def is_left_on(snapshot: SlotSnapshot) -> bool:
    """Return whether no drain or shutdown follows or is under way, so that no finalizer has to wait for one."""
    if snapshot.unfinished_jobs() or snapshot.shutdown_progress.in_progress:
        return False
    is_drained = snapshot.node is None or drain_taint_time(snapshot.node) is not None
    awaits_drain = snapshot.is_running and not is_drained
    return any(cause(snapshot) for cause in _CAUSES if not (cause is owner_without_check and awaits_drain))
