"""Runs a demo scenario: sets up its directory and screen, prints the summary, and cleans up."""

import shutil
import signal
import sysconfig
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

from rich.console import Console

from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.web.urls import API, DASHBOARD
from homelab_simulation.demo.processes import ChildProcesses
from homelab_simulation.demo.screen import LiveScreen, PlainScreen

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import FrameType

    from homelab_simulation.demo.processes import ChildProcess
    from homelab_simulation.demo.scenarios.base import Scenario, ScenarioResult
    from homelab_simulation.demo.screen import Screen


def run_demo(
    scenario_factory: Callable[[Path, ChildProcesses, Screen], Scenario],
    *,
    time_factor: float,
    keep: bool,
    data_dir: Path | None,
) -> None:
    """Run a scenario and print its summary.

    Args:
        scenario_factory: Creates the scenario from a directory, the child processes and a screen.
        time_factor: How many times faster than real time the scenario runs. It is only used for the title.
        keep: Leave all processes running at the end.
        data_dir: The directory for the demo's files, or None for a new temporary directory.

    Raises:
        CommandError: The scenario failed.
        KeyboardInterrupt: The demo received SIGINT or SIGTERM. All processes have been stopped.
    """
    console = Console()
    started = time.monotonic()
    speed = "real time" if time_factor == 1 else f"{time_factor:g} times faster than real time"
    title = f"Homelab Autoscaler demo (simulated machines, {speed})"
    screen = LiveScreen(console, started, title) if console.is_terminal else PlainScreen(console, started)
    if not console.is_terminal:
        console.print(title, highlight=False)
    # Python's default SIGINT handler is not enough, because shells start background jobs with SIGINT ignored.
    for signal_number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(signal_number, _interrupt)
    directory = _prepare_directory(data_dir)
    finished = False
    try:
        with ChildProcesses(directory) as children:
            with screen as open_screen:
                scenario = scenario_factory(directory, children, open_screen)
                outcome = scenario.run(keep=keep)
            console.print()
            console.print(scenario.report(outcome))
            if keep:
                web_url = scenario.start_dashboard(outcome.endpoints)
                commands = [*scenario.commands(outcome), _api_example(outcome, web_url)]
                _print_keep_instructions(console, children.keep(), outcome, commands, directory, web_url=web_url)
        finished = True
    finally:
        if finished and not keep and data_dir is None:
            shutil.rmtree(directory, ignore_errors=True)  # A failed run keeps its logs.


def _prepare_directory(data_dir: Path | None) -> Path:
    if data_dir is None:
        return Path(tempfile.mkdtemp(prefix="homelab-demo-"))
    try:
        data_dir.mkdir(parents=True, exist_ok=True)
        if any(data_dir.iterdir()):
            raise CommandError(f"--data-dir: {data_dir} is not empty. Choose a new or empty directory.")
    except OSError as error:
        raise CommandError(f"--data-dir: {data_dir} cannot be used: {error.strerror or error}") from error
    return data_dir.resolve()


def _interrupt(signum: int, frame: FrameType | None) -> None:
    del signum, frame
    raise KeyboardInterrupt


def _api_example(outcome: ScenarioResult, web_url: str) -> str:
    """Return a curl command that powers on a machine without a schedule, or else one that reads the totals."""
    origin, _, secret = web_url.partition(f"{DASHBOARD}?secret=")
    curl = f"curl -H 'Authorization: Bearer {secret}'"
    scheduled = {schedule.spec.slot_ref.name for schedule in outcome.snapshot.schedules if schedule.spec.slot_ref}
    slot = next((slot for slot in outcome.snapshot.slots if slot.name not in scheduled), None)
    if slot is None:
        return f"{curl} {origin}{API}/summary"
    return f"""{curl} --json '{{"for": "2h"}}' {origin}{API}/machines/{slot.namespace}/{slot.name}/on"""


def _print_keep_instructions(
    console: Console,
    children: Sequence[ChildProcess],
    outcome: ScenarioResult,
    commands: Sequence[str],
    directory: Path,
    *,
    web_url: str,
) -> None:
    pids = " ".join(str(child.pid) for child in reversed(children))
    console.print("\nThe demo cluster is still running.")
    console.print(f"Web UI with buttons: {web_url}", soft_wrap=True, highlight=False)
    console.print("\nOr try these commands:")
    # `make demo` does not activate its virtual environment, so homelab-autoscaler and kubectl may not be on the PATH.
    path_export = (
        () if shutil.which("homelab-autoscaler") else (f'export PATH="$PATH:{sysconfig.get_path("scripts")}"',)
    )
    for line in (f"export KUBECONFIG={outcome.endpoints.kubeconfig}", *path_export, *commands):
        console.print(f"  {line}", soft_wrap=True, highlight=False)
    console.print(
        f"Logs are in {directory}. To stop the demo cluster, run:\n  kill {pids}", soft_wrap=True, highlight=False
    )
