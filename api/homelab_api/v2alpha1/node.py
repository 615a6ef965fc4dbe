"""Node: a slot, which describes one physical machine.

A slot has no field for the desired power state. The machine stays on while an active NodeClaim exists for the slot.
"""

import re
from typing import Annotated, ClassVar, Final, override

from pydantic import Field, model_validator

from homelab_api import names
from homelab_api.driver_catalog import TWO_WAY_DRIVERS
from homelab_api.meta import Conditions, Duration, KubeModel, ResourceInfo, Time
from homelab_api.partial import LOOKUP_NAME, UNKNOWN_NAME, Spec, TolerantObject
from homelab_api.schema import (
    ANY_STRING,
    NAME_FITS_LABEL,
    Bounds,
    CelRule,
    DecimalOrEmpty,
    DnsLabel,
    DnsSubdomain,
    Labels,
    ListType,
    NodeAnnotations,
    Nullable,
    Number,
    OneOf,
    OptionalInCrd,
    ResourceList,
    SchemaFrom,
    max_duration,
)
from homelab_api.v2alpha1.connections import WakeOnConnection
from homelab_api.v2alpha1.energy import ClaimEnergy, EnergyRecord, SlotEnergy
from homelab_api.v2alpha1.enums import (
    Call,
    ClaimPhase,
    DisplayStatus,
    NodeObjects,
    PowerState,
    Reason,
    SlotCondition,
    SlotHealth,
    SlotPhase,
)
from homelab_api.v2alpha1.group import Group, Taints
from homelab_api.v2alpha1.pod import MIN_JOB_TTL, MinimalPodSpec
from homelab_api.v2alpha1.power import DEFAULT_TIMEOUT, ActivityCheck, Sleep, SlotPower
from homelab_api.v2alpha1.probe import Probe, ProbeStatus
from homelab_api.v2alpha1.request import PowerObstacleList, PowerOffDelayList, RequestList

Name = Annotated[str, Bounds(max_length=253)]

_COMMAND_FIELDS: Final = ("command", "powerOff", "entity", "commandTopic", "offPayload")
_SUSPENDS: Final = re.compile(r"(?i)suspend|hibernat|managedsave|rtcwake|/sys/power/state|(?:ctl |[-_./'])sleep(?:'|_)")
"""Matches the `repr` of a command or request that suspends, but not `sleep 5`. A wrong match only keeps a Node."""
_NODE_COLLECTIONS: Final = (
    "nodeCapacity",
    "nodeLabels",
    "nodeAnnotations",
    "nodeTaints",
    "taintsToRemove",
    "killIfCommands",
)
_PHASE_OR_EMPTY: Final = OneOf(("", *SlotPhase))


class Pricing(KubeModel):
    """Hourly cost of a machine and of a pod."""

    hourly_rate: DecimalOrEmpty = "0"
    """Hourly cost of the machine. The cheapest free machine is powered on first."""
    pod_rate: DecimalOrEmpty = "0"
    """Hourly cost of a pod on the machine."""


