"""What a person does at a simulated machine, and what they then see."""

from typing import TYPE_CHECKING, Any, Final

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.notifications.notification import DEDUPE_SECONDS_BY_REASON
from virtual.activity import ACTIVITY_CHECK
from virtual.cli import run_cli

if TYPE_CHECKING:
    from virtual.cluster import VirtualCluster

CHECK: Final = {"activityCheck": ACTIVITY_CHECK}
OWNER: Final = {"killIfCommands": ["steam"]}


def wait_for_power(cluster: VirtualCluster, power: str, within: float, machine: str = "m") -> float:
    return cluster.until(f"{machine} is {power}", lambda: cluster.power(machine) == power, within, step=5)


def wait_for_status(cluster: VirtualCluster, status: str, within: float) -> float:
    return cluster.until(f"the status is {status}", lambda: shown(cluster)[0] == status, within, step=5)


def set_on(cluster: VirtualCluster, flags: str = "") -> None:
    """Run `on`, and wait until the machine is ready."""
    assert "m is ready" in run_cli(cluster, f"on m --wait {flags}")


def press_button(cluster: VirtualCluster) -> None:
    """Power the machine on, and give the operator time to see it."""
    cluster.press_power_button()
    wait_for_power(cluster, "up", 120)
    cluster.run(15)


def shut_down(cluster: VirtualCluster, machine: str = "m") -> None:
    cluster.press_power_button(machine)
    wait_for_power(cluster, "off", 60, machine)


def reboot(cluster: VirtualCluster, seconds: float, machine: str = "m") -> None:
    """Begin a reboot that takes this long. Later boots are quick."""
    cluster.set_behaviour(machine, boot_seconds=seconds)
    cluster.call_in_loop(cluster.simulated_machine(machine).reboot)
    cluster.run(1)
    cluster.set_behaviour(machine, boot_seconds=5)


def hang(cluster: VirtualCluster, machine: str = "m") -> None:
    cluster.call_in_loop(cluster.simulated_machine(machine).crash)


def log_in(cluster: VirtualCluster) -> None:
    cluster.scripts.use["m"].login = "a desktop session is open"


def log_out(cluster: VirtualCluster) -> None:
    cluster.scripts.use["m"].login = ""


def reclaim_of(cluster: VirtualCluster) -> Any:
    return cluster.get(NodeReclaim, "m")


def shown(cluster: VirtualCluster) -> tuple[str, str]:
    """Return the machine's status and its reason."""
    slot = cluster.slot()
    ready = find_condition(slot.status.conditions, "Ready")
    return slot.status.display_status, ready.message if ready else ""


def notifications(cluster: VirtualCluster) -> list[str]:
    """Return the reasons of the events so far that cause a notification."""
    return [reason for reason in cluster.reasons() if reason in DEDUPE_SECONDS_BY_REASON]
