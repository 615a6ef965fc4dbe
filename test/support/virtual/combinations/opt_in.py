"""A random pool that also uses wake on demand, a UPS, maintenance wake or rollouts."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Group, Node
from homelab_autoscaler.lifecycle.drain.eviction import needs_eviction
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.ups.state import resume_annotation
from kube_sandbox.apimachinery import resources
from kube_sandbox.controllers.replicas import REPLICA_SETS
from kube_sandbox.kubelet.runtime import READY_SECONDS, RUN_SECONDS, STOP_SECONDS
from virtual.cluster import NAMESPACE, run_sync
from virtual.combinations.homelab import Homelab
from virtual.daemon_sets import DaemonSet
from virtual.devices import GPU, report_gpus
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, NEVER_SCHEDULED, create_pending_pod
from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UNREACHABLE, UPS_SPEC

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.ups.reading import ReadFailure, Reading
    from virtual.combinations.homelab import Machine

HOSTNAME: Final = "kubernetes.io/hostname"


class OptInHomelab(Homelab):
    """Adds the actions of the features that a Group has to enable."""

    daemon_set: DaemonSet | None = None

    def build(self) -> None:
        super().build()
        self.cluster.apply_group(template={"capacity": CAPACITY})

    @property
    def group(self) -> Group:
        return self.cluster.get(Group, "pool")

    def claim_woken_machine(self, machine: Machine) -> str:
        if self.active_claim(machine) is None:
            return ""
        return self._claim(machine, self._rng.choice((None, timedelta(seconds=90))))

    def set_wake_on_demand(self, _: Machine) -> str:
        spec = {"pods": self._rng.choice(("All", "All", "Pinned")), "idleTimeout": self._rng.choice(("20s", "3m"))}
        return self._set_field("wakeOnDemand", spec)

    def remove_wake_on_demand(self, _: Machine) -> str:
        return self._set_field("wakeOnDemand", None)

    def create_pod(self, _: Machine) -> str:
        return f"{self._create_pod()} is created"

    def create_pinned_pod(self, machine: Machine) -> str:
        return f"{self._create_pod(nodeSelector={HOSTNAME: f'node-{machine.name}'})} is created for it"

    def create_finishing_pod(self, _: Machine) -> str:
        seconds = self._rng.choice(("2", "100"))
        name = self._create_pod(restartPolicy="Never", metadata={"annotations": {RUN_SECONDS: seconds}})
        return f"{name} is created, and finishes after {seconds} s"

    def create_unschedulable_pod(self, _: Machine) -> str:
        return f"{self._create_pod(affinity=NEVER_SCHEDULED)} is created, and is never scheduled"

    def request_during_shutdown(self, machine: Machine) -> str:
        """Shut the machine down through a device that confirms the power-off, and create a pod meanwhile."""
        if not self.takes_pods(machine.name) or self.active_claim(machine) is None:
            return ""
        self.cluster.client.patch(Node, machine.name, NAMESPACE, MergePatch({"spec": redfish_slot_spec(machine.name)}))
        deleted = self.delete_claim(machine)
        self.cluster.run(self._rng.choice((1, 8, 20)))
        return f"it is switched to Redfish, {deleted}, and {self._create_pod()} is created"

    def restart_pod(self, _: Machine) -> str:
        """Replace a pod without a controller, and do not wait until it has terminated."""
        pods = [pod for pod in self.workloads() if pod.spec.node_name and not pod.metadata.owner_references]
        if not pods:
            return ""
        old = self._rng.choice(pods)
        self.cluster.annotate(old, {STOP_SECONDS: "20"})
        self.cluster.client.delete(Pod, old.name, NAMESPACE)
        return f"{old.name} terminates, and {self._create_pod()} is created"

    def toggle_gpu(self, machine: Machine) -> str:
        """Start or stop a device plugin. It does not start by itself in later boots."""
        if not self.takes_pods(machine.name):
            return ""
        count = int(self.cluster.node(machine.name).status.allocatable.get(GPU) != "1")
        report_gpus(self.cluster, machine.name, count)
        return f"its device plugin reports {count} GPUs"

    def _create_pod(self, **spec: object) -> str:
        name = f"pod-{next(self._numbers)}"
        create_pending_pod(self.cluster.client, name, cpu=self._rng.choice(("1", "3")), **spec)
        return name

    def create_replica_set(self, machine: Machine) -> str:
        """Create a pod that is replaced after an eviction, and may be able to move to another machine."""
        name, is_pinned = f"app-{next(self._numbers)}", self._rng.random() < 0.3
        pod = {
            "containers": [{"name": "c", "image": "app", "resources": {"requests": {"cpu": "1"}}}],
            "nodeSelector": {HOSTNAME: f"node-{machine.name}"} if is_pinned else {},
        }
        template = {"metadata": {"labels": {"app": name}}, "spec": pod}
        spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template}
        body = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": name}, "spec": spec}
        run_sync(self.cluster.plane.server.local().create(resources.path(REPLICA_SETS, NAMESPACE), body))
        return f"ReplicaSet {name} is created{' for it' if is_pinned else ''}"

    def delete_pod(self, _: Machine) -> str:
        """Delete one pod. The garbage collector does that for a ReplicaSet."""
        if not (pods := self.workloads()):
            return ""
        pod = self._rng.choice(pods)
        if (owner := pod.metadata.controller_owner()) is not None:
            target = resources.path(REPLICA_SETS, NAMESPACE, owner.name)
            run_sync(self.cluster.plane.server.local().delete(target))
            self.cluster.run(0)
        else:
            self.cluster.client.delete(Pod, pod.name, NAMESPACE, grace_period=0)
        return f"{pod.name} is deleted"

    def workloads(self) -> list[Pod]:
        """Return the pods that are pending or running, except those of power Jobs and DaemonSets."""
        pods = (pod for pod in self.cluster.pods() if names.LABEL_JOB_TYPE not in pod.metadata.labels)
        return [pod for pod in pods if needs_eviction(pod) and not pod.deleting]

    def set_ups(self, _: Machine) -> str:
        times = {"shedAfter": self._rng.choice(("20s", "2m")), "resumeAfter": self._rng.choice(("0s", "1m", "5m"))}
        return self._set_field("ups", UPS_SPEC | times)

    def remove_ups(self, _: Machine) -> str:
        return self._set_field("ups", None)

    def cut_power(self, _: Machine) -> str:
        return self._report(BATTERY, "the UPS is on battery")

    def deplete_battery(self, _: Machine) -> str:
        return self._report(LOW_BATTERY, "the UPS has a low battery")

    def restore_power(self, _: Machine) -> str:
        return self._report(MAINS, "the UPS has mains power")

    def disconnect_ups(self, _: Machine) -> str:
        return self._report(UNREACHABLE, "the UPS is unreachable")

    def flicker(self, machine: Machine) -> str:
        if self.cluster.ups.result != MAINS:
            return ""
        self.cut_power(machine)
        self.cluster.run(self._rng.choice((0.5, 8)))
        return self._report(MAINS, "the UPS was on battery for a few seconds")

    def _report(self, result: Reading | ReadFailure, description: str) -> str:
        if self.cluster.ups.result == result:
            return ""
        self.cluster.ups.report(result)
        return description

    def resume_pool(self, _: Machine) -> str:
        """Act like `ups resume`."""
        if (annotation := resume_annotation(self.group)) is None:
            return ""
        self.cluster.annotate(self.group, annotation)
        return "a user ends the power cut"

    def set_maintenance(self, _: Machine) -> str:
        spec = {"afterOff": self._rng.choice(("2m", "10m")), "duration": self._rng.choice(("1m", "6m"))}
        return self._set_field("maintenance", spec)

    def remove_maintenance(self, _: Machine) -> str:
        return self._set_field("maintenance", None)

    def cordon_for_upgrade(self, machine: Machine) -> str:
        claim = self.active_claim(machine)
        return self.cordon(machine) if claim is not None and claim.spec.request.call is Call.MAINTENANCE else ""

    def keep_nodes_for_rollouts(self, _: Machine) -> str:
        self.cluster.apply_group(nodeObjects="Keep")
        return self._set_field("wakeForRollouts", True)

    def roll_out(self, _: Machine) -> str:
        """Create the DaemonSet, or change its image. Some versions never become ready."""
        if self.daemon_set is None:
            self.daemon_set = DaemonSet(self.cluster, **self._rng.choice(({}, {}, {"tolerations": []})))
            return "a DaemonSet is created"
        seconds = self._rng.choice(("0", "0", "40", "-1"))
        self.daemon_set.set_image(f"v{next(self._numbers)}-new", {READY_SECONDS: seconds})
        return f"the DaemonSet gets a version that is ready after {seconds} s"

    def _set_field(self, field: str, value: JsonObject | None) -> str:
        if value is None and field not in self.cluster.raw(names.GROUP, "groups", "pool")["spec"]:
            return ""
        self.cluster.apply_group(**{field: value})
        return f"the pool gets {field}: {value}"


OPT_IN_FEATURES: Final[dict[str, tuple[Callable[[OptInHomelab, Machine], str], ...]]] = {
    "wake on demand": (
        OptInHomelab.set_wake_on_demand,
        OptInHomelab.remove_wake_on_demand,
        OptInHomelab.claim_woken_machine,
        OptInHomelab.create_unschedulable_pod,
        OptInHomelab.restart_pod,
        *(OptInHomelab.toggle_gpu,) * 2,
        *(OptInHomelab.request_during_shutdown,) * 2,
        *(OptInHomelab.create_pod, OptInHomelab.create_pinned_pod) * 2,
        *(OptInHomelab.create_finishing_pod, OptInHomelab.create_replica_set) * 2,
        *(OptInHomelab.delete_pod,) * 6,
    ),
    "UPS": (
        OptInHomelab.set_ups,
        OptInHomelab.remove_ups,
        OptInHomelab.flicker,
        OptInHomelab.disconnect_ups,
        *(OptInHomelab.resume_pool, Homelab.unclaim, Homelab.claim) * 2,
        *(OptInHomelab.cut_power, OptInHomelab.deplete_battery) * 2,
        *(OptInHomelab.restore_power,) * 8,
    ),
    "maintenance wake": (
        OptInHomelab.set_maintenance,
        OptInHomelab.remove_maintenance,
        *(OptInHomelab.claim_woken_machine, OptInHomelab.cordon_for_upgrade, Homelab.uncordon) * 3,
    ),
    "rollouts": (
        OptInHomelab.keep_nodes_for_rollouts,
        OptInHomelab.claim_woken_machine,
        *(OptInHomelab.roll_out,) * 8,
    ),
}
"""Like `FEATURES`. The first action of each feature enables it."""
