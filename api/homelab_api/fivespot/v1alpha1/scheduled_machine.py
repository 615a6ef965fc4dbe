"""ScheduledMachine: a machine that joins the cluster when its window opens, and leaves when it closes.

Fields that the original has keep their names, types, defaults and bounds, so that a manifest written for it applies
unchanged. Nothing here is stricter than it was there: what cannot be understood is told by `schedule.grammar`, at
admission and by the controller, and never keeps an object from being switched off, deleted or freed.
"""

from __future__ import annotations

from typing import Annotated, ClassVar, Final, TypeAlias

from pydantic import Field

from homelab_api.fivespot.v1alpha1.vocabulary import MachinePhase, Mode
from homelab_api.meta import Conditions, JsonObject, KubeModel, ResourceInfo, Time
from homelab_api.partial import Spec, TolerantObject
from homelab_api.schema import AnyObject, Bounds, ListKind, Nullable, OneOf, Rule, Shown, Unbounded
from homelab_api.v2alpha1.nodeclaim import SlotRef
from homelab_api.v2alpha1.vocabulary import Call

GROUP: Final = "5spot.finos.org"
"""API group of ScheduledMachine, and the prefix of its labels, annotations and finalizer."""
FINALIZER: Final = f"{GROUP}/scheduledmachine"
"""On a ScheduledMachine from its first pass on: its machine leaves before the object does."""
LABEL_SCHEDULED_MACHINE: Final = f"{GROUP}/scheduled-machine"
"""On what was made for a ScheduledMachine: its name."""
ANNOTATION_MACHINE_UID: Final = f"{GROUP}/scheduled-machine-uid"
"""On the same: its uid. What carries another one is not ours, whatever its name."""
ANNOTATION_OVERRIDE: Final = f"{GROUP}/override"
"""`<until>/<on|off>`: until that instant the window is open, or closed, whatever the schedule says."""
ANNOTATION_OUTSIDE_WINDOW: Final = f"{GROUP}/outside-window"
"""`true` on a claim made by hand: its machine is wanted though no window is open."""
ANNOTATION_RECLAIM_DISABLED: Final = f"{GROUP}/reclaim-disabled"
"""On a ScheduledMachine: the request for which its schedule was switched off. Enabled beside this: enabled since."""
ANNOTATION_RETURN_NOW: Final = f"{GROUP}/return-now"
"""On a ScheduledMachine of Cluster API: a person gives the machine back, without a pause. Taken off when it is used."""
ANNOTATION_ABANDON: Final = f"{GROUP}/abandon"
"""On a ScheduledMachine in deletion: its own uid lets it go though its machine's deletion is stuck."""
ANNOTATION_APPLIED_TAINTS: Final = f"{GROUP}/applied-taints"
"""On a node: JSON, the taints that a ScheduledMachine put there, each as key and effect."""

Text: TypeAlias = Annotated[str, Unbounded()]
"""What the original's CRD does not bound is not bounded here: `schedule.grammar` reads it."""
Word: TypeAlias = Annotated[str, Bounds(max_length=316)]


class TimeWindow(KubeModel):
    """A span of the day, to the minute by the wall clock."""

    days: Annotated[list[Word], ListKind("atomic"), Bounds(max_items=7)] = Field(default_factory=list)
    """Days on which the window begins, like `mon-fri`; none means every day."""
    from_: Annotated[str, Bounds(max_length=16)] = Field(alias="from")
    """First minute, like `"22:30"`."""
    to: Annotated[str, Bounds(max_length=16)]
    """The minute at which it ends, `"24:00"` for midnight; one before `from` is on the next day."""


class ScheduleException(KubeModel):
    """Days without a window, by the schedule's own calendar."""

    from_: Annotated[str, Bounds(max_length=16)] = Field(alias="from")
    """First day, like `"2026-12-24"`."""
    to: Annotated[str, Bounds(max_length=16)] = ""
    """Last day; absent: the first is the only one."""
    reason: Annotated[str, Bounds(max_length=256)] = ""
    """Why, for people."""


