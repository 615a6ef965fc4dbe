"""Runs simulated machines, their BMC server and their power ledger (the log of power commands).

They run as a companion: an add-on that starts and stops with a sandbox cluster.
"""

from collections import Counter
from typing import TYPE_CHECKING

from homelab_simulation.machines.bmc import BmcServer
from homelab_simulation.machines.fleet import Fleet, duplicate_name_error
from homelab_simulation.machines.ledger import PowerLedger
from homelab_simulation.machines.machine import MachineContext

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from pathlib import Path

    from homelab_simulation.machines.spec import MachineSpec
    from kube_sandbox.cluster import companions


class MachineRoom:
    """A `Companion` that adds simulated machines to a cluster. Add it to `SimulatorOptions.companions`.

    Attributes:
        fleet: The machines. Available after the cluster has started.
        url: The BMC server's base URL. Available after the cluster has started.
        bmc: The BMC server, or None while the cluster is not running.
    """

    fleet: Fleet
    url: str

    def __init__(
        self,
        machines: Iterable[MachineSpec] = (),
        *,
        ledger_path: Path | None = None,
        host: str = "127.0.0.1",
        port: int = 0,
    ) -> None:
        """Define the machines. Nothing runs until the cluster starts.

        Args:
            machines: The initial machines. Their delays are divided by the cluster's time factor (its speed-up).
            ledger_path: A file to which the power ledger is also written.
            host: The address that the BMC server listens on.
            port: The BMC server's port, or 0 to pick a free one.

        Raises:
            ValueError: Two machines have the same name.
        """
        self._machines = tuple(machines)
        for name, count in Counter(machine.name for machine in self._machines).items():
            if count > 1:
                raise duplicate_name_error(name)
        self._ledger_path = ledger_path
        self._address = (host, port)
        self.bmc: BmcServer | None = None

    @property
    def ledger(self) -> PowerLedger:
        """The power ledger. Available after the cluster has started."""
        return self.fleet.ledger

    async def start(self, cluster: companions.CompanionContext) -> Mapping[str, str]:
        """Start the machines and the BMC server. Jobs get the server's URL in the variable `SANDBOX_BMC`."""
        ledger = PowerLedger(cluster.clock.now, self._ledger_path)
        timings = cluster.timings
        context = MachineContext(
            cluster.clock, ledger, cluster.client, timings.kubelet, timings.factor, cluster.processes
        )
        self.fleet = Fleet(context, self._machines)
        self.bmc = BmcServer(self.fleet)
        self.url = await self.bmc.start(*self._address)
        self.fleet.start()
        return {"SANDBOX_BMC": self.url}

    async def close(self) -> None:
        """Stop the machines and the BMC server."""
        if self.bmc is not None:
            await self.fleet.close()
            await self.bmc.close()
            self.bmc = None
