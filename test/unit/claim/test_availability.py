"""Reasons why a slot cannot be claimed."""

from homelab_autoscaler.claim.availability import AvailabilityInput, ObstacleKind, find_obstacles
from homelab_autoscaler.slot.boot.record import Boot, State
from homelab_autoscaler.slot.power_test import PowerTest


def test_each_obstacle_to_a_new_claim_is_reported_with_its_cause(make, settings):
    def causes(slot=None, claims=(), jobs=(), node=None, *, reclaimed=False, same_node_slots=()):
        inputs = AvailabilityInput(slot or make.slot(), claims, jobs, node, reclaimed, same_node_slots)
        return [obstacle.kind for obstacle in find_obstacles(inputs, make.now, settings)]

    unreachable = make.node("Unknown", "NodeStatusUnknown")
    gone = make.claim(phase="failed", reason="MachineGone", committed=True)
    silent = make.slot(metadata={"annotations": Boot(State.SILENT).to_annotation()})
    never_updated = make.node("Unknown", "NodeStatusNeverUpdated")
    assert causes(silent, claims=[gone], jobs=[make.job("startup", "Complete")], node=unreachable) == []
    assert causes(silent, claims=[gone], node=never_updated) == []
    assert causes(silent) == []
    assert causes(make.slot(metadata={"annotations": PowerTest(make.at(0)).to_annotation()})) == [
        ObstacleKind.POWER_CYCLE_TEST
    ]
    assert causes(make.slot(metadata={"deletionTimestamp": make.now})) == [ObstacleKind.DELETING]
    assert causes(claims=[make.claim()], reclaimed=True, same_node_slots=["b"]) == [
        ObstacleKind.RECLAIMED,
        ObstacleKind.CLAIMED,
        ObstacleKind.SHARED_NODE,
    ]
    assert causes(jobs=[make.job()], node=make.node()) == [ObstacleKind.ON, ObstacleKind.POWER_ACTION_RUNNING]
    assert causes(node=make.node("False")) == [ObstacleKind.KUBELET_ALIVE]
