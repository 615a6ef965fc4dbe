"""Machines of Cluster API under the whole manager, assembled as `--cluster-api` has it. Virtual time."""

import itertools
from dataclasses import replace

import orjson
import pytest
from scheduled.world import body_for, cluster_for
from virtual.cluster import Cluster, at_once
from virtual.operator import Died
from virtual.strikes import Strike

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Pod
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.cli import reclaim as cli_reclaim
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.runtime.errors import TransportError
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox import resources
from kube_sandbox.client import unless_gone

pytestmark = pytest.mark.faults


class Site(Cluster):
    """With Cluster API and the ScheduledMachine `web`, whose node has the same name."""

    def __init__(self):
        capi = ClusterApi("v1beta2")
        super().__init__(companions=(capi,))
        self.kinds = capi.kinds
        self.assembly = replace(self.assembly, cluster_api=True)

    def declare(self, *, nodes_stay=False, **spec):
        self.namespace(names.AGENT_NAMESPACE)
        self._admin(
            "create", self.kinds.cluster, cluster_for(self.kinds) | ({"spec": {"paused": False}} if nodes_stay else {})
        )
        body = body_for("web", "v1beta2", {"bootSeconds": 1, "stopSeconds": 1}, killIfCommands=["java"], **spec)
        self.client.create_json(ScheduledMachine, body, "lab")

    def serve(self, **how):
        self.declare(**how)
        self.until("it serves", self.serves, within=120)

    def serves(self):
        return self.condition(self.sm("web"), "Ready") is not None and not self.web.spec.unschedulable

    def mark(self, **metadata):
        self.client.patch(CoreNode, "web", None, MergePatch({"metadata": metadata}))

    def ask(self):
        self.mark(annotations={names.ANNOTATION_RECLAIM_REQUESTED: "true"})

    def take(self):
        self.ask()
        self.until("its owner's", lambda: self.sm("web").status.phase == "Disabled", within=120)

    @property
    def web(self):
        return self.get(CoreNode, "web", None)

    def parts(self):
        local, kinds = self.plane.server.local(), (self.kinds.machine, self.kinds.bootstrap, self.kinds.chassis)
        return [kind for kind in kinds if at_once(unless_gone(local.get(resources.path(kind, "lab", "web"))))]

    def watched(self):
        labelled = self.web is not None and names.LABEL_RECLAIM_AGENT in self.web.metadata.labels
        return labelled or self.get(ConfigMap, "reclaim-agent-web", names.AGENT_NAMESPACE) is not None


@pytest.fixture
def site():
    with Site() as running:
        running.start()
        yield running


def test_it_says_when_its_machine_was_asked_for(site):
    begun = site.time.now()
    site.serve()
    assert site.sm("web").status.last_scheduled_time == begun


def test_a_machine_with_a_control_plane_role_is_refused_to_its_owner(site):
    site.serve()
    site.mark(labels={"node-role.kubernetes.io/control-plane": ""})
    site.ask()
    site.run(30)
    assert site.serves()
    assert not site.watched()
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.web.metadata.annotations
    assert {said.kind for said in site.said if said.reason == "NodeProtected"} == {"CoreNode", "ScheduledMachine"}


def test_a_manager_on_the_machine_goes_when_all_else_is_sent(site):
    site.assembly = replace(site.assembly, own_node="web", own_pod="lab/manager")
    site.restart()
    site.serve()
    site.pod("manager", "web")
    strike = Strike(site, lambda method, target, _: method == "DELETE" and "/pods/manager" in target, kills=True)
    site.ask()
    site.run(30)
    assert strike.struck
    assert not site.sm("web").spec.schedule.enabled
    assert site.kinds.machine not in site.parts()


@pytest.mark.parametrize("end", ["returns", "deleted"])
def test_a_node_that_outlives_a_reclaim_is_closed_until_its_schedule_returns_or_goes(site, end):
    site.serve(nodes_stay=True)
    site.take()
    assert site.web.spec.unschedulable
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.web.metadata.annotations
    if end == "returns":
        site.schedule("web", schedule={"enabled": True})
    else:
        site.client.delete(ScheduledMachine, "web", "lab")
    site.until("open", lambda: not site.web.spec.unschedulable, within=120)
    assert names.TAINT_RECLAIMED not in [taint.key for taint in site.web.spec.taints]


def test_the_agent_leaves_a_node_that_outlives_its_schedule(site):
    site.serve(nodes_stay=True)
    assert site.watched()
    site.schedule("web", killSwitch=True)  # no drain, and so no write to the node that would wake anybody
    site.client.delete(ScheduledMachine, "web", "lab")
    site.until("no trace", lambda: site.sm("web") is None and not site.watched(), within=60)


