"""The `rehearse` power cycle test restores the machine's power state, even if the CLI is interrupted."""

import json

import pytest
from virtual.cluster import VirtualClock
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.cli.commands.rehearse import PowerCycleRunner
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


class ClusterDrivingClock(VirtualClock):
    """A clock for the CLI that advances the cluster and calls a hook on every sleep."""

    def __init__(self, cluster, meanwhile):
        super().__init__(cluster.time)
        self._cluster, self._meanwhile = cluster, meanwhile

    def sleep(self, seconds, stop=None):
        self._cluster.run(seconds)
        self._meanwhile()


def rehearse(cluster, meanwhile=lambda: None, *, at_the_machine=True):
    clock = ClusterDrivingClock(cluster, meanwhile)
    PowerCycleRunner(cluster.client, clock, cluster.settings, cluster.slot()).run(at_the_machine=at_the_machine)


def is_under_test(cluster):
    return names.ANNOTATION_REHEARSAL in cluster.slot().metadata.annotations


def ready_claim_calls(cluster):
    return [claim.spec.call for claim in cluster.claims() if claim.wants_machine and claim.phase == "ready"]


def patch_metadata(cluster, kind, name, namespace="lab", **metadata):
    cluster.client.patch(kind, name, namespace, MergePatch({"metadata": metadata}))


def create_reclaim(cluster):
    spec = {"slotRef": {"name": "m"}, "source": "Manual", "reason": "mine"}
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": spec}, "lab")


@pytest.fixture
def adopted_cluster(cluster):
    cluster.group(adoptRunningMachines=True)
    cluster.machine(on=True, slot=redfish_slot_spec("m"))
    cluster.until("adopted", lambda: ready_claim_calls(cluster))
    return cluster


def test_running_machine_is_power_cycled_and_measured_watts_are_suggested(adopted_cluster, capsys):
    def meanwhile():
        assert not adopted_cluster.increase(), "the slot is not available for scale-up"
        adopted_cluster.script(
            "ask", "m", sends=0, says=f"done: asked [meter {3 if adopted_cluster.power() == 'off' else 61}.2 W]"
        )

    rehearse(adopted_cluster, meanwhile)
    assert (job_commands(adopted_cluster), ready_claim_calls(adopted_cluster), is_under_test(adopted_cluster)) == (
        ["off", "on"],
        ["Adopt"],
        False,
    )
    output = capsys.readouterr().out
    assert "spec.watts.idle of its slot to 61" in output
    assert "spec.watts.standby of its slot to 3" in output


def test_adopted_machine_requires_at_the_machine_flag(adopted_cluster):
    with pytest.raises(CommandError, match="--at-the-machine"):
        rehearse(adopted_cluster, at_the_machine=False)
    assert (job_commands(adopted_cluster), is_under_test(adopted_cluster)) == ([], False)


def test_interrupted_command_restores_machine_without_waiting_for_expiry(adopted_cluster):
    def interrupt():
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        rehearse(adopted_cluster, interrupt)
    adopted_cluster.until(
        "it serves again", lambda: ready_claim_calls(adopted_cluster) and not is_under_test(adopted_cluster), within=900
    )


@pytest.mark.parametrize("found", ["on", "off"])
def test_operator_restores_power_state_when_cli_loses_connection(cluster, found):
    cluster.machine()
    if found == "on":
        cluster.ready()

    def cut_off(*_):
        raise ConnectionAbortedError

    with pytest.MonkeyPatch.context() as patch, pytest.raises(ConnectionAbortedError):
        rehearse(cluster, lambda: patch.setattr(cluster.client.transport, "before", cut_off))
    cluster.run(3000)
    assert (cluster.power() == "off") == (found == "on")
    assert not cluster.increase()
    cluster.restart()
    cluster.until(
        "as found",
        lambda: ready_claim_calls(cluster) if found == "on" else is_off_and_idle(cluster),
        within=1200,
        step=10,
    )
    assert not is_under_test(cluster)
    assert job_commands(cluster) == (["on", "off", "on"] if found == "on" else ["on", "off"])


def test_reclaim_aborts_power_cycle_test(adopted_cluster):
    with pytest.raises(CommandError, match="taken it back"):
        rehearse(adopted_cluster, lambda: create_reclaim(adopted_cluster))
    adopted_cluster.run(60)
    assert not is_under_test(adopted_cluster)
    assert [
        claim for claim in adopted_cluster.claims() if names.ANNOTATION_REHEARSAL in claim.metadata.annotations
    ] == []


def _add_blocking_pdb(cluster):
    cluster.pod("web", labels={"app": "web"})
    cluster.run(10)
    cluster.create_pdb("web", {"app": "web"})


def _start_test_on_other_slot(cluster):
    cluster.machine("n")
    patch_metadata(cluster, Node, "n", annotations={names.ANNOTATION_REHEARSAL: "{}"})


BLOCKERS = {
    "its owner has": create_reclaim,
    "lab/web could not leave": _add_blocking_pdb,
    "one at a time": _start_test_on_other_slot,
    "control-plane role": lambda c: patch_metadata(
        c, CoreNode, "node-m", None, labels={names.CONTROL_PLANE_LABELS[0]: ""}
    ),
    "is to switch it on again": lambda c: c.pod("renamed", labels={names.LABEL_MANAGER: "true"}),
    "runs the manager": lambda c: c.pod("manager", labels={"app.kubernetes.io/name": "homelab-autoscaler"}),
    "is frozen": lambda c: patch_metadata(c, Group, "pool", annotations={names.ANNOTATION_FREEZE: "for ever"}),
    "has it": lambda c: c.delete_claim(c.claims()[0]),
}


@pytest.mark.parametrize("why", BLOCKERS)
def test_failed_precondition_is_reported_and_nothing_is_written(adopted_cluster, why):
    adopted_cluster.pod("free-to-go")
    BLOCKERS[why](adopted_cluster)
    before = len(adopted_cluster.writes())
    with pytest.raises(CommandError, match=why):
        rehearse(adopted_cluster)
    assert len(adopted_cluster.writes()) == before


@pytest.mark.parametrize("text", ["", "[]", json.dumps({"until": "2900-01-01T00:00:00Z", "found": [], "by": 1})])
def test_invalid_rehearsal_annotation_does_not_block_scale_up(cluster, text):
    cluster.machine()
    patch_metadata(cluster, Node, "m", annotations={names.ANNOTATION_REHEARSAL: text})
    cluster.run(5)
    assert (cluster.claims(), cluster.increase()) == ([], True)
