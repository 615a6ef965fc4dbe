"""A test cluster with simulated machines and a manual clock."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_simulation.machines.companion import MachineRoom
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.testing.world import World

if TYPE_CHECKING:
    from homelab_simulation.machines.fleet import Fleet
    from homelab_simulation.machines.ledger import PowerLedger
    from homelab_simulation.machines.spec import MachineSpec


class MachineWorld(World):
    """A `World` with simulated machines. Run tests in it with `run_scenario`."""

    def __init__(self, *machines: MachineSpec, simulators: SimulatorOptions | None = None) -> None:
        """Create the cluster. The machines replace any companions in `simulators`."""
        self._room = MachineRoom(machines)
        options = replace(simulators or SimulatorOptions(), companions=(self._room,))
        super().__init__(ControlPlaneOptions(simulators=options))

    @property
    def fleet(self) -> Fleet:
        """The simulated machines."""
        return self._room.fleet

    @property
    def ledger(self) -> PowerLedger:
        """The power ledger."""
        return self._room.ledger
