"""Tests that injected faults affect the matching requests and no others."""

import json
import urllib.error
import urllib.request

import pytest

from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apiserver import Fault
from kube_sandbox.client import ConnectionLostError


@pytest.fixture
def maps(namespace):
    return f"/api/v1/namespaces/{namespace}/configmaps"


def watch(server, path, start, seconds=1, **query):
    """Collect the events of a watch as (type, name) until it ends."""

    async def collect():
        events = server.server.local().watch(path, resource_version=start, query={"timeoutSeconds": seconds, **query})
        return [
            (event["type"], event["object"].get("metadata", {}).get("name") or event["object"].get("code"))
            async for event in events
        ]

    return server.call(collect())


def current_resource_version(api, path):
    return api.list(path)["metadata"]["resourceVersion"]


@pytest.mark.parametrize(
    ("fault", "code", "reason"),
    [
        ({"kind": "conflict"}, 409, "Conflict"),
        ({"kind": "too-many-requests", "retry_after": 7}, 429, "TooManyRequests"),
        ({"kind": "error", "code": 500}, 500, "InternalError"),
        ({"kind": "error", "code": 503}, 503, "ServiceUnavailable"),
        ({"kind": "error", "code": 504}, 504, "Timeout"),
    ],
)
def test_error_fault_fires_count_times_without_writing(server, api, maps, fault, code, reason):
    server.add_fault(Fault(verb="create", resource="configmaps", count=2, **fault))
    for _ in range(2):
        with pytest.raises(ApiStatusError) as caught:
            api.create(maps, {"metadata": {"name": "x"}})
        assert (caught.value.code, caught.value.reason) == (code, reason)
    assert api.list(maps)["items"] == []
    api.create(maps, {"metadata": {"name": "x"}})


def test_fault_ignores_non_matching_requests(server, api, maps):
    fault = Fault(kind="error", verb="patch", resource="configmaps", name="a*", user="system:serviceaccount:*")
    fault_id = server.add_fault(fault)
    api.create(maps, {"metadata": {"name": "a1"}})
    api.create(maps, {"metadata": {"name": "b1"}})
    api.patch(f"{maps}/a1", {"data": {"a": "1"}})
    other = server.client("system:serviceaccount:default:robot")
    other.patch(f"{maps}/b1", {"data": {"a": "1"}})
    with pytest.raises(ApiStatusError):
        other.patch(f"{maps}/a1", {"data": {"a": "2"}})
    assert server.run(lambda: server.server.faults.hits(fault_id)) == 1


def test_dropped_reply_commits_write_but_reset_does_not(server, api, maps):
    server.add_fault(Fault(kind="drop-reply", verb="create", count=1))
    with pytest.raises(ConnectionLostError):
        api.create(maps, {"metadata": {"name": "committed"}})
    server.add_fault(Fault(kind="reset", verb="create", count=1))
    with pytest.raises(ConnectionLostError):
        api.create(maps, {"metadata": {"name": "never"}})
    assert [item["metadata"]["name"] for item in api.list(maps)["items"]] == ["committed"]


def test_dropped_reply_closes_http_connection(server, maps):
    server.add_fault(Fault(kind="drop-reply", verb="create", count=1))
    request = urllib.request.Request(
        server.url + maps,
        json.dumps({"metadata": {"name": "http"}}).encode(),
        {"Content-Type": "application/json"},
    )
    with pytest.raises((ConnectionError, urllib.error.URLError)):
        urllib.request.urlopen(request, timeout=10)
    with urllib.request.urlopen(f"{server.url}{maps}/http", timeout=10) as answer:
        assert answer.status == 200


def test_stale_read_returns_old_state_and_watch_catches_up(server, api, maps):
    api.create(maps, {"metadata": {"name": "a"}, "data": {"v": "1"}})
    api.patch(f"{maps}/a", {"data": {"v": "2"}})
    server.add_fault(Fault(kind="stale-read", resource="configmaps", revisions=1, count=2))
    assert api.get(f"{maps}/a")["data"] == {"v": "1"}
    old = api.list(maps)
    assert old["items"][0]["data"] == {"v": "1"}
    assert watch(server, maps, old["metadata"]["resourceVersion"]) == [("MODIFIED", "a")]
    assert api.get(f"{maps}/a")["data"] == {"v": "2"}


@pytest.mark.slow
def test_watch_is_cut_after_configured_event_count(server, api, maps):
    start = current_resource_version(api, maps)
    for name in "abc":
        api.create(maps, {"metadata": {"name": name}})
    server.add_fault(Fault(kind="watch-cut", resource="configmaps", events=2, count=1))
    assert watch(server, maps, start, 30) == [("ADDED", "a"), ("ADDED", "b")]
    assert watch(server, maps, start) == [("ADDED", "a"), ("ADDED", "b"), ("ADDED", "c")]


def test_watch_expired_fault_returns_410(server, api, maps):
    start = current_resource_version(api, maps)
    api.create(maps, {"metadata": {"name": "a"}})
    server.add_fault(Fault(kind="watch-expired", resource="configmaps", events=1, count=1))
    assert watch(server, maps, start, 30) == [("ADDED", "a"), ("ERROR", 410)]


@pytest.mark.slow
def test_stalled_watch_loses_no_events(server, api, maps):
    start = current_resource_version(api, maps)
    for name in "ab":
        api.create(maps, {"metadata": {"name": name}})
    server.add_fault(Fault(kind="watch-stall", resource="configmaps", events=1, seconds=0.2, count=1))
    assert watch(server, maps, start) == [("ADDED", "a"), ("ADDED", "b")]


@pytest.mark.exhaustive
def test_duplicated_and_delayed_events_stay_in_order(server, api, maps):
    start = current_resource_version(api, maps)
    for name in "abc":
        api.create(maps, {"metadata": {"name": name}})
    server.add_fault(Fault(kind="duplicate-event", resource="configmaps", after=1, count=1))
    server.add_fault(Fault(kind="delay-event", resource="configmaps", seconds=0.1, count=1))
    assert watch(server, maps, start) == [("ADDED", "a"), ("ADDED", "b"), ("ADDED", "b"), ("ADDED", "c")]


def test_compaction_forces_relist(server, api, maps):
    start = current_resource_version(api, maps)
    for name in "ab":
        api.create(maps, {"metadata": {"name": name}})
    server.run(server.server.store.forget_history)
    assert watch(server, maps, start) == [("ERROR", 410)]
