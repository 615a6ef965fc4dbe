"""ScheduledMachine: a machine that joins the cluster when its schedule window opens and leaves when it closes.

The kind comes from finos/5-spot, and its fields keep their names and meanings. The schema adds size limits. The
webhook and the controller do the remaining validation, and an invalid object can always be disabled, deleted and
finalized. See docs/design/schedules.md, and docs/integrations/migrate-from-5-spot.md for the differences.
"""

import re
from typing import TYPE_CHECKING, Annotated, ClassVar, Final, override

from pydantic import Field

from homelab_api.fivespot.v1beta1.enums import EnabledField, MachinePhase, Mode
from homelab_api.meta import Conditions, JsonObject, KubeModel, ResourceInfo, Time
from homelab_api.partial import Spec, TolerantObject
from homelab_api.schema import (
    ONE_OR_MORE,
    AnyObject,
    Bounds,
    CelRule,
    DnsSubdomain,
    ExplicitDefault,
    IntOrText,
    KindName,
    ListType,
    NoDefault,
    Nullable,
    OneOf,
)
from homelab_api.time_window import TimeWindow
from homelab_api.v2alpha1.enums import Call
from homelab_api.v2alpha1.nodeclaim import SlotRef

if TYPE_CHECKING:
    from collections.abc import Collection

GROUP: Final = "5spot.finos.org"
"""API group of ScheduledMachine. Also the prefix of its labels, annotations and finalizer."""
SCHEDULE_PROVIDER_GROUP: Final = f"spotschedules.{GROUP}"
"""API group of all schedule providers."""
FINALIZER: Final = f"{GROUP}/scheduledmachine"
"""On a ScheduledMachine, from the first reconcile: the machine is removed before the object is deleted."""
LABEL_SCHEDULED_MACHINE: Final = f"{GROUP}/scheduled-machine"
"""On objects created for a ScheduledMachine: its name."""
ANNOTATION_MACHINE_UID: Final = f"{GROUP}/scheduled-machine-uid"
"""On objects created for a ScheduledMachine: its UID. An object with another UID is never treated as its own."""
ANNOTATION_OVERRIDE: Final = f"{GROUP}/override"
"""`<until>/<on|off>`: forces the schedule window open or closed until the given time."""
ANNOTATION_RECLAIM_DISABLED: Final = f"{GROUP}/reclaim-disabled"
"""On a ScheduledMachine: the reclaim that disabled it. If `enabled` is true as well, it was enabled again since."""
ANNOTATION_RECLAIM_DISABLED_FIELD: Final = f"{GROUP}/reclaim-disabled-field"
"""On a ScheduledMachine: the field that the reclaim set to false. Empty if a user had already set it to false."""
ANNOTATION_RETURN_NOW: Final = f"{GROUP}/return-now"
"""On a Cluster API ScheduledMachine: returns the reclaimed machine without delay. Removed once it is used."""
ANNOTATION_ABANDON: Final = f"{GROUP}/abandon"
"""On a ScheduledMachine that is being deleted: set to its own UID to finish even if the machine's removal is stuck."""
ANNOTATION_APPLIED_TAINTS: Final = f"{GROUP}/applied-taints"
"""On a node: JSON list of the taints that a ScheduledMachine added, identified by key and effect."""

MAX_ENTRIES: Final = 256
"""The size limit of the lists and maps that 5-spot's CRD does not limit."""
_MAX_ANNOTATION_LENGTH: Final = 256 * 1024

ShortString = Annotated[str, Bounds(max_length=316)]
_Ranges = Annotated[list[IntOrText], *ONE_OR_MORE, Bounds(max_items=MAX_ENTRIES)]
_AnnotationValue = Annotated[str, Bounds(max_length=_MAX_ANNOTATION_LENGTH)]


class ScheduleException(KubeModel):
    """A range of days on which no window is open, in the schedule's time zone."""

    from_: Annotated[str, Bounds(max_length=16)] = Field(alias="from")
    """First day, for example `"2026-12-24"`, or `"12-24"` for every year."""
    to: Annotated[str, Bounds(max_length=16)] = ""
    """Last day (inclusive), in the same format. Defaults to `from`. A yearly range can cross the new year."""
    reason: Annotated[str, Bounds(max_length=256)] = ""
    """Human-readable reason."""


