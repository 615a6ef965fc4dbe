"""`spec.enabled` and `spec.schedule.enabled` with both backends, also during a reclaim. Runs on virtual time."""

from contextlib import nullcontext
from dataclasses import dataclass

import pytest
from capi.cluster import CapiCluster
from harness.schedule_provider import REFERENCE, ThirdPartyProvider
from virtual.cluster import VirtualCluster

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ANNOTATION_RECLAIM_DISABLED_FIELD, EnabledField
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import reclaim as cli_reclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

INLINE = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}
SCHEDULES = {"inline": INLINE, "reference": REFERENCE}
RECLAIM_FIELDS = {"inline": EnabledField.SCHEDULE, "reference": EnabledField.SPEC}


@dataclass
class Subject:
    """The ScheduledMachine `web` and its node."""

    cluster: VirtualCluster
    node: str

    @property
    def current(self):
        return self.cluster.scheduled_machine("web")

    @property
    def scheduled(self):
        return next(entry for entry in self.current.status.conditions if entry.type == "Scheduled")

    def change(self, **spec):
        self.cluster.apply_schedule("web", **spec)

    def wait_for(self, phase):
        self.cluster.until(phase, lambda: self.current.status.phase == phase, within=600)

    def start(self, schedule, **spec):
        provider = ThirdPartyProvider(self.cluster.client, "lab")
        provider.install()
        provider.report(active=True)
        if isinstance(self.cluster, CapiCluster):
            self.cluster.define(schedule=schedule, **spec)
        else:
            self.change(schedule=schedule, killIfCommands=["java"], **spec)
        self.cluster.until("ready", lambda: self.cluster.condition(self.current, "MachineReady"), within=600)

    def reclaim(self):
        annotations = {
            names.ANNOTATION_RECLAIM_REQUESTED: "true",
            names.ANNOTATION_RECLAIM_REQUESTED_AT: self.cluster.time.now().isoformat(),
        }
        self.cluster.client.patch(CoreNode, self.node, None, MergePatch({"metadata": {"annotations": annotations}}))
        self.cluster.run(30)
        assert self.current.status.reclaim.handled_at
        assert self.current.status.phase == "Disabled"

    def run_return_command(self):
        cli_reclaim.return_machine(["sm/web"])
        assert (
            not {ANNOTATION_RECLAIM_DISABLED, ANNOTATION_RECLAIM_DISABLED_FIELD}
            & self.current.metadata.annotations.keys()
        )


@pytest.fixture(params=["slot", "cluster-api"])
def web(request, monkeypatch):
    with VirtualCluster() if request.param == "slot" else CapiCluster() as cluster:
        if request.param == "slot":
            cluster.apply_group()
            cluster.add_machine("m")
        cluster.start()
        monkeypatch.setattr(cli_reclaim, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
        yield Subject(cluster, "node-m" if request.param == "slot" else "web")


@pytest.mark.matrix
def test_spec_enabled_removes_the_machine_gracefully_and_yields_to_the_kill_switch(web):
    web.start(INLINE, gracefulShutdownTimeout="60s")
    assert web.current.status.ready
    web.cluster.create_pod("work", web.node)
    web.change(enabled=False)
    web.cluster.run(30)
    assert (web.current.status.phase, web.current.status.ready) == ("ShuttingDown", False)
    assert "work" in [pod.name for pod in web.cluster.pods()]
    web.wait_for("Disabled")
    assert "spec.enabled" in web.scheduled.message
    assert "spec.enabled" in web.current.status.message
    web.change(killSwitch=True)
    web.wait_for("Terminated")
    web.change(killSwitch=False, enabled=True)
    web.wait_for("Active")


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("shape", SCHEDULES)
def test_reclaim_disables_one_field_and_enabling_it_returns_the_machine(web, shape):
    web.start(SCHEDULES[shape])
    web.reclaim()
    assert web.current.spec.disabled_fields == [RECLAIM_FIELDS[shape]]
    patch = '{"spec":{"enabled":true}}' if shape == "reference" else '{"spec":{"schedule":{"enabled":true}}}'
    assert web.scheduled.message.endswith(f"'{patch}'")
    web.change(**({"enabled": True} if shape == "reference" else {"schedule": {"enabled": True}}))
    web.wait_for("Active")


@pytest.mark.matrix
@pytest.mark.parametrize("shape", SCHEDULES)
def test_return_keeps_a_field_false_that_a_user_set_before_the_reclaim(web, shape, capsys):
    web.start(SCHEDULES[shape], gracefulShutdownTimeout="1h")
    web.cluster.create_pod("work", web.node)
    web.change(enabled=False)
    web.reclaim()
    web.run_return_command()
    assert web.current.spec.disabled_fields == [EnabledField.SPEC]
    assert "stays disabled, because spec.enabled is false" in capsys.readouterr().out
    web.cluster.run(30)
    assert web.scheduled.reason == "ScheduleDisabled"


@pytest.mark.slow
@pytest.mark.matrix
def test_return_keeps_a_field_false_that_a_user_set_after_an_automatic_return(web):
    web.start(REFERENCE, gracefulShutdownTimeout="1h")
    web.reclaim()
    web.change(enabled=True)
    web.cluster.run(60)
    web.cluster.create_pod("work", web.node)
    web.change(enabled=False)
    web.reclaim()
    web.run_return_command()
    assert not web.current.spec.enabled


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("old", "new"),
    [(INLINE, {**REFERENCE, "enabled": None}), (INLINE, REFERENCE), (REFERENCE, INLINE)],
    ids=["replaced with a reference", "merged with a reference", "replaced with windows"],
)
def test_machine_stays_reclaimed_until_returned_when_its_schedule_changes_shape(web, old, new):
    web.start(old)
    web.reclaim()
    web.change(schedule=dict.fromkeys(old) | new)
    web.cluster.run(120)
    assert web.scheduled.reason.startswith("EmergencyReclaim")
    assert web.current.status.phase in {"Disabled", "EmergencyRemove"}
    web.run_return_command()
    web.wait_for("Active")


@pytest.mark.parametrize("web", ["cluster-api"], indirect=True)
def test_kata_is_reported_as_ignored_while_it_is_set(web):
    web.start(INLINE, kata={"kind": "ConfigMap", "name": "vm"})
    assert "spec.kata is ignored" in web.cluster.condition(web.current, "KataIgnored").message
    web.change(kata=None)
    web.cluster.run(1)
    assert "KataIgnored" not in [entry.type for entry in web.current.status.conditions]
