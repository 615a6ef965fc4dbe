"""The errors of actions. This module has no imports, so that the CLI can catch them and still start quickly."""


class ActionError(Exception):
    """An action was rejected. The message tells the user why."""


class MachineSkippedError(ActionError):
    """A command for a pool has left a machine's mode unchanged."""


class InvalidInputError(ActionError):
    """A value that the user entered is invalid, so nothing was changed. `field` is the flag or field, or ""."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(f"{field}: {problem}" if field else problem)
        self.field = field
