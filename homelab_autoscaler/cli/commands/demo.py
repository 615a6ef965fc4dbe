"""The `demo` command, which runs the operator against simulated machines.

There are three scenarios: autoscaling (the default), `--schedule` and `--reclaim`. They are defined in the
`homelab_simulation` package.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path  # noqa: TC003 - typer reads annotations at run time
from typing import Annotated, Final

import typer

from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.ports import check_free
from homelab_autoscaler.cli.simulation import import_simulation

DEFAULT_TIME_FACTOR: Final = 20.0
DEFAULT_MACHINES: Final = 3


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
        typer.Option(
            min=2, max=50, help="Machines of the pool; two of them get work.", show_default=str(DEFAULT_MACHINES)
        ),
    ] = None,
    time_factor: Annotated[
        float, typer.Option(min=1, max=200, help="Divide every wait of the model and of the simulation by this.")
    ] = DEFAULT_TIME_FACTOR,
    real_time: Annotated[
        bool,
        typer.Option("--real-time", help="With the true waits: six minutes or seven."),
    ] = False,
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
    """Run the operator on an embedded control plane with simulated machines, in a scripted day of about a minute.

    No cluster, container engine or special permissions are needed. All processes are stopped at the end, unless you
    pass --keep.

    Exit codes: 0 if the demo ran as expected, 1 with a message if a step timed out, 130 after Ctrl-C.
    """
    _reject_conflicting_flags(schedule=schedule, reclaim=reclaim, machines=machines, kills=kills)
    if metrics_address:
        check_free("--metrics-address", metrics_address)
    if real_time:
        time_factor = 1.0
    common_options = {"time_factor": time_factor, "kills": kills, "seed": seed, "metrics_address": metrics_address}
    # The simulation is an optional package, so its modules are imported by name.
    if schedule:
        options = import_simulation("demo.scenarios.base").ScenarioOptions(**common_options)
        scenario_class = import_simulation("demo.scenarios.schedule").ScheduleScenario
    elif reclaim:
        options = import_simulation("demo.scenarios.base").ScenarioOptions(**common_options)
        scenario_class = import_simulation("demo.scenarios.reclaim").ReclaimScenario
    else:
        autoscaling = import_simulation("demo.scenarios.autoscaling")
        options = autoscaling.AutoscalingOptions(machines=machines or DEFAULT_MACHINES, **common_options)
        scenario_class = autoscaling.AutoscalingScenario
    runner = import_simulation("demo.runner")
    runner.run_demo(partial(scenario_class, options), time_factor=time_factor, keep=keep, data_dir=data_dir)


def _reject_conflicting_flags(*, schedule: bool, reclaim: bool, machines: int | None, kills: int) -> None:
    """Raise UsageError if a flag does not apply to the selected scenario."""
    if schedule and reclaim:
        raise UsageError("--schedule and --reclaim do not go together: each has a story of its own")
    if (schedule or reclaim) and machines is not None:
        scenario_flag = "--schedule" if schedule else "--reclaim"
        raise UsageError(f"{scenario_flag} and --machines do not go together: its story has one machine")
    if reclaim and kills:
        raise UsageError("--reclaim and --kills do not go together: its story takes the time of each step")


app = single_command_app(demo)
