"""The QEMU guest of `make e2e-vm`: what QEMU reports about it, its BMC, and the measurement of a wake."""

import contextlib
import itertools
import re
import socket
import subprocess
import time
from pathlib import Path
from urllib.parse import urlsplit

from devices.ipmi import IpmiBmc
from installed.cluster import ROOT

from environments.machines import Machine
from environments.workload import Workload
from homelab_autoscaler.connections.watcher import frames
from homelab_autoscaler.power.activity import SCRIPT_PATH
from homelab_autoscaler.util.own_traffic import is_placeholder

_POWER = ROOT / "hack/kind/vm/power"
_CHASSIS_SCRIPT = f"""#!/bin/sh
case "$2 $3 $4" in
  "get "*) '{_POWER}' inspect | sed 's/true/power:1/; s/false/power:0/'; exit ;;
  "set power 1") verb=start ;;
  "set shutdown 1") verb=stop ;;
  "set power 0") verb=kill ;;
  *) exit 1 ;;
esac
echo $verb >>"$(dirname "$0")/verbs"
exec '{_POWER}' $verb
"""


def qemu_state() -> str:
    """Return "running", "suspended", "shutdown" if the kernel has powered off, or "unpowered" after a power loss."""
    return subprocess.check_output([_POWER, "state"], text=True, timeout=90).strip()


def boot_id(guest: Machine) -> str:
    return guest.run("cat /proc/sys/kernel/random/boot_id").strip()


def run_setup_script(guest: Machine, init_output: str) -> None:
    """Run the script that `init` has printed. A busy emulated CPU needs more time for the activity check."""
    (script,) = re.findall(r"(?ms)^sudo sh .*?^EOF$", init_output)
    assert guest.run(script).endswith("Setup complete.\n")
    guest.run(f"sed -i s/^TIME_LIMIT=.*/TIME_LIMIT=30/ {SCRIPT_PATH}")


def wait_for_syns_to_watcher(guest: Machine, address: str, *, port: int, connections: int) -> None:
    """Capture frames in the namespace of the cluster until so many connections have gone to the watcher."""
    client_ports = set()
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(socket.ETH_P_ALL)) as tap:

        def has_seen_enough():
            with contextlib.suppress(BlockingIOError):
                while True:
                    syn = frames.parse(tap.recv(2**16))
                    is_for_port = isinstance(syn, frames.Syn) and (str(syn.address), syn.port) == (address, port)
                    if is_for_port and is_placeholder(syn.destination):
                        client_ports.add(syn.client_port)
            return len(client_ports) >= connections

        guest.cluster.until(f"{connections} connections to port {port} have gone to the watcher", has_seen_enough)


class GuestBmc(IpmiBmc):
    """An `ipmi_sim` that controls QEMU. It listens on the address of the power endpoint, which pods can reach."""

    script = _CHASSIS_SCRIPT

    def __init__(self, folder: Path, power_url: str) -> None:
        super().__init__(folder)
        self.address, self.port = urlsplit(power_url).hostname, 623

    def verbs(self) -> list[str]:
        """Return the commands so far: "start", "stop" for a soft power-off, and "kill" for a hard one."""
        return (self.folder / "verbs").read_text().split()


def wake_with_pod(guest: Machine, workload: Workload) -> dict[str, float]:
    """Create a pod and wait until it is ready. Return the seconds of each step, by the event that ends the step."""
    commands = len(guest.power.ledger())
    events = {
        "magic packet": lambda: len(guest.power.ledger()) > commands,
        "Node ready": guest.is_ready,
        "pod scheduled": lambda: any("nodeName" in pod["spec"] for pod in workload.pods()),
        "pod ready": workload.running,
    }
    times = [time.monotonic()]
    workload.set_replicas(1)
    for event, has_happened in events.items():
        guest.cluster.until(event, has_happened)
        times.append(time.monotonic())
    return {event: round(end - start, 1) for event, (start, end) in zip(events, itertools.pairwise(times), strict=True)}