class Watts(KubeModel):
    """Estimated power consumption of the machine."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "!has(self.idle) || !has(self.max) || self.max == 0.0 || self.idle <= self.max",
            "watts.idle is greater than watts.max: lower idle or raise max",
        ),
    )

    idle: Annotated[Number, Bounds(minimum=0, maximum=100000)] = 0
    """Watts when idle."""
    max: Annotated[Number, Bounds(minimum=0, maximum=100000)] = 0
    """Watts under full load."""
    standby: Annotated[Number, Bounds(minimum=0, maximum=100000)] = 0
    """Watts when powered off."""


def _one_method_rule(operation: str, state: str) -> CelRule:
    """Return a rule that requires either a driver or a pod spec for an operation, not both.

    Args:
        operation: "startup" or "shutdown".
        state: The resulting power state, "on" or "off", for the error message.
    """
    drivers = " || ".join(f"has(self.power.{name})" for name in (operation, *TWO_WAY_DRIVERS))
    wake_only = " || has(self.probe) && !has(self.shutdownPodSpec)" if operation == "shutdown" else ""
    return CelRule(
        f"has(self.{operation}PodSpec) != (has(self.power) && ({drivers})){wake_only}",
        f"exactly one way to power {state} the machine is required: set either a driver in spec.power or "
        f"spec.{operation}PodSpec",
        field_path=f".{operation}PodSpec",
    )


def _node_only_rule(field: str, is_unset: str = "size({}) == 0") -> CelRule:
    return CelRule(
        f"!has(self.probe) || !has(self.{field}) || {is_unset.format(f'self.{field}')}",
        f"{field} needs a Kubernetes node: remove it from a slot that has a probe",
        field_path=f".{field}",
    )


class Circuit(KubeModel):
    """The electrical circuit of a machine, for example a breaker, UPS or power strip."""

    name: DnsLabel
    """Name of the circuit. Slots with the same name share it, even across pools."""
    max_booting: Annotated[int, Bounds(minimum=1, maximum=1000)] = 1
    """Maximum number of machines on the circuit that boot at once. If slots differ, the smallest value applies."""


class SlotSpec(Spec):
    """Desired state of a slot. The operator never writes it."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "has(self.kubernetesNodeName) != has(self.probe)",
            "set exactly one of kubernetesNodeName, for a Kubernetes node, and probe, for any other machine",
            field_path=".kubernetesNodeName",
        ),
        _one_method_rule("startup", "on"),
        _one_method_rule("shutdown", "off"),
        *map(_node_only_rule, _NODE_COLLECTIONS),
        _node_only_rule("reclaimPodSpec", "false"),
        _node_only_rule("allowControlPlane", "!{}"),
        CelRule(
            "!has(self.wakeOnConnection) || has(self.probe)",
            "wakeOnConnection needs a standalone machine: remove it from a slot that has kubernetesNodeName",
            field_path=".wakeOnConnection",
        ),
    )

    kubernetes_node_name: Annotated[DnsSubdomain, LOOKUP_NAME] = Field(default="", exclude_if=lambda name: not name)
    """Node name that the machine's kubelet registers. It cannot change while a claim is active."""
    probe: Probe | None = None
    """For a machine that is not a Kubernetes node: how the operator sees that it is on. Its shutdown is optional."""
    wake_on_connection: Annotated[WakeOnConnection | None, Nullable()] = None
    """Wakes a machine with a probe when a client connects to it. Needs the Helm value `wakeOnConnection.enabled`."""
    depends_on: Annotated[list[DnsSubdomain], ListType("set"), Bounds(max_items=8)] = Field(default_factory=list)
    """Slots in this namespace whose machines must be on while this one is, for example its hypervisor."""
    power: SlotPower | None = None
    """Built-in power drivers. Power-on and power-off each need either a driver or a custom pod."""
    startup_pod_spec: MinimalPodSpec | None = None
    """Custom pod that powers the machine on."""
    shutdown_pod_spec: MinimalPodSpec | None = None
    """Custom pod that powers the machine off."""
    reclaim_pod_spec: MinimalPodSpec | None = None
    """Custom pod that makes a reclaimed machine leave the cluster without powering it off."""
    activity_check: Annotated[ActivityCheck | None, Nullable()] = None
    """Asks the machine before each power-off whether a person or a program is using it. If so, it stays on."""
    pricing: Pricing | None = None
    """Cost of the machine."""
    watts: Watts | None = None
    """Estimated power consumption, for the energy report."""
    circuit: Circuit | None = None
    """Electrical circuit of the machine. Limits simultaneous startups to reduce inrush current."""
    min_off_time: Annotated[Duration | None, max_duration("5m")] = None
    """How long the machine stays off before the next startup, for example `30s`. Some boards hang if it is sooner."""
    node_capacity: ResourceList = Field(default_factory=dict)
    """Allocatable resources of this machine. Each one overrides what its node reports in the pool's template."""
    node_labels: Labels = Field(default_factory=dict)
    """Labels kept on this machine's node, in addition to the pool's."""
    node_annotations: NodeAnnotations = Field(default_factory=dict)
    """Annotations kept on this machine's node."""
    node_taints: Taints = Field(default_factory=list)
    """Taints kept on this machine's node, in addition to the pool's."""
    taints_to_remove: Taints = Field(default_factory=list)
    """Taints to leave out of the pool's template, by key. This changes only the template: they stay on the node."""
    kill_if_commands: Annotated[
        list[Annotated[str, Bounds(min_length=1, max_length=256)]], ListType("set"), Bounds(max_items=64)
    ] = Field(default_factory=list)
    """Programs that trigger a reclaim when they start on the machine. Requires the reclaim agent."""
    allow_control_plane: bool = False
    """Manage the node even if it has a control plane role or runs the operator. The installation must allow this."""

    @model_validator(mode="before")
    @classmethod
    def _set_placeholder_name(cls, spec: object) -> object:
        """Make sure that only a slot with a probe lacks a node name."""
        if isinstance(spec, dict) and not any(map(spec.get, ("probe", "kubernetesNodeName", "kubernetes_node_name"))):
            return {"kubernetesNodeName": UNKNOWN_NAME, **spec}
        return spec

    @property
    def has_shutdown(self) -> bool:
        """Whether the slot has a way to power the machine off. Only a slot with a probe may lack one."""
        power = self.power
        return bool(self.shutdown_pod_spec or (power and (power.shutdown or power.has_known_driver(None))))

    @property
    def startup_timeout(self) -> int:
        """Timeout of the startup Job in seconds, from the pod spec or the driver."""
        if self.startup_pod_spec is not None:
            return self.startup_pod_spec.timeout_seconds
        return self.power.timeout_for(self.power.startup) if self.power is not None else DEFAULT_TIMEOUT

    @property
    def may_have_meter(self) -> bool:
        """Whether the machine is powered on by a smart plug, which may have an energy meter."""
        return self.power is not None and self.power.startup is not None and self.power.startup.plug is not None

    @property
    def startup_job_ttl(self) -> int:
        """Seconds for which the finished startup Job is kept."""
        return self.startup_pod_spec.job_ttl if self.startup_pod_spec else MIN_JOB_TTL

    @property
    def shutdown_timeout(self) -> int:
        """Timeout of the shutdown Job in seconds, from the pod spec or the driver."""
        if self.shutdown_pod_spec is not None:
            return self.shutdown_pod_spec.timeout_seconds
        return self.power.timeout_for(self.power.shutdown) if self.power is not None else DEFAULT_TIMEOUT

    @property
    @override
    def unsupported_reason(self) -> str:
        """A message naming the setting or driver that needs a newer version of the operator, or "" if there is none."""
        if self.unreadable_field:
            return super().unsupported_reason
        if self.kubernetes_node_name == UNKNOWN_NAME or (self.kubernetes_node_name and self.probe):
            return "spec.kubernetesNodeName: a slot needs exactly one of kubernetesNodeName and probe"
        return self._describe_unknown_method()

    def _describe_unknown_method(self) -> str:
        if self.probe is not None and not all(handler.target for handler in self.probe.handlers):
            return "spec.probe: this operator version does not support the method of the probe"
        power, needs_shutdown = self.power, self.probe is None or self.has_shutdown
        if self.startup_pod_spec is None and not (power and power.has_known_driver(power.startup)):
            return "spec.power: this operator version does not support the power-on driver"
        if needs_shutdown and self.shutdown_pod_spec is None and not (power and power.has_known_driver(power.shutdown)):
            return "spec.power: this operator version does not support the power-off driver"
        if self.activity_check is not None and not self.activity_check.methods():
            return "spec.activityCheck: this operator version does not support the method of the check"
        return ""


