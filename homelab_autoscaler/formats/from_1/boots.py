"""Converts the records of a machine's boot and shutdown to `boot`, `power-off-command` and `shutdown-progress`."""

from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING

from homelab_autoscaler.formats.from_1.claims import is_deleted
from homelab_autoscaler.formats.from_1.records import (
    DEFAULT_BOOT_WINDOW,
    PREFIX,
    PendingShutdown,
    PowerOnRecord,
    ShutdownProgress,
    ShutdownRecord,
    time_of,
    time_text,
    was_run_by_format_2,
)
from homelab_autoscaler.formats.stored import record_text

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine


def boot_changes(machine: StoredMachine) -> dict[str, str | None]:
    """Return the new annotations, or {} if the slot has no old records or they are outdated."""
    slot = machine.slot
    power_on, pending, shutdown = PowerOnRecord.read(slot), PendingShutdown.read(slot), ShutdownRecord.read(slot)
    if was_run_by_format_2(slot) or not (power_on or pending or shutdown):
        return {}
    old = _OldBoot(machine, power_on or PowerOnRecord(state="Off"), pending, shutdown or ShutdownRecord())
    return {
        f"{PREFIX}boot": record_text(old.boot() | old.pending_shutdown()),
        f"{PREFIX}power-off-command": record_text(old.command()),
        f"{PREFIX}shutdown-progress": record_text(old.shutdown.stored(*ShutdownProgress.model_fields)),
    }


@dataclass(frozen=True)
class _OldBoot:
    machine: StoredMachine
    power_on: PowerOnRecord
    pending: PendingShutdown | None
    shutdown: ShutdownRecord

    def pending_shutdown(self) -> JsonObject:
        """Return the keys of `boot` that make the operator responsible for the power-off."""
        if self.pending is None or self.pending.completed_at or self.pending.cancelled:
            return {}
        return self.pending.stored("claim_uid", "carried_over")

    def boot(self) -> JsonObject:
        """Return the other keys of `boot`. Without `since`, the machine's next heartbeat shows a new boot."""
        record = self.power_on
        known = {"hasOwner": record.had_owner, "immediateRestarts": record.immediate_restarts}
        if record.state in {"Off", "HeartbeatLost"}:
            return known
        if self._is_starting:
            deadline = time_of(self._claim.get("spec", {}).get("deadlineAt")) or self._since + DEFAULT_BOOT_WINDOW
            startup = {"startupAt": time_text(self._since), "startupUntil": time_text(deadline)}
            # The Node may still report the boot that the last shutdown has ended.
            is_stopping = self.shutdown.node_at_power_off != ""
            return known | startup | ({"id": self._boot_id, "since": time_text(self._since)} if is_stopping else {})
        is_by_owner = record.state == "OnByOwner"
        manual = {"manual": is_by_owner or record.state == "OnByUser", "hasOwner": is_by_owner or record.had_owner}
        return known | manual | {"id": self._boot_id, "since": time_text(self._since)}

    def command(self) -> JsonObject:
        """Return `power-off-command`, which describes only a command that no boot has followed."""
        record, shutdown = self.power_on, self.shutdown
        if record.state == "ShutDown":
            return {"outcome": "Sent", "at": time_text(shutdown.ended_at or self._since), **self._evidence}
        last_at = shutdown.ended_at or shutdown.earlier_sent_at
        if last_at is None or shutdown.outlasted or (last_at < self._since and not self._is_starting):
            return {}
        failure = "Inhibited" if shutdown.inhibited else "Unreachable" if shutdown.unreachable else None
        error = {"error": shutdown.last_error or shutdown.job_lost_reason, "failure": failure}
        if shutdown.sent_no_command or shutdown.ended_at is None:
            earlier = {"outcome": "Unknown", "at": time_text(shutdown.earlier_sent_at)}
            return error | {"refusedAt": time_text(shutdown.ended_at)} | (earlier if shutdown.earlier_sent_at else {})
        outcome = "Sent" if self._is_starting and not any(error.values()) else "Unknown"
        return error | {"outcome": outcome, "at": time_text(shutdown.ended_at), **self._evidence}

    @property
    def _evidence(self) -> JsonObject:
        """What the kubelet had reported before the command. A change shows that the machine has come back."""
        node_uid, changed_at = self.power_on.previous_boot_id.partition("/")[0], self.power_on.previous_ready_change_at
        return {
            "nodeBefore": f"{node_uid}/{changed_at}" if node_uid and changed_at else None,
            "lastHeartbeat": self.power_on.node_lease_renewed_at or self.shutdown.lease_at_power_off,
            "isStopping": self.shutdown.node_at_power_off != "",
        }

    @property
    def _since(self) -> datetime:
        return self.power_on.since or datetime.fromisoformat(self.machine.slot["metadata"]["creationTimestamp"])

    @property
    def _claim(self) -> JsonObject:
        """The claim for which the machine was last powered on, or {}."""
        uid = self.pending_shutdown().get("claimUid")
        return next((claim for claim in self.machine.claims if claim["metadata"]["uid"] == uid), {})

    @property
    def _is_starting(self) -> bool:
        """Whether the operator has sent a startup, and has neither seen the boot nor begun to end it."""
        status = self._claim.get("status", {})
        if self.power_on.state != "OnByOperator" or not self.pending_shutdown() or status.get("readyAt"):
            return False
        has_shutdown = any(at >= self._since for at in self.shutdown.recent_shutdown_times)
        if has_shutdown and not self._is_claim_booting:
            return False
        return bool(status.get("jobName")) or not self._current_boot_id

    @property
    def _is_claim_booting(self) -> bool:
        return self._claim.get("status", {}).get("phase") in {"pending", "booting"} and not is_deleted(self._claim)

    @property
    def _boot_id(self) -> str:
        """The ID of the boot that the record describes. The stored ID also reveals a boot during the upgrade."""
        record = self.power_on
        is_current = (
            record.state == "ShutDown" or self._is_starting or (record.state == "OnByOperator" and record.claim_uid)
        )
        stored = (
            record.previous_boot_id.partition("/")[2] if record.previous_boot_id else record.previous_ready_change_at
        )
        return stored if is_current and stored else self._current_boot_id

    @property
    def _current_boot_id(self) -> str:
        """The Node's boot ID. For a machine with a probe, the time since which the probe succeeds."""
        probe = self.machine.slot.get("status", {}).get("probe", {})
        if probe.get("state") in {"Ready", "NotReady"}:
            return str(probe.get("since", ""))
        return str(self.machine.node.get("status", {}).get("nodeInfo", {}).get("bootID", ""))
