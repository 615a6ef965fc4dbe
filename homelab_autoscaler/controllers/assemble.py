"""Everything that runs in a manager, in one list: caches with their indexes, collaborators, controllers."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property, partial
from typing import TYPE_CHECKING, TypeVar

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.claim.owner_request import has_owner
from homelab_autoscaler.claim.recorder import ClaimRecorder
from homelab_autoscaler.controllers.after_rush import AfterRush
from homelab_autoscaler.controllers.agents import AgentReconciler
from homelab_autoscaler.controllers.claim import ClaimReconciler
from homelab_autoscaler.controllers.group import GroupReconciler
from homelab_autoscaler.controllers.mappers import Mappers
from homelab_autoscaler.controllers.observation import ObservationReconciler
from homelab_autoscaler.controllers.operation import RETRY_FIRST, RETRY_LAST, OperationReconciler
from homelab_autoscaler.controllers.owner_request import OwnerRequestReconciler
from homelab_autoscaler.controllers.reclaim import ReclaimReconciler
from homelab_autoscaler.controllers.refused import (
    Guarded,
    RefusalTeller,
    group_place,
    machine_place,
    node_place,
    slot_place,
)
from homelab_autoscaler.controllers.rehearsal import RehearsalReconciler
from homelab_autoscaler.controllers.scheduled_machine import ScheduledMachineReconciler
from homelab_autoscaler.controllers.shared_ids import INDEX_PROVIDER_ID, SharedProviderIds, provider_id_of_node
from homelab_autoscaler.controllers.slot import SlotReconciler
from homelab_autoscaler.controllers.slot_account import SlotAccount
from homelab_autoscaler.controllers.slot_checks import problem, rightful
from homelab_autoscaler.controllers.slot_conditions import SlotConditions
from homelab_autoscaler.controllers.slot_departure import SlotDeparture
from homelab_autoscaler.controllers.trim import trimmed_job, trimmed_node
from homelab_autoscaler.lifecycle.boot import Boot
from homelab_autoscaler.lifecycle.clearing import NodeClearing
from homelab_autoscaler.lifecycle.device_says import DeviceSays
from homelab_autoscaler.lifecycle.devices import INDEX_DEVICE, Devices, devices_of_job
from homelab_autoscaler.lifecycle.drain import Drainer
from homelab_autoscaler.lifecycle.farewell import NodeFarewell
from homelab_autoscaler.lifecycle.gate import ReadinessGate
from homelab_autoscaler.lifecycle.job_pods import JobPods
from homelab_autoscaler.lifecycle.job_spec import JobOptions
from homelab_autoscaler.lifecycle.jobs import Jobs
from homelab_autoscaler.lifecycle.lan import INDEX_LAN, lan_of_node
from homelab_autoscaler.lifecycle.lock import Locks
from homelab_autoscaler.lifecycle.metering import Metering
from homelab_autoscaler.lifecycle.monitor import OperationMonitor
from homelab_autoscaler.lifecycle.node_marks import NodeMarks
from homelab_autoscaler.lifecycle.outsiders import Outsiders
from homelab_autoscaler.lifecycle.probes import INDEX_PROBED, Probes, slot_of_probe
from homelab_autoscaler.lifecycle.pulse import KubeletPulse
from homelab_autoscaler.lifecycle.refusals import EVERYWHERE, Place, Refusals
from homelab_autoscaler.lifecycle.release import Releaser
from homelab_autoscaler.lifecycle.report import Reporter
from homelab_autoscaler.lifecycle.reversal import Reversal
from homelab_autoscaler.lifecycle.scopes import (
    INDEX_GROUP,
    INDEX_MACHINE_NODE,
    INDEX_NODE_NAME,
    INDEX_SCHEDULED_SLOT,
    INDEX_SLOT,
    CachedScopes,
    LiveScopes,
    group_of_slot,
    node_name_of_slot,
    node_of_machine,
    slot_of_claim,
    slot_of_job,
    slot_of_machine,
)
from homelab_autoscaler.lifecycle.shutdown import Shutdown
from homelab_autoscaler.lifecycle.shutdown_end import ShutdownEnd
from homelab_autoscaler.lifecycle.sleep import NodeSleep
from homelab_autoscaler.lifecycle.slot_writes import SlotWrites
from homelab_autoscaler.lifecycle.turns import INDEX_CIRCUIT, BootTurns, circuit_of_slot
from homelab_autoscaler.lifecycle.unasked import Unasked
from homelab_autoscaler.lifecycle.volumes import Volumes
from homelab_autoscaler.lifecycle.watch_only import watch_only
from homelab_autoscaler.lifecycle.which_machine import (
    INDEX_RECORDED,
    INDEX_SAYS,
    Machines,
    Twins,
    recorded_by_slot,
    said_by_node,
)
from homelab_autoscaler.pod_policy import PodPolicy
from homelab_autoscaler.reclaim.at_work import AtWork
from homelab_autoscaler.reclaim.ejection import Ejection
from homelab_autoscaler.reclaim.flip import Flip
from homelab_autoscaler.reclaim.giving_back import GivingBack
from homelab_autoscaler.reclaim.leaving import Leaving
from homelab_autoscaler.reclaim.projection import Projection
from homelab_autoscaler.reclaim.protection import Protection
from homelab_autoscaler.runtime import ControllerBuilder, Request, ServerClock
from homelab_autoscaler.runtime.predicate import annotations_changed, any_of, labels_changed, objects
from homelab_autoscaler.runtime.queue import ExponentialLimiter
from homelab_autoscaler.schedule.backend.absent import AbsentBackend
from homelab_autoscaler.schedule.backend.capi import CapiBackend
from homelab_autoscaler.schedule.backend.slot import SlotBackend
from homelab_autoscaler.schedule.grace import drain_timeout
from homelab_autoscaler.schedule.of_slot import SlotHours
from homelab_autoscaler.schedule.original import OriginalController
from homelab_autoscaler.schedule.pace import Pace
from homelab_autoscaler.schedule.reading import Readings
from homelab_autoscaler.schedule.rush import Rush

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.provider.contact import Contact
    from homelab_autoscaler.runtime import Manager, Reconciler
    from homelab_autoscaler.settings import Settings

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class AssemblyOptions:
    """What an installation decides beside the settings.

    Attributes:
        namespace: watch only this namespace's pools; None for all.
        jobs: defaults of lifecycle Jobs.
        policy: what pods of slots may name.
        own_node: the Kubernetes node that runs this manager, so that it is not switched off under it.
        workers: passes that may run at once, per controller.
        cluster_api: serve ScheduledMachines that are machines of Cluster API, in every namespace; needs the rights of
            that component.
        agent_namespace: where the agents on machines run.
        own_pod: `<namespace>/<name>` of this manager's pod; "" if that is not known.
        contact: whether the autoscaler calls; None where it cannot.
        unknown_taints: says which readiness taints of a Group the autoscaler was not told; None if nobody knows.
        watching: say what would be done, and do nothing to any machine.
    """

    namespace: str | None = None
    jobs: JobOptions = field(default_factory=JobOptions)
    policy: PodPolicy = field(default_factory=PodPolicy)
    own_node: str = ""
    workers: int = 4
    cluster_api: bool = False
    agent_namespace: str = names.AGENT_NAMESPACE
    own_pod: str = ""
    contact: Contact | None = None
    unknown_taints: Callable[[Group], str] | None = None
    watching: bool = False

    @property
    def schedules_in(self) -> str | None:
        """The only namespace whose ScheduledMachines are served; None for all."""
        return None if self.cluster_api else self.namespace


def assemble(manager: Manager, settings: Settings, options: AssemblyOptions) -> None:
    """Register caches and controllers with the manager.

    One that only watches has none of those whose work is to clear machines: it would begin what it may not end.
    """
    if options.watching:
        manager.client.obey(watch_only)
    _register_caches(manager, options.namespace, options.schedules_in)
    engine = _Engine(manager, settings, options)
    _build_slot_controller(manager, settings, options, engine)
    _build_operation_controller(manager, options, engine)
    _build_claim_controller(manager, settings, options, engine)
    _build_observation_controller(manager, settings, options, engine)
    _build_group_controller(manager, settings, options, engine)
    _build_schedule_controller(manager, settings, options, engine)
    if not options.watching:
        _build_reclaim_controllers(manager, settings, options, engine)
        _build_rehearsal_controller(manager, settings, options, engine)


def _register_caches(manager: Manager, namespace: str | None, schedules_in: str | None) -> None:
    cache = manager.cache
    of_slots = {
        INDEX_NODE_NAME: node_name_of_slot,
        INDEX_GROUP: group_of_slot,
        INDEX_CIRCUIT: circuit_of_slot,
        INDEX_RECORDED: recorded_by_slot,
    }
    cache.informer(Node, namespace=namespace, indexers=of_slots)
    cache.informer(Group, namespace=namespace)
    cache.informer(NodeClaim, namespace=namespace, indexers={INDEX_SLOT: slot_of_claim})
    cache.informer(NodeReclaim, namespace=namespace)
    cache.informer(
        ScheduledMachine,
        namespace=schedules_in,
        indexers={INDEX_SCHEDULED_SLOT: slot_of_machine, INDEX_MACHINE_NODE: node_of_machine},
    )
    of_nodes = {INDEX_SAYS: said_by_node, INDEX_LAN: lan_of_node}
    cache.informer(CoreNode, transform=trimmed_node, indexers=of_nodes)
    of_jobs = {INDEX_SLOT: slot_of_job, INDEX_DEVICE: devices_of_job, INDEX_PROBED: slot_of_probe}
    cache.informer(Job, namespace=namespace, transform=trimmed_job, indexers=of_jobs)


class _Engine:
    """The collaborators that controllers share, made once and in the order in which they need each other."""

    def __init__(self, manager: Manager, settings: Settings, options: AssemblyOptions) -> None:
        client, clock, recorder = manager.client, manager.clock, manager.recorder
        self.slots = manager.cache.lister(Node)
        self.groups = manager.cache.lister(Group)
        self.claims = manager.cache.lister(NodeClaim)
        self.reclaims = manager.cache.lister(NodeReclaim)
        self.machines = manager.cache.lister(ScheduledMachine)
        self.refusals = Refusals(clock, settings.finalizer_poll, settings.idle_resync)
        client.on_answer(self.refusals.heard)
        manager.cache.on_failure(self.refusals.watch_failed)
        self.client, self.clock, self._own_node = client, clock, options.own_node
        self.nodes = manager.cache.lister(CoreNode)
        self.readings = Readings()
        self.pulse = KubeletPulse(client, clock, settings.lease_silence)
        machines = Machines.cached(manager.cache)
        watching = options.watching
        self.scopes = CachedScopes(manager.cache, self.pulse, clock, settings.off_settle, machines, watching=watching)
        self.slot_conditions = SlotConditions(client, clock, recorder)
        pods = self.pods = JobPods(client, settings)
        self.metering = Metering(manager.cache, pods, manager.leadership)
        self.claim_recorder = ClaimRecorder(client, recorder, clock, self.metering.used_by)
        self.teller = RefusalTeller(
            refusals=self.refusals,
            slots=self.slots,
            claims=self.claims,
            slot_conditions=self.slot_conditions,
            claim_recorder=self.claim_recorder,
            recorder=recorder,
        )
        self.locks = Locks(client, clock, manager.leadership, settings.lock_timeout, settings.lock_hold_limit)
        self.jobs = Jobs(client, clock, settings)
        self.says = DeviceSays(pods)
        self.marks = NodeMarks(client)
        self.flip = Flip(client, recorder)
        self.at_work = AtWork(client, recorder)
        self.giving_back = GivingBack(client, self.marks, self.jobs, settings.return_grace)
        self.projection = Projection(client, options.agent_namespace)
        self.protection = Protection(options.own_node, options.own_pod, self.nodes.list)
        self.reporter = Reporter(client, settings, self.metering, SlotWrites(clock))
        volumes = Volumes(client)
        self.farewell = NodeFarewell(self.marks, volumes, recorder, settings)
        self.drainer = Drainer(client, clock, settings.drain_pass)
        clearing = NodeClearing(self.marks, self.drainer, volumes, recorder, settings, own_node=options.own_node)
        live = LiveScopes(client, self.pulse, clock, settings.off_settle, machines, watching=watching)
        self.turns = BootTurns(manager.cache, client, options.namespace, self.claim_recorder, settings)
        devices = Devices(manager.cache.lister(Job), settings.device_pause)
        releaser = Releaser(live, self.jobs, self.locks, clearing, self.turns, devices, options.jobs.driver_image)
        gate = ReadinessGate(
            client=client,
            claims=self.claim_recorder,
            locks=self.locks,
            marks=self.marks,
            machines=machines,
            pulse=self.pulse,
            reporter=self.reporter,
            recorder=recorder,
            settings=settings,
            scheduled=self.scheduled,
        )
        unasked = Unasked()
        self.on_lans = replace(options.jobs, lans=partial(self.nodes.index_values, INDEX_LAN))
        self.boot = Boot(
            client=client,
            claims=self.claim_recorder,
            locks=self.locks,
            jobs=self.jobs,
            releaser=releaser,
            marks=self.marks,
            pulse=self.pulse,
            gate=gate,
            recorder=recorder,
            settings=settings,
            options=self.on_lans,
            pool_nodes=self.pool_nodes,
            pods=pods,
            refusals=self.refusals,
            unasked=unasked,
            says=self.says,
        )
        self.shutdown_end = ShutdownEnd(
            client=client,
            locks=self.locks,
            jobs=self.jobs,
            recorder=recorder,
            settings=settings,
            pods=pods,
            says=self.says,
        )
        self.shutdown = Shutdown(
            claims=self.claim_recorder,
            locks=self.locks,
            jobs=self.jobs,
            releaser=releaser,
            marks=self.marks,
            clearing=clearing,
            recorder=recorder,
            settings=settings,
            options=options.jobs,
            pool_nodes=self.pool_nodes,
            refusals=self.refusals,
            pods=pods,
        )
        self.reversal = Reversal(self.jobs, self.locks, pods, unasked)
        monitor = OperationMonitor(self.scopes, self.boot, self.shutdown_end)
        self.operations = OperationReconciler(monitor, clock, settings.monitor_poll)
        twins = Twins(machines, partial(self.slots.by_index, INDEX_NODE_NAME))
        self.mappers = Mappers(self.slots, self.claims, self.machines, twins)

    def guarded(self, inner: Reconciler, controller: str, place_of: Callable[[Request], Place]) -> Guarded:
        """The reconciler, with its refusals told."""
        return Guarded(
            inner=inner,
            controller=controller,
            place_of=place_of,
            refusals=self.refusals,
            teller=self.teller,
            clock=self.clock,
        )

    @cached_property
    def rush(self) -> Rush:
        """Of the claims that schedules make."""
        return Rush(self.clock)

    def patient(self, inner: Reconciler, controller: str, place_of: Callable[[Request], Place]) -> AfterRush:
        """`guarded`, for work that follows from a claim."""
        rush = self.rush
        return AfterRush(self.guarded(inner, controller, place_of), lambda request: rush.holds_back(place_of(request)))

    def place_of_claim(self, request: Request) -> Place:
        """The slot that a claim names."""
        claim = self.claims.get(request.name, request.namespace)
        return EVERYWHERE if claim is None else Place(claim.namespace, claim.slot_name)

    def place_of_node(self, request: Request) -> Place:
        """The slot that names a Kubernetes node: there people look for what is refused."""
        slot = next(iter(self.slots.by_index(INDEX_NODE_NAME, request.name)), None)
        return node_place(request) if slot is None else Place(slot.namespace, slot.name)

    def waking_groups(self, enqueue: Callable[[Request], None]) -> Callable[[Place], None]:
        """Wake every Group when something is refused, or no more refused, that belongs to no slot: they show it."""

        def changed(place: Place) -> None:
            if place == EVERYWHERE:
                for group in self.groups.list():
                    enqueue(Request(group.namespace, group.name))

        return changed

    def waking_schedules(self, enqueue: Callable[[Request], None]) -> Callable[[float], None]:
        """Wake every ScheduledMachine: each waits for an instant, perhaps for days, by a clock that was another one."""

        def stepped(_: float) -> None:
            for machine in self.machines.list():
                enqueue(Request(machine.namespace, machine.name))

        return stepped

    def cluster_api(self, settings: Settings) -> CapiBackend:
        """The backend of machines that are no slots."""
        return CapiBackend(
            client=self.client,
            clock=self.clock,
            marks=self.marks,
            drainer=self.drainer,
            node=self.nodes.get,
            drain_timeout=drain_timeout,
            flip=self.flip,
            projection=self.projection,
            protection=self.protection,
            of_slot=self._heard_by_slot,
            force_after=timedelta(seconds=settings.eject_force_after),
        )

    def _heard_by_slot(self, node: CoreNode) -> bool:
        named = self.slots.by_index(INDEX_NODE_NAME, node.name)
        if any(self.reclaims.get(slot.name, slot.namespace) for slot in named):
            return True
        return any(has_owner(slot, self._schedules_of(slot)) for slot in named if rightful(slot, named) is None)

    def scheduled(self, slot: Node) -> bool:
        """Whether a schedule wants the slot's machine now."""
        return SlotHours(self.readings).wanted(self._schedules_of(slot), self.clock.now())

    def due(self, slot: Node) -> bool:
        """Whether the claim of a schedule is about to come for the slot's machine."""
        return SlotHours(self.readings).due(self._schedules_of(slot), self.clock.now())

    def _schedules_of(self, slot: Node) -> list[ScheduledMachine]:
        return self.machines.by_index(INDEX_SCHEDULED_SLOT, f"{slot.namespace}/{slot.name}")

    def pool_nodes(self) -> list[str]:
        """Nodes that slots name and that may go off. The manager's own may be the only place for Jobs."""
        stays = all(map(self.hosts_manager, self.slots.by_index(INDEX_NODE_NAME, self._own_node)))
        return [name for name in self.slots.index_values(INDEX_NODE_NAME) if not (stays and name == self._own_node)]

    def hosts_manager(self, slot: Node) -> bool:
        """Whether the slot's machine is spared because this manager runs on it."""
        return slot.spec.kubernetes_node_name == self._own_node and not slot.spec.allow_control_plane


