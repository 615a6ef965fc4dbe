"""Identify a lifecycle Job: its type, its slot and the claim that requested it.

The identity is read from the container's environment variables, which are immutable once the Job exists. Labels and
owner references are not trusted, because a user who can edit Jobs could change them and hide a running Job from the
operator.

All code that looks for a slot's Jobs must use this module.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.core import Job

LIFECYCLE_JOB_TYPES: Final = frozenset({names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN, names.JOB_TYPE_RECLAIM})
"""The types of lifecycle Job."""

ENV_JOB_TYPE: Final = "HOMELAB_JOB_TYPE"
ENV_SLOT: Final = "HOMELAB_SLOT"
ENV_SLOT_UID: Final = "HOMELAB_SLOT_UID"
ENV_CLAIM_UID: Final = "HOMELAB_CLAIM_UID"
IDENTITY_ENV_VARS: Final = frozenset({ENV_JOB_TYPE, ENV_SLOT, ENV_SLOT_UID, ENV_CLAIM_UID})
"""The environment variables that identify a lifecycle Job."""


@dataclass(frozen=True, slots=True)
class JobIdentity:
    """The identity of a lifecycle Job.

    Attributes:
        job_type: `startup`, `shutdown` or `reclaim`.
        slot: The name of the slot, which is in the Job's namespace.
        requester_uid: The UID of the claim that requested the operation, or of the slot if there was no claim.
    """

    job_type: str
    slot: str
    requester_uid: str


def identify_job(job: Job) -> JobIdentity | None:
    """Return the Job's identity, or None if it is not a lifecycle Job."""
    env = _environment(job)
    type_name, slot = env.get(ENV_JOB_TYPE, ""), env.get(ENV_SLOT)
    if type_name not in LIFECYCLE_JOB_TYPES or not slot:
        return None
    return JobIdentity(type_name, slot, env.get(ENV_CLAIM_UID) or env.get(ENV_SLOT_UID, ""))


def _environment(job: Job) -> Mapping[str, str]:
    """Return the first container's literal environment variables. Empty if the template is malformed."""
    spec = job.spec.template.get("spec")
    containers = spec.get("containers") if isinstance(spec, dict) else None
    first = containers[0] if isinstance(containers, list) and containers else None
    entries = first.get("env") if isinstance(first, dict) else None
    if not isinstance(entries, list):
        return {}
    return {
        entry["name"]: entry["value"]
        for entry in entries
        if isinstance(entry, dict) and isinstance(entry.get("name"), str) and isinstance(entry.get("value"), str)
    }


def job_type(job: Job) -> str:
    """Return `startup`, `shutdown` or `reclaim`, or "" if it is not a lifecycle Job."""
    job_id = identify_job(job)
    return job_id.job_type if job_id else ""


def job_slot_name(job: Job) -> str:
    """Return the name of the Job's slot, or "" if it is not a lifecycle Job."""
    job_id = identify_job(job)
    return job_id.slot if job_id else ""


def is_requested_by(job: Job, uid: str) -> bool:
    """Return whether the claim or slot with this UID requested the Job."""
    job_id = identify_job(job)
    return job_id is not None and bool(uid) and job_id.requester_uid == uid


def slot_of_probe(job: Job, job_type: str = names.JOB_TYPE_PROBE) -> Iterable[str]:
    """Return `<namespace>/<name>` of the slot that owns a Job of this type. Other Jobs have none."""
    owner = job.metadata.controller_owner()
    is_probe = job.metadata.labels.get(names.LABEL_JOB_TYPE) == job_type
    if is_probe and owner is not None and owner.kind == "Node":
        return (f"{job.namespace}/{owner.name}",)
    return ()