class Schedule(KubeModel):
    """When the machine serves: the union of whole hours on weekdays and of windows, without the exceptions."""

    days_of_week: Annotated[list[Text], ListKind("atomic")] = Field(default_factory=list)
    """Days like `mon`, or ranges like `fri-mon`; commas join them."""
    hours_of_day: Annotated[list[Text], ListKind("atomic")] = Field(default_factory=list)
    """Whole hours like `9`, or ranges like `9-17`, both ends included; commas join them."""
    windows: Annotated[list[TimeWindow], ListKind("atomic"), Bounds(max_items=64)] = Field(default_factory=list)
    """Spans to the minute, beside the hours above."""
    exceptions: Annotated[list[ScheduleException], ListKind("atomic"), Bounds(max_items=512)] = Field(
        default_factory=list
    )
    """Days on which no window is open."""
    timezone: Annotated[str, Bounds(max_length=64)] = "UTC"
    """Name of the time zone whose clocks count, like `Europe/Berlin`."""
    enabled: bool = True
    """Whether the schedule is followed. Leave it out of Git: a reclaim switches it off."""


class EmbeddedObject(KubeModel):
    """An object of Cluster API, as it is to be made."""

    api_version: Text
    """Its group and version, like `infrastructure.cluster.x-k8s.io/v1beta1`."""
    kind: Text
    """Its kind."""
    spec: Annotated[JsonObject, AnyObject()]
    """Its spec, passed on as it is."""


class MachineTemplate(KubeModel):
    """What the Machine carries beside our own marks."""

    labels: dict[str, Text] = Field(default_factory=dict)
    """Its labels."""
    annotations: dict[str, Text] = Field(default_factory=dict)
    """Its annotations."""


class NodeTaint(KubeModel):
    """A taint of the machine's node."""

    key: Text
    """Its key."""
    value: Annotated[Text | None, Nullable()] = None
    """Its value; an empty one is none."""
    effect: Annotated[str, OneOf(("NoSchedule", "PreferNoSchedule", "NoExecute"))]
    """What it does to pods that do not tolerate it."""


NodeTaints: TypeAlias = Annotated[list[NodeTaint], ListKind("atomic")]


_SLOT_OR_CLUSTER: Final = Rule(
    "has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))",
    "name a slot in slotRef, or set clusterName, bootstrapSpec and infrastructureSpec",
    reason="FieldValueRequired",
)
_SLOT_ALONE: Final = Rule(
    "!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec) || "
    "has(self.machineTemplate) || has(self.nodeTaints))",
    "clusterName, bootstrapSpec, infrastructureSpec, machineTemplate and nodeTaints are for Cluster API: take them "
    "out, or take slotRef out",
    reason="FieldValueForbidden",
)
_SAME_SLOT: Final = Rule(
    "has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)",
    "slotRef is immutable: delete this ScheduledMachine and make a new one",
    reason="FieldValueForbidden",
)


class ScheduledMachineSpec(Spec):
    """Which machine, when, and how it leaves."""

    rules: ClassVar[tuple[Rule, ...]] = (_SLOT_OR_CLUSTER, _SLOT_ALONE, _SAME_SLOT)

    schedule: Schedule
    """When it serves."""
    slot_ref: SlotRef | None = None
    """The slot whose machine serves by this schedule. Immutable; without it the machine is one of Cluster API."""
    mode: Annotated[Mode, OneOf(tuple(Mode))] = Mode.ALWAYS
    """For a slot: whether an open window claims the machine, or only lets others claim it."""
    cluster_name: Annotated[str | None, Bounds(min_length=1, max_length=63)] = None
    """The Cluster API cluster that the machine joins."""
    bootstrap_spec: EmbeddedObject | None = None
    """What prepares the machine for its cluster."""
    infrastructure_spec: EmbeddedObject | None = None
    """What reaches the machine."""
    machine_template: Annotated[MachineTemplate | None, Nullable()] = None
    """Labels and annotations of the Machine."""
    priority: Annotated[int, Bounds(minimum=0, maximum=255)] = 50
    """Kept for manifests that have it; without effect."""
    graceful_shutdown_timeout: Text = "5m"
    """How long the machine serves on after its window, so that work can end."""
    node_drain_timeout: Text = "5m"
    """How long its pods may take to leave after that."""
    kill_switch: Annotated[bool, Shown()] = False
    """The machine leaves at once, without grace and drain, and stays away until this is off."""
    kill_if_commands: Annotated[
        list[Annotated[str, Bounds(min_length=1, max_length=256)]] | None, ListKind("atomic"), Bounds(max_items=100)
    ] = None
    """When a process of the machine's owner matches one of these, the machine is given back at once (opt-in)."""
    node_taints: NodeTaints | None = None
    """Taints that the machine's node carries while it serves."""