def _build_slot_controller(manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine) -> None:
    reconciler = SlotReconciler(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        recorder=manager.recorder,
        scopes=engine.scopes,
        slots=engine.slots,
        claims=engine.claims,
        claim_recorder=engine.claim_recorder,
        factory=ClaimFactory(manager.client, manager.clock, settings),
        locks=engine.locks,
        jobs=engine.jobs,
        farewell=engine.farewell,
        policy=options.policy,
        boot=engine.boot,
        shutdown=engine.shutdown,
        shutdown_end=engine.shutdown_end,
        account=SlotAccount(manager.client, manager.clock, settings, manager.recorder),
        outsiders=Outsiders(engine.jobs, engine.claim_recorder, engine.shutdown_end, manager.recorder),
        operations=engine.operations,
        reporter=engine.reporter,
        refusals=engine.refusals,
        reversal=engine.reversal,
        departure=SlotDeparture(
            client=manager.client,
            clock=manager.clock,
            settings=settings,
            recorder=manager.recorder,
            scopes=engine.scopes,
            jobs=engine.jobs,
            marks=engine.marks,
        ),
        due=engine.due,
        hosts_manager=engine.hosts_manager,
        sleep=NodeSleep(manager.client),
        says=engine.says,
        pods=engine.pods,
        probes=Probes(
            client=manager.client,
            jobs=engine.jobs,
            known=manager.cache.lister(Job),
            says=engine.says,
            recorder=manager.recorder,
            settings=settings,
            options=engine.on_lans,
            pool_nodes=engine.pool_nodes,
        ),
        at_work=engine.at_work,
        turns=engine.turns,
        giving_back=engine.giving_back,
    )
    to, namespace = engine.mappers, options.namespace
    (
        ControllerBuilder(manager, "slot")
        .for_(Node, namespace=namespace)
        .watches(NodeClaim, to.slot_of_claim, namespace=namespace, quick=True)
        .watches(NodeClaim, engine.turns.next_after, namespace=namespace, quick=True)
        .watches(CoreNode, to.slots_of_node_and_twins, quick=True)
        .watches(Job, to.slot_of_any_job, namespace=namespace, quick=True)
        .watches(NodeReclaim, to.slot_of_reclaim, namespace=namespace, quick=True)
        .watches(Group, to.slots_of_group, namespace=namespace)
        .with_options(workers=options.workers)
        .complete(engine.patient(reconciler, "slot", slot_place))
    )


