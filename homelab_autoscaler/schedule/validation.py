"""Validation errors of a ScheduledMachine, and the checks for all fields except the schedule and durations.

Values that become labels, annotations or taints are checked against the Kubernetes rules here, so that a mistake is
reported before the machine is created. The `parser` module validates the schedule and durations.
"""

import re
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final, override

from homelab_api import reserved_keys
from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import SCHEDULE_PROVIDER_GROUP
from homelab_api.meta import abbreviate
from homelab_api.schema import DNS_SUBDOMAIN_PATTERN
from homelab_autoscaler.reclaim.config_map import ARGV_PREFIX, COMM_PREFIX, MAX_COMM_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from homelab_api.fivespot.v1beta1 import EmbeddedObject, ExtraMetadata, NodeTaint, Schedule, ScheduledMachineSpec

_MAX_QUOTED_LENGTH: Final = 80
"""Maximum number of characters of a value to quote in a message."""


class Blocks(StrEnum):
    """What a validation error prevents."""

    SCHEDULE = "schedule"
    """The schedule cannot be parsed, so it is unknown whether a window is open."""
    CREATION = "creation"
    """No machine is created. An existing machine is still removed on schedule."""
    NOTHING = "nothing"
    """The value is ignored, as if the field were not set."""


@dataclass(frozen=True, slots=True)
class FieldError:
    """An invalid value in a spec. This is a description, not an exception.

    Attributes:
        field: The field path, for example `spec.schedule.windows[1].from`.
        value: The value as the user wrote it.
        fix: An instruction for fixing the value.
        blocks: What the error prevents.
        problem: What is wrong, worded to follow the value, for example "is too long".
    """

    field: str
    value: str
    fix: str
    blocks: Blocks
    problem: str = "is invalid"

    @property
    def message(self) -> str:
        """A sentence with the value, the problem and the fix, without the field path."""
        quoted = f'"{sanitize_message(self.value, _MAX_QUOTED_LENGTH)}"' if self.value else "an empty value"
        return f"{quoted} {self.problem}: {self.fix}"

    @override
    def __str__(self) -> str:
        """Return the field path and the message."""
        return f"{self.field}: {self.message}"


# The API groups that `bootstrapSpec` and `infrastructureSpec` may use. k0smotron is a Cluster API provider for both.
K0SMOTRON: Final = "k0smotron.io"
BOOTSTRAP_GROUPS: Final = ("bootstrap.cluster.x-k8s.io", K0SMOTRON)
INFRASTRUCTURE_GROUPS: Final = ("infrastructure.cluster.x-k8s.io", K0SMOTRON)
RESERVED_METADATA_PREFIXES: Final = ("kubernetes.io/", "k8s.io/", "cluster.x-k8s.io/", "5spot.finos.org/")
"""Label and annotation key prefixes that the Cluster API objects must not get from a ScheduledMachine."""
_FIVE_SPOT_EXAMPLE_KEYS: Final = ("5spot.finos.org/scheduled-by", reserved_keys.LABEL_TARGET_CLUSTER)
"""Allowed despite their prefix, because 5-Spot's examples use them. They mean nothing to the operator."""
TAINT_EFFECTS: Final = ("NoSchedule", "PreferNoSchedule", "NoExecute")

MAX_LABEL_LENGTH: Final = 63
_MAX_DOMAIN_LENGTH: Final = 253
MAX_PATTERN_BYTES: Final = 256
"""Maximum length in bytes of a pattern, which is an entry of `killIfCommands`."""
SHORT_PATTERN_LENGTH: Final = 3
"""Patterns with fewer characters cause a warning, because they are likely to match unrelated processes."""

# The Kubernetes syntax of a label value and of a DNS subdomain.
_LABEL_VALUE: Final = re.compile(r"([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?")
_DOMAIN: Final = re.compile(DNS_SUBDOMAIN_PATTERN)
_VERSION: Final = re.compile(r"v?(0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){2}([-+][-+.0-9A-Za-z]{1,128})?")
_VALUE_HINT: Final = "use at most 63 letters, digits, dashes, dots and underscores, with a letter or digit at each end"
_KEY_HINT: Final = "use NAME or DOMAIN/NAME, such as example.com/rack, with at most 63 characters in NAME"


def validate_machine_fields(spec: ScheduledMachineSpec, name: str) -> list[FieldError]:
    """Validate all fields except the schedule and durations. Pass "" as `name` to skip the object name check."""
    errors = list(validate_patterns(spec.kill_if_commands or ()))
    if len(name) > MAX_LABEL_LENGTH:
        fix = (
            f"the name is used as a label value, so create the object again with a name of at most {MAX_LABEL_LENGTH} "
            "characters"
        )
        errors.append(FieldError("metadata.name", name, fix, Blocks.CREATION, "is too long"))
    if spec.slot_ref is None:  # Without a slot, the machine is created with Cluster API.
        errors += _validate_cluster_api_fields(spec)
    return errors