_REFERENCE_IS_COMPLETE: Final = CelRule(
    "has(self.apiVersion) == has(self.kind) && has(self.kind) == has(self.name)",
    "a reference to a schedule provider is incomplete: set all of apiVersion, kind and name",
    reason="FieldValueRequired",
)
_REFERENCE_EXCLUDES_WINDOWS: Final = CelRule(
    "!has(self.kind) || "
    + " && ".join(f"(!has(self.{field}) || size(self.{field}) == 0)" for field in ("windows", "exceptions")),
    "windows and exceptions cannot be combined with a schedule provider: remove them, or remove apiVersion, kind and "
    "name",
    reason="FieldValueForbidden",
)
_API_VERSION_FIX: Final = f"use the group {SCHEDULE_PROVIDER_GROUP}, as in {SCHEDULE_PROVIDER_GROUP}/v1alpha1"
_ProviderApiVersion = Annotated[
    str,
    Bounds(min_length=1, max_length=253),
    CelRule(
        f"self.matches('^{SCHEDULE_PROVIDER_GROUP.replace('.', '[.]')}/[A-Za-z0-9][-A-Za-z0-9.]*$')",
        f"not the apiVersion of a schedule provider: {_API_VERSION_FIX}",
        f"'\"' + self + '\" is not the apiVersion of a schedule provider: {_API_VERSION_FIX}'",
    ),
]


class Windows(KubeModel):
    """Open times: `daysOfWeek` and `hoursOfDay`, plus `windows`, minus `exceptions`."""

    days_of_week: _Ranges = Field(default_factory=list)
    """Days such as `mon`, or ranges such as `fri-mon`. An entry can list several, separated by commas."""
    hours_of_day: _Ranges = Field(default_factory=list)
    """Whole hours such as `9`, or inclusive ranges such as `9-17`. An entry can list several, separated by commas."""
    windows: Annotated[list[TimeWindow], ListType("atomic"), Bounds(max_items=64)] = Field(default_factory=list)
    """Time ranges with minute precision, in addition to `hoursOfDay`."""
    exceptions: Annotated[list[ScheduleException], ListType("atomic"), Bounds(max_items=512)] = Field(
        default_factory=list
    )
    """Days on which no window is open."""
    timezone: Annotated[str, Bounds(max_length=64), NoDefault()] = "UTC"
    """Time zone of the schedule, for example `Europe/Berlin`. The default is UTC."""


class Schedule(Windows):
    """When the machine is in the cluster: either inline windows, or a reference to a schedule provider.

    The inline windows are `daysOfWeek` and `hoursOfDay`, plus `windows`, minus `exceptions`. A reference consists of
    `apiVersion`, `kind` and `name`.
    """

    rules: ClassVar[tuple[CelRule, ...]] = (_REFERENCE_IS_COMPLETE, _REFERENCE_EXCLUDES_WINDOWS)

    api_version: _ProviderApiVersion | None = None
    """API group and version of the schedule provider. The group must be `spotschedules.5spot.finos.org`."""
    kind: KindName | None = None
    """Kind of the schedule provider, for example `TimeBasedSpotSchedule`."""
    name: DnsSubdomain | None = None
    """Name of the schedule provider, in the namespace of the ScheduledMachine."""
    enabled: bool = True
    """Whether the schedule is enabled. Do not set this field in Git, because a reclaim sets it to false."""

    @property
    def is_reference(self) -> bool:
        """Whether a schedule provider decides. `timezone` and `enabled` have their defaults on a reference too."""
        return bool(self.api_version or self.kind or self.name)

    @property
    def provider_label(self) -> str:
        """The schedule provider for use in a message, such as `TimeBasedSpotSchedule "nights"`. Empty if inline."""
        return f'{self.kind} "{self.name}"' if self.is_reference else ""


class ExtraMetadata(KubeModel):
    """Additional metadata for an object that is created for the machine."""

    labels: Annotated[dict[str, str], Bounds(max_properties=MAX_ENTRIES)] = Field(default_factory=dict)
    """Labels to add to the object."""
    annotations: Annotated[dict[str, _AnnotationValue], Bounds(max_properties=MAX_ENTRIES)] = Field(
        default_factory=dict
    )
    """Annotations to add to the object."""


class EmbeddedMetadata(ExtraMetadata):
    """Additional metadata for a Cluster API provider object."""

    # These two fields exist so that they are rejected with an explanation instead of being silently dropped.
    name: ShortString = ""
    """Must not be set. The operator names the object."""
    namespace: ShortString = ""
    """Must not be set. The object is created in the namespace of the ScheduledMachine."""


