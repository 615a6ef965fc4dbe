"""The backend that replaces the Cluster API backend when the cluster-api component is not installed."""

from typing import TYPE_CHECKING, Final, override

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import MachineCondition, MachineReason
from homelab_autoscaler.schedule.backend.base import (
    BackendResult,
    MachineRefs,
    ObservedMachine,
    ScheduleBackend,
    stored_refs,
)

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.schedule.backend.base import RemovalRequest

_MESSAGE: Final = (
    "Cluster API support is disabled. Set the Helm value clusterAPI.enabled=true, or add the Kustomize component "
    "config/components/cluster-api. To use a slot instead, create a ScheduledMachine with spec.slotRef"
)
_NOT_INSTALLED: Final = BackendResult(done=False, error=_MESSAGE, reason=MachineReason.BACKEND_NOT_INSTALLED)


class NotInstalledBackend(ScheduleBackend):
    """Reports BackendNotInstalled and changes nothing."""

    @override
    def observe(self, scheduled_machine: ScheduledMachine, now: datetime) -> ObservedMachine:
        """Return the references from the status, so that they are not lost."""
        del now
        refs = stored_refs(scheduled_machine)
        machine_ready = new_condition(
            MachineCondition.MACHINE_READY, None, MachineReason.BACKEND_NOT_INSTALLED, _MESSAGE
        )
        return ObservedMachine(exists=_has_objects(refs), refs=refs, conditions=(machine_ready,))

    @override
    def create(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Fail with BackendNotInstalled."""
        del scheduled_machine, observed, now
        return _NOT_INSTALLED

    maintain = create  # Fails in the same way.

    @override
    def remove(
        self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Fail if objects remain from when the component was installed, because this backend cannot delete them."""
        del scheduled_machine, removal, now
        return _NOT_INSTALLED if _has_objects(observed.refs) else BackendResult()


def _has_objects(refs: MachineRefs) -> bool:
    return any(ref is not None for ref in (refs.machine, refs.bootstrap, refs.infrastructure))