def validate_reference(schedule: Schedule) -> list[FieldError]:
    """Validate a reference to a schedule provider. Most of this repeats the CRD's rules, for other schemas."""
    errors = []
    group, _, version = (schedule.api_version or "").partition("/")
    if group != SCHEDULE_PROVIDER_GROUP or not version:
        fix = f"use the group {SCHEDULE_PROVIDER_GROUP}, as in {SCHEDULE_PROVIDER_GROUP}/v1alpha1"
        errors.append(FieldError("spec.schedule.apiVersion", schedule.api_version or "", fix, Blocks.SCHEDULE))
    for field, value in (("kind", schedule.kind), ("name", schedule.name)):
        if not value:
            errors.append(
                FieldError(f"spec.schedule.{field}", "", f"set the schedule provider's {field}", Blocks.SCHEDULE)
            )
    for field, ranges in (("daysOfWeek", schedule.days_of_week), ("hoursOfDay", schedule.hours_of_day)):
        if ranges:
            problem = "cannot be combined with a schedule provider"
            fix = "remove it, or remove apiVersion, kind and name"
            errors.append(FieldError(f"spec.schedule.{field}", ranges[0], fix, Blocks.NOTHING, problem))
    return errors


def pattern_warnings(patterns: Sequence[str]) -> list[str]:
    """Return warnings for `killIfCommands` patterns that are likely to match too much."""
    warnings = []
    for index, pattern in enumerate(patterns):
        _, text = _split_prefix(pattern)
        if 0 < len(text) < SHORT_PATTERN_LENGTH:
            warnings.append(
                f'spec.killIfCommands[{index}]: "{pattern}" is short and may match unrelated processes. Use a longer '
                "pattern"
            )
    return warnings


def is_label_value(text: str) -> bool:
    """Return whether the text is a valid label or taint value."""
    return len(text) <= MAX_LABEL_LENGTH and _LABEL_VALUE.fullmatch(text) is not None


def is_label_key(text: str) -> bool:
    """Return whether the text is a valid label or taint key."""
    domain, slash, name = text.rpartition("/")
    if not name or not is_label_value(name):
        return False
    if not slash:
        return True
    return len(domain) <= _MAX_DOMAIN_LENGTH and _DOMAIN.fullmatch(domain) is not None


def is_kubernetes_version(text: str) -> bool:
    """Return whether the text is a version that Cluster API accepts, such as `v1.34.1` or `1.34.1+k0s.0`."""
    return _VERSION.fullmatch(text) is not None


def valid_patterns(patterns: Sequence[str]) -> list[str]:
    """Return the valid patterns. The webhook may not be installed, and a blank one would match nearly every process."""
    return [pattern for pattern in patterns if not any(validate_patterns([pattern]))]


def validate_patterns(patterns: Sequence[str]) -> Iterator[FieldError]:
    """Validate the `killIfCommands` of a ScheduledMachine or a slot."""
    for index, pattern in enumerate(patterns):
        prefix, text = _split_prefix(pattern)
        if len(pattern.encode(errors="replace")) > MAX_PATTERN_BYTES:
            problem, fix = "is too long", f"use at most {MAX_PATTERN_BYTES} bytes"
        elif not text.strip():
            problem, fix = "cannot match any process", "use a process name, or a part of its command line"
        elif text != text.strip():
            problem, fix = "begins or ends with whitespace", f'use "{prefix}{text.strip()}"'
        elif prefix == COMM_PREFIX and len(text.encode(errors="replace")) > MAX_COMM_BYTES:
            problem = f"is longer than the kernel's limit of {MAX_COMM_BYTES} bytes for a process name"
            fix = "shorten it, or use the prefix argv: to match the command line"
        else:
            continue
        yield FieldError(f"spec.killIfCommands[{index}]", pattern, fix, Blocks.CREATION, problem)


def _split_prefix(pattern: str) -> tuple[str, str]:
    """Split a pattern into its prefix (`comm:`, `argv:` or "") and the text to match.

    `comm:` matches only the process name, and `argv:` only the command line.
    """
    prefix = next((prefix for prefix in (COMM_PREFIX, ARGV_PREFIX) if pattern.startswith(prefix)), "")
    return prefix, pattern.removeprefix(prefix)


def _validate_cluster_api_fields(spec: ScheduledMachineSpec) -> Iterator[FieldError]:
    if not spec.cluster_name or not is_label_value(spec.cluster_name):
        yield FieldError(
            "spec.clusterName", spec.cluster_name or "", _VALUE_HINT, Blocks.CREATION, "is not a valid cluster name"
        )
    yield from _validate_embedded_object("spec.bootstrapSpec", spec.bootstrap_spec, BOOTSTRAP_GROUPS)
    yield from _validate_embedded_object("spec.infrastructureSpec", spec.infrastructure_spec, INFRASTRUCTURE_GROUPS)
    if spec.machine_template is not None:
        yield from _validate_metadata("spec.machineTemplate", spec.machine_template, reaches_node=True)
    if spec.version is not None and not is_kubernetes_version(spec.version):
        fix = "use a full version such as v1.34.1, or remove the field to use the cluster's version"
        yield FieldError("spec.version", spec.version, fix, Blocks.CREATION, "is not a Kubernetes version")
    yield from validate_taints(spec.node_taints or ())


