"""Removes the forecasts from an explanation while no operator is known to act on them."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_autoscaler.views.models import Action
from homelab_autoscaler.views.operator import OperatorStatus
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from homelab_autoscaler.views.models import Explanation
    from homelab_autoscaler.views.text import CommandBuilder


def with_operator_status(explanation: Explanation, operator: OperatorStatus, commands: CommandBuilder) -> Explanation:
    """Return the explanation as it is while the operator runs, and otherwise only what is still true of it."""
    if operator is OperatorStatus.RUNNING:
        return explanation
    explanation = replace(explanation, next=sentence(operator.obstacle(explanation.name)), deadlines=())
    if not operator.are_statuses_outdated:
        return explanation
    known = f"was last reported as {explanation.status}" if explanation.status else "has no status yet"
    return replace(
        explanation,
        summary=f"{explanation.name} {known}.",
        power_off_delays=(),
        actions=(Action("Check the operator", commands.own("doctor")),),
        wake_on_connection=None,
        timetable=(),
    )
