"""Writes a slot's phase, display status, history and conditions, using optimistic concurrency.

Three callers write the phase, and the display status with it:

- The observation controller (`write_observed`) writes it together with `powerState`.
- The slot controller (`write_reconciled`) writes it only if its snapshot shows the recorded `powerState`. Otherwise the
  two controllers saw different states of the machine, and the observation controller's phase stays.
- The readiness gate (`write_from_uncached_node`) has just read the Kubernetes Node from the API server, so it skips
  that comparison.

The phase, the display status and `powerState` are only informational. No power decision reads them.
"""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.conditions import merge_conditions, without_conditions
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.claim.status import publish_condition_warnings
from homelab_autoscaler.energy.record import has_outdated_watts, record_energy
from homelab_autoscaler.lifecycle.status.display_status import describe_status
from homelab_autoscaler.lifecycle.status.ready_condition import ready_condition
from homelab_autoscaler.phase import derive, expire_history, record_display_status, record_health, record_phase
from homelab_autoscaler.phase.history import only_display_status
from homelab_autoscaler.runtime import ConflictError, patch_metadata
from homelab_autoscaler.slot.unreadable import why_format_unreadable

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import Node, RequestStatus, SlotStatus
    from homelab_api.v2alpha1.request import PowerObstacle, PowerOffDelay
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.status.metering import Metering
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder
    from homelab_autoscaler.settings import Settings


class SlotStatusWriter:
    """Writes the status of slots, except `lastClaim`."""

    def __init__(
        self, client: Client, recorder: EventRecorder, clock: Clock, settings: Settings, metering: Metering
    ) -> None:
        self.metering = metering
        self._client = client
        self._recorder = recorder
        self._clock = clock
        self._settings = settings

    def write_reconciled(
        self,
        snapshot: SlotSnapshot,
        changes: Iterable[Condition] = (),
        drop: Sequence[str] = (),
        requests: Sequence[RequestStatus] = (),
        delays: Sequence[PowerOffDelay] = (),
        *,
        obstacles: Sequence[PowerObstacle] = (),
    ) -> bool:
        """Write the status at the end of a reconcile.

        Args:
            snapshot: The snapshot that the reconcile used.
            changes: Conditions to merge.
            drop: Condition types to remove.
            requests: The machine's requests.
            delays: What delays its power-off.
            obstacles: What would forbid a power command.

        Returns:
            False on a conflict. The caller should then retry with a new snapshot.
        """
        recorded_power = snapshot.slot.status.power_state
        agrees_with_observation = recorded_power is None or recorded_power == snapshot.power
        fields: JsonObject = {}
        if list(delays) != snapshot.slot.status.power_off_delays:
            fields["powerOffDelays"] = [entry.to_json() for entry in delays]
        if list(requests) != snapshot.slot.status.requests:
            fields["requests"] = [entry.to_json() for entry in requests]
        updated = snapshot
        if fields:  # The display status depends on what this write reports.
            reported = {"requests": list(requests), "power_off_delays": list(delays)}
            status = snapshot.slot.status.model_copy(update=reported)
            updated = replace(snapshot, slot=snapshot.slot.model_copy(update={"status": status}))
        if list(obstacles) != snapshot.slot.status.obstacles:
            fields["obstacles"] = [entry.to_json() for entry in obstacles]
        state, conditions = self._describe(updated, changes, drop)
        fields |= state if agrees_with_observation else {}
        # Only the slot controller validates the spec, so the other writers must not report it as observed.
        if snapshot.slot.status.observed_generation != snapshot.slot.metadata.generation:
            fields["observedGeneration"] = snapshot.slot.metadata.generation
        return self._write(snapshot, fields, conditions)

    def write_observed(self, snapshot: SlotSnapshot, changes: Iterable[Condition]) -> bool:
        """Write the observed power state and the resulting phase in one patch. Return False on a conflict."""
        fields, conditions = self._describe(snapshot, changes)
        if snapshot.slot.status.power_state is not snapshot.power:
            fields["powerState"] = snapshot.power.value
        return self._write(snapshot, fields, conditions)

    def write_from_uncached_node(self, snapshot: SlotSnapshot) -> bool:
        """Write the phase from an uncached Node, ignoring the recorded `powerState`. Return False on a conflict."""
        return self._write(snapshot, *self._describe(snapshot, ()))

    def set_conditions(self, slot: Node, *changes: Condition, drop: Sequence[str] = ()) -> None:
        """Merge single conditions into the status, and remove those whose type is in `drop`.

        Raises:
            ConflictError: The slot has changed since it was read.
        """
        publish_condition_warnings(self._recorder, slot, changes)
        conditions = merge_conditions(without_conditions(slot.status.conditions, *drop), changes, self._clock.now())
        if conditions != slot.status.conditions:
            status = {"conditions": [entry.to_json() for entry in conditions]}
            self._client.patch_status(slot, status, resource_version=slot.metadata.resource_version)

    def replace_times(self, slot: Node, corrected: SlotStatus) -> None:
        """Write a copy of the slot's status that differs only in its times. Nothing is written if it is equal."""
        if corrected != slot.status:
            self._client.patch_status(slot, corrected.to_json(), resource_version=slot.metadata.resource_version)

    def _describe(
        self, snapshot: SlotSnapshot, changes: Iterable[Condition], drop: Sequence[str] = ()
    ) -> tuple[JsonObject, list[Condition]]:
        """Return the status fields for a new phase, claim, health or display status, and all conditions."""
        conditions = merge_conditions(without_conditions(snapshot.slot.status.conditions, *drop), changes, snapshot.now)
        inputs = snapshot.decision_input()
        claim = snapshot.owning_claim
        reason = claim.status.reason.value if claim and claim.status.reason else ""
        status = snapshot.slot.status
        phase = derive(inputs)
        fields = record_phase(status, phase, snapshot.now, inputs.claim, reason, self._settings)
        fields = fields or expire_history(status, snapshot.now, self._settings)
        display = describe_status(snapshot, conditions, self._settings)
        is_unknown = any(entry.type == SlotCondition.POWER_UNKNOWN and entry.status == "True" for entry in conditions)
        fields |= record_health(status, snapshot.power, is_power_unknown=is_unknown)
        fields |= record_display_status(status, display.status, snapshot.now, self._settings)
        ready = ready_condition(snapshot, conditions, display.reason)
        return fields, merge_conditions(conditions, [ready], snapshot.now)

    def _write(self, snapshot: SlotSnapshot, fields: JsonObject, conditions: list[Condition]) -> bool:
        """Patch the status with `fields` and the changed conditions, if there is anything. False on a conflict."""
        slot = snapshot.slot
        status = dict(fields)
        if why_format_unreadable(slot):
            status = only_display_status(fields)
        elif fields.keys() & {"phase", "powerState", "displayStatus"} or has_outdated_watts(slot):
            status |= record_energy(slot, self.metering.sample(snapshot))
        if conditions != slot.status.conditions:
            status["conditions"] = [entry.to_json() for entry in conditions]
        if not status:
            return True
        try:
            self._client.patch_status(slot, status, resource_version=slot.metadata.resource_version)
        except ConflictError:
            return False
        return True


def patch_slot_records(client: Client, slot: Node, changes: Mapping[str, str | None]) -> bool:
    """Apply the result of `Record.changes`. Return False if it is empty."""
    if changes:
        patch_metadata(client, slot, {"annotations": changes})
    return bool(changes)