def _validate_embedded_object(
    field: str, embedded: EmbeddedObject | None, groups: Sequence[str]
) -> Iterator[FieldError]:
    if embedded is None:
        yield FieldError(
            field,
            "",
            "set apiVersion, kind and spec, or use a slot with spec.slotRef",
            Blocks.CREATION,
            "is not allowed",
        )
        return
    group, _, version = embedded.api_version.rpartition("/")
    if group not in groups or not version:
        fix = f"use the API group {' or '.join(groups)} with a version, such as {groups[0]}/v1beta1"
        yield FieldError(
            f"{field}.apiVersion", embedded.api_version, fix, Blocks.CREATION, "is not an allowed apiVersion"
        )
    if not embedded.kind:
        yield FieldError(f"{field}.kind", "", "set a kind, such as K0sWorkerConfig", Blocks.CREATION, "is not allowed")
    if embedded.metadata is None:
        return
    for name, value in (("name", embedded.metadata.name), ("namespace", embedded.metadata.namespace)):
        if value:
            fix = f"remove the field, because the object always gets the {name} of the ScheduledMachine"
            yield FieldError(f"{field}.metadata.{name}", value, fix, Blocks.CREATION, "is not allowed")
    yield from _validate_metadata(f"{field}.metadata", embedded.metadata, reaches_node=False)


def _validate_metadata(field: str, metadata: ExtraMetadata, *, reaches_node: bool) -> Iterator[FieldError]:
    """Validate labels and annotations. `reaches_node` is for the Machine, whose labels Cluster API can copy."""
    for name, entries in (("labels", metadata.labels), ("annotations", metadata.annotations)):
        are_labels = name == "labels"
        for key, value in entries.items():
            path = f"{field}.{name}[{abbreviate(key, _MAX_QUOTED_LENGTH)}]"
            if key.startswith(RESERVED_METADATA_PREFIXES) and key not in _FIVE_SPOT_EXAMPLE_KEYS:
                yield _reserved_key_error(path, key, RESERVED_METADATA_PREFIXES)
            elif are_labels and reaches_node and reserved_keys.MACHINE_LABELS.is_reserved(key, value):
                yield FieldError(path, key, reserved_keys.MACHINE_LABELS.hint, Blocks.CREATION, "is reserved")
            elif not is_label_key(key if are_labels else key.lower()):
                # Kubernetes lowercases an annotation key before validating it.
                yield FieldError(path, key, _KEY_HINT, Blocks.CREATION, "is not a valid key")
            if are_labels and not is_label_value(value):
                yield FieldError(path, value, _VALUE_HINT, Blocks.CREATION, "is not a valid label value")


def validate_taints(taints: Sequence[NodeTaint]) -> Iterator[FieldError]:
    """Validate the `nodeTaints` of a ScheduledMachine."""
    seen: set[tuple[str, str]] = set()
    for index, taint in enumerate(taints):
        field = f"spec.nodeTaints[{index}]"
        if reserved_keys.TAINTS.is_reserved(taint.key, taint.value):
            yield FieldError(f"{field}.key", taint.key, reserved_keys.TAINTS.hint, Blocks.CREATION, "is reserved")
        elif not is_label_key(taint.key):
            yield FieldError(f"{field}.key", taint.key, _KEY_HINT, Blocks.CREATION, "is not a valid taint key")
        if not is_label_value(taint.value or ""):
            yield FieldError(
                f"{field}.value", taint.value or "", _VALUE_HINT, Blocks.CREATION, "is not a valid taint value"
            )
        if taint.effect not in TAINT_EFFECTS:
            fix = f"use {', '.join(TAINT_EFFECTS[:-1])} or {TAINT_EFFECTS[-1]}"
            yield FieldError(f"{field}.effect", taint.effect, fix, Blocks.CREATION, "is not a valid taint effect")
        if (taint.key, taint.effect) in seen:
            fix = "remove one of the two taints, or change its effect"
            yield FieldError(field, f"{taint.key}:{taint.effect}", fix, Blocks.CREATION, "is a duplicate")
        seen.add((taint.key, taint.effect))


def _reserved_key_error(field: str, key: str, prefixes: Sequence[str]) -> FieldError:
    matched = next(prefix for prefix in prefixes if key.startswith(prefix))
    return FieldError(field, key, f"use a key that does not begin with {matched}", Blocks.CREATION, "is reserved")
