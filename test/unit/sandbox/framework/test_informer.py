import asyncio

import pytest

from kube_sandbox.apimachinery.resources import CONFIG_MAPS
from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.framework.informer import Informer


def obj(name, version, uid="", **spec):
    meta = {"name": name, "namespace": "n", "uid": uid or name, "resourceVersion": str(version)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "spec": spec}


class ScriptedClient:
    """A fake client that replays scripted list and watch responses. After the script ends, a watch stays open."""

    def __init__(self, *steps):
        self.steps = list(steps)
        self.requests = []

    async def list(self, path, **query):
        self.requests.append(("list", query))
        kind, payload = self.steps.pop(0)
        assert kind == "list", f"expected {kind}"
        if isinstance(payload, Exception):
            raise payload
        version, *items = payload
        return {
            "kind": "ConfigMapList",
            "apiVersion": "v1",
            "metadata": {"resourceVersion": str(version)},
            "items": [
                {key: value for key, value in item.items() if key not in ("kind", "apiVersion")} for item in items
            ],
        }

    async def watch(self, path, *, resource_version=None, query=None):
        self.requests.append(("watch", resource_version))
        if not self.steps:
            await asyncio.Event().wait()
        kind, events = self.steps.pop(0)
        assert kind == "watch", f"expected {kind}"
        for event in events:
            if isinstance(event, Exception):
                raise event
            if isinstance(event, asyncio.Event):
                await event.wait()
                continue
            yield {"type": event[0], "object": event[1]}


def run_informer(script, scenario=None, seconds=1.0):
    """Run an informer against a script. Return it and the (old, new) resource versions that its handler received."""
    changes = []

    async def run():
        clock = ManualSandboxClock()
        informer = Informer(script, clock, CONFIG_MAPS)

        def handler(old, new):
            changes.append((old and old["metadata"]["resourceVersion"], new and new["metadata"]["resourceVersion"]))

        informer.on_change(handler)
        task = asyncio.ensure_future(informer.run())
        await clock.advance(seconds)
        if scenario is not None:
            await scenario(informer, clock)
        assert not task.done()
        task.cancel()
        return informer

    return asyncio.run(run()), changes


def names(informer):
    return sorted(item["metadata"]["name"] for item in informer.items())


def test_cache_reflects_list_and_watch_events():
    script = ScriptedClient(
        ("list", (5, obj("a", 1), obj("b", 2))),
        ("watch", [("ADDED", obj("c", 6)), ("MODIFIED", obj("a", 7, x=1)), ("DELETED", obj("b", 8))]),
    )
    informer, changes = run_informer(script)
    assert names(informer) == ["a", "c"]
    assert informer.get(("n", "a"))["spec"] == {"x": 1}
    assert changes == [(None, "1"), (None, "2"), (None, "6"), ("1", "7"), ("2", None)]


def test_listed_items_get_kind_and_api_version():
    informer, _ = run_informer(ScriptedClient(("list", (5, obj("a", 1)))))
    assert (informer.items()[0]["kind"], informer.items()[0]["apiVersion"]) == ("ConfigMap", "v1")


def test_broken_watch_resumes_from_last_resource_version():
    script = ScriptedClient(
        ("list", (5,)),
        ("watch", [("ADDED", obj("a", 6)), ConnectionResetError("cut")]),
        ("watch", [("BOOKMARK", obj("", 9))]),
        ("watch", []),
    )
    informer, _ = run_informer(script, seconds=10)
    assert names(informer) == ["a"]
    assert [version for kind, version in script.requests if kind == "watch"][:3] == ["5", "6", "9"]


def test_expired_watch_relists_and_reports_differences():
    gone = {"kind": "Status", "code": 410, "reason": "Expired", "metadata": {}}
    script = ScriptedClient(
        ("list", (5, obj("a", 1), obj("b", 2))),
        ("watch", [("ERROR", gone)]),
        ("list", (20, obj("b", 12), obj("c", 13))),
    )
    informer, changes = run_informer(script)
    assert names(informer) == ["b", "c"]
    assert changes[2:] == [("1", None), ("2", "12"), (None, "13")]


def test_failed_list_is_retried():
    script = ScriptedClient(("list", ConnectionRefusedError("away")), ("list", (5, obj("a", 1))))
    informer, _ = run_informer(script)
    assert names(informer) == ["a"]


def test_recreated_object_is_reported_as_delete_and_add():
    script = ScriptedClient(
        ("list", (5, obj("a", 1, uid="first"))),
        ("watch", [("ADDED", obj("a", 8, uid="second"))]),
    )
    _, changes = run_informer(script)
    assert changes == [(None, "1"), ("1", None), (None, "8")]


def test_own_write_updates_cache_immediately():
    async def scenario(informer, clock):
        informer.observe(obj("a", 7, x=1))
        assert informer.get(("n", "a"))["spec"] == {"x": 1}

    script = ScriptedClient(("list", (5, obj("a", 1))))
    _, changes = run_informer(script, scenario)
    assert changes == [(None, "1"), ("1", "7")]


def test_own_write_older_than_watch_is_ignored():
    async def scenario(informer, clock):
        informer.observe(obj("a", 6))
        assert names(informer) == []

    script = ScriptedClient(("list", (5,)), ("watch", [("ADDED", obj("a", 6)), ("DELETED", obj("a", 7))]))
    run_informer(script, scenario)


def test_older_event_does_not_overwrite_own_write():
    written = asyncio.Event()

    async def scenario(informer, clock):
        informer.observe(obj("a", 9, x="new"))
        written.set()
        await clock.advance(1)
        assert names(informer) == ["a", "b"]

    events = [written, ("MODIFIED", obj("a", 7, x="old")), ("ADDED", obj("b", 8))]
    informer, _ = run_informer(ScriptedClient(("list", (5, obj("a", 1))), ("watch", events)), scenario)
    assert informer.get(("n", "a"))["spec"] == {"x": "new"}


def test_late_handler_receives_existing_objects():
    async def scenario(informer, clock):
        changes = []
        informer.on_change(lambda old, new: changes.append(new["metadata"]["name"]))
        assert changes == ["a"]

    run_informer(ScriptedClient(("list", (5, obj("a", 1)))), scenario)


@pytest.mark.parametrize("version", ["", "abc"])
def test_own_write_with_non_numeric_resource_version_is_ignored(version):
    async def scenario(informer, clock):
        informer.observe(obj("a", version))
        assert informer.get(("n", "a"))["metadata"]["resourceVersion"] == "1"

    run_informer(ScriptedClient(("list", (5, obj("a", 1)))), scenario)
