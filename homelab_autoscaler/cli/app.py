"""The root Typer application and the table of commands.

A command's module is imported only when that command runs. This keeps `--help` fast and the operator's memory use low.
"""

import importlib.util
import platform
import re
import sys
from typing import TYPE_CHECKING, Annotated, Any, Final, NamedTuple, override

import typer
import tzdata

from homelab_autoscaler import package_version
from homelab_autoscaler.cli.help import CommandGroup, LeafCommand
from homelab_autoscaler.util.typed_text import did_you_mean

if TYPE_CHECKING:
    from collections.abc import Callable


class CommandEntry(NamedTuple):
    """Where a command is defined, and how `--help` lists it.

    Attributes:
        heading: The group of commands that it is listed in.
        module: The name of its module in `cli/commands/`.
        summary: The command's line in the list of commands.
        attribute: The name of the command's Typer app in that module.
    """

    heading: str
    module: str
    summary: str
    attribute: str = "app"


_START: Final = "Get started"
_VIEW: Final = "View machines"
_CONTROL: Final = "Control machines"
_TROUBLESHOOT: Final = "Troubleshoot"
_INSTALL: Final = "Install and run"
_OTHER: Final = "Other commands"

COMMANDS: Final = {
    "init": CommandEntry(_START, "init", "Add running nodes to a pool, with guided setup."),
    "demo": CommandEntry(_START, "demo", "Watch the operator manage simulated machines. Needs no cluster."),
    "status": CommandEntry(_VIEW, "status", "Show the status of pools and machines."),
    "dashboard": CommandEntry(_VIEW, "dashboard", "Serve the web UI on your computer."),
    "web-login": CommandEntry(_VIEW, "web_login", "Sign a phone in to the web UI with a QR code."),
    "history": CommandEntry(_VIEW, "history", "Show each boot, who woke the machine, and what kept it on."),
    "energy": CommandEntry(_VIEW, "energy", "Show uptime, energy use, cost and savings."),
    "on": CommandEntry(_CONTROL, "modes", "Power on machines and keep them on.", "on_app"),
    "off": CommandEntry(_CONTROL, "modes", "Power off machines and let nothing wake them.", "off_app"),
    "auto": CommandEntry(_CONTROL, "modes", "Let pods and schedules decide when machines are on.", "auto_app"),
    "wake": CommandEntry(_CONTROL, "modes", "Power on machines once, like their power button.", "wake_app"),
    "run": CommandEntry(_CONTROL, "modes", "Keep machines on while a command runs on your computer.", "run_app"),
    "reclaim": CommandEntry(_CONTROL, "reclaim", "Take machines out of the cluster now and leave them on."),
    "return": CommandEntry(_CONTROL, "reclaim", "Return reclaimed machines to their pool.", "return_app"),
    "freeze": CommandEntry(_CONTROL, "freeze", "Pause all power operations in a pool."),
    "unfreeze": CommandEntry(_CONTROL, "freeze", "Resume power operations in a pool.", "unfreeze_app"),
    "ups": CommandEntry(_CONTROL, "ups", "Show the UPS of each pool, or resume a pool whose UPS is unreachable."),
    "schedule": CommandEntry(_CONTROL, "schedule", "Show a machine's schedule, or override it once."),
    "explain": CommandEntry(_TROUBLESHOOT, "explain", "Explain why a machine is on or off, and what happens next."),
    "doctor": CommandEntry(_TROUBLESHOOT, "doctor", "Check the installation and the pools for problems."),
    "power": CommandEntry(_TROUBLESHOOT, "power", "Check and test the power control of machines."),
    "manifests": CommandEntry(_INSTALL, "manifests", "Print CRDs, RBAC and other manifests."),
    "uninstall-check": CommandEntry(_INSTALL, "uninstall_check", "Check whether the operator can be uninstalled."),
    "manager": CommandEntry(_INSTALL, "manager", "Run the operator."),
    "home-assistant": CommandEntry(_INSTALL, "home_assistant", "Run the bridge to Home Assistant."),
    "watcher": CommandEntry(_INSTALL, "watcher", "Run the watcher for connections to machines that are off."),
    "completion": CommandEntry(_OTHER, "completion", "Print the shell completion script for bash, zsh or fish."),
    "version": CommandEntry(_OTHER, "version", "Print the version of this program."),
}
"""The Typer commands by name, in the order in which `--help` lists them."""

STANDALONE_COMMANDS: Final = {"agent": CommandEntry(_INSTALL, "agent", "Run the reclaim agent on a node.")}
"""Commands that `__main__` starts without loading Typer, to save memory. Each module has `main(arguments)`."""

_SUGGESTIONS: Final = {
    "get": "status",
    "list": "status",
    "describe": "explain",
    "release": "auto",
    "thaw": "unfreeze",
    "rehearse": "power test",
    "test": "power test",
}
"""The command to suggest for a word that has the same meaning but a different spelling."""


