"""The executable and its commands. A module is imported when its command is asked for: `manager` stays small."""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import typer
from typer.core import TyperCommand, TyperGroup

if TYPE_CHECKING:
    from collections.abc import Callable


class Entry(NamedTuple):
    """A command's module, and its line in the list of commands."""

    module: str
    summary: str


COMMANDS: Final = {
    "demo": Entry("demo", "See the operator work on simulated machines, without a cluster."),
    "status": Entry("status", "Show what every machine does, and why."),
    "explain": Entry("explain", "Show what one slot waits for, and what you can do."),
    "dashboard": Entry("dashboard", "Serve the page on this computer."),
    "energy": Entry("energy", "Show hours on, kWh, cost and savings."),
    "doctor": Entry("doctor", "Look for what would keep machines from being switched."),
    "rehearse": Entry("rehearse", "Switch a machine both ways, and time it."),
    "claim": Entry("claim", "Ask for a machine: it is switched on."),
    "unclaim": Entry("unclaim", "Withdraw a claim: its machine goes off."),
    "freeze": Entry("freeze", "Leave the machines of a pool as they are for a while."),
    "thaw": Entry("thaw", "End the freeze of a pool."),
    "reclaim": Entry("reclaim", "Take a machine out of its pool, and leave it on."),
    "return": Entry("give_back", "Give a machine back to its pool."),
    "schedule": Entry("schedule", "Draw the coming days of a machine that serves by the clock."),
    "power": Entry("power", "Look at how machines are switched."),
    "manager": Entry("manager", "Run the operator itself."),
    "sandbox": Entry("sandbox", "Run a small control plane with simulated machines."),
    "manifests": Entry("manifests", "Print what a cluster needs."),
    "uninstall-check": Entry("uninstall_check", "Say whether the manager can be uninstalled."),
    "version": Entry("version", "Print the version of this program."),
}
"""By name, in the order in which `--help` shows them. Each module has an `app`."""

PLAIN: Final = {"agent": Entry("agent", "Notice when a machine's owner needs it, and ask for it on its node.")}
"""The same for commands that also start without any of this; each module has a `main(arguments)`."""


class LazyCommands(TyperGroup):
    """Finds commands by name and imports nothing else."""

    def list_commands(self, ctx: Any) -> list[str]:
        """All names."""
        del ctx
        return [*COMMANDS, *PLAIN]

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """The command of that name, None if there is none."""
        del ctx
        entry = COMMANDS.get(cmd_name) or PLAIN.get(cmd_name)
        if entry is None:
            return None
        found = importlib.import_module(f"homelab_autoscaler.cli.{entry.module}")
        command = typer.main.get_command(_plain(found, entry.summary) if cmd_name in PLAIN else found.app)
        command.name = cmd_name
        return command

    def format_help(self, ctx: Any, formatter: Any) -> None:
        """The list of commands, for which none is imported."""
        listed = [TyperCommand(name, help=entry.summary) for name, entry in (COMMANDS | PLAIN).items()]
        overview = TyperGroup(name=self.name, commands=listed, help=self.help, rich_markup_mode=self.rich_markup_mode)
        overview.format_help(ctx, formatter)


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


def _plain(module: Any, summary: str) -> typer.Typer:
    """A command that reads its arguments itself."""
    command = typer.Typer(add_completion=False)
    settings = {"allow_extra_args": True, "ignore_unknown_options": True, "help_option_names": []}

    @command.command(help=summary, context_settings=settings)
    def _run(context: typer.Context) -> None:
        raise typer.Exit(module.main(context.args))

    return command
