"""Tests of the reclaim agent with minimal RBAC permissions, real processes and an API server."""

import contextlib
import subprocess
import threading
import urllib.request
import uuid

import pytest

from homelab_api import names
from homelab_autoscaler.reclaim.agent.client import AgentClient, load_server_config
from homelab_autoscaler.reclaim.agent.config import ConfigStore, ConfigWatcher
from homelab_autoscaler.reclaim.agent.metrics import serve_metrics
from homelab_autoscaler.reclaim.agent.runner import Agent, AgentOptions
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, config_map_name, render_config

RBAC = "/apis/rbac.authorization.k8s.io/v1"
MACHINE = "3f2a9c1e77aa4f0b9a510d2c6f1be001"


@pytest.fixture
def node(control_plane):
    """Create a Node that reports a machine ID."""
    name = f"desk-{uuid.uuid4().hex[:8]}"
    client = control_plane.client
    client.create("/api/v1/nodes", {"metadata": {"name": name}})
    client.patch(f"/api/v1/nodes/{name}/status", {"status": {"nodeInfo": {"machineID": MACHINE}}})
    yield name
    client.delete(f"/api/v1/nodes/{name}")


@pytest.fixture
def server(control_plane, namespace):
    """Return API server credentials with only the permissions that the agent needs."""
    user = f"agent-of-{namespace}"
    client = control_plane.client
    subjects = [{"kind": "User", "name": user, "apiGroup": "rbac.authorization.k8s.io"}]

    def allow(where, kind, what, *rules):
        rules = [{"apiGroups": [""], "resources": [resource], "verbs": verbs} for resource, verbs in rules]
        client.create(f"{where}/{kind.lower()}s", {"metadata": {"name": what}, "rules": rules})
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": what}
        client.create(
            f"{where}/{kind.lower()}bindings", {"metadata": {"name": what}, "roleRef": reference, "subjects": subjects}
        )
        made.append((where, kind.lower(), what))

    made = []
    allow(RBAC, "ClusterRole", user, ("nodes", ["get", "patch"]))
    allow(f"{RBAC}/namespaces/{namespace}", "Role", "agent", ("configmaps", ["get", "list", "watch"]))
    allow(f"{RBAC}/namespaces/default", "Role", user, ("events", ["create"]))
    yield load_server_config(str(control_plane.kubeconfig_of(user)))
    for where, kind, what in made:
        client.delete(f"{where}/{kind}bindings/{what}")
        client.delete(f"{where}/{kind}s/{what}")


@pytest.fixture
def write_config(control_plane, namespace, node):
    """Return a function that writes the agent's ConfigMap, or deletes it when given None."""
    maps = f"/api/v1/namespaces/{namespace}/configmaps"
    name = config_map_name(node)

    def write(text):
        client = control_plane.client
        if text is None:
            client.delete(f"{maps}/{name}")
        elif client.request("GET", f"{maps}/{name}").status == 404:
            client.create(maps, {"metadata": {"name": name}, "data": {CONFIG_KEY: text}})
        else:
            client.patch(f"{maps}/{name}", {"data": {CONFIG_KEY: text}})

    return write


@contextlib.contextmanager
def running(server, options):
    agent = Agent(server, options)
    thread = threading.Thread(target=agent.run, daemon=True)
    thread.start()
    try:
        yield agent
    finally:
        agent.stop()
        thread.join(30)
    assert not thread.is_alive()


@pytest.mark.requirement("RECLAIM-1")
def test_matching_process_adds_reclaim_annotation_to_node(
    control_plane, namespace, node, server, write_config, tmp_path
):
    def annotations():
        return control_plane.client.get(f"/api/v1/nodes/{node}")["metadata"].get("annotations") or {}

    name = f"hl-{uuid.uuid4().hex[:8]}"
    (tmp_path / name).symlink_to("/bin/sleep")
    alive = tmp_path / "alive"
    with running(server, AgentOptions(node, namespace, MACHINE, alive_file=alive)) as agent:
        write_config(render_config([name]))
        control_plane.eventually(lambda: agent.watcher.source != "nothing", "it looks for the game")
        assert names.ANNOTATION_RECLAIM_REQUESTED not in annotations()
        game = subprocess.Popen([tmp_path / name, "600"])
        try:
            found = control_plane.eventually(
                lambda: names.ANNOTATION_RECLAIM_REQUESTED in annotations() and annotations(),
                "the Node has the reclaim annotation",
            )
            assert game.poll() is None  # The agent must not kill the process.
        finally:
            game.kill()
            game.wait()
        metrics = serve_metrics("127.0.0.1:0", agent.metric_values)
        with urllib.request.urlopen(f"http://127.0.0.1:{metrics.server_port}/metrics") as answer:
            assert b"homelab_agent_requests_total 1\n" in answer.read()
        metrics.shutdown()
        metrics.server_close()
        assert found[names.ANNOTATION_RECLAIM_REQUESTED] == "true"
        assert found[names.ANNOTATION_RECLAIM_REASON] == f"process-match: {name}"
        assert alive.exists()


def test_config_watch_follows_changes_including_missed_ones(control_plane, namespace, node, server, write_config):
    seen = []
    wanted = ConfigStore(namespace, node, seen.append)

    watch, stop = ConfigWatcher(AgentClient(server), wanted), threading.Event()
    following = threading.Thread(target=watch.run, args=(stop,), daemon=True)

    def wait_for_patterns(*commands):
        control_plane.eventually(lambda: seen and seen[-1].commands == commands, f"it looks for {commands}")

    write_config(render_config(["hl-one"]))
    api = AgentClient(server)
    wanted.refresh(api)
    api.close()
    wait_for_patterns(b"hl-one")
    write_config(None)
    following.start()  # Simulate resuming after a broken watch.
    wait_for_patterns()
    write_config(render_config(["hl-two"]))
    wait_for_patterns(b"hl-two")
    count = len(seen)
    write_config("match_commands = [")
    control_plane.eventually(lambda: len(seen) > count, "it has read the malformed one")
    wait_for_patterns(b"hl-two")
    write_config(None)
    wait_for_patterns()
    stop.set()
    watch.interrupt()
    following.join(30)
    assert not following.is_alive()


def test_machine_id_mismatch_records_event_instead_of_reclaim_request(
    control_plane, namespace, node, server, write_config
):
    write_config(render_config(["argv:hl-elsewhere"]))
    game = subprocess.Popen(["hl-elsewhere", "600"], executable="/bin/sleep")
    events = "/api/v1/namespaces/default/events"
    try:
        with running(server, AgentOptions(node, namespace, "another")):
            (event,) = control_plane.eventually(
                lambda: [
                    event
                    for event in control_plane.client.list(events)["items"]
                    if event["involvedObject"]["name"] == node
                ],
                "an event is recorded",
            )
    finally:
        game.kill()
        game.wait()
    assert event["reason"] == "ReclaimAgentElsewhere"
    assert "annotations" not in control_plane.client.get(f"/api/v1/nodes/{node}")["metadata"]
    control_plane.client.delete(f"{events}/{event['metadata']['name']}")


def test_exception_in_thread_stops_the_agent(node, namespace, server, monkeypatch):
    agent = Agent(server, AgentOptions(node, namespace, MACHINE))
    monkeypatch.setattr(agent.annotator, "step", lambda: {}["a defect"])
    with pytest.raises(RuntimeError) as raised:
        agent.run()
    assert isinstance(raised.value.__cause__, KeyError)
