"""Checks how the taints of a pool's machines affect DaemonSets and the descheduler."""

import re
from collections import defaultdict
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary
from homelab_autoscaler.demand.rollout.detect import excluding_taints
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.doctor.neighbours import CronJob, UntypedDeployment, texts_at, values_at
from homelab_autoscaler.slot.selectors import Requirement, matches
from homelab_autoscaler.util import yaml_text

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_DESCHEDULER_FIX: Final = (
    f'Set `nodeSelector: "!{names.LABEL_GROUP}"` at the top level of its policy (Helm value '
    "deschedulerPolicy.nodeSelector), so that it ignores the pools. "
    f"See {docs_link('guides/wake-on-demand.md#descheduler')}."
)
_REQUIREMENT: Final = re.compile(r"(!?)\s*([-\w./]+)\s*(?:(!=|==?|notin\b|in\b)\s*(\([^)]*\)?|[-\w.]*))?")


def check_daemon_sets(state: DoctorState) -> Iterator[Finding]:
    """Name each DaemonSet that would run on a machine if it tolerated the machine's taints."""
    check = DoctorCheck.DAEMON_SETS
    tainted = [(slot, room) for slot, _, room in state.expected_rooms() if room.taints]
    machines = defaultdict(list)
    for slot, room in tainted:
        excluded = defaultdict(list)
        for daemon_set in state.neighbours.view.all(DaemonSetSummary):
            for taint in () if daemon_set.deleting else excluding_taints(daemon_set, room):
                value = f"={taint.value}" if taint.value else ""
                excluded[f"{taint.key}{value}:{taint.effect}"].append(key_of(daemon_set))
        for text, keys in excluded.items():
            machines[f"The taint {text} excludes these DaemonSets: {', '.join(sorted(keys))}."].append(slot)
    fix = (
        "Add a toleration to those that the machine needs, such as GPU and storage drivers, or remove the taint. "
        f"Pods that still run there are not replaced. See {docs_link('guides/node-metadata.md#taints-and-daemonsets')}."
    )
    findings = [check.warning(text, ", ".join(map(state.name_of, slots)), fix=fix) for text, slots in machines.items()]
    findings += state.neighbours.skipped(check, DaemonSetSummary)
    if tainted:
        yield from findings or [check.passed("No taint of a machine excludes a DaemonSet.")]


def check_descheduler(state: DoctorState) -> Iterator[Finding]:
    """Report the deschedulers that evict pods in every round because of the taint of wake on demand."""
    check = DoctorCheck.DESCHEDULER
    labels = [
        room.labels
        for _, group, room in state.expected_rooms()
        if group.spec.wake_on_demand and group.spec.wake_on_demand.prefer_no_schedule
    ]
    if not labels:
        return
    yield from state.neighbours.skipped(check, CronJob, UntypedDeployment)
    for name, files in state.neighbours.deschedulers.items():
        policies = [policy for policy in map(_parse_yaml, files) if texts_at(policy, "profiles.name")]
        plugins = {
            plugin
            for policy in policies
            if any(matches(tuple(_node_selector(policy)), entry) for entry in labels)
            for profile in values_at(policy, "profiles")
            for plugin in _conflicting_plugins(profile)
        }
        if plugins:
            message = (
                f"While a machine with the taint {names.TAINT_ON_DEMAND} is on, the descheduler can evict pods in "
                f"every round, and the scheduler puts them back. Responsible plugins: {', '.join(sorted(plugins))}."
            )
            yield check.warning(message, name, fix=_DESCHEDULER_FIX)
        elif policies:
            yield check.passed("The descheduler's policy does not conflict with wake on demand.", name)
        else:
            yield check.skipped(f"Cannot read the descheduler's policy from a ConfigMap. {_DESCHEDULER_FIX}", name)


def _parse_yaml(text: str) -> object:
    """Return the document with all scalars as strings, or None if it is invalid."""
    try:
        return yaml_text.load(text.encode())
    except yaml_text.YamlError:
        return None


def _node_selector(policy: object) -> Iterator[Requirement]:
    """Parse the policy's label selector, such as `!a,b=c,d notin (e,f)`."""
    selector = ",".join(texts_at(policy, "nodeSelector"))
    for negation, key, operator, values in _REQUIREMENT.findall(selector):
        if operator:
            listed = tuple(value.strip("() ") for value in values.split(","))
            yield Requirement(key, "NotIn" if operator in {"!=", "notin"} else "In", listed)
        else:
            yield Requirement(key, "DoesNotExist" if negation else "Exists")


def _conflicting_plugins(profile: object) -> set[str]:
    """Return the enabled plugins that disagree with the scheduler about a node with a PreferNoSchedule taint."""
    conflicting = {"RemoveDuplicates", "LowNodeUtilization"}
    for config in values_at(profile, "pluginConfig"):
        enforces_taint = (
            "true" in texts_at(config, "args.includePreferNoSchedule")
            and names.TAINT_ON_DEMAND not in texts_at(config, "args.excludedTaints")
            and names.TAINT_ON_DEMAND in (texts_at(config, "args.includedTaints") or [names.TAINT_ON_DEMAND])
        )
        if enforces_taint:
            conflicting.add("RemovePodsViolatingNodeTaints")
        if "ScheduleAnyway" in texts_at(config, "args.constraints"):
            conflicting.add("RemovePodsViolatingTopologySpreadConstraint")
    enabled = texts_at(profile, "plugins.balance.enabled") + texts_at(profile, "plugins.deschedule.enabled")
    return conflicting.intersection(enabled)
