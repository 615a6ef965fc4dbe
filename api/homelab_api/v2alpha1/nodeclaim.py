"""NodeClaim: a request for one machine to be on. See docs/design/claims.md."""

from datetime import timedelta
from typing import Annotated, ClassVar, Final, override

from pydantic import Field

from homelab_api import names
from homelab_api.meta import Condition, Conditions, Duration, JsonObject, KubeModel, ResourceInfo, Time
from homelab_api.partial import LOOKUP_NAME, UNKNOWN_NAME, Spec, TolerantObject
from homelab_api.schema import ANY_STRING, Bounds, CelRule, GroupName, ListType, immutable, max_duration
from homelab_api.v2alpha1.energy import ClaimEnergy
from homelab_api.v2alpha1.enums import Call, ClaimPhase, Reason
from homelab_api.v2alpha1.request import RequestList


class SlotRef(KubeModel):
    """A reference to a slot in the same namespace."""

    name: Annotated[
        str,
        LOOKUP_NAME,
        Bounds(min_length=1, max_length=253),
        CelRule(
            "self.size() <= 63 && self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",
            "not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots",
            "'\"' + self + '\" is not a valid slot name: use at most 63 lower-case letters, digits, dashes and dots'",
        ),
    ]
    """Name of a slot in the same namespace."""


Name = Annotated[str, Bounds(max_length=253)]


class ClaimSlotRef(SlotRef):
    """A Kubernetes ObjectReference to a slot. Only `name` is required."""

    api_version: Name | None = None
    """Must be in the API group `infra.homecluster.dev`."""
    kind: Name | None = None
    """Must be `Node`."""
    namespace: Name | None = None
    """Must be the claim's namespace."""
    uid: Name | None = None
    """Ignored, because a restore from a backup changes the UID of the slot."""
    resource_version: Name | None = None
    """Ignored."""
    field_path: Name | None = None
    """Ignored."""


_RECREATE_HINT: Final = "delete this claim and create a new one"
_MAX_INT32: Final = 2**31 - 1

MAX_DRAIN_TIMEOUT: Final = timedelta(hours=24)
"""Maximum `drainTimeout` of a claim. Keep it in sync with the validation rule on that field."""


class NodeClaimRequest(KubeModel):
    """The first request, for which the claim was created. `status.requests` lists the current ones."""

    call: Annotated[Call, immutable("spec.request.call", _RECREATE_HINT)]
    """Source of the request. Use `Manual` to keep the machine on until you delete the claim. Immutable."""
    group: Annotated[GroupName, immutable("spec.request.group", _RECREATE_HINT)]
    """Name of the slot's Group. Immutable."""
    delta: int | None = None
    """How many machines Cluster Autoscaler requested in the same call. Informational: a claim is for one machine."""
    nodes: Annotated[list[Name] | None, Bounds(max_items=1000), ListType("atomic")] = None
    """The nodes that a `DeleteNodes` call named. Informational."""


class NodeClaimSpec(Spec):
    """The request. `slotRef`, `request.call` and `request.group` are immutable."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "!has(self.expiresAt) || !has(self.request) || self.request.call == 'Manual'",
            "spec.expiresAt is only allowed if spec.request.call is Manual: remove expiresAt",
            # This message leaves out the value of expiresAt. The API server cannot bound the length of a timestamp
            # converted to a string, and would reject the CRD.
            expression=(
                '\'spec.expiresAt is only allowed if spec.request.call is "Manual", not "\' + self.request.call + '
                "'\": remove expiresAt'"
            ),
            field_path=".expiresAt",
            reason="FieldValueForbidden",
        ),
    )

    slot_ref: Annotated[ClaimSlotRef, immutable("spec.slotRef", _RECREATE_HINT)]
    """The requested slot. Immutable."""
    request: NodeClaimRequest
    """The source of the claim and its pool."""
    requested_by: Annotated[str | None, Bounds(max_length=256)] = None
    """Who requested the machine, as free text."""
    requested_at: Time | None = None
    """When the machine was requested."""
    deadline_at: Time | None = None
    """Deadline for the startup. The operator clears it once the claim is ready.

    Without a deadline, a startup that never begins blocks the slot indefinitely.
    """
    expires_at: Time | None = None
    """When the request of a Manual claim that you create ends. If omitted, it lasts until you delete the claim."""
    max_node_provision_time: Annotated[Duration | None, max_duration()] = None
    """The pool's `maxNodeProvisionTime` when the claim was created."""
    ttl_seconds_after_finished: Annotated[int, Bounds(minimum=0, maximum=_MAX_INT32)] = 3600
    """Seconds for which the finished claim is kept. The operator keeps it for at least 120 seconds."""
    drain_timeout: Annotated[Duration | None, max_duration("24h")] = None
    """Overrides the pool's `drain.timeout` when this claim ends. At most 24h.

    The pool's `drain.onTimeout` still decides what happens afterwards. A drain in progress can only be shortened.
    """


class StrayPod(KubeModel):
    """A pod that keeps a machine on although it did not wake it."""

    name: Annotated[str, Bounds(max_length=317)] = ""
    """`namespace/name` of the oldest such pod. The `Idle` condition has the reason and the fix."""
    since: Time | None = None
    """Since when only such pods have kept the machine on."""


