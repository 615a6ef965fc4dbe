"""A virtual cluster whose operator runs with `--cluster-api`."""

from contextlib import suppress
from dataclasses import replace

from virtual.cluster import VirtualCluster, run_sync

from capi.backend_harness import capi_cluster_body, scheduled_machine_body
from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import MergePatch, NotFoundError
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox.apimachinery import resources
from kube_sandbox.client import ignore_not_found


class CapiCluster(VirtualCluster):
    """A virtual cluster with Cluster API. Its ScheduledMachine and that machine's Node are both named `web`."""

    def __init__(self, version="v1beta2", workload=None):
        capi = ClusterApi(version, workload)
        super().__init__(companions=(capi,))
        self.kinds = capi.kinds
        self.assembly = replace(self.assembly, cluster_api=True)

    @property
    def node_server(self):
        """The API server of the cluster that the machine joins."""
        return self.plane.server

    @property
    def node_client(self):
        """An administrator's client for that cluster."""
        return self.client

    def _get_from_node_cluster(self, kind, name, namespace):
        with suppress(NotFoundError):
            return self.node_client.get(kind, name, namespace)
        return None

    def define(self, *, keep_nodes=False, agent_namespace=True, **spec):
        """Create the Cluster API Cluster and the ScheduledMachine."""
        if agent_namespace:
            self.create_namespace(names.AGENT_NAMESPACE)
        cluster_body = capi_cluster_body(self.kinds)
        if keep_nodes:
            # Cluster API deletes a Machine's Node only if the Cluster has a control plane, so drop `controlPlaneRef`.
            cluster_body["spec"] = {"paused": False}
        self._create_as_admin(self.kinds.cluster, cluster_body)
        body = scheduled_machine_body(
            "web", self.kinds.version, {"bootSeconds": 1, "stopSeconds": 1}, killIfCommands=["java"], **spec
        )
        self.client.create_json(ScheduledMachine, body, "lab")

    def start_machine(self, **options):
        """Create the ScheduledMachine and wait until it is ready."""
        self.define(**options)
        self.until("the machine is ready", self.is_machine_ready, within=120)

    def is_machine_ready(self):
        machine = self.scheduled_machine("web")
        is_ready = machine.status.phase == "Active" and self.condition(machine, "MachineReady") is not None
        return is_ready and not self.web_node.spec.unschedulable

    def patch_node_metadata(self, **metadata):
        self.node_client.patch(CoreNode, "web", None, MergePatch({"metadata": metadata}))

    def request_reclaim(self):
        """Annotate the Node with a reclaim request."""
        self.patch_node_metadata(annotations={names.ANNOTATION_RECLAIM_REQUESTED: "true"})

    def reclaim_and_wait(self):
        """Request a reclaim and wait until the schedule is Disabled."""
        self.request_reclaim()
        self.until(
            "the machine is reclaimed", lambda: self.scheduled_machine("web").status.phase == "Disabled", within=120
        )

    @property
    def web_node(self):
        return self._get_from_node_cluster(CoreNode, "web", None)

    def capi_objects(self):
        """Return the kinds among Machine, bootstrap and infrastructure whose object exists."""
        local, kinds = self.plane.server.local(), (self.kinds.machine, self.kinds.bootstrap, self.kinds.chassis)
        return [kind for kind in kinds if run_sync(ignore_not_found(local.get(resources.path(kind, "lab", "web"))))]

    def has_agent_config(self):
        """Return whether the reclaim agent's Node label or ConfigMap exists."""
        labelled = self.web_node is not None and names.LABEL_RECLAIM_AGENT in self.web_node.metadata.labels
        return (
            labelled or self._get_from_node_cluster(ConfigMap, "reclaim-agent-web", names.AGENT_NAMESPACE) is not None
        )