def _build_operation_controller(manager: Manager, options: AssemblyOptions, engine: _Engine) -> None:
    to, namespace, followed = engine.mappers, options.namespace, engine.operations.followed
    controller = (
        ControllerBuilder(manager, "operation")
        .watches(Node, followed(to.slot), namespace=namespace, quick=True)
        .watches(NodeClaim, followed(to.slot_of_claim), namespace=namespace, quick=True)
        .watches(CoreNode, followed(to.slots_of_node), quick=True)
        .watches(Job, followed(to.slot_of_job), namespace=namespace, quick=True)
        .watches(NodeReclaim, followed(to.slot_of_reclaim), namespace=namespace, quick=True)
        .with_options(workers=options.workers, rate_limiter=ExponentialLimiter(RETRY_FIRST, RETRY_LAST))
        .complete(engine.guarded(engine.operations, "operation", slot_place))
    )
    engine.operations.attach(controller.enqueue)


def _build_claim_controller(manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine) -> None:
    reconciler = ClaimReconciler(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        scopes=engine.scopes,
        claims=engine.claims,
        slots=engine.slots,
        claim_recorder=engine.claim_recorder,
        factory=ClaimFactory(manager.client, manager.clock, settings),
        slot_conditions=engine.slot_conditions,
        farewell=engine.farewell,
        policy=options.policy,
        refusals=engine.refusals,
        locks=engine.locks,
    )
    to, namespace = engine.mappers, options.namespace
    (
        ControllerBuilder(manager, "claim")
        .for_(NodeClaim, namespace=namespace)
        .watches(Node, to.claims_of_slot, namespace=namespace, quick=True)
        .watches(CoreNode, to.claims_of_node, quick=True)
        .watches(Job, to.claims_of_job, namespace=namespace, quick=True)
        .watches(NodeReclaim, to.claims_of_reclaim, namespace=namespace, quick=True)
        .watches(Group, to.claims_of_group, predicate=annotations_changed, namespace=namespace)
        .with_options(workers=options.workers)
        .complete(engine.patient(reconciler, "claim", engine.place_of_claim))
    )