class ObjectRef(KubeModel):
    """An object that was made for a ScheduledMachine, or a node."""

    api_version: Word = ""
    """Its group and version."""
    kind: Word = ""
    """Its kind."""
    name: Word
    """Its name."""
    namespace: Word = ""
    """Its namespace, empty for the ScheduledMachine's own."""
    uid: Word = ""
    """Its identity."""


class ClaimRef(KubeModel):
    """The claim that the machine serves by."""

    name: Word
    """Its name."""
    uid: Word
    """Its identity."""
    call: Call | None = None
    """Who asked for it."""


class ReclaimStatus(KubeModel):
    """The last time that the machine went back to its owner."""

    node_name: Word = ""
    """The node that left."""
    node_uid: Word = ""
    """Its identity; with `requestedAt` that of the request."""
    reason: Annotated[str, Bounds(max_length=1024)] = ""
    """Why, as it was asked for."""
    requested_at: Word = ""
    """The instant that the request stated: text, compared for equality only."""
    by_hand: bool | None = None
    """A person took this machine of Cluster API: enabling the schedule does not bring it back."""
    handled_at: Time | None = None
    """When it was done."""
    disabled_generation: int | None = None
    """The first generation that was seen after the schedule was switched off for it."""
    returned_at: Time | None = None
    """When its schedule took the machine back: from then on this return is among `returns`."""
    returns: int = 0
    """How often the machine came back since, in short succession."""


class ScheduledMachineStatus(KubeModel):
    """Reports, and the few instants that must outlast a manager; `schedule.law` lists which of them decide."""

    phase: MachinePhase | None = None
    """What the machine does."""
    message: Annotated[str, Bounds(max_length=32768)] = ""
    """Why, in words."""
    in_schedule: bool = False
    """Whether a window is open."""
    next_activation: Time | None = None
    """When the next window opens."""
    next_cleanup: Time | None = None
    """When the present window closes; during a grace: when it ends."""
    last_scheduled_time: Time | None = None
    """When its machine was last asked for."""
    shutdown_started_at: Time | None = None
    """When the present grace began."""
    skip_until: Time | None = None
    """Until when an open window claims no machine, because somebody ended its claim by hand."""
    node_ref: ObjectRef | None = None
    """The machine's node."""
    provider_id: Annotated[str, Bounds(max_length=1024)] = Field(default="", alias="providerID")
    """The machine's provider id."""
    machine_ref: ObjectRef | None = None
    """The Machine of Cluster API."""
    bootstrap_ref: ObjectRef | None = None
    """What prepares it."""
    infrastructure_ref: ObjectRef | None = None
    """What reaches it."""
    claim_ref: ClaimRef | None = None
    """The live claim of the slot."""
    applied_node_taints: NodeTaints = Field(default_factory=list)
    """Taints that were put on the node."""
    reclaim: ReclaimStatus | None = None
    """The last emergency reclaim."""
    conditions: Conditions = Field(default_factory=list)
    """Conditions of the machine; see docs/reasons."""
    observed_generation: int | None = None
    """The generation of the spec that the status is about."""


class ScheduledMachine(TolerantObject):
    """A machine that serves by the clock."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(GROUP, "v1alpha1", "ScheduledMachine", "scheduledmachines")

    spec: ScheduledMachineSpec
    """Which machine, when, and how it leaves."""
    status: ScheduledMachineStatus = Field(default_factory=ScheduledMachineStatus)
    """What it does now, and what comes next."""