class LastClaim(KubeModel):
    """Summary of the slot's most recently finished claim. It remains after the claim is garbage collected."""

    name: Annotated[Name, OptionalInCrd()]
    """Name of the claim."""
    uid: Annotated[str, Bounds(max_length=64)] = ""
    """UID of the claim."""
    phase: Annotated[ClaimPhase, OptionalInCrd()]
    """Final phase of the claim."""
    attempt: int = 0
    """Number of this consecutive startup attempt."""
    call: Annotated[Call | None, ANY_STRING] = None
    """Source of the claim."""
    group: Name = ""
    """Pool that the claim was created for."""
    reason: Annotated[Reason | None, ANY_STRING] = None
    """Why the claim ended."""
    requested_at: Time | None = None
    """When the machine was requested."""
    deadline_at: Time | None = None
    """Startup deadline, if the machine never became ready."""
    finished_at: Time | None = None
    """When the claim ended."""
    scaled_down_at: Time | None = None
    """When the claim was deleted. Absent if it ended without being deleted."""
    shutdown_attempts: int = 0
    """Number of shutdown attempts when the claim ended."""
    last_shutdown_attempt_at: Time | None = None
    """When the last of those attempts was made."""
    reached_ready: bool = False
    """Whether the machine became ready."""
    last_failure_at: Time | None = None
    """When a startup last failed. Absent if no consecutive failures are counted."""
    energy: ClaimEnergy | None = None
    """Energy used for the claim."""


