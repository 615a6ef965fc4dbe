"""What may stand in a ScheduledMachine beside its schedule: names, labels, taints, kinds, and patterns of processes.

Kubernetes' own rules count for what becomes a label, an annotation or a taint, so that nothing fails only when the
machine is made.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.schedule.fault import Blocks, Fault

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from homelab_api.fivespot.v1alpha1 import EmbeddedObject, NodeTaint, ScheduledMachineSpec

K0SMOTRON: Final = "k0smotron.io"
BOOTSTRAP_GROUPS: Final = ("bootstrap.cluster.x-k8s.io", K0SMOTRON)
INFRASTRUCTURE_GROUPS: Final = ("infrastructure.cluster.x-k8s.io", K0SMOTRON)
RESERVED_FOR_MACHINES: Final = ("kubernetes.io/", "k8s.io/", "cluster.x-k8s.io/", "5spot.finos.org/")
"""Keys of labels and annotations that begin so are not for `machineTemplate`."""
RESERVED_FOR_TAINTS: Final = ("5spot.finos.org/", "kubernetes.io/", "node.kubernetes.io/", "node-role.kubernetes.io/")
"""Keys of taints that begin so are not for `nodeTaints`."""
EFFECTS: Final = ("NoSchedule", "PreferNoSchedule", "NoExecute")

LONGEST_LABEL: Final = 63
LONGEST_PATTERN: Final = 256
"""Bytes of a pattern."""
LONGEST_COMM: Final = 15
"""Bytes of a process's name that the kernel keeps."""
SHORTEST_PATTERN: Final = 3
"""Characters below which a pattern is likely to match what nobody meant."""

_VALUE: Final = re.compile(r"([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?")
_DOMAIN: Final = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*")
_WRITE_VALUE: Final = (
    "use at most 63 letters, digits, dashes, dots and underscores, beginning and ending with a letter or digit"
)
_WRITE_KEY: Final = "write NAME or DOMAIN/NAME, like example.com/rack, with at most 63 characters in NAME"


def machine_faults(spec: ScheduledMachineSpec, name: str) -> list[Fault]:
    """What cannot be used, but for the schedule and the durations; `name` is the object's, "" if it does not count."""
    found = list(pattern_faults(spec.kill_if_commands or ()))
    if len(name) > LONGEST_LABEL:
        fix = f"make a new one under a name of at most {LONGEST_LABEL} characters: it becomes the value of a label"
        found.append(Fault("metadata.name", name, fix, Blocks.CREATION, "is too long"))
    if spec.slot_ref is None:
        found += _cluster_api_faults(spec)
    return found


def machine_warnings(spec: ScheduledMachineSpec) -> list[str]:
    """What can be used and is probably not meant."""
    return pattern_warnings(spec.kill_if_commands or ())


def pattern_warnings(patterns: Sequence[str]) -> list[str]:
    """Which of `killIfCommands` are likely to match too much."""
    return [
        f'spec.killIfCommands[{index}]: "{pattern}" is short and may match what nobody meant: write more of it'
        for index, pattern in enumerate(patterns)
        if 0 < len(_parted(pattern)[1]) < SHORTEST_PATTERN
    ]


def is_value(text: str) -> bool:
    """Whether Kubernetes takes it as the value of a label or taint."""
    return len(text) <= LONGEST_LABEL and _VALUE.fullmatch(text) is not None


def is_key(text: str) -> bool:
    """Whether Kubernetes takes it as the key of a label or taint."""
    domain, slash, name = text.rpartition("/")
    return (
        bool(name) and is_value(name) and (not slash or (len(domain) <= 253 and _DOMAIN.fullmatch(domain) is not None))
    )


def pattern_faults(patterns: Sequence[str]) -> Iterator[Fault]:
    """What cannot be used of `killIfCommands`, be it a schedule's or a slot's."""
    for index, pattern in enumerate(patterns):
        where, text = _parted(pattern)
        if len(pattern.encode(errors="replace")) > LONGEST_PATTERN:
            problem, fix = "is too long", f"write at most {LONGEST_PATTERN} bytes"
        elif not text.strip():
            problem, fix = "can match no process", "write a process's name, or a part of its command line"
        elif text != text.strip():
            problem, fix = "begins or ends with a blank", f'write "{where}{text.strip()}"'
        elif where == "comm:" and len(text.encode(errors="replace")) > LONGEST_COMM:
            problem = f"is longer than the {LONGEST_COMM} bytes that the kernel keeps of a name"
            fix = "write only those, or argv: for the command line"
        else:
            continue
        yield Fault(f"spec.killIfCommands[{index}]", pattern, fix, Blocks.CREATION, problem)


