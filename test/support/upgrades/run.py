"""Runs all states of one format side by side in one cluster."""

from concurrent.futures import ThreadPoolExecutor
from itertools import count
from typing import TYPE_CHECKING, Final

from harness.pool import PollInterval

from upgrades.states import states_of

if TYPE_CHECKING:
    from upgrades.lab import Lab

_QUIET_SECONDS: Final = 20
"""Twice as long as the operator waits before it powers off a machine that has no request."""


class States:
    """The states of the installed release."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._markers = (f"marker-{number}" for number in count(1))
        self._steps = {state.__name__: state(lab) for state in states_of(lab.format)}

    def create(self) -> None:
        """Create all states, and check that the old operator would send no further command."""
        if errors := self._advance():
            raise ExceptionGroup(f"cannot create {', '.join(errors)}", [*errors.values()])
        self._lab.start_counting_commands()
        self.wait_for_wrong_commands()
        assert self._lab.new_commands() == {}, "machines get commands even without an upgrade"

    def wait_for_wrong_commands(self) -> None:
        """Wait until a wrong command would have arrived. On a busy computer, the boot of a new machine shows that."""
        PollInterval(_QUIET_SECONDS).step()
        self._lab.add_running(next(self._markers))

    def check(self) -> dict[str, BaseException]:
        """Run the checks after the upgrade, and return the error of each state that fails."""
        return self._advance()

    def _advance(self) -> dict[str, BaseException]:
        with ThreadPoolExecutor(len(self._steps)) as threads:
            results = {name: threads.submit(next, steps, None) for name, steps in self._steps.items()}
        return {name: error for name, result in results.items() if (error := result.exception())}