class NodeClaimStatus(KubeModel):
    """Observed state of a claim."""

    phase: ClaimPhase | None = None
    """Phase of the claim. An empty phase means pending."""
    reason: Annotated[Reason | None, ANY_STRING] = None
    """Why the claim is in this phase."""
    message: Annotated[str, Bounds(max_length=32768)] = ""
    """Human-readable details."""
    attempt: int = 0
    """Number of this startup attempt. It increases with each consecutive failure."""
    node_name: Name = ""
    """Name of the machine's Kubernetes node."""
    job_name: Name = ""
    """Name of the startup Job."""
    shutdown_attempts: Annotated[int, Bounds(minimum=0)] = 0
    """Number of shutdown Jobs that failed to power off the machine. Set it to 0 to retry immediately."""
    last_shutdown_attempt_at: Time | None = None
    """When the last failed shutdown was counted."""
    shutdown_job_name: Name = ""
    """Name of the last shutdown Job."""
    started_at: Time | None = None
    """When the startup began."""
    power_requested_at: Time | None = None
    """When power-on was requested."""
    ready_at: Time | None = None
    """When the machine became ready."""
    finished_at: Time | None = None
    """When the claim ended."""
    energy: ClaimEnergy | None = None
    """Energy used for the claim. Set when the claim ends. Absent if the claim never had the machine."""
    requests: RequestList = Field(default_factory=list)
    """The requests that keep the claim alive. A claim that has ended keeps its last list."""
    used_by_pods: bool = False
    """A pod has needed the machine during this claim, so the pool's idle timeout applies."""
    stray_pod: StrayPod | None = None
    """Set while wake on demand keeps the machine on only for pods that did not wake it."""
    conditions: Conditions = Field(default_factory=list)
    """Conditions of the claim."""
    observed_generation: int | None = None
    """Generation of the spec that this status describes."""


class NodeClaim(TolerantObject):
    """Keeps one machine on while it has requests. Create a Manual claim to request a machine yourself."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(names.GROUP, "v2alpha1", "NodeClaim", "nodeclaims")
    read_limit: ClassVar[int] = 64 * 1024

    spec: NodeClaimSpec
    """The requested machine and the limits of the request."""
    status: NodeClaimStatus = Field(default_factory=NodeClaimStatus)
    """Progress and result of the request."""

    @classmethod
    @override
    def _replace_unknown_values(cls, spec: JsonObject, status: JsonObject) -> dict[str, object]:
        """Replace an unknown `call` or phase with a safe value, in place. Return the original values by path.

        An unknown call becomes Manual, so that no controller ends the claim. An unknown phase becomes `failed` if
        `finishedAt` is set. Otherwise it becomes `ready`, so the claim counts as active.
        """
        replaced: dict[str, object] = {}
        request = spec.get("request")
        if isinstance(request, dict) and "call" in request and request["call"] not in tuple(Call):
            replaced["spec.request.call"] = request["call"]
            spec["request"] = {**request, "call": Call.MANUAL}
        if status.get("phase") not in (None, *ClaimPhase):
            replaced["status.phase"] = status["phase"]
            status["phase"] = ClaimPhase.FAILED if status.get("finishedAt") else ClaimPhase.READY
        return replaced

    @classmethod
    @override
    def _placeholders(cls, metadata: JsonObject, status: JsonObject) -> JsonObject:
        """Treat the claim as Manual. Without a `slotRef`, it blocks the slot that its label names."""
        del status
        slot_name = (metadata.get("labels") or {}).get(names.LABEL_NODE) or UNKNOWN_NAME
        return {"slotRef": {"name": slot_name}, "request": {"call": Call.MANUAL, "group": UNKNOWN_NAME}}

    @property
    def slot_name(self) -> str:
        """Name of the claim's slot. A label is used only if `spec.slotRef` cannot be parsed."""
        return self.spec.slot_ref.name

    @property
    def phase(self) -> ClaimPhase:
        """The phase, defaulting to pending so that a new claim counts as capacity immediately."""
        return self.status.phase or ClaimPhase.PENDING

    @property
    def active(self) -> bool:
        """Whether the phase is pending, booting or ready. A claim that is being deleted can still be active."""
        return self.phase.active

    @property
    def wants_machine(self) -> bool:
        """Whether the claim is active and not being deleted."""
        return self.active and not self.deleting

    @property
    def is_starting_up(self) -> bool:
        """Whether the claim is pending or booting and not being deleted, so its deadline and attempt limit apply."""
        return self.phase in {ClaimPhase.PENDING, ClaimPhase.BOOTING} and not self.deleting

    @property
    def committed(self) -> bool:
        """Whether the claim has the machine finalizer, which means that power-on may have been requested."""
        return names.FINALIZER_MACHINE in self.metadata.finalizers

    @property
    def holds_machine(self) -> bool:
        """Whether the claim is active, or is terminal but still committed because its machine may be on."""
        return self.active or self.committed

    @property
    def is_applied(self) -> bool:
        """Whether a user or a tool has created the claim, and not the operator."""
        return names.ANNOTATION_CREATE_ID not in self.metadata.annotations

    @property
    def replaced_uid(self) -> str:
        """The UID of the released claim whose shutdown this claim takes back, or ""."""
        return self.metadata.annotations.get(names.ANNOTATION_REPLACES, "")

    def condition(self, condition_type: str) -> Condition | None:
        """Return the condition of the given type, or None."""
        return next((entry for entry in self.status.conditions if entry.type == condition_type), None)