class SlotTransition(KubeModel):
    """A phase change in the slot's recent history."""

    at: Annotated[Time, OptionalInCrd()]
    """When the change was recorded."""
    from_phase: Annotated[SlotPhase | None, _PHASE_OR_EMPTY] = Field(default=None, alias="from")
    """Previous phase. Absent for the slot's first phase."""
    to: SlotPhase
    """New phase."""
    claim: Name | None = None
    """The claim at that time."""
    reason: Annotated[str | None, Bounds(max_length=320)] = None
    """Reason for the change."""


class DisplayStatusChange(KubeModel):
    """A change of the slot's display status."""

    at: Time
    """When the change was recorded."""
    to: Annotated[DisplayStatus, ANY_STRING]
    """New display status."""


class MeterRecord(KubeModel):
    """Which power meters have measured the running machine. Only their low readings show that it is off."""

    verified: Annotated[list[Annotated[str, Bounds(max_length=16)]], ListType("atomic"), Bounds(max_items=8)] = Field(
        default_factory=list
    )
    """For each meter that has read `idleBelowWatts` or more, a hash of its device's settings."""
    reset_at: Time | None = None
    """When `verified` was last cleared, because a meter contradicted the state of the machine."""


class SlotStatus(KubeModel):
    """Observed state of a slot. Only `probe` chooses an operation. A test lists the readers of `lastClaim`."""

    display_status: Annotated[DisplayStatus | None, ANY_STRING] = None
    """What is happening to the machine, as shown in the STATUS column. The Ready condition has the reason."""
    display_status_since: Time | None = None
    """When `displayStatus` last changed."""
    display_status_history: Annotated[list[DisplayStatusChange], ListType("atomic"), Bounds(max_items=1024)] = Field(
        default_factory=list
    )
    """Up to 64 recent changes of `displayStatus`, oldest first. The timeline in the web UI shows them."""
    power_state: PowerState | None = None
    """`on` if the node is Ready or the probe succeeds, otherwise `off`. The Observed condition has details."""
    health: SlotHealth | None = None
    """`healthy` if the node is Ready, `unknown` with the condition PowerUnknown, otherwise `offline`."""
    last_startup_time: Time | None = None
    """When the machine last became ready after a startup."""
    last_shutdown_time: Time | None = None
    """When the phase last became `off` after the machine had been powered on."""
    phase: SlotPhase | None = None
    """Lifecycle phase of the slot. Users see `displayStatus` instead."""
    claim: Name = ""
    """Name of the active claim, if any."""
    requests: RequestList = Field(default_factory=list)
    """All requests for the machine, including those that are overruled."""
    power_off_delays: PowerOffDelayList = Field(default_factory=list)
    """Everything that delays the power-off. Empty unless a power-off is due."""
    obstacles: PowerObstacleList = Field(default_factory=list)
    """What forbids power commands, such as a protected node. It is listed even if no command is due."""
    last_claim: LastClaim | None = None
    """Summary of the most recently finished claim."""
    last_transition_time: Time | None = None
    """When the phase last changed."""
    previous_phase: Annotated[SlotPhase | None, _PHASE_OR_EMPTY] = None
    """The previous phase."""
    recent_transitions: Annotated[list[SlotTransition], ListType("atomic"), Bounds(max_items=512)] = Field(
        default_factory=list
    )
    """Up to 32 phase changes of the last 24 hours, oldest first."""
    recent_activations: Annotated[list[Time], ListType("atomic"), Bounds(max_items=4096)] = Field(default_factory=list)
    """Times of up to 512 boots in the last 24 hours."""
    activations_total: int = 0
    """Number of boots since the slot was created."""
    activations_last24_h: int = Field(default=0, alias="activationsLast24H")
    """Number of boots in the last 24 hours."""
    energy: Annotated[SlotEnergy, SchemaFrom(EnergyRecord)] = None
    """Energy use up to the last phase or power change. `homelab-autoscaler energy` adds the time since then."""
    probe: ProbeStatus | None = None
    """The latest result of `spec.probe`."""
    meters: MeterRecord | None = None
    """The power meters that a Job may trust before it removes power."""
    conditions: Conditions = Field(default_factory=list)
    """Conditions of the slot."""
    observed_generation: int | None = None
    """Generation of the spec that this status describes."""