def _build_observation_controller(
    manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine
) -> None:
    manager.cache.informer(CoreNode, indexers={INDEX_PROVIDER_ID: provider_id_of_node})
    shared = SharedProviderIds(manager.cache.lister(CoreNode), engine.slots)
    reconciler = ObservationReconciler(engine.scopes, engine.reporter, engine.pulse, shared, settings.drain_pass)
    (
        ControllerBuilder(manager, "observation")
        .for_(Node, namespace=options.namespace)
        .watches(CoreNode, shared.and_sharers(engine.mappers.slots_of_node), quick=True)
        .complete(engine.guarded(reconciler, "observation", slot_place))
    )


def _build_group_controller(manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine) -> None:
    reconciler = GroupReconciler(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        recorder=manager.recorder,
        groups=engine.groups,
        slots=engine.slots,
        claims=engine.claims,
        nodes=manager.cache.lister(CoreNode),
        refusals=engine.refusals,
        absences=engine.metering.absences,
        contact=options.contact,
        unknown_taints=options.unknown_taints,
        watching=options.watching,
    )
    to, namespace = engine.mappers, options.namespace
    guarded = engine.guarded(reconciler, "group", lambda request: group_place(request.namespace, request.name))
    controller = (
        ControllerBuilder(manager, "group")
        .for_(Group, namespace=namespace)
        .watches(Node, to.group_of_slot, namespace=namespace, quick=True)
        .watches(NodeClaim, to.group_of_claim, namespace=namespace, quick=True)
        .watches(CoreNode, to.groups_of_node, quick=True)
        .complete(AfterRush(guarded, lambda _: engine.rush.lasts()))
    )
    engine.refusals.on_change = engine.waking_groups(controller.enqueue)


