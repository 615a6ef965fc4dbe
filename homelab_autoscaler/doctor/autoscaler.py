"""Checks the flags in Cluster Autoscaler's Deployment against the pools."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.doctor.finding import DoctorCheck, Finding
from homelab_autoscaler.provider.autoscaler_status import describe_missing_startup_taints, parse_flags
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.node_slots import is_standalone_pool

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.doctor.state import DoctorState

_DEFAULT_PROVISION_TIME: Final = timedelta(minutes=15)
"""Cluster Autoscaler's default for --max-node-provision-time."""


def check_autoscaler(state: DoctorState) -> Iterator[Finding]:
    """Check that Cluster Autoscaler is connected and that its flags suit the pools."""
    check = DoctorCheck.AUTOSCALER
    if state.groups and state.target.autoscaler is None and not _offered_groups(state):
        yield check.passed("Cluster Autoscaler is not needed, because every pool has wakeOnDemand.pods: All.")
        return
    if state.autoscaler is None and state.target.autoscaler is None:
        yield check.skipped(
            "The chart's Cluster Autoscaler was not found. To check another one, add --autoscaler NAMESPACE/NAME."
        )
        return
    if state.autoscaler is None:
        yield check.failed(
            "The Deployment does not exist, or you do not have permission to read it.",
            "/".join(state.target.autoscaler or ()),
            fix="Check the value of --autoscaler, or install it with the Helm value clusterAutoscaler.enabled=true.",
        )
        return
    name = f"{state.autoscaler.namespace}/{state.autoscaler.name}"
    if state.autoscaler.spec.replicas == 0 and state.target.autoscaler is None:
        yield check.skipped("Cluster Autoscaler is scaled to 0, so it starts no machines for pending pods.", name)
        return
    problems = _find_problems(state, parse_flags(state.autoscaler))
    yield from [check.failed(message, name, fix=fix) for message, fix in problems] or [
        check.passed("The flags of Cluster Autoscaler match the pools.", name)
    ]


def _offered_groups(state: DoctorState) -> list[Group]:
    pools = ((group, [slot for slot in state.slots if slot.group == group.name]) for group in state.groups)
    return [group for group, slots in pools if group.uses_cluster_autoscaler and not is_standalone_pool(slots)]


def _set_flag(flag: str) -> str:
    return f"Add {flag} to Cluster Autoscaler (Helm value clusterAutoscaler.extraArgs)."


def _find_problems(state: DoctorState, flag_values: dict[str, list[str]]) -> Iterator[tuple[str, str]]:
    """Yield each problem and its fix."""
    for group in _offered_groups(state):
        for condition in group.status.conditions:
            if condition.type == GroupCondition.AUTOSCALER_CONNECTED and condition.status == "False":
                yield f"Pool {group.name}: {condition.message}", "Check the logs of Cluster Autoscaler."
    if _last_value(flag_values, "cloud-provider") != "externalgrpc":
        yield (
            "Cluster Autoscaler does not use this operator as its cloud provider.",
            "Set --cloud-provider=externalgrpc, or install it with the Helm value clusterAutoscaler.enabled=true.",
        )
    if missing_taints := describe_missing_startup_taints(flag_values, _offered_groups(state)):
        yield missing_taints, "Add the taints to the Helm value clusterAutoscaler.startupTaints."
    boot_limit = _duration_flag(flag_values, "max-node-provision-time", _DEFAULT_PROVISION_TIME)
    # The operator's own settings are not known here, so its defaults are assumed.
    min_boot_window = timedelta(seconds=Settings().boot_budget)
    if boot_limit < min_boot_window:
        yield (
            f"Cluster Autoscaler gives up after {boot_limit.total_seconds():.0f}s, but a boot may take longer.",
            _set_flag(f"--max-node-provision-time={min_boot_window.total_seconds():.0f}s"),
        )


def _last_value(flag_values: dict[str, list[str]], flag: str) -> str:
    """Return the value of a flag, or "" if it is not set. If a flag is repeated, its last value counts."""
    return flag_values.get(flag, [""])[-1]


def _duration_flag(flag_values: dict[str, list[str]], flag: str, default: timedelta) -> timedelta:
    try:
        return parse_duration(flag_values[flag][-1]) if flag in flag_values else default
    except ValueError:
        return default
