"""The choice of what powers a pool's machines on for pending pods, and off when they are idle."""

from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.demand import WakeFor
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.cli.init.answers import Terminal


class Autoscaling(StrEnum):
    """The values of `--autoscaling`."""

    WAKE_ON_DEMAND = "wake-on-demand"
    CLUSTER_AUTOSCALER = "cluster-autoscaler"
    BOTH = "both"
    NONE = "none"

    @property
    def wake_for(self) -> WakeFor | None:
        """The Group's `wakeOnDemand.pods`, or None if the pool does not use wake on demand."""
        return {Autoscaling.WAKE_ON_DEMAND: WakeFor.ALL, Autoscaling.BOTH: WakeFor.PINNED}.get(self)


_DESCRIPTIONS: Final = {
    Autoscaling.WAKE_ON_DEMAND: "the operator itself (best for a few machines, also of different sizes)",
    Autoscaling.CLUSTER_AUTOSCALER: "Cluster Autoscaler (best for many identical machines)",
    Autoscaling.BOTH: "Cluster Autoscaler, and the operator for pods that are tied to one machine",
    Autoscaling.NONE: "nothing. Only schedules and users power machines on",
}


def choose_autoscaling(terminal: Terminal, *, has_cluster_autoscaler: bool) -> Autoscaling:
    """Return the user's choice for a new pool, or the default if there is no terminal."""
    default = Autoscaling.BOTH if has_cluster_autoscaler else Autoscaling.WAKE_ON_DEMAND
    if has_cluster_autoscaler:
        terminal.print(f"\nCluster Autoscaler is running, so the default for --autoscaling is {default}.")
    if not terminal.is_interactive:
        return default
    choices = {str(number): choice for number, choice in enumerate(Autoscaling, 1)}
    terminal.print("\nWhat should power machines on for pending pods, and off when they are idle?")
    for number, choice in choices.items():
        terminal.print(f"  {number:>2}  {choice:18} {_DESCRIPTIONS[choice]}")

    def ask() -> Autoscaling:
        answer = terminal.ask("Autoscaling", default.value)
        try:
            return Autoscaling(choices.get(answer, answer))
        except ValueError:
            raise UsageError(f'"{answer}" is not a choice. Enter a number from 1 to {len(choices)}.') from None

    return terminal.retry(ask)


def autoscaling_warnings(choice: Autoscaling | None, *, has_cluster_autoscaler: bool) -> Iterator[str]:
    """Yield what the user must change in the installation for the choice to take effect."""
    if choice in {Autoscaling.CLUSTER_AUTOSCALER, Autoscaling.BOTH} and not has_cluster_autoscaler:
        yield (
            "No running Cluster Autoscaler was found. Install it with the Helm value clusterAutoscaler.enabled=true, "
            f"or connect your own. See {docs_link('integrations/cluster-autoscaler.md')}."
        )
    if choice is Autoscaling.NONE and has_cluster_autoscaler:
        yield (
            "Cluster Autoscaler is running, and will also scale this pool. To prevent that, remove it with the Helm "
            "value clusterAutoscaler.enabled=false."
        )


def wake_for(group: Group) -> WakeFor | None:
    """Return the Group's `wakeOnDemand.pods`, or None if the pool does not use wake on demand."""
    return group.spec.wake_on_demand.pods if group.spec.wake_on_demand else None


def describe_power_off(group: Group, *, has_cluster_autoscaler: bool) -> str:
    """Return what will power off the running machines that are added to the pool."""
    settings = group.spec.wake_on_demand
    if settings is not None and settings.pods is WakeFor.ALL:
        return (
            f"Pool {group.name} uses wake on demand. It powers off each machine, including one that is running now, "
            f"when no pod has needed it for {format_time_span(settings.idle_timeout)}."
        )
    if has_cluster_autoscaler:
        return f"Cluster Autoscaler is running. It powers off the machines of pool {group.name} when they are idle."
    return f"The machines of pool {group.name} stay on until you run `auto` for each, or it is scaled down."
