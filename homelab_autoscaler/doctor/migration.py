"""Checks for the remains of homecluster-dev/homelab-autoscaler and 5-Spot, and names the next step of the migration."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_autoscaler.doctor.finding import DoctorCheck, Finding
from homelab_autoscaler.doctor.state import PREVIOUS_WEBHOOK
from homelab_autoscaler.slot.leftovers import MIGRATE_HINT, describe_leftover
from homelab_autoscaler.views.snapshot import is_unreconciled

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.state import DoctorState

_CHECK: Final = DoctorCheck.MIGRATION
_FIVE_SPOT_POLICY: Final = "scheduledmachine-validation"


def check_migration(state: DoctorState) -> Iterator[Finding]:
    """Report each unfinished step of a migration from homecluster-dev/homelab-autoscaler. Yield nothing otherwise."""
    if state.previous_controller:
        yield _CHECK.failed(
            f"No machine is powered on or off, because {sanitize_message(state.previous_controller)}.",
            fix="Scale the Deployment homelab-autoscaler-controller-manager to 0 replicas, or delete it.",
        )
    if state.has_previous_webhook:
        yield _CHECK.failed(
            "The webhook of homecluster-dev/homelab-autoscaler is still registered. Without its controller, it blocks "
            "changes to slots and claims.",
            fix=f"Run `kubectl delete validatingwebhookconfiguration {PREVIOUS_WEBHOOK}`.",
        )
    if misplaced := [slot for slot in state.slots if must_move(state, slot)]:
        listed = ", ".join(slot.name for slot in misplaced)
        message = f"The operator does not manage machines in its own namespace {misplaced[0].namespace}: {listed}."
        yield _CHECK.failed(message, fix=MIGRATE_HINT)


def check_five_spot_migration(state: DoctorState) -> Iterator[Finding]:
    """Report each part of finos/5-spot that is still active and interferes with the operator."""
    if state.five_spot_controller:
        yield _CHECK.failed(
            f"No schedule is followed, because {sanitize_message(state.five_spot_controller)}.",
            fix="Scale the Deployment 5spot-controller to 0 replicas, or delete it.",
        )
    for provider in state.five_spot_providers or ():
        if provider.spec.replicas:
            yield _CHECK.failed(
                "5-Spot's provider is still running, and overwrites the status of TimeBasedSpotSchedules.",
                fix=f"Run `kubectl -n {provider.namespace} scale deployment {provider.name} --replicas=0`.",
            )
    if _FIVE_SPOT_POLICY in (state.enforced_policies or ()):
        yield _CHECK.warning(
            "5-Spot's admission policy is still active. It rejects inline schedules and spec.slotRef.",
            fix=f"Run `kubectl delete validatingadmissionpolicy {_FIVE_SPOT_POLICY}`.",
        )


def must_move(state: DoctorState, slot: Node) -> bool:
    """Return whether the slot is in the operator's namespace, and the operator has never managed it."""
    is_unmanaged = bool(describe_leftover(slot)) or is_unreconciled(slot)
    return is_unmanaged and slot.namespace == (state.target.operator_namespace or names.DEFAULT_NAMESPACE)