class EmbeddedObject(KubeModel):
    """Template for a Cluster API provider object."""

    api_version: str
    """API group and version, for example `infrastructure.cluster.x-k8s.io/v1beta1`."""
    kind: str
    """Kind of the object."""
    metadata: EmbeddedMetadata | None = None
    """Labels and annotations for the object."""
    spec: Annotated[JsonObject | None, AnyObject()] = None
    """Spec of the object, passed on unchanged. An empty spec is left out, unless the kind requires one."""


class KataConfig(KubeModel):
    """The source of a containerd configuration for Kata Containers, which 5-Spot copies to the node."""

    kind: Annotated[str, OneOf(("ConfigMap", "Secret"))]
    """Kind of the source."""
    name: ShortString
    """Name of the source."""
    namespace: ShortString = "5spot-system"
    """Namespace of the source."""
    key: ShortString = "kata-containers.toml"
    """Key of the configuration in the source."""
    restart_service: ShortString = "k0sworker.service"
    """The systemd unit that 5-Spot restarts."""


class KubeconfigSecretRef(KubeModel):
    """A reference to a kubeconfig in a Secret in the namespace of the ScheduledMachine."""

    name: DnsSubdomain
    """Name of the Secret."""
    key: Annotated[str, Bounds(min_length=1, max_length=253)] = "value"
    """Key of the kubeconfig in the Secret."""


class NodeTaint(KubeModel):
    """A taint for the machine's node."""

    key: str
    """Taint key."""
    value: Annotated[str | None, Nullable()] = None
    """Taint value. An empty value is the same as none."""
    effect: Annotated[str, OneOf(("NoSchedule", "PreferNoSchedule", "NoExecute"))]
    """Effect on pods that do not tolerate the taint."""


NodeTaints = Annotated[list[NodeTaint], ListType("atomic"), Bounds(max_items=MAX_ENTRIES)]


_SLOT_OR_CLUSTER: Final = CelRule(
    "has(self.slotRef) || (has(self.clusterName) && has(self.bootstrapSpec) && has(self.infrastructureSpec))",
    "set either slotRef, or all of clusterName, bootstrapSpec and infrastructureSpec",
    reason="FieldValueRequired",
)
_SLOT_EXCLUDES_CLUSTER_API: Final = CelRule(
    "!has(self.slotRef) || !(has(self.clusterName) || has(self.bootstrapSpec) || has(self.infrastructureSpec) || "
    "has(self.machineTemplate) || has(self.version) || has(self.nodeTaints) || has(self.kubeconfigSecretRef))",
    "clusterName, bootstrapSpec, infrastructureSpec, machineTemplate, version, nodeTaints and kubeconfigSecretRef "
    "are only for Cluster API: remove them, or remove slotRef",
    reason="FieldValueForbidden",
)
_MODE_NEEDS_SLOT: Final = CelRule(
    f"has(self.slotRef) || !has(self.mode) || self.mode != '{Mode.ON_DEMAND_OUTSIDE_WINDOWS}'",
    f'mode "{Mode.ON_DEMAND_OUTSIDE_WINDOWS}" needs slotRef, because a Cluster API machine cannot be woken on demand: '
    "remove mode",
    reason="FieldValueForbidden",
)
_SLOT_IS_IMMUTABLE: Final = CelRule(
    "has(self.slotRef) == has(oldSelf.slotRef) && (!has(self.slotRef) || self.slotRef.name == oldSelf.slotRef.name)",
    "slotRef is immutable: delete this ScheduledMachine and create a new one",
    reason="FieldValueForbidden",
)


