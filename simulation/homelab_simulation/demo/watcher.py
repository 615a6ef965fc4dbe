"""Connects the simulated watcher to the demo's machines.

`python -m homelab_simulation.demo.watcher KUBECONFIG BMC FACTOR` keeps one running after the demo has exited.
"""

import json
import sys
import time
from typing import Final

from homelab_autoscaler.cli.connection import cluster_config
from homelab_autoscaler.runtime import Client, ServerClock
from homelab_simulation.demo.summary import fetch
from homelab_simulation.lan import Presence
from homelab_simulation.machines.spec import Power
from homelab_simulation.watcher import SimulatedWatcher

_STEP_SECONDS: Final = 1.0


class DemoWatcher(SimulatedWatcher):
    """A watcher that asks the simulated BMC for each machine's state, and whose time runs `factor` times as fast."""

    def __init__(self, client: Client, bmc: str, factor: float) -> None:
        super().__init__(client, lambda name: Presence.of(Power(json.loads(fetch(f"{bmc}/machines/{name}"))["power"])))
        self._factor = factor

    def catch_up(self) -> None:
        """Step to the present."""
        self.step(time.monotonic() * self._factor)


def main(kubeconfig: str, bmc: str, factor: str) -> None:
    """Run a watcher until the process is stopped."""
    watcher = DemoWatcher(Client(cluster_config(kubeconfig), ServerClock()), bmc, float(factor))
    while True:
        watcher.catch_up()
        time.sleep(_STEP_SECONDS)


if __name__ == "__main__":
    main(*sys.argv[1:])
