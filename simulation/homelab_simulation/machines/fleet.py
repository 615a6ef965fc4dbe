"""The collection of all simulated machines in a sandbox."""

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_simulation.machines.machine import Machine, MachineContext

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_simulation.machines.ledger import PowerLedger
    from homelab_simulation.machines.spec import MachineSpec


def duplicate_name_error(name: str) -> ValueError:
    """Return the error for two machines with the same name."""
    return ValueError(f'machine "{name}" is defined twice. Machine names must be unique.')


class Fleet:
    """Simulated machines by name. Use it only from the event loop's thread."""

    def __init__(self, context: MachineContext, specs: Iterable[MachineSpec] = ()) -> None:
        """Create the machines. Call `start` to boot those that are initially on.

        Raises:
            ValueError: Two machines have the same name.
        """
        self._context = context
        self._machines: dict[str, Machine] = {}
        self._started = False
        for spec in specs:
            self.add(spec)

    @property
    def ledger(self) -> PowerLedger:
        """The power ledger that all machines share."""
        return self._context.ledger

    def add(self, spec: MachineSpec) -> Machine:
        """Add a machine. Its delays are divided by the sandbox's time factor.

        Raises:
            ValueError: The name is already in use.
        """
        if spec.name in self._machines:
            raise duplicate_name_error(spec.name)
        behaviour = spec.behaviour.scaled(self._context.factor)
        machine = Machine(replace(spec, behaviour=behaviour), self._context)
        self._machines[spec.name] = machine
        if self._started:
            machine.start()
        return machine

    def __getitem__(self, name: str) -> Machine:
        """Return the machine with this name.

        Raises:
            KeyError: There is no such machine. The message lists the existing ones.
        """
        try:
            return self._machines[name]
        except KeyError:
            known = ", ".join(sorted(self._machines)) or "none"
            raise KeyError(f'machine "{name}" not found. Available: {known}') from None

    def __iter__(self) -> Iterator[Machine]:
        """Iterate over the machines in the order in which they were added."""
        return iter(list(self._machines.values()))

    def __len__(self) -> int:
        return len(self._machines)

    def start(self) -> None:
        """Boot the machines that are initially on."""
        self._started = True
        for machine in self:
            machine.start()

    async def close(self) -> None:
        """Stop simulating all machines."""
        await asyncio.gather(*(machine.close() for machine in self))
