"""Checks that a dry run predicts the power operation that a real run starts from the same state."""

from __future__ import annotations

import re

from homelab_api import names
from slotmodel import invariants, opt_in, world
from slotmodel.schedules import KIND

_PREDICTED_JOB = {"on": names.JOB_TYPE_STARTUP, "off": names.JOB_TYPE_SHUTDOWN}


def is_comparable(state):
    """Return whether only the operator acts next. A dry run cannot predict the machine or a running Job."""
    if any(entry.model.status.observed_generation != entry.model.metadata.generation for entry in state.all(KIND)):
        return False  # A dry run updates the schedule's status first, too.
    if not opt_in.is_ups_settled(state.objects):
        return False  # A dry run does not predict the next state of the UPS.
    if opt_in.is_shed(state.objects) and state.all("NodeReclaim"):
        return False  # A prediction ends with the removal of the pods, and no grace period follows the return.
    is_disturbed = state.slot_deleted or state.stalled or state.paused is not None
    return not is_disturbed and not _running_jobs(state) and world.default_step(state) is None


def check_prediction(prediction, real_run):
    """Compare a dry run's text with the (label, state) steps of a real run. Return the violation or "".

    A Job that starts before the next tick must be predicted. A predicted Job must be the next one that starts.
    """
    found = re.search(r"\bpower (on|off) machine", prediction)
    predicted = _PREDICTED_JOB[found[1]] if found else None
    started = None
    for label, state in real_run:
        if label.startswith("ups:"):
            return ""
        if label.startswith("monitor: patch phase=failed") and "can accept pods" in prediction:
            return ""  # The readiness gate has timed out. In a cluster, its timeout restarts when the dry run ends.
        if started := next(iter(_running_jobs(state)), None):
            break
        if label == world.TICK_LABEL and (predicted is None or invariants.waits_for_budget(state)):
            return ""
    if started == predicted:
        return ""
    return f'a dry run would "{prediction}", but a real run starts {f"a {started}" if started else "no"} Job'


def _running_jobs(state):
    """Return the types of the startup and shutdown Jobs that are unsuspended and unfinished."""
    jobs = (entry.model for entry in state.all("Job"))
    types = (invariants.job_type(job) for job in jobs if not job.suspended and not job.finished)
    return [kind for kind in types if kind != names.JOB_TYPE_RECLAIM]
