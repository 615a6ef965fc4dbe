"""Around a story of the demo: a directory, a screen, children that end, and what is said at the end."""

from __future__ import annotations

import shutil
import signal
import sysconfig
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

from rich.console import Console

from homelab_autoscaler.cli.failure import CommandError
from homelab_simulation.demo.processes import Children
from homelab_simulation.demo.screen import LiveScreen, PlainScreen

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import FrameType

    from homelab_simulation.demo.processes import Child
    from homelab_simulation.demo.screen import Screen
    from homelab_simulation.demo.script import Outcome, Script


def play(
    script: Callable[[Path, Children, Screen], Script], *, time_factor: float, keep: bool, data_dir: Path | None
) -> None:
    """Play a story and say how it went.

    Args:
        script: makes it, of the directory, the processes and the screen that it is to use.
        time_factor: by which it divides its waits.
        keep: leave everything running at the end.
        data_dir: for what it writes; a new temporary directory if None.

    Raises:
        CommandError: it did not go as it should.
        KeyboardInterrupt: somebody had enough (also after SIGTERM); everything was ended.
    """
    console = Console()
    started = time.monotonic()
    pace = "in real time" if time_factor == 1 else f"every wait is {time_factor:g} times shorter"
    title = f"homelab-autoscaler demo   {pace}"
    screen = LiveScreen(console, started, title) if console.is_terminal else PlainScreen(console, started)
    if not console.is_terminal:
        console.print(title, highlight=False)
    for number in (signal.SIGINT, signal.SIGTERM):  # a shell ignores SIGINT for what it starts in the background
        signal.signal(number, _interrupt)
    directory = _prepared(data_dir)
    finished = False
    try:
        with Children(directory) as children:
            with screen as open_screen:
                story = script(directory, children, open_screen)
                outcome = story.run()
            console.print(story.report(outcome))
            if keep:
                _tell_kept(console, children.keep(), outcome, story.commands(outcome), directory)
        finished = True
    finally:
        if finished and not keep and data_dir is None:
            shutil.rmtree(directory, ignore_errors=True)  # after a failure the logs stay: the message names them


def _prepared(data_dir: Path | None) -> Path:
    if data_dir is None:
        return Path(tempfile.mkdtemp(prefix="homelab-demo-"))
    try:
        data_dir.mkdir(parents=True, exist_ok=True)
        if any(data_dir.iterdir()):
            raise CommandError(f"--data-dir: {data_dir} is not empty: choose a new directory, or empty it")
    except OSError as error:
        raise CommandError(f"--data-dir: {data_dir} cannot be used: {error.strerror or error}") from error
    return data_dir.resolve()


def _interrupt(signum: int, frame: FrameType | None) -> None:
    del signum, frame
    raise KeyboardInterrupt


def _tell_kept(
    console: Console, children: Sequence[Child], outcome: Outcome, commands: Sequence[str], directory: Path
) -> None:
    pids = " ".join(str(child.pid) for child in reversed(children))
    console.print("\nEverything is still running. Look at it with kubectl:")
    # `make demo` runs out of an environment that nobody has activated; kubectl is in it too.
    path = () if shutil.which("homelab-autoscaler") else (f'export PATH="$PATH:{sysconfig.get_path("scripts")}"',)
    for line in (f"export KUBECONFIG={outcome.place.kubeconfig}", *path, *commands):
        console.print(f"  {line}", soft_wrap=True, highlight=False)
    console.print(f"Or in a browser: {outcome.page}", soft_wrap=True, highlight=False)
    console.print(f"Logs are in {directory}. Stop it with:\n  kill {pids}", soft_wrap=True, highlight=False)