class Node(TolerantObject):
    """A slot, which describes one physical machine. It is not the Kubernetes Node that the kubelet registers."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(names.GROUP, "v2alpha1", "Node", "nodes")
    rules: ClassVar[tuple[CelRule, ...]] = (NAME_FITS_LABEL,)

    spec: SlotSpec
    """The machine and how to power it on and off."""
    status: SlotStatus = Field(default_factory=SlotStatus)
    """Observed state of the machine."""

    @property
    def group(self) -> str:
        """Name of the slot's pool, from either of the two group labels, or "" if neither is set."""
        labels = self.metadata.labels
        return labels.get(names.LABEL_GROUP) or labels.get(names.LABEL_SHORT_GROUP, "")

    @property
    def group_conflict(self) -> str:
        """A message if the two group labels name different pools, otherwise ""."""
        short = self.metadata.labels.get(names.LABEL_SHORT_GROUP)
        if not short or short == self.group:
            return ""
        return (
            f'the labels "{names.LABEL_GROUP}: {self.group}" and "{names.LABEL_SHORT_GROUP}: {short}" name different '
            "pools. Remove one of them, or give both the same value"
        )

    def always_keeps_node(self, group: Group | None) -> bool:
        """Return whether the slot or its pool is configured to keep the core Node while the machine is off."""
        power = self.spec.power
        if power is not None and power.sleep is Sleep.KEEP_NODE:
            return True
        policy = group.spec.node_objects if group else NodeObjects.AUTO
        # A new Node gets another pod CIDR, which the network bridge of a resumed machine rejects.
        return policy is NodeObjects.KEEP or (policy is NodeObjects.AUTO and self.may_suspend)

    @property
    def may_suspend(self) -> bool:
        """Whether the slot sets `power.sleep`, or its shutdown command looks like a suspend."""
        power, script = self.spec.power, self.spec.shutdown_pod_spec
        steps = [settings for path, _, settings in (power.drivers() if power else ()) if ".shutdown." in path]
        commands = [step.get(field) for step in steps for field in _COMMAND_FIELDS]
        commands += [" ".join((*script.command, *script.args))] if script else []
        return bool((power and power.sleep) or _SUSPENDS.search(repr(commands)))

    def keeps_node(self, group: Group | None) -> bool:
        """Return whether the core Node is kept, as configured or as last reported. Do not base a deletion on this."""
        return self.always_keeps_node(group) or any(
            entry.type == SlotCondition.NODE_KEPT and entry.status == "True" for entry in self.status.conditions
        )
