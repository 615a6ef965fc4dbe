"""Measure the CPU time and peak memory of every interface in a usual home, and in one of ten times the size.

The API server and the scheduler are real. Run: make bench BENCH=interfaces [ARGS="--seed=2 --only=provider"]
"""

import argparse
import os
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from interfaces import commands, manager, provider, web, webhook
from interfaces.home import MACHINES, NAS_HOST, PENDING, PODS, Home
from interfaces.measure import Results
from machine_ports import serve
from observed.cluster import real_cluster
from observed.table import BRIEF, report

from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Iterator

    from observed.cluster import ObservedCluster

BAR = 1.2
"""The CPU time may grow by this multiple of the scale."""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", default="", metavar="REGEX", help="measure only the interfaces that match")
    parser.add_argument(
        "--scale", type=int, default=1 if BRIEF else 10, help="the size of the large home. 1 measures only a usual one"
    )
    return parser.parse_args()


@contextmanager
def home_in_use(scale: int, options: argparse.Namespace, webhook_port: int) -> Iterator[ObservedCluster]:
    """Yield a cluster whose operator has adopted the machines, and was stopped before the pods appeared."""
    with real_cluster() as cluster, ExitStack() as stack:
        shares = [stack.enter_context(serve(lambda _: None, NAS_HOST.format(part + 1))) for part in range(scale)]
        ports = [share.getsockname()[1] for share in shares]
        home = Home(cluster.client, options.seed, ports)
        home.create_machines()
        manager.adopt_machines(cluster, home, webhook_port)
        home.create_running_pods()
        cluster.start_component("kube-scheduler", "--kube-api-qps=1000")
        home.create_pending_pods()
        cluster.children.stop_named("kube-scheduler")
        yield cluster


def measure(scale: int, options: argparse.Namespace) -> Results:
    print(f"{MACHINES * scale} machines, {PODS * scale:,} pods, {PENDING * scale} of them pending, seed {options.seed}")
    results, webhook_port = Results(options.only), free_port()
    with home_in_use(scale, options, webhook_port) as cluster:
        manager.measure_start(cluster, webhook_port, results)
        manager.measure_metrics(cluster, results)
        webhook.measure(cluster, webhook_port, results)
        commands.measure(cluster, commands.WITH_OPERATOR, results)
        provider.measure(cluster, results)  # Last, because it begins a drain.
        manager.stop_and_keep_lease(cluster)
        web.measure(cluster, results)
        commands.measure(cluster, commands.WITHOUT_OPERATOR, results)
    if not results:
        raise LookupError(f'--only: no interface matches "{options.only}". Use for example "provider|command: status"')
    return results


def print_table(usual: Results, large: Results, scale: int) -> None:
    ratios = {name: large[name].seconds / cost.seconds for name, cost in usual.items()}
    print(f"{'':72}{'CPU in ms':^26}{'peak memory in MiB':^23}")
    print(f"{'':72}{'usual':>9}{'large':>9}{'ratio':>8}{'usual':>9}{'large':>7}{'ratio':>7}")
    for name in sorted(usual, key=lambda name: name.partition(":")[0]):
        one, other = usual[name], large[name]
        cpu = f"{one.seconds * 1000:9.1f}{other.seconds * 1000:9.1f}{ratios[name]:8.1f}"
        memory = f"{one.mebibytes:9.0f}{other.mebibytes:7.0f}{other.mebibytes / one.mebibytes:7.1f}"
        print(f"{name.replace('{namespace}/{name}', '*'):72}{cpu}{memory}")
    for name, reason in (commands.LEFT_OUT | web.LEFT_OUT).items():
        print(f"not timed: {name.replace('{namespace}/{name}', '*')}: {reason}")
    worst = max(ratios, key=ratios.get)
    for name, ratio in ratios.items():
        if name == worst or ratio > BAR * scale:
            report(f"CPU at {scale} times the size, {name}", ratio, BAR * scale, "times")


def main() -> None:
    """Measure both homes and report the bar."""
    options = parse_arguments()
    for interface in (commands, provider, web):
        interface.check()
    usual = measure(1, options)
    print_table(usual, usual if options.scale == 1 else measure(options.scale, options), options.scale)
    print(f"load average: {os.getloadavg()[0]:.1f}")