def _build_schedule_controller(manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine) -> None:
    slots = SlotBackend(
        client=manager.client,
        clock=manager.clock,
        settings=settings,
        scopes=engine.scopes,
        slots=engine.slots,
        machines=engine.machines,
        factory=ClaimFactory(manager.client, manager.clock, settings),
        pace=Pace(settings.start_spread),
        rush=engine.rush,
        marks=engine.marks,
        at_work=engine.at_work,
        fault=lambda scope: problem(
            scope, engine.slots.by_index(INDEX_NODE_NAME, scope.slot.spec.kubernetes_node_name), options.policy
        ),
    )
    reconciler = ScheduledMachineReconciler(
        client=manager.client,
        clock=manager.clock,
        recorder=manager.recorder,
        machines=engine.machines,
        readings=engine.readings,
        slots=slots,
        others=engine.cluster_api(settings) if options.cluster_api and not options.watching else AbsentBackend(),
        original=OriginalController(manager.client),
    )
    to, namespace = engine.mappers, options.namespace
    controller = (
        ControllerBuilder(manager, "schedule")
        .for_(ScheduledMachine, namespace=options.schedules_in)
        .watches(ScheduledMachine, to.machines_of_same_slot, namespace=options.schedules_in, quick=True)
        .watches(Node, to.machines_of_slot, namespace=namespace, quick=True)
        .watches(NodeClaim, to.machines_of_claim, namespace=namespace, quick=True)
        .watches(CoreNode, to.machines_of_node, quick=True)
        .watches(Job, to.machines_of_job, namespace=namespace, quick=True)
        .watches(NodeReclaim, to.machines_of_reclaim, namespace=namespace, quick=True)
        .with_options(workers=options.workers)
        .complete(engine.guarded(reconciler, "schedule", machine_place))
    )
    if isinstance(manager.clock, ServerClock):
        manager.clock.on_step(engine.waking_schedules(controller.enqueue))


