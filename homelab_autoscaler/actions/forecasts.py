"""Adds what will follow an action to its outcome. `views/outlook.py` decides what that is."""

from typing import TYPE_CHECKING

from homelab_autoscaler.actions.lookup import unreconciled_slots_warning
from homelab_autoscaler.views.operator import OperatorStatus

if TYPE_CHECKING:
    from homelab_autoscaler.actions.base import Actor, Outcome
    from homelab_autoscaler.views.outlook import Forecast, Outlook


def add_forecast(outcome: Outcome, actor: Actor, outlook: Outlook, forecast: Forecast) -> Outcome:
    """Add the forecast as a message, or as a warning if the action does not have its usual effect. Return `outcome`."""
    slot = outlook.snapshot.slot
    if not forecast.is_blocked:
        outcome.messages.append(forecast.text)
    elif outlook.operator is OperatorStatus.RUNNING:
        outcome.warn(unreconciled_slots_warning(actor.client, [slot], slot.namespace) or forecast.text)
    else:
        outcome.warn(forecast.text)
    return outcome
