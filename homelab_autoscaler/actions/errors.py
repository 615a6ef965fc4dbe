"""The errors of actions. This module has no imports, so that the CLI can catch them and still start quickly."""


class ActionError(Exception):
    """An action was rejected. The message tells the user why."""


class InvalidInputError(ActionError):
    """A value that the user entered is invalid, so nothing was changed."""


class ClosedWindowError(ActionError):
    """The machine's schedule window is closed. A claim with `force` would be accepted."""


class NotClaimedError(ActionError):
    """The machine has no claim to release."""
