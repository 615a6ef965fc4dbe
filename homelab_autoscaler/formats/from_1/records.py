"""The slot annotations that exist only in format 1, with the keys that the conversion reads."""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Final, Literal, Self, override

from pydantic import AwareDatetime, BaseModel, ConfigDict, PlainSerializer, Strict, StrictBool
from pydantic.alias_generators import to_camel

from homelab_api.meta import format_time
from homelab_autoscaler.formats.stored import DamagedRecordError, annotations_of, read_record

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

PREFIX: Final = "infra.homecluster.dev/"
DEFAULT_BOOT_WINDOW: Final = timedelta(minutes=15)
"""How long a startup may take if no claim has its deadline."""

Time = Annotated[AwareDatetime, Strict(), PlainSerializer(format_time)]


def time_text(at: datetime | None) -> str | None:
    """Return a time as it is stored, or None."""
    return format_time(at) if at else None


def time_of(text: str | None) -> datetime | None:
    """Parse a time that the API server has validated, or return None."""
    return datetime.fromisoformat(text) if text else None


class OldRecord(BaseModel):
    """A JSON object in a slot's annotation."""

    model_config = ConfigDict(alias_generator=to_camel, frozen=True, defer_build=True)

    name: ClassVar[str]

    @classmethod
    def read(cls, slot: JsonObject) -> Self | None:
        """Return the slot's record, or None if it has none.

        Raises:
            DamagedRecordError: The value is invalid.
        """
        text = annotations_of(slot).get(PREFIX + cls.name)
        try:
            return None if text is None else cls.parse(text)
        except ValueError as error:
            raise DamagedRecordError(PREFIX + cls.name) from error

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse the value. Raise ValueError if it is invalid."""
        return cls.model_validate_json(text)

    def stored(self, *names: str) -> dict[str, Any]:
        """Return these fields as JSON, or all fields if none is named."""
        return self.model_dump(mode="json", by_alias=True, include=set(names) or None)


class KeepOff(OldRecord):
    """Nothing may power the machine on. The value can also be `true`, or only the end."""

    model_config = ConfigDict(extra="forbid")

    name = "keep-off"
    until: Time | None = None
    by: str = ""

    @classmethod
    @override
    def parse(cls, text: str) -> Self:
        """Also accept the short forms."""
        if text == "true":
            return cls()
        return super().parse(text) if text.lstrip().startswith("{") else cls(until=datetime.fromisoformat(text))


class ManualRequest(OldRecord):
    """The claim of a user's request, which is renewed if it fails."""

    name = "manual-request"
    claim_uid: str


class StandingRequest(OldRecord):
    """The machine is adopted, or waits for a power test."""

    name = "standing-request"
    claim_uid: str
    untested: StrictBool = False


class ShedClaim(OldRecord):
    """A claim that a power cut has ended, and that is created again afterwards."""

    name = "shed-claim"
    call: str
    expires_at: Time | None
    requested_by: str | None = None
    outside_window: StrictBool = False


class PowerOnRecord(OldRecord):
    """Who powered the machine on, or that it is off."""

    name = "power-on-record"
    state: Literal["OnByOperator", "OnByOwner", "OnByUser", "ShutDown", "HeartbeatLost", "Off"]
    since: Time | None = None
    claim_uid: str = ""
    previous_boot_id: str = ""
    previous_ready_change_at: str = ""
    node_lease_renewed_at: str = ""
    immediate_restarts: int = 0
    had_owner: StrictBool = False


class PendingShutdown(OldRecord):
    """Whether the operator still has to shut the machine down."""

    name = "pending-shutdown"
    claim_uid: str = ""
    completed_at: Time | None = None
    carried_over: StrictBool = False
    cancelled: StrictBool = False


class ShutdownProgress(OldRecord):
    """The keys of `shutdown-record` that format 2 keeps in `shutdown-progress`."""

    name = "shutdown-record"
    recent_shutdown_times: list[Time] = []
    attempts: int = 0
    last_attempt_at: Time | None = None
    job_name: str = ""
    claim_uid: str = ""
    in_progress: StrictBool = False
    ended_at: Time | None = None
    last_attempt_job_name: str = ""
    drain_started_at: Time | None = None
    drain_paused: StrictBool = False
    drain_timeout: str = ""
    drain_forced_at: Time | None = None
    evicted_once: list[str] = []
    volume_wait_started_at: Time | None = None


class ShutdownRecord(ShutdownProgress):
    """The progress of the latest shutdown, and the result of its Job."""

    job_lost_reason: str = ""
    sent_no_command: StrictBool = False
    unreachable: StrictBool = False
    inhibited: StrictBool = False
    last_error: str = ""
    earlier_sent_at: Time | None = None
    outlasted: StrictBool = False
    node_at_power_off: str = ""
    lease_at_power_off: str = ""


class LocalStorage(OldRecord):
    """Why the Node is kept while its machine is off."""

    name = "local-storage"
    reason: Literal["StorageDriver", "Finalizer", "PinnedVolume", "StorageUnknown"]
    detail: str


class MachineIdentity(OldRecord):
    """The machine's hardware IDs."""

    name = "machine-identity"
    system_uuid: str = ""
    machine_id: str = ""


class MaintenanceRecord(OldRecord):
    """Since when the machine is off."""

    name = "maintenance-record"
    off_since: Time
    was_on: StrictBool = False


class MovedPods(OldRecord):
    """The workloads that the last idle release tried to move."""

    name = "moved-pods"
    recorded_at: Time
    owner_uids: list[str]
    stuck: StrictBool = False


class SharedDevice(BaseModel):
    """A power device that another slot has used."""

    model_config = OldRecord.model_config

    digest: str
    other_slot_uid: str


class SharedDevices(OldRecord):
    """The power devices that other slots have used."""

    name = "shared-devices"
    devices: list[SharedDevice] = []


_RECORDS: Final = (
    KeepOff,
    LocalStorage,
    MachineIdentity,
    MaintenanceRecord,
    ManualRequest,
    MovedPods,
    PendingShutdown,
    PowerOnRecord,
    SharedDevices,
    ShedClaim,
    ShutdownRecord,
    StandingRequest,
)
_EDITED_RECORDS: Final = (
    "activity-record",
    "power-devices",
    "power-test",
    "remembered-node",
    "requests",
    "wake-backoff",
)
"""The records of format 2 that the conversion changes."""
OPERATOR_KEYS: Final = tuple(PREFIX + record.name for record in _RECORDS if record is not KeepOff)
REMOVED_KEYS: Final = frozenset(
    PREFIX + name for name in (*(record.name for record in _RECORDS), "force-drain", "last-reclaim", "lock-first-seen")
)


def check_records(slot: JsonObject) -> None:
    """Raise DamagedRecordError if the conversion needs an annotation that it cannot read."""
    for record in _RECORDS:
        record.read(slot)
    for name in _EDITED_RECORDS:
        read_record(slot, PREFIX + name)


def was_run_by_format_2(slot: JsonObject) -> bool:
    """Return whether version 0.5.0 has managed the slot. It ignored the old requests and boots, which are outdated."""
    has_record = any(
        PREFIX + name in annotations_of(slot) for name in ("boot", "power-off-command", "shutdown-progress")
    )
    return has_record or "kept" in read_record(slot, f"{PREFIX}power-devices")


def was_last_run_by_format_1(slot: JsonObject) -> bool:
    """Return whether version 0.4.0 has written the records that look the same in both formats."""
    return PowerOnRecord.read(slot) is not None and not was_run_by_format_2(slot)