class ScheduledMachineSpec(Spec):
    """The machine, its schedule and how it is removed."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        _SLOT_OR_CLUSTER,
        _SLOT_EXCLUDES_CLUSTER_API,
        _MODE_NEEDS_SLOT,
        _SLOT_IS_IMMUTABLE,
    )

    enabled: bool = True
    """If false, the machine is removed gracefully and stays out of the cluster, unless a user claims its slot.

    Do not set this field in Git, because a reclaim sets it to false if `schedule` refers to a provider.
    """
    schedule: Schedule
    """When the machine is in the cluster."""
    slot_ref: SlotRef | None = None
    """The slot that follows this schedule. Immutable. Omit it to create the machine with Cluster API instead."""
    mode: Annotated[Mode | None, OneOf(tuple(Mode))] = None
    """Slots only. `Always` requests the machine while a window is open. `OnDemand` only allows other requests then.

    `OnDemandOutsideWindows` is like `Always`, but allows other requests at any time. A user's claim always counts.
    Defaults to `OnDemandOutsideWindows` for a standalone machine, and to `Always` for a node.
    """
    cluster_name: Annotated[str | None, Bounds(min_length=1, max_length=63)] = None
    """The Cluster API cluster that the machine joins. Requires `bootstrapSpec` and `infrastructureSpec`."""
    kubeconfig_secret_ref: Annotated[KubeconfigSecretRef | None, Nullable()] = None
    """Kubeconfig of the cluster that the machine joins. Defaults to the Secret `<clusterName>-kubeconfig`, if any."""
    bootstrap_spec: EmbeddedObject | None = None
    """The Cluster API bootstrap config to create for the machine."""
    infrastructure_spec: EmbeddedObject | None = None
    """The Cluster API infrastructure object to create for the machine."""
    machine_template: Annotated[ExtraMetadata | None, Nullable()] = None
    """Labels and annotations for the Cluster API Machine."""
    version: Annotated[str | None, Bounds(min_length=1, max_length=256)] = None
    """Cluster API only. Kubernetes version of new Machines, such as `v1.34.1`. Defaults to the cluster's version."""
    kata: Annotated[KataConfig | None, Nullable()] = None
    """Has no effect. Accepted for compatibility with 5-Spot manifests, and reported in a condition."""
    priority: Annotated[int, Bounds(minimum=0, maximum=255)] = 50
    """Has no effect. Accepted for compatibility with 5-Spot manifests."""
    graceful_shutdown_timeout: IntOrText = "5m"
    """Grace period after the window closes. The node is cordoned, and its pods can finish before the drain starts."""
    node_drain_timeout: IntOrText = "5m"
    """Timeout of the drain that follows the grace period. A pod that cannot be evicted can keep the machine longer."""
    kill_switch: Annotated[bool, ExplicitDefault()] = False
    """Remove the machine immediately, without grace period or drain, and keep it out while this is true."""
    kill_if_commands: Annotated[
        list[Annotated[str, Bounds(min_length=1, max_length=256)]] | None, ListType("atomic"), Bounds(max_items=100)
    ] = None
    """Programs that trigger a reclaim when they start on the machine. Requires the reclaim agent."""
    node_taints: NodeTaints | None = None
    """Cluster API only. Taints to apply to the machine's node."""

    @property
    def disabled_fields(self) -> list[EnabledField]:
        """The fields that are false and therefore disable the ScheduledMachine."""
        values = {EnabledField.SPEC: self.enabled, EnabledField.SCHEDULE: self.schedule.enabled}
        return [field for field, value in values.items() if not value]

    @property
    def is_enabled(self) -> bool:
        """Whether both `spec.enabled` and `spec.schedule.enabled` are true."""
        return not self.disabled_fields

    @property
    def disabled_reason(self) -> str:
        """A phrase such as "spec.enabled is false", or "" if the ScheduledMachine is enabled."""
        return " and ".join(f"{field} is false" for field in self.disabled_fields)


def enabled_patch(fields: Collection[EnabledField], *, enabled: bool) -> JsonObject:
    """Return the merge patch of a ScheduledMachine that sets the given fields."""
    spec: JsonObject = {"enabled": enabled} if EnabledField.SPEC in fields else {}
    if EnabledField.SCHEDULE in fields:
        spec["schedule"] = {"enabled": enabled}
    return {"spec": spec}


class ObjectRef(KubeModel):
    """A reference to a node or to an object created for a ScheduledMachine."""

    api_version: ShortString = ""
    """API group and version of the object."""
    kind: ShortString = ""
    """Kind of the object."""
    name: ShortString
    """Name of the object."""
    namespace: ShortString = ""
    """Namespace of the object. Empty means the namespace of the ScheduledMachine."""
    uid: ShortString = ""
    """UID of the object."""


class ClaimRef(KubeModel):
    """A reference to the NodeClaim that keeps the machine on."""

    name: ShortString
    """Name of the claim."""
    uid: ShortString
    """UID of the claim."""
    call: Call | None = None
    """Source of the first request of the claim."""


class WorkloadClusterRef(KubeModel):
    """The workload cluster of a Cluster API machine."""

    secret_name: ShortString
    """Name of the Secret with the cluster's kubeconfig."""
    server_hash: ShortString
    """Hash of the API server's address. It shows whether a changed kubeconfig still refers to the same cluster."""