def _parted(pattern: str) -> tuple[str, str]:
    """Where the pattern is looked for (`comm:`, `argv:`, or "" for both), and what is looked for."""
    prefix = next((prefix for prefix in ("comm:", "argv:") if pattern.startswith(prefix)), "")
    return prefix, pattern.removeprefix(prefix)


def _cluster_api_faults(spec: ScheduledMachineSpec) -> Iterator[Fault]:
    if not spec.cluster_name or not is_value(spec.cluster_name):
        yield Fault(
            "spec.clusterName", spec.cluster_name or "", _WRITE_VALUE, Blocks.CREATION, "is no name of a cluster"
        )
    yield from _kind_faults("spec.bootstrapSpec", spec.bootstrap_spec, BOOTSTRAP_GROUPS)
    yield from _kind_faults("spec.infrastructureSpec", spec.infrastructure_spec, INFRASTRUCTURE_GROUPS)
    if spec.machine_template is not None:
        yield from _key_faults("spec.machineTemplate.labels", spec.machine_template.labels, labels=True)
        yield from _key_faults("spec.machineTemplate.annotations", spec.machine_template.annotations, labels=False)
    yield from _taint_faults(spec.node_taints or ())


def _kind_faults(field: str, entry: EmbeddedObject | None, groups: Sequence[str]) -> Iterator[Fault]:
    if entry is None:
        yield Fault(
            field, "", "write apiVersion, kind and spec, or name a slot in slotRef", Blocks.CREATION, "is no object"
        )
        return
    group, _, version = entry.api_version.rpartition("/")
    if group not in groups or not version:
        fix = f"write one of {' or '.join(groups)} with its version, like {groups[0]}/v1beta1"
        yield Fault(f"{field}.apiVersion", entry.api_version, fix, Blocks.CREATION, "is not allowed here")
    if not entry.kind:
        yield Fault(
            f"{field}.kind", "", "write the name of a kind, like K0sWorkerConfig", Blocks.CREATION, "is no kind"
        )


def _key_faults(field: str, entries: Mapping[str, str], *, labels: bool) -> Iterator[Fault]:
    for key, value in entries.items():
        if key.startswith(RESERVED_FOR_MACHINES):
            yield _reserved(f"{field}[{key}]", key, RESERVED_FOR_MACHINES)
        elif not is_key(key if labels else key.lower()):  # Kubernetes lowers an annotation's key before it looks
            yield Fault(f"{field}[{key}]", key, _WRITE_KEY, Blocks.CREATION, "is not a key")
        if labels and not is_value(value):
            yield Fault(f"{field}[{key}]", value, _WRITE_VALUE, Blocks.CREATION, "is not the value of a label")


def _taint_faults(taints: Sequence[NodeTaint]) -> Iterator[Fault]:
    seen: set[tuple[str, str]] = set()
    for index, taint in enumerate(taints):
        field = f"spec.nodeTaints[{index}]"
        if taint.key.startswith(RESERVED_FOR_TAINTS):
            yield _reserved(f"{field}.key", taint.key, RESERVED_FOR_TAINTS)
        elif not is_key(taint.key):
            yield Fault(f"{field}.key", taint.key, _WRITE_KEY, Blocks.CREATION, "is not the key of a taint")
        if not is_value(taint.value or ""):
            yield Fault(
                f"{field}.value", taint.value or "", _WRITE_VALUE, Blocks.CREATION, "is not the value of a taint"
            )
        if taint.effect not in EFFECTS:
            fix = f"write {', '.join(EFFECTS[:-1])} or {EFFECTS[-1]}"
            yield Fault(f"{field}.effect", taint.effect, fix, Blocks.CREATION, "is no effect of a taint")
        if (taint.key, taint.effect) in seen:
            fix = "take one of the two out, or give it another effect"
            yield Fault(field, f"{taint.key}:{taint.effect}", fix, Blocks.CREATION, "is there twice")
        seen.add((taint.key, taint.effect))


def _reserved(field: str, key: str, prefixes: Sequence[str]) -> Fault:
    mark = next(prefix for prefix in prefixes if key.startswith(prefix))
    return Fault(field, key, f"take a key that does not begin with {mark}", Blocks.CREATION, "is reserved")
