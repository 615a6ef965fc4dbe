"""When a machine stays on without a claim, such as a host or a renamed node. See docs/design/power-off.md."""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.slot.power_test import STARTUP_CHANGED, power_test_advice

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

LEFT_ON: Final = "LeftOn"
NO_SHUTDOWN: Final = "it has no shutdown method, so the operator only wakes it"
HOST_WITHOUT_CHECK: Final = (
    "it is the host of other machines, so only an activity check allows a power-off. Set spec.activityCheck"
)


def why_left_on(snapshot: SlotSnapshot) -> str:  # noqa: PLR0911 - one return for each cause
    """Return why the operator does not power the machine off when its claim ends, or "" if it does."""
    spec = snapshot.slot.spec
    if name := snapshot.identity.other_node_name:
        return f'the machine is running as node "{name}", which would not be drained. Correct spec.kubernetesNodeName'
    if snapshot.awaits_retest:
        return f"{STARTUP_CHANGED}, so it might not power on again. {power_test_advice(snapshot.slot)}"
    if (spec.probe is None and not snapshot.is_host) or spec.unsupported_reason:
        return ""
    if not spec.has_shutdown:
        return NO_SHUTDOWN
    if spec.activity_check is None and snapshot.is_host:
        return HOST_WITHOUT_CHECK
    if spec.activity_check is None and not (snapshot.keep_off or snapshot.is_tested_off or snapshot.is_forced_off):
        return (
            "it has no activity check, so only a user or a power cut powers it off. Set "
            f"spec.activityCheck, or run `homelab-autoscaler off {snapshot.slot.name}`"
        )
    return ""


def is_left_on(snapshot: SlotSnapshot) -> bool:
    """Return whether no shutdown follows or is under way, so that no finalizer has to wait for one."""
    return bool(why_left_on(snapshot)) and not (snapshot.unfinished_jobs() or snapshot.shutdown_progress.in_progress)
