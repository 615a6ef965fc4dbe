"""A virtual cluster whose whole manager is assembled as `--cluster-api` has it."""

from dataclasses import replace

from virtual.cluster import Cluster, at_once

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox import resources
from kube_sandbox.client import unless_gone
from scheduled.world import body_for, cluster_for


class Site(Cluster):
    """With Cluster API and the ScheduledMachine `web`, whose node has the same name."""

    def __init__(self, version="v1beta2"):
        capi = ClusterApi(version)
        super().__init__(companions=(capi,))
        self.kinds = capi.kinds
        self.assembly = replace(self.assembly, cluster_api=True)

    def declare(self, *, nodes_stay=False, agents=True, **spec):
        if agents:
            self.namespace(names.AGENT_NAMESPACE)
        self._admin(
            "create", self.kinds.cluster, cluster_for(self.kinds) | ({"spec": {"paused": False}} if nodes_stay else {})
        )
        body = body_for(
            "web", self.kinds.version, {"bootSeconds": 1, "stopSeconds": 1}, killIfCommands=["java"], **spec
        )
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
