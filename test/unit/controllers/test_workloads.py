"""The lists of pods and volumes that replace the watches while those are not running."""

import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from unittest.mock import MagicMock

from runtime_helpers import FakeClock

from homelab_autoscaler.controllers.demand.workloads import Workloads
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.runtime.client.client import ObjectList

RETRY_SECONDS = 10
WORKERS = 4


def test_workers_share_one_slow_list_unless_they_need_an_uncached_one():
    clock, listed, asking = FakeClock(), [], threading.Semaphore(0)

    def list_slowly(kind):
        listed.append(kind)
        if len(listed) == 1:
            assert all(asking.acquire(timeout=30) for _ in range(WORKERS))
        clock.step(RETRY_SECONDS)
        return ObjectList([], "1")

    def ask(_):
        asking.release()
        return workloads.listed_mounts(uncached=False)

    manager = SimpleNamespace(client=SimpleNamespace(list=list_slowly), cache=MagicMock(), clock=clock)
    workloads = Workloads(manager, RETRY_SECONDS)
    with ThreadPoolExecutor(WORKERS) as workers:
        assert all(workers.map(ask, range(WORKERS)))
    assert listed.count(PodSummary) == 1
    workloads.listed_mounts(uncached=True)
    assert listed.count(PodSummary) == 2
    clock.step(RETRY_SECONDS)
    workloads.listed_mounts(uncached=False)
    assert listed.count(PodSummary) == 3