class ReclaimStatus(KubeModel):
    """The most recent reclaim of the machine."""

    node_name: ShortString = ""
    """Name of the reclaimed node."""
    node_uid: ShortString = ""
    """UID of the node."""
    reason: Annotated[str, Bounds(max_length=1024)] = ""
    """Reason given in the request."""
    requested_at: ShortString = ""
    """Time given in the request."""
    by_hand: bool | None = None
    """A user reclaimed this Cluster API machine manually, so enabling the schedule does not return it."""
    handled_at: Time | None = None
    """When the reclaim was completed."""
    disabled_generation: int | None = None
    """First generation observed after the reclaim disabled the schedule."""
    returned_at: Time | None = None
    """When the schedule returned the machine to the cluster."""
    returns: int = 0
    """Number of automatic returns in short succession. Each one increases the delay before the next."""


class SpotScheduleStatus(KubeModel):
    """The last known answer of the schedule provider."""

    resolved: bool = False
    """Whether the schedule provider currently gives an answer."""
    active: bool | None = None
    """The last known answer. It holds while `resolved` is false. Without one, unset or false."""
    reason: ShortString = ""
    """Reason of the SpotScheduleResolved condition."""
    message: Annotated[str, Bounds(max_length=32768)] = ""
    """Message of the SpotScheduleResolved condition."""
    provider_generation: int | None = None
    """The schedule provider's `status.observedGeneration` at its last answer. Informational."""
    last_transition_time: Time | None = None
    """When `active` last changed."""


class ScheduledMachineStatus(KubeModel):
    """Observed state of the schedule and its machine."""

    phase: MachinePhase | None = None
    """Current phase."""
    message: Annotated[str, Bounds(max_length=32768)] = ""
    """Human-readable explanation of the phase."""
    ready: bool = False
    """Whether the phase is `Active`. The `MachineReady` condition shows whether the node is ready."""
    in_schedule: bool = False
    """Whether a window is open."""
    next_activation: Time | None = None
    """When the next window opens."""
    next_cleanup: Time | None = None
    """When the current window closes. During a grace period, when the grace period ends."""
    last_scheduled_time: Time | None = None
    """When the schedule last requested the machine."""
    shutdown_started_at: Time | None = None
    """When the current grace period started."""
    node_ref: ObjectRef | None = None
    """The machine's node."""
    workload_cluster: WorkloadClusterRef | None = None
    """The cluster of the machine's node, unless that is the cluster in which the operator runs."""
    provider_id: Annotated[str, Bounds(max_length=1024)] = Field(default="", alias="providerID")
    """Provider ID of the machine."""
    machine_ref: ObjectRef | None = None
    """The Cluster API Machine."""
    bootstrap_ref: ObjectRef | None = None
    """The Cluster API bootstrap config."""
    infrastructure_ref: ObjectRef | None = None
    """The Cluster API infrastructure object."""
    claim_ref: ClaimRef | None = None
    """The active claim of the slot."""
    applied_node_taints: NodeTaints = Field(default_factory=list)
    """Taints that the operator added to the node."""
    spot_schedule: SpotScheduleStatus | None = None
    """The last known answer of the schedule provider. Only set if `spec.schedule` is a reference."""
    reclaim: ReclaimStatus | None = None
    """The most recent emergency reclaim."""
    conditions: Conditions = Field(default_factory=list)
    """Conditions of the ScheduledMachine."""
    observed_generation: int | None = None
    """Generation of the spec that this status describes."""


class ScheduledMachine(TolerantObject):
    """A machine that joins and leaves the cluster on a schedule."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(GROUP, "v1beta1", "ScheduledMachine", "scheduledmachines")

    spec: ScheduledMachineSpec
    """The machine, its schedule and how it is removed."""
    status: ScheduledMachineStatus = Field(default_factory=ScheduledMachineStatus)
    """Current state and the next scheduled change."""

    def with_spot_schedule(self, answer: SpotScheduleStatus | None) -> ScheduledMachine:
        """Return a copy that has this `status.spotSchedule`."""
        return self.model_copy(update={"status": self.status.model_copy(update={"spot_schedule": answer})})

    @classmethod
    @override
    def _placeholders(cls, metadata: JsonObject, status: JsonObject) -> JsonObject:
        """Keep the slot whose claim the status names, as `<slot>-<hash>`, so that its machine stays on."""
        del metadata
        match status.get("claimRef"):
            case {"name": str(name)} if found := re.fullmatch(r"(.+)-[0-9a-f]{8}", name):
                return {"schedule": {}, "slotRef": {"name": found[1]}}
        return {"schedule": {}}
