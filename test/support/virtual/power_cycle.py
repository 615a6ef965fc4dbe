"""Runs `power test` for the slot `m` on virtual time."""

from homelab_autoscaler.cli.power_test import PowerCycleRunner
from homelab_autoscaler.slot.power_test import PowerTest
from virtual.cluster import VirtualClock


class ClusterDrivingClock(VirtualClock):
    """A clock for the CLI that advances the cluster and calls a hook on every sleep."""

    def __init__(self, cluster, on_sleep):
        super().__init__(cluster.time)
        self._cluster = cluster
        self._on_sleep = on_sleep

    def sleep(self, seconds, stop=None):
        self._cluster.run(seconds)
        self._on_sleep()


def run_power_test(cluster, on_sleep=lambda: None, *, confirmed=True):
    """Run the test. `on_sleep` is called only after the initial probe, once the slot was annotated."""
    started = False

    def after_start():
        nonlocal started
        started = started or is_under_test(cluster)
        if started:
            on_sleep()

    clock = ClusterDrivingClock(cluster, after_start)
    PowerCycleRunner(cluster.client, clock, cluster.settings, cluster.slot()).run(confirmed=confirmed)


def is_under_test(cluster):
    return PowerTest.annotation in cluster.slot().metadata.annotations
