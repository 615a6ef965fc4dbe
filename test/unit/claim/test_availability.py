"""Reasons why a slot cannot be claimed."""

from homelab_api import names
from homelab_autoscaler.claim.availability import AvailabilityInput, find_obstacles


def test_each_obstacle_to_a_new_claim_is_reported_with_its_cause(make, settings):
    def causes(slot=None, claims=(), jobs=(), node=None, *, held=False, rivals=()):
        facts = AvailabilityInput(slot or make.slot(), claims, jobs, node, held, rivals)
        return [obstacle.kind for obstacle in find_obstacles(facts, make.now, settings)]

    silent, gone = (
        make.node("Unknown", "NodeStatusUnknown"),
        make.claim(phase="failed", reason="MachineGone", committed=True),
    )
    assert causes(claims=[gone], jobs=[make.job("startup", "Complete")], node=silent) == []
    assert causes(claims=[gone], node=make.node("Unknown", "NodeStatusNeverUpdated")) == ["owed"]
    assert causes(make.slot(metadata={"annotations": {names.ANNOTATION_POWER_DEBT: "{}"}})) == ["owed"]
    assert causes(make.slot(metadata={"annotations": {names.ANNOTATION_REHEARSAL: "{}"}})) == ["rehearsed"]
    assert causes(make.slot(metadata={"deletionTimestamp": make.now}, spec={"paused": True})) == ["leaving", "paused"]
    assert causes(claims=[make.claim()], held=True, rivals=["b"]) == ["held", "claimed", "shared-node"]
    assert causes(jobs=[make.job()], node=make.node()) == ["on", "job"]
    assert causes(node=make.node("False")) == ["speaks"]
