"""Register the operator's informers and controllers with a manager."""

from typing import TYPE_CHECKING, NamedTuple

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers import (
    apps,
    connections,
    group,
    history,
    job_monitor,
    maintenance,
    node_memory,
    observation,
    probe,
    saved_settings,
    ups,
)
from homelab_autoscaler.controllers.claim import controller as claim_controller
from homelab_autoscaler.controllers.demand import idle, rollout, wake
from homelab_autoscaler.controllers.demand.requests import PodRequests
from homelab_autoscaler.controllers.demand.workloads import Workloads
from homelab_autoscaler.controllers.dependencies import ControllerDependencies, ControllerOptions
from homelab_autoscaler.controllers.reclaim import agent as reclaim_agent
from homelab_autoscaler.controllers.reclaim import controller as reclaim_controller
from homelab_autoscaler.controllers.reclaim import request as reclaim_request
from homelab_autoscaler.controllers.schedule import controller as schedule_controller
from homelab_autoscaler.controllers.schedule import shipped as shipped_schedules
from homelab_autoscaler.controllers.slot import controller as slot_controller
from homelab_autoscaler.controllers.slot.conditions import INDEX_PROVIDER_ID
from homelab_autoscaler.controllers.sources import source_table
from homelab_autoscaler.controllers.transforms import trim_job, trim_node
from homelab_autoscaler.lifecycle.jobs.command import INDEX_LAN, lan_of_node
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.observation.identity import (
    INDEX_RECORDED_IDENTITY,
    INDEX_REPORTED_ID,
    recorded_identity_index_keys,
    reported_id_index_keys,
)
from homelab_autoscaler.lifecycle.observation.snapshot_readers import (
    INDEX_GROUP,
    INDEX_MACHINE_NODE,
    INDEX_NODE_NAME,
    INDEX_SCHEDULED_SLOT,
    INDEX_SLOT,
    group_of_slot,
    node_name_of_slot,
    node_of_scheduled_machine,
    slot_of_claim,
    slot_of_job,
    slot_of_scheduled_machine,
)
from homelab_autoscaler.lifecycle.power_status.condition import INDEX_DEVICE, devices_of_job
from homelab_autoscaler.lifecycle.probes import INDEX_PROBE_SLOT
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.reclaim.eject import Ejector
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.depends_on import INDEX_HOST, hosts_of_slot
from homelab_autoscaler.slot.device_conflicts import INDEX_POWER_DEVICE, device_index_keys
from homelab_autoscaler.slot.job_identity import slot_of_probe

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.runtime import Cache, Manager
    from homelab_autoscaler.settings import Settings


class Controllers(NamedTuple):
    """What the registered controllers share, and the names of the nodes that lack a ready reclaim agent."""

    deps: ControllerDependencies
    nodes_without_agent: set[str]


def setup_controllers(manager: Manager, settings: Settings, options: ControllerOptions) -> Controllers:
    """Register all informers and controllers with the manager."""
    register_informers(manager.cache, options.namespace, options.schedule_namespace)
    schedule_states, calls = ScheduleStateCache(), options.autoscaler_calls
    workloads = Workloads(manager, settings.retry_interval, has_apps=options.following_apps)
    demand = PodRequests(workloads, options.wake_trigger)
    sources = source_table(schedule_states, demand, calls.is_connected if calls else lambda _: False)
    deps = ControllerDependencies(manager, settings, options, SlotSchedules(schedule_states), sources)
    deps.operator.mounts, deps.operator.are_pods_syncing = demand.mounts, demand.workloads.is_syncing
    node_writer = NodeWriter(deps.client, deps.protection.removal_reason)
    agent_config = AgentConfigWriter(deps.client, node_writer, options.agent_namespace, options.namespace)

    monitor = job_monitor.new_reconciler(deps)
    enqueue_slot = slot_controller.setup(manager, deps, monitor)
    job_monitor.setup(manager, deps, monitor)
    claim_controller.setup(manager, deps)
    observation.setup(manager, deps)
    probe.setup(manager, deps)
    connections.setup(manager, deps)
    group.setup(manager, deps)
    saved_settings.setup(manager, deps)
    history.setup(manager, deps)
    ups.setup(manager, deps)
    schedule_controller.setup(manager, deps, schedule_states, agent_config)
    shipped_schedules.setup(manager, deps)
    wake.setup(manager, deps, demand, enqueue_slot)
    rollout.setup(manager, deps, demand.workloads)
    idle.setup(manager, deps, demand.workloads)
    apps.setup(manager, deps, workloads)
    maintenance.setup(manager, deps)
    node_memory.setup(manager, deps, demand.workloads)
    ejector = Ejector(deps, agent_config)
    reclaim_controller.setup(manager, deps, ejector)
    reclaim_request.setup(manager, deps, ejector)
    nodes_without_agent = reclaim_agent.setup(manager, deps, agent_config)
    return Controllers(deps, nodes_without_agent)


def register_informers(cache: Cache, namespace: str | None, schedule_namespace: str | None) -> None:
    """Register the informers and indexes that the controllers and the provider share."""
    slot_indexers = {
        INDEX_NODE_NAME: node_name_of_slot,
        INDEX_GROUP: group_of_slot,
        INDEX_HOST: hosts_of_slot,
        INDEX_POWER_DEVICE: device_index_keys,
        INDEX_RECORDED_IDENTITY: recorded_identity_index_keys,
    }
    cache.informer(Node, namespace=namespace, indexers=slot_indexers)
    cache.informer(Group, namespace=namespace)
    cache.informer(NodeClaim, namespace=namespace, indexers={INDEX_SLOT: slot_of_claim})
    cache.informer(NodeReclaim, namespace=namespace)
    cache.informer(
        ScheduledMachine,
        namespace=schedule_namespace,
        indexers={INDEX_SCHEDULED_SLOT: slot_of_scheduled_machine, INDEX_MACHINE_NODE: node_of_scheduled_machine},
    )
    node_indexers: dict[str, Callable[[CoreNode], Iterable[str]]] = {
        INDEX_REPORTED_ID: reported_id_index_keys,
        INDEX_LAN: lan_of_node,
        INDEX_PROVIDER_ID: lambda node: (node.spec.provider_id,),
    }
    cache.informer(CoreNode, transform=trim_node, indexers=node_indexers)
    job_indexers = {INDEX_SLOT: slot_of_job, INDEX_DEVICE: devices_of_job, INDEX_PROBE_SLOT: slot_of_probe}
    cache.informer(Job, namespace=namespace, transform=trim_job, indexers=job_indexers)
