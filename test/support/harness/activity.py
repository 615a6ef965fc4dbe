"""Lets a test choose the answer of an activity check. The operator derives the slot's status from it."""

from dataclasses import replace

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.activity_record import ActivityRecord


def start_with_activity_check(lab):
    """Start the operator with a short idle timeout, and a check that fails and is not repeated."""
    pool = lab.pool
    http = {"address": lab.world.bmc_url, "request": {"path": "/none"}, "inUseValues": ["on"], "idleValues": ["off"]}
    pool.client.patch(Node, lab.machine, pool.namespace, MergePatch({"spec": {"activityCheck": {"http": http}}}))
    pool.client.patch(Group, "pool", pool.namespace, MergePatch({"spec": {"wakeOnDemand": {"idleTimeout": "1s"}}}))
    pool.settings = pool.settings.model_copy(update={"activity_interval": 3600.0})
    lab.manager(jobs=JobOptions(driver_image=lambda: "local"))


def replace_answer(lab, answer, message):
    """Wait for the check's answer and replace it. Unlike a Job, this does not remove markup from the message."""
    lab.pool.until("the check has answered", lambda: ActivityRecord.read(lab.slot).answer)
    lab.annotate(replace(ActivityRecord.read(lab.slot), answer=answer, message=message).to_annotation())