def _build_reclaim_controllers(manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine) -> None:
    client, clock, recorder, namespace, to = (
        manager.client,
        manager.clock,
        manager.recorder,
        options.namespace,
        engine.mappers,
    )
    ejection = Ejection(
        clock=clock,
        jobs=engine.jobs,
        marks=engine.marks,
        drainer=engine.drainer,
        claims=engine.claim_recorder,
        flip=engine.flip,
        volumes=Volumes(client),
        force_after=timedelta(seconds=settings.eject_force_after),
        projection=engine.projection,
        protection=engine.protection,
    )
    leaving = Leaving(
        client=client,
        jobs=engine.jobs,
        pods=engine.pods,
        recorder=recorder,
        locks=engine.locks,
        options=options.jobs,
        pool_nodes=engine.pool_nodes,
    )
    known = engine.reclaims
    reclaims = ReclaimReconciler(
        client=client,
        clock=clock,
        recorder=recorder,
        reclaims=known,
        nodes=engine.nodes,
        scopes=engine.scopes,
        ejection=ejection,
        leaving=leaving,
        protection=engine.protection,
        giving_back=engine.giving_back,
    )

    def held(slots: Callable[[T], list[Request]]) -> Callable[[T], list[Request]]:
        # Most machines are not with their owner, and their heartbeats would cause a pass each.
        return lambda obj: [request for request in slots(obj) if known.get(request.name, request.namespace)]

    (
        ControllerBuilder(manager, "reclaim")
        .for_(NodeReclaim, namespace=namespace)
        .watches(Node, held(to.slot), namespace=namespace, quick=True)
        .watches(CoreNode, held(to.slots_of_node), quick=True)
        .watches(Job, held(to.slot_of_job), namespace=namespace, quick=True)
        .watches(NodeClaim, held(to.slot_of_claim), namespace=namespace, quick=True)
        .with_options(workers=options.workers)
        .complete(engine.guarded(reclaims, "reclaim", slot_place))
    )
    requests = OwnerRequestReconciler(
        client=client,
        clock=clock,
        recorder=recorder,
        nodes=engine.nodes,
        slots=engine.slots,
        scopes=engine.scopes,
        without_slot=partial(engine.machines.by_index, INDEX_MACHINE_NODE),
        protection=engine.protection,
    )
    (
        ControllerBuilder(manager, "owner-request")
        .for_(CoreNode, predicate=objects(lambda node: names.ANNOTATION_RECLAIM_REQUESTED in node.metadata.annotations))
        .watches(NodeReclaim, to.nodes_of_reclaim, namespace=namespace, quick=True)
        .complete(engine.guarded(requests, "owner-request", engine.place_of_node))
    )
    agents = AgentReconciler(
        recorder=recorder,
        nodes=engine.nodes,
        slots=engine.slots,
        scopes=engine.scopes,
        projection=engine.projection,
        without_slot=partial(engine.machines.by_index, INDEX_MACHINE_NODE),
        protection=engine.protection,
    )
    (
        ControllerBuilder(manager, "agent")
        .for_(CoreNode, predicate=any_of(labels_changed, annotations_changed))
        .watches(Node, to.nodes_of_slot, namespace=namespace, quick=True)
        .watches(ScheduledMachine, to.nodes_of_machine, namespace=options.schedules_in, quick=True)
        .watches(NodeReclaim, to.nodes_of_reclaim, namespace=namespace, quick=True)
        .complete(engine.guarded(agents, "agent", engine.place_of_node))
    )


def _build_rehearsal_controller(
    manager: Manager, settings: Settings, options: AssemblyOptions, engine: _Engine
) -> None:
    reconciler = RehearsalReconciler(manager.client, manager.clock, settings, engine.scopes)
    on_trial = objects(lambda slot: names.ANNOTATION_REHEARSAL in slot.metadata.annotations)
    (
        ControllerBuilder(manager, "rehearsal")
        .for_(Node, predicate=on_trial, namespace=options.namespace)
        .complete(engine.guarded(reconciler, "rehearsal", slot_place))
    )
