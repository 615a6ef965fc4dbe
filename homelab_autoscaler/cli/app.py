"""The executable and its commands. A module is imported when its command is asked for: `manager` stays small."""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any, Final

import typer
from typer.core import TyperGroup

if TYPE_CHECKING:
    from collections.abc import Callable

COMMANDS: Final = {
    "demo": "demo",
    "status": "status",
    "explain": "explain",
    "dashboard": "dashboard",
    "energy": "energy",
    "doctor": "doctor",
    "rehearse": "rehearse",
    "claim": "claim",
    "unclaim": "unclaim",
    "freeze": "freeze",
    "thaw": "thaw",
    "reclaim": "reclaim",
    "return": "give_back",
    "schedule": "schedule",
    "power": "power",
    "manager": "manager",
    "sandbox": "sandbox",
    "manifests": "manifests",
    "uninstall-check": "uninstall_check",
    "version": "version",
}
"""Name to module, in the order in which `--help` shows them. Each module has an `app`."""

PLAIN: Final = {"agent": "agent"}
"""The same for commands that also start without any of this; each module has a `SUMMARY` and `main(arguments)`."""


class LazyCommands(TyperGroup):
    """Finds commands by name and imports nothing else."""

    def list_commands(self, ctx: Any) -> list[str]:
        """All names."""
        del ctx
        return [*COMMANDS, *PLAIN]

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """The command of that name, None if there is none."""
        del ctx
        module = COMMANDS.get(cmd_name) or PLAIN.get(cmd_name)
        if module is None:
            return None
        found = importlib.import_module(f"homelab_autoscaler.cli.{module}")
        command = typer.main.get_command(_plain(found) if cmd_name in PLAIN else found.app)
        command.name = cmd_name
        return command


app = typer.Typer(
    name="homelab-autoscaler",
    cls=LazyCommands,
    help="Power physical machines on and off for Cluster Autoscaler. A machine is wanted exactly while a live "
    "NodeClaim names its slot.",
    no_args_is_help=True,
    add_completion=False,
    rich_markup_mode="markdown",
    pretty_exceptions_enable=False,  # errors of people are CommandErrors; defects deserve a whole traceback
    context_settings={"help_option_names": ["-h", "--help"]},
)


@app.callback()
def _root() -> None:
    """Makes it a group without commands of its own."""


def single(function: Callable[..., None]) -> typer.Typer:
    """An app of one command, as each module offers it."""
    command = typer.Typer(
        add_completion=False, rich_markup_mode="markdown", context_settings={"help_option_names": ["-h", "--help"]}
    )
    command.command()(function)
    return command


def _plain(module: Any) -> typer.Typer:
    """A command that reads its arguments itself."""
    command = typer.Typer(add_completion=False)
    settings = {"allow_extra_args": True, "ignore_unknown_options": True, "help_option_names": []}

    @command.command(help=module.SUMMARY, context_settings=settings)
    def _run(context: typer.Context) -> None:
        raise typer.Exit(module.main(context.args))

    return command
