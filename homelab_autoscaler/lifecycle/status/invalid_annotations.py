"""Reports invalid annotations on a slot and its related objects that the operator neither repairs nor removes.

The reader of each annotation already falls back to a safe value. This module makes that visible. For records, see
`slot/unreadable.py`.
"""

from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.core import Job
from homelab_api.meta import abbreviate, join_first
from homelab_api.v2alpha1 import Node, NodeClaim, SlotCondition
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.lifecycle.jobs.client import template_annotations
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from homelab_api.meta import Condition, KubeObject
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_OWN_PREFIXES: Final = (f"{names.GROUP}/", f"{names.OPERATOR_DOMAIN}/", "5spot.finos.org/")
_MAX_LISTED: Final = 3

_IS_VALID: Final[Mapping[str, Mapping[str, Callable[[Any, str], bool]]]] = {
    "slot": {names.ANNOTATION_LAST_ADDRESS: lambda _, text: annotation_values.read_address(text) is not None},
    "claim": {names.ANNOTATION_END_REASON: lambda claim, text: end_reason(claim) == text},
    "NodeReclaim": {
        names.ANNOTATION_LEAVE_ATTEMPTS: lambda _, text: (
            text == names.LEAVE_ATTEMPTS_DONE or annotation_values.read_count(text) is not None
        ),
    },
    "Job": {names.ANNOTATION_UNSUSPENDED_AT: lambda _, text: annotation_values.read_time(text) is not None},
}
"""The checks of annotations that are not records, by kind and key. Others are only checked for their length."""


def invalid_annotation_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a condition that names the invalid annotations of the slot and its related objects, or None."""
    if abandon_problem := _abandon_problem(snapshot):
        return new_condition(SlotCondition.ANNOTATION_UNREADABLE, True, "AbandonUidMismatch", abandon_problem)
    problems = [problem for noun, obj in _objects(snapshot) for problem in _problems(noun, obj)]
    message = f"{join_first(problems, _MAX_LISTED, '; ')}. Correct or remove each invalid annotation"
    return new_condition(SlotCondition.ANNOTATION_UNREADABLE, True, "InvalidValue", message) if problems else None


def _objects(snapshot: SlotSnapshot) -> list[tuple[str, KubeObject]]:
    """Return the slot and its related objects, each with the word for its kind."""
    objects: list[tuple[str, KubeObject | None]] = [
        ("slot", snapshot.slot),
        ("node", snapshot.node),
        ("Group", snapshot.group),
        ("NodeReclaim", snapshot.reclaim),
        *(("claim", claim) for claim in snapshot.claims),
        *(("Job", job) for job in snapshot.jobs),
        *(("ScheduledMachine", schedule) for schedule in snapshot.schedules),
    ]
    return [(noun, obj) for noun, obj in objects if obj is not None]


def _problems(noun: str, obj: KubeObject) -> Iterator[str]:
    checks = _IS_VALID.get(noun, {})
    on_template = template_annotations(obj) if isinstance(obj, Job) else {}
    for key, text in (*obj.metadata.annotations.items(), *on_template.items()):
        is_too_long = len(text) > annotation_values.MAX_JSON_LENGTH and key.startswith(_OWN_PREFIXES)
        if is_too_long or (key in checks and not checks[key](obj, text)):
            yield _describe(key, noun, obj, text)


def _abandon_problem(snapshot: SlotSnapshot) -> str:
    """Describe an `abandon` annotation that has no effect, or return "".

    With this annotation, a user lets the deletion of a slot or claim finish although the machine may still be on. Its
    value must be the UID of the slot or of one of its claims.
    """
    objects = [(noun, obj) for noun, obj in _objects(snapshot) if isinstance(obj, Node | NodeClaim)]
    valid_uids = {obj.uid for _, obj in objects}
    for noun, obj in objects:
        text = obj.metadata.annotations.get(names.ANNOTATION_ABANDON)
        if text is not None and text not in valid_uids:
            return (
                f"{_describe(names.ANNOTATION_ABANDON, noun, obj, text)} and is ignored. It must be the UID of the "
                f"slot or its claim. Set it to {obj.uid}, or remove it"
            )
    return ""


def _describe(key: str, noun: str, obj: KubeObject, text: str) -> str:
    return f'annotation {key} of {noun} {obj.name} has the invalid value "{abbreviate(text)}"'
