"""Reading the answer of a schedule provider, and the life cycle of its watch."""

import threading
from contextlib import contextmanager
from datetime import UTC, datetime
from types import SimpleNamespace

import orjson
import pytest
from harness.schedule_provider import PLURAL, REFERENCE
from runtime_helpers import FakeClock, FakeSource, eventually

from homelab_api.fivespot.v1beta1 import SCHEDULE_PROVIDER_GROUP, ScheduledMachine
from homelab_api.meta import ResourceInfo
from homelab_autoscaler.runtime import Cache, ForbiddenError, Request, StopSignal
from homelab_autoscaler.runtime.cache import ReflectorOptions
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model
from homelab_autoscaler.runtime.client.transport import Reply
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.schedule.resolver import ScheduleProvider, ScheduleProviderResolver, read_answer

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
RETRY_SECONDS = 15


class TideSchedule(ScheduleProvider):
    resource = ResourceInfo(SCHEDULE_PROVIDER_GROUP, "v1", "TideSchedule", PLURAL)


def provider_body(status, **fields):
    return {"metadata": {"name": "harbor", "namespace": "lab"}, "status": status, **fields}


def machine(**reference):
    spec = {"slotRef": {"name": "m"}, "schedule": REFERENCE | reference}
    return ScheduledMachine.from_json({"metadata": {"name": "hours", "namespace": "lab"}, "spec": spec})


def ready(status, **fields):
    return {"type": "Ready", "status": status, **fields}


@pytest.mark.parametrize(
    ("status", "reason", "active"),
    [
        ({"active": True}, "Resolved", True),
        ({"active": False, "conditions": [ready("True"), {"type": "Other", "status": "False"}]}, "Resolved", False),
        ({"active": True, "conditions": None, "observedGeneration": 1e300}, "Resolved", True),
        ({"active": True, "nextTransitionTime": "2000-01-01T00:00:00Z"}, "Resolved", True),
        (None, "StatusActiveMissing", None),
        ({"active": "true"}, "StatusActiveMissing", None),
        ({"active": 1}, "StatusActiveMissing", None),
        ({"active": ["\x1b[2J" * 5000]}, "StatusActiveMissing", None),
        ({"active": True, "conditions": [ready("Unknown")]}, "ProviderNotReady", None),
        ({"active": True, "conditions": [ready(True)]}, "ProviderNotReady", None),
        ({"active": True, "conditions": [ready("True"), ready("False", message="x" * 9000)]}, "ProviderNotReady", None),
        ({"active": True, "conditions": {"Ready": "False"}}, "ProviderNotReady", None),
        ({"active": True, "conditions": [None]}, "ProviderNotReady", None),
        ({"active": True, "conditions": [{"type": "Other"}] * 20_000 + [ready("False")]}, "ProviderUnreadable", None),
        ("active", "ProviderUnreadable", None),
    ],
    ids=lambda value: str(value)[:40],
)
def test_only_a_boolean_from_a_ready_provider_is_an_answer(status, reason, active):
    body = orjson.dumps(provider_body(status, spec={"ignored": "x" * 100_000}))

    resolution = read_answer(to_model(TideSchedule, parse_document(TideSchedule, body)), NOW)

    assert (resolution.reason, resolution.active, resolution.generation) == (reason, active, None)
    assert len(resolution.message) < 512
    assert resolution.message.isprintable()


def test_stored_reference_to_another_api_group_is_invalid():
    state = evaluate_schedule(machine(apiVersion="example.com/v1"), NOW)
    assert state.calendar is None
    assert state.blocking_error.startswith('spec.schedule.apiVersion: "example.com/v1" is invalid: use the group')


@contextmanager
def running_resolver():
    """Yield a resolver with a real cache. The API server serves the kind, and `source` supplies its objects."""
    resources = [{"kind": "TideSchedule", "name": PLURAL, "namespaced": True}]
    discovery = Reply(200, {}, orjson.dumps({"versions": [{"version": "v1"}], "resources": resources}))
    client = SimpleNamespace(transport=SimpleNamespace(request=lambda *_, **__: discovery))
    clock, source, stop, enqueued = FakeClock(), FakeSource(TideSchedule.resource), StopSignal(), []
    cache = Cache(None, clock, options=ReflectorOptions(streaming_list=False), make_source=lambda *_: source)
    thread = threading.Thread(target=cache.run, args=(stop,))
    thread.start()
    clock.wait_for_waiters()
    resolver = ScheduleProviderResolver(
        client, cache, clock, namespace="lab", retry_seconds=RETRY_SECONDS, enqueue=enqueued.append
    )
    try:
        yield SimpleNamespace(resolver=resolver, cache=cache, clock=clock, source=source, enqueued=enqueued)
    finally:
        stop.set()
        thread.join()


def test_denied_watch_is_no_answer_and_is_started_again_after_the_retry_interval():
    with running_resolver() as world:
        world.source.add(provider_body({"active": True}))
        assert world.resolver.resolve(machine(), NOW).active
        world.source.wait_for_watch()
        world.enqueued.clear()

        world.source.end_watches(ForbiddenError("no permission", status=403))
        eventually(lambda: world.enqueued == [Request("lab", "hours")])
        denied = world.resolver.resolve(machine(), NOW)
        assert (denied.reason, denied.active) == ("ProviderUnreadable", None)
        assert "no permission" in denied.message
        assert world.cache.informers() == []  # The operator's readiness does not depend on the watch.

        world.clock.step(RETRY_SECONDS)
        assert world.resolver.resolve(machine(), NOW).active
        world.source.wait_for_watch()
        world.resolver.forget(Request("lab", "hours"))
        eventually(lambda: world.source.open_watches == 0)


def test_watch_that_has_not_synced_does_not_report_a_missing_object():
    with running_resolver() as world:
        list_may_return, real_list, results = threading.Event(), world.source.list, []
        world.source.list = lambda **options: list_may_return.wait() and real_list(**options)
        thread = threading.Thread(target=lambda: results.append(world.resolver.resolve(machine(), NOW)))
        thread.start()

        eventually(lambda: world.clock.step(1) or results)
        list_may_return.set()
        thread.join()

        assert results[0].reason == "ProviderUnreadable"
        assert "has not sent the list yet" in results[0].message
