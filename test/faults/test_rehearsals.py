"""A machine on trial ends as it was found, whatever becomes of the person's computer. On virtual time."""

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


class DeskClock(VirtualClock):
    """The cluster lives while the command waits."""

    def __init__(self, cluster, meanwhile):
        super().__init__(cluster.time)
        self._cluster, self._meanwhile = cluster, meanwhile

    def sleep(self, seconds, stop=None):
        self._cluster.run(seconds)
        self._meanwhile()


def rehearse(cluster, meanwhile=lambda: None, *, at_the_machine=True):
    clock = DeskClock(cluster, meanwhile)
    PowerCycleRunner(cluster.client, clock, cluster.settings, cluster.slot()).run(at_the_machine=at_the_machine)


def on_trial(cluster):
    return names.ANNOTATION_REHEARSAL in cluster.slot().metadata.annotations


def serves(cluster):
    return [claim.spec.call for claim in cluster.claims() if claim.wants_machine and claim.phase == "ready"]


def mark(cluster, kind, name, namespace="lab", **metadata):
    cluster.client.patch(kind, name, namespace, MergePatch({"metadata": metadata}))


def take_back(cluster):
    spec = {"slotRef": {"name": "m"}, "source": "Manual", "reason": "mine"}
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": spec}, "lab")


@pytest.fixture
def adopted(cluster):
    cluster.group(adoptRunningMachines=True)
    cluster.machine(on=True, slot=redfish_slot_spec("m"))
    cluster.until("adopted", lambda: serves(cluster))
    return cluster


def test_a_machine_that_serves_goes_and_comes_again_and_its_meter_says_what_to_set(adopted, capsys):
    def meanwhile():
        assert not adopted.increase(), "it is offered to nobody"
        adopted.script("ask", "m", sends=0, says=f"done: asked [meter {3 if adopted.power() == 'off' else 61}.2 W]")

    rehearse(adopted, meanwhile)
    assert (job_commands(adopted), serves(adopted), on_trial(adopted)) == (["off", "on"], ["Adopt"], False)
    told = capsys.readouterr().out
    assert "spec.watts.idle of its slot to 61" in told
    assert "spec.watts.standby of its slot to 3" in told


def test_a_machine_that_was_only_adopted_needs_somebody_at_its_button(adopted):
    with pytest.raises(CommandError, match="--at-the-machine"):
        rehearse(adopted, at_the_machine=False)
    assert (job_commands(adopted), on_trial(adopted)) == ([], False)


def test_an_interrupted_command_has_the_machine_back_without_waiting_for_the_hour(adopted):
    def interrupt():
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        rehearse(adopted, interrupt)
    adopted.until("it serves again", lambda: serves(adopted) and not on_trial(adopted), within=900)


@pytest.mark.parametrize("found", ["on", "off"])
def test_the_manager_puts_the_machine_back_when_the_desk_is_gone(cluster, found):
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
        "as found", lambda: serves(cluster) if found == "on" else is_off_and_idle(cluster), within=1200, step=10
    )
    assert not on_trial(cluster)
    assert job_commands(cluster) == (["on", "off", "on"] if found == "on" else ["on", "off"])


def test_an_owner_who_comes_meanwhile_keeps_the_machine(adopted):
    with pytest.raises(CommandError, match="taken it back"):
        rehearse(adopted, lambda: take_back(adopted))
    adopted.run(60)
    assert not on_trial(adopted)
    assert [claim for claim in adopted.claims() if names.ANNOTATION_REHEARSAL in claim.metadata.annotations] == []


def _budget(cluster):
    cluster.pod("web", labels={"app": "web"})
    cluster.run(10)
    cluster.create_pdb("web", {"app": "web"})


def _another(cluster):
    cluster.machine("n")
    mark(cluster, Node, "n", annotations={names.ANNOTATION_REHEARSAL: "{}"})


OBJECTIONS = {
    "its owner has": take_back,
    "lab/web could not leave": _budget,
    "one at a time": _another,
    "control-plane role": lambda c: mark(c, CoreNode, "node-m", None, labels={names.CONTROL_PLANE_LABELS[0]: ""}),
    "is to switch it on again": lambda c: c.pod("renamed", labels={names.LABEL_MANAGER: "true"}),
    "runs the manager": lambda c: c.pod("manager", labels={"app.kubernetes.io/name": "homelab-autoscaler"}),
    "is frozen": lambda c: mark(c, Group, "pool", annotations={names.ANNOTATION_FREEZE: "for ever"}),
    "has it": lambda c: c.delete_claim(c.claims()[0]),
}


@pytest.mark.parametrize("why", OBJECTIONS)
def test_what_speaks_against_it_is_said_and_nothing_is_written(adopted, why):
    adopted.pod("free-to-go")
    OBJECTIONS[why](adopted)
    before = len(adopted.writes())
    with pytest.raises(CommandError, match=why):
        rehearse(adopted)
    assert len(adopted.writes()) == before


@pytest.mark.parametrize("text", ["", "[]", json.dumps({"until": "2900-01-01T00:00:00Z", "found": [], "by": 1})])
def test_a_mark_that_is_none_of_ours_keeps_no_slot_from_its_pool(cluster, text):
    cluster.machine()
    mark(cluster, Node, "m", annotations={names.ANNOTATION_REHEARSAL: text})
    cluster.run(5)
    assert (cluster.claims(), cluster.increase()) == ([], True)