class RootGroup(CommandGroup):
    """The top-level command group. It imports a command's module on first use."""

    @override
    def list_commands(self, ctx: Any) -> list[str]:
        """Return the names of all commands."""
        del ctx
        return [*COMMANDS, *STANDALONE_COMMANDS]

    @override
    def summaries(self) -> list[tuple[str, str, str]]:
        """Return the name, the heading and the summary of each command that can run here, without importing it."""
        is_linux = sys.platform == "linux"
        can_run = {"demo": importlib.util.find_spec("homelab_simulation"), "agent": is_linux, "watcher": is_linux}
        entries = (COMMANDS | STANDALONE_COMMANDS).items()
        return [(name, entry.heading, entry.summary) for name, entry in entries if can_run.get(name, True)]

    @override
    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Import and return the named command, or None if it does not exist."""
        del ctx
        entry = COMMANDS.get(cmd_name) or STANDALONE_COMMANDS.get(cmd_name)
        if entry is None:
            return None
        module = importlib.import_module(f"homelab_autoscaler.cli.commands.{entry.module}")
        if cmd_name in STANDALONE_COMMANDS:
            command_app = _passthrough_app(module, entry.summary)
        else:
            command_app = getattr(module, entry.attribute)
        command = typer.main.get_command(command_app)
        command.name = cmd_name
        return command

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments. Like kubectl, accept `help COMMAND`, `-n=NAMESPACE` and `-o=FORMAT`."""
        if args[:1] == ["help"]:
            args = [*args[1:], "--help"]
        end = args.index("--") if "--" in args else len(args)
        own = [re.sub(r"^(-[no])=(?=.)", r"\1", argument) for argument in args[:end]]
        return super().parse_args(ctx, [*own, *args[end:]])

    @override
    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Return the command that the arguments name, or fail with a suggestion."""
        name = args[0]
        if name not in self.list_commands(ctx) and not ctx.resilient_parsing:
            known = [command for command, _, _ in self.summaries()]
            hint = f'Did you mean "{_SUGGESTIONS[name]}"?' if name in _SUGGESTIONS else did_you_mean(name, known)
            ctx.fail(f'Unknown command "{name}". {hint}'.strip())
        return super().resolve_command(ctx, args)

    @override
    def shell_complete(self, ctx: Any, incomplete: str) -> Any:
        """Complete the name of a command without importing any of them."""
        del ctx
        placeholders = [LeafCommand(name, short_help=summary) for name, _, summary in self.summaries()]
        overview = CommandGroup(commands=placeholders, params=self.params)
        return overview.shell_complete(typer.Context(overview), incomplete)


class App(typer.Typer):
    """A Typer app with kubectl-style help. Use it for a command that has subcommands."""

    def __init__(self, cls: type[CommandGroup] = CommandGroup, **options: Any) -> None:
        super().__init__(
            cls=cls,
            no_args_is_help=True,
            add_completion=False,
            rich_markup_mode=None,
            # User errors are raised as CommandError. Anything else is a bug and should print a complete traceback.
            pretty_exceptions_enable=False,
            context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 120},
            **options,
        )

    @override
    def command[F: Callable[..., Any]](self, name: str | None = None, **options: Any) -> Callable[[F], F]:
        """Return a decorator that registers a function as a command."""
        return super().command(name, **{"cls": LeafCommand, **options})


app = App(RootGroup, name="homelab-autoscaler")


def describe_version() -> str:
    """Return the line that `--version` and the `version` command print."""
    python = platform.python_version()
    return f"homelab-autoscaler {package_version()} (Python {python}, time zones {tzdata.IANA_VERSION})"


def _print_version(requested: bool) -> None:  # noqa: FBT001 - Typer passes the option's value positionally
    if requested:
        typer.echo(describe_version())
        raise typer.Exit


@app.callback()
def _root(
    *,
    _version: Annotated[
        bool, typer.Option("--version", callback=_print_version, is_eager=True, help="Print the version and exit.")
    ] = False,
) -> None:
    """Homelab Autoscaler powers the physical machines of a Kubernetes cluster on and off.

    Each machine is set to on, off or auto. With auto, it is on only while a pod, a schedule or a person needs it.

    Examples:
        # Show all machines
        homelab-autoscaler status

        # Power on a machine for two hours, and wait until it is ready
        homelab-autoscaler on mini-1 --for 2h --wait
    """


def single_command_app(function: Callable[..., None], cls: type[LeafCommand] = LeafCommand) -> typer.Typer:
    """Return a Typer app that runs `function` as its only command."""
    command_app = App()
    command_app.command(cls=cls)(function)
    return command_app


def _passthrough_app(module: Any, summary: str) -> typer.Typer:
    """Return a Typer app that passes all arguments, unparsed, to `module.main`."""
    command_app = App()
    settings = {"allow_extra_args": True, "ignore_unknown_options": True, "help_option_names": []}

    @command_app.command(help=summary, context_settings=settings)
    def _run(context: typer.Context) -> None:
        raise typer.Exit(module.main(context.args))

    return command_app
