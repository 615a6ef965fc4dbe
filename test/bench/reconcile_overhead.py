"""Measure the runtime's overhead per reconcile (queue, gate, logging, deadline, metrics) in microseconds."""

import json
import os
import sys
import time

from homelab_autoscaler.runtime import Cache, Request, Result, SystemClock
from homelab_autoscaler.runtime.controller import ConsistencyGate, ControllerRunner
from homelab_autoscaler.runtime.metrics import Metrics

ROUNDS = 5
ITEMS = 20_000


class NoOpReconciler:
    """Reconciles nothing."""

    def reconcile(self, request: Request) -> Result:
        return Result()


def main() -> int:
    """Print the best round, to exclude other load on the computer."""
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    clock = SystemClock()
    cache = Cache(None, clock, make_source=lambda kind, namespace: None)
    engine = ControllerRunner("bench", NoOpReconciler(), clock, cache, Metrics(), gate=ConsistencyGate(cache))
    requests = [Request("ns", f"object-{number}") for number in range(ITEMS)]
    best = float("inf")
    for _ in range(ROUNDS):
        started = time.process_time()
        for request in requests:
            engine.queue.add(request)
        for _ in requests:
            request, priority = engine.queue.get()
            engine.process(request, priority)
            engine.queue.done(request)
        best = min(best, (time.process_time() - started) / ITEMS)
    result = {"bench": "reconcile overhead", "microseconds": round(best * 1e6, 1)}
    print(json.dumps(result))
    return 0


if __name__ == "__main__":
    sys.exit(main())
