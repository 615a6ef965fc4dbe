"""The `demo` command, which runs the operator against simulated machines.

The scenarios are defined in the `homelab_simulation` package.
"""

from functools import partial
from pathlib import Path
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
    example: Annotated[
        str | None, typer.Option(metavar="NAME", help="Play a use case from its files in examples/NAME.")
    ] = None,
    schedule: Annotated[
        bool, typer.Option("--schedule", help="Show a workstation that joins the cluster at night.")
    ] = False,
    reclaim: Annotated[
        bool,
        typer.Option("--reclaim", help="Show a workstation that is reclaimed when its owner starts a game."),
    ] = False,
    ups: Annotated[
        bool, typer.Option("--ups", help="Show two pools that power off during a power cut, and return afterwards.")
    ] = False,
    cluster_autoscaler: Annotated[
        bool, typer.Option("--cluster-autoscaler", help="Show a pool that a simulated Cluster Autoscaler scales.")
    ] = False,
    machines: Annotated[
        int | None,
        typer.Option(min=2, max=50, help="Number of machines.", show_default=str(DEFAULT_MACHINES)),
    ] = None,
    time_factor: Annotated[
        float, typer.Option(min=1, max=200, help="Speed up the demo by this factor.")
    ] = DEFAULT_TIME_FACTOR,
    real_time: Annotated[
        bool,
        typer.Option("--real-time", help="Run at real speed, which takes several minutes."),
    ] = False,
    kills: Annotated[
        int, typer.Option(min=0, max=100, help="Kill the operator this many times, to show crash recovery.")
    ] = 0,
    seed: Annotated[
        int | None, typer.Option(help="Random seed for the times of --kills.", show_default="random")
    ] = None,
    metrics_address: Annotated[
        str, typer.Option(metavar="HOST:PORT", help="Serve metrics here.", show_default="disabled")
    ] = "",
    keep: Annotated[bool, typer.Option("--keep", help="Keep the demo cluster running at the end.")] = False,
    data_dir: Annotated[
        Path | None,
        typer.Option(
            help="Directory for the kubeconfig, logs and certificates.", show_default="a new temporary directory"
        ),
    ] = None,
) -> None:
    """Watch the operator power simulated machines on and off. The demo takes about half a minute.

    No cluster, container engine or special permissions are needed. All processes are stopped at the end, unless you
    pass --keep.

    Examples:
        # Watch a pending pod wake a machine
        homelab-autoscaler demo

        # Play the use case in examples/nas
        homelab-autoscaler demo --example nas

        # Keep the demo cluster running, to try other commands
        homelab-autoscaler demo --keep
    """
    flags = {"schedule": schedule, "reclaim": reclaim, "ups": ups, "cluster-autoscaler": cluster_autoscaler}
    selected = [name for name, is_set in {"example": example is not None, **flags}.items() if is_set]
    _reject_conflicting_flags(selected, machines=machines, kills=kills)
    if example is not None and example not in (known := import_simulation("demo.scenarios.example").USE_CASES):
        raise UsageError(f'--example: "{example}" is not a use case. Choose one of {", ".join(known)}')
    if metrics_address:
        check_free("--metrics-address", metrics_address)
    if real_time:
        time_factor = 1.0
    # The simulation is an optional package, so its modules are imported by name.
    options = import_simulation("demo.scenarios.base").ScenarioOptions(
        time_factor=time_factor,
        machines=machines or DEFAULT_MACHINES,
        kills=kills,
        seed=seed,
        metrics_address=metrics_address,
        example=example or "",
    )
    name = selected[0] if selected else "wake-on-demand"
    module = import_simulation(f"demo.scenarios.{name.replace('-', '_')}")
    scenario_class = getattr(module, f"{name.title().replace('-', '')}Scenario")
    runner = import_simulation("demo.runner")
    runner.run_demo(partial(scenario_class, options), time_factor=time_factor, keep=keep, data_dir=data_dir)


def _reject_conflicting_flags(scenarios: list[str], *, machines: int | None, kills: int) -> None:
    """Raise UsageError if a flag does not apply to the selected scenario."""
    if scenarios in ([], ["cluster-autoscaler"]):
        return
    flag, *others = (f"--{name}" for name in scenarios)
    if others:
        raise UsageError(f"{flag} and {others[0]} cannot be used together: they select different scenarios")
    if machines is not None:
        raise UsageError(f"{flag} and --machines cannot be used together: this scenario has its own machines")
    if kills and flag != "--schedule":
        raise UsageError(f"{flag} and --kills cannot be used together: this scenario depends on the time of each step")


app = single_command_app(demo)
