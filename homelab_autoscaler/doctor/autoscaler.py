"""Checks the flags in Cluster Autoscaler's Deployment against the pools."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.doctor.finding import DoctorCheck, Finding, ok_finding, problem_finding
from homelab_autoscaler.provider.autoscaler_status import describe_missing_startup_taints, parse_flags
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.doctor.state import DoctorState

_DEFAULT_PROVISION_TIME: Final = timedelta(minutes=15)
"""Cluster Autoscaler's default for --max-node-provision-time."""
_DEFAULT_UNREADY_COUNT: Final = 3
"""Cluster Autoscaler's default for --ok-total-unready-count."""


def check_autoscaler(state: DoctorState) -> Iterator[Finding]:
    """Check that Cluster Autoscaler is connected and that its flags suit the pools."""
    if state.target.autoscaler is None:
        return  # The user named no Deployment to check.
    name = "/".join(state.target.autoscaler)
    if state.autoscaler is None:
        yield problem_finding(DoctorCheck.AUTOSCALER, "there is no such Deployment, or this user may not read it", name)
        return
    problems = list(_find_problems(state, parse_flags(state.autoscaler)))
    yield from (problem_finding(DoctorCheck.AUTOSCALER, text, name) for text in problems)
    if not problems:
        yield ok_finding(DoctorCheck.AUTOSCALER, f"the flags of {name} fit the pools")


def _find_problems(state: DoctorState, flag_values: dict[str, list[str]]) -> Iterator[str]:
    for group in state.groups:
        for condition in group.status.conditions:
            if condition.type == GroupCondition.AUTOSCALER_CONNECTED and condition.status == "False":
                yield f"pool {group.name}: {condition.message}"
    if _last_value(flag_values, "cloud-provider") != "externalgrpc":
        yield "--cloud-provider is not externalgrpc: it does not ask this manager for machines"
    if missing_taints := describe_missing_startup_taints(flag_values, state.groups):
        yield missing_taints
    boot_limit = _duration_flag(flag_values, "max-node-provision-time", _DEFAULT_PROVISION_TIME)
    # The operator's own settings are not known here, so its defaults are assumed.
    min_boot_window = timedelta(seconds=Settings().boot_budget)
    if boot_limit < min_boot_window:
        yield (
            f"--max-node-provision-time={boot_limit.total_seconds():.0f}s gives a boot up that may still come: set at "
            f"least {min_boot_window.total_seconds():.0f}s"
        )
    yield from _unready_count_problems(state, flag_values)


def _unready_count_problems(state: DoctorState, flag_values: dict[str, list[str]]) -> Iterator[str]:
    """Check that `--ok-total-unready-count` covers the machines that keep their Node object while they are off.

    Those Nodes are not Ready, and Cluster Autoscaler stops scaling if too many Nodes are not Ready.
    """
    slots_keeping_node = [
        slot.name
        for group in state.groups
        for slot in state.slots
        if slot.group == group.name and slot.keeps_node(group)
    ]
    configured = annotation_values.read_count(_last_value(flag_values, "ok-total-unready-count"))
    limit = _DEFAULT_UNREADY_COUNT if configured is None else configured
    if len(slots_keeping_node) > limit:
        yield (
            f"{len(slots_keeping_node)} machines keep their Node object while they are off, and more than {limit} "
            f"unready nodes stop it: set --ok-total-unready-count={len(slots_keeping_node) + _DEFAULT_UNREADY_COUNT}"
        )


def _last_value(flag_values: dict[str, list[str]], flag: str) -> str:
    """Return the value of a flag, or "" if it is not set. If a flag is repeated, its last value counts."""
    return flag_values.get(flag, [""])[-1]


def _duration_flag(flag_values: dict[str, list[str]], flag: str, default: timedelta) -> timedelta:
    try:
        return parse_duration(flag_values[flag][-1]) if flag in flag_values else default
    except ValueError:
        return default
