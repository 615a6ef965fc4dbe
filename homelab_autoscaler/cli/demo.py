"""`homelab-autoscaler demo`."""

from __future__ import annotations

from functools import partial
from pathlib import Path  # noqa: TC003 - typer reads annotations at run time
from typing import Annotated, Final

import typer

from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.failure import UsageError
from homelab_autoscaler.cli.listening import check_free
from homelab_autoscaler.cli.simulation import simulation

DEFAULT_FACTOR: Final = 20.0
MACHINES: Final = 3


def demo(
    *,
    schedule: Annotated[
        bool, typer.Option("--schedule", help="A night instead: a workstation joins after hours and leaves by morning.")
    ] = False,
    reclaim: Annotated[
        bool,
        typer.Option("--reclaim", help="An evening instead: the owner of a workstation starts a game, and has it."),
    ] = False,
    machines: Annotated[
        int | None,
        typer.Option(min=2, max=50, help="Machines of the pool; two of them get work.", show_default=str(MACHINES)),
    ] = None,
    time_factor: Annotated[
        float, typer.Option(min=1, max=200, help="Divide every wait of the model and of the simulation by this.")
    ] = DEFAULT_FACTOR,
    real_time: Annotated[bool, typer.Option("--real-time", help="With the true waits: six minutes or seven.")] = (
        False
    ),
    kills: Annotated[
        int, typer.Option(min=0, max=100, help="Kill the manager outright this often during the day (SIGKILL).")
    ] = 0,
    seed: Annotated[
        int | None, typer.Option(help="Of the moments of the kills, to repeat a day.", show_default="chosen")
    ] = None,
    metrics_address: Annotated[
        str, typer.Option(help="Where the manager answers /metrics, like 127.0.0.1:8080.", show_default="nowhere")
    ] = "",
    keep: Annotated[bool, typer.Option("--keep", help="Leave everything running at the end, to play with.")] = False,
    data_dir: Annotated[
        Path | None,
        typer.Option(help="Where kubeconfig, logs and certificates go.", show_default="a new temporary directory"),
    ] = None,
) -> None:
    """See the operator work: an embedded control plane, simulated machines, a scripted day of about a minute.

    Needs no cluster, no container engine and no rights. Exit codes: 0 when the day went as it should; 1 with a message
    when something did not happen in time; 130 after Ctrl-C. All processes are ended in any case, except after --keep.
    """
    factor = 1.0 if real_time else time_factor
    if schedule and reclaim:
        raise UsageError("--schedule and --reclaim do not go together: each has a story of its own")
    if (schedule or reclaim) and machines is not None:
        raise UsageError(
            f"--{'schedule' if schedule else 'reclaim'} and --machines do not go together: its story has one machine"
        )
    if reclaim and kills:
        raise UsageError("--reclaim and --kills do not go together: its story takes the time of each step")
    if metrics_address:
        check_free("--metrics-address", metrics_address)
    how = {"time_factor": factor, "kills": kills, "seed": seed, "metrics_address": metrics_address}
    if schedule or reclaim:
        options = simulation("demo.script").ScriptOptions(**how)
        story = simulation("demo.night").Night if schedule else simulation("demo.evening").Evening
        script = partial(story, options)
    else:
        day = simulation("demo.day")
        options = day.DayOptions(machines=machines or MACHINES, **how)
        script = partial(day.Day, options)
    simulation("demo.stage").play(script, time_factor=factor, keep=keep, data_dir=data_dir)


app = single(demo)
