"""Entry point of `homelab-autoscaler`, `kubectl-homelab` and `python -m homelab_autoscaler.cli`."""

import atexit
import gc
import os
import sys

from homelab_autoscaler.cli.program import COMPLETE_VARIABLE, for_terminal, program_name

_SERVERS = frozenset({"manager", "home-assistant", "watcher", "dashboard", "demo"})


def main(arguments: list[str] | None = None) -> int:
    """Run the command line and return the exit code (see `CommandExitCode`).

    Args:
        arguments: The arguments without the program name. Defaults to those of the process.
    """
    argv = sys.argv[1:] if arguments is None else arguments
    # The agent runs on a user's workstation and must stay small, so it bypasses Typer and the other commands.
    if argv[:1] == ["agent"]:
        from homelab_autoscaler.cli.commands.agent import main as agent  # noqa: PLC0415

        return agent(argv[1:])
    if argv[:2] in (["power", "run"], ["power", "probe"]):
        # These two commands run in lifecycle Jobs and probes. They bypass Typer, whose import would delay each Job.
        from homelab_autoscaler.power import run  # noqa: PLC0415

        with run.detach_log() as log:
            return run.main(os.environ, log, query_only=argv[1] == "probe")
    if arguments is None and _SERVERS.isdisjoint(argv):
        # A short command would spend a quarter of its time searching imported modules for garbage, also at its exit.
        gc.set_threshold(500_000)
        atexit.register(gc.freeze)
    if COMPLETE_VARIABLE in os.environ:
        from homelab_autoscaler.cli.commands.completion import complete  # noqa: PLC0415

        return complete(os.environ[COMPLETE_VARIABLE])
    return _run_typer_app(arguments)


def _run_typer_app(arguments: list[str] | None) -> int:
    """Run a Typer command and convert its exceptions to an exit code."""
    from homelab_autoscaler.actions.errors import ActionError, InvalidInputError  # noqa: PLC0415
    from homelab_autoscaler.cli.app import app  # noqa: PLC0415 - the fast paths above must not import Typer
    from homelab_autoscaler.cli.errors import (  # noqa: PLC0415 - keeps startup fast
        CommandError,
        CommandExitCode,
    )

    try:
        app(args=arguments, prog_name=program_name())  # Typer raises SystemExit even after a success.
    except SystemExit as exit_request:
        if isinstance(exit_request.code, int):
            return exit_request.code
        return CommandExitCode.OK if exit_request.code is None else CommandExitCode.FAILED
    except (ActionError, CommandError) as error:
        print(f"Error: {for_terminal(str(error))}", file=sys.stderr)  # noqa: T201 - CLI output
        action_code = CommandExitCode.USAGE if isinstance(error, InvalidInputError) else CommandExitCode.FAILED
        return error.code if isinstance(error, CommandError) else action_code
    except KeyboardInterrupt:
        return CommandExitCode.INTERRUPTED
    except BrokenPipeError:  # The reader of the output has exited, for example a pager.
        sys.stderr.close()  # Otherwise Python prints the error again when it flushes stdout at exit.
        return CommandExitCode.OK
    return CommandExitCode.OK


if __name__ == "__main__":
    sys.exit(main())
