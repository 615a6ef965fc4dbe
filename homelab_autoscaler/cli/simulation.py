"""Loads the optional `homelab_simulation` package, which the `demo` command needs."""

import importlib
from typing import TYPE_CHECKING

from homelab_autoscaler.cli.errors import CommandError

if TYPE_CHECKING:
    from types import ModuleType


def import_simulation(module: str) -> ModuleType:
    """Import and return a module of `homelab_simulation`.

    Raises:
        CommandError: The package or one of its dependencies is not installed.
    """
    try:
        return importlib.import_module(f"homelab_simulation.{module}")
    except ModuleNotFoundError as error:
        raise CommandError(
            f"this command needs the Python package {error.name}. Run `make demo` in a clone of the repository."
        ) from error