def test_a_request_for_a_machine_that_is_also_a_slot_is_the_slots(site):
    site.serve()
    site.client.create_json(Node, site.slot_body("m", kubernetesNodeName="web", killIfCommands=["steam"]), "lab")
    site.ask()
    site.run(70)
    assert site.get(NodeReclaim, "m").status.phase == "Held"
    assert len(site.parts()) == 3
    assert site.web.spec.unschedulable
    assert not site.watched()
    before = len(site.operator.client.transport.writes)
    site.run(130)
    assert site.operator.client.transport.writes[before:] == []


def test_a_return_by_hand_forgets_the_returns_before_it(site):
    site.serve()
    for marks, returns in (({}, 1), ({ANNOTATION_RECLAIM_DISABLED: None}, 0)):
        site.take()
        body = {"metadata": {"annotations": marks}, "spec": {"schedule": {"enabled": True}}}
        site.client.patch(ScheduledMachine, "web", "lab", MergePatch(body))
        site.until("back", site.serves, within=50)
        assert site.sm("web").status.reclaim.returns == returns


def test_the_command_takes_no_namesake_of_a_node_in_another_cluster(site):
    elsewhere = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "host"}}}
    with pytest.raises(CommandError, match="is not in the cluster"):
        cli_reclaim._ask(site.client, ScheduledMachine.from_json(body_for("web", "v1beta2") | elsewhere), "")
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.get(CoreNode, "host", None).metadata.annotations


def test_the_kill_switch_ends_the_drain_of_a_schedule_that_is_deleted(site):
    site.serve()
    site.pod("kept", "web")
    site.budget("never", {"app": "kept"})
    site.client.delete(ScheduledMachine, "web", "lab")
    site.run(5)
    assert not site.get(Pod, "kept").marked
    site.schedule("web", killSwitch=True)
    site.until("gone", lambda: site.sm("web") is None, within=40)


class Harassed:
    """No write of the manager goes well at its first try."""

    def __init__(self, site, fault):
        self._site, self._fault, self._dead = site, fault, False
        self._tries = {}
        site.operator.client.transport.after = self._after
        site.refuse_by(self._instead)

    def _instead(self, method, target):
        if method == "GET" or self._fault != "conflict":
            return None
        if next(self._tries.setdefault((method, target), itertools.cycle((False, True)))):
            return None
        return 409, orjson.dumps({"kind": "Status", "status": "Failure", "reason": "Conflict", "code": 409})

    def _after(self, method, target, _):
        if method == "GET" or "dryRun" in target:
            return
        if self._fault == "lost reply":
            raise TransportError("injected")
        if self._fault == "death":
            self._dead = True
            raise Died

    def until(self, what, holds):
        def revived():
            if self._dead:
                self._dead = False
                self._site.restart().client.transport.after = self._after
            return holds()

        self._site.until(what, revived, within=900)


@pytest.mark.parametrize("fault", ["death", "lost reply", "conflict"])
def test_a_fault_at_every_write_of_a_whole_life_makes_nothing_twice_and_leaves_nothing(site, fault):
    until = Harassed(site, fault).until

    def gone(phase):
        until(phase, lambda: site.sm("web").status.phase == phase and not site.parts())

    def window(*, is_open):
        site.schedule("web", schedule={"hoursOfDay": ["0-23" if is_open else "3"]})

    site.declare(gracefulShutdownTimeout="30s")
    until("it serves", site.serves)
    site.pod("kept", "web")
    site.budget("never", {"app": "kept"})
    for leaves in (lambda: site.sm("web").status.phase == "ShuttingDown", lambda: site.web.spec.unschedulable):
        window(is_open=False)
        until("in its grace, then in its drain", leaves)
        window(is_open=True)
        until("it serves on", site.serves)
    site.ask()
    gone("Disabled")
    site.schedule("web", schedule={"enabled": True})
    until("it has returned", site.serves)
    site.schedule("web", killSwitch=True)
    gone("Terminated")
    site.schedule("web", killSwitch=False)
    until("it is back", site.serves)
    window(is_open=False)
    gone("Inactive")
    window(is_open=True)
    until("its next window", site.serves)
    site.client.delete(ScheduledMachine, "web", "lab")
    until("no trace", lambda: site.sm("web") is None and not site.watched())
    assert site.parts() == []
    parts = ["simulatedbootstraps", "simulatedchassis", "machines"]
    assert [
        write.resource for write in site.writes() if write.verb == "create" and write.resource in parts
    ] == parts * 4
