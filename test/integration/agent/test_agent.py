"""Tests of the reclaim agent with minimal RBAC permissions, real processes and an API server."""

import contextlib
import subprocess
import threading
import urllib.request
import uuid

import pytest

from homelab_api import names
from homelab_autoscaler.minimal_client import MinimalClient, ObjectWatch, load_server_config
from homelab_autoscaler.reclaim.agent.config import ConfigStore
from homelab_autoscaler.reclaim.agent.metrics import serve_metrics
from homelab_autoscaler.reclaim.agent.runner import Agent, AgentOptions
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, config_map_name, render_config

RBAC = "/apis/rbac.authorization.k8s.io/v1"
MACHINE_ID = "3f2a9c1e77aa4f0b9a510d2c6f1be001"


@pytest.fixture
def node(control_plane):
    """Create a Node that reports a machine ID."""
    name = f"desk-{uuid.uuid4().hex[:8]}"
    client = control_plane.client
    client.create("/api/v1/nodes", {"metadata": {"name": name}})
    client.patch(f"/api/v1/nodes/{name}/status", {"status": {"nodeInfo": {"machineID": MACHINE_ID}}})
    yield name
    client.delete(f"/api/v1/nodes/{name}")


@pytest.fixture
def server(control_plane, namespace):
    """Return API server credentials with only the permissions that the agent needs."""
    user = f"agent-of-{namespace}"
    client = control_plane.client
    subjects = [{"kind": "User", "name": user, "apiGroup": "rbac.authorization.k8s.io"}]

    created = []

    def allow(api_path, role_kind, name, resource, verbs):
        """Create a role and bind the user to it."""
        roles, bindings = f"{api_path}/{role_kind.lower()}s", f"{api_path}/{role_kind.lower()}bindings"
        rules = [{"apiGroups": [""], "resources": [resource], "verbs": verbs}]
        client.create(roles, {"metadata": {"name": name}, "rules": rules})
        reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": role_kind, "name": name}
        client.create(bindings, {"metadata": {"name": name}, "roleRef": reference, "subjects": subjects})
        created.extend([f"{bindings}/{name}", f"{roles}/{name}"])

    allow(RBAC, "ClusterRole", user, "nodes", ["get", "patch"])
    allow(f"{RBAC}/namespaces/{namespace}", "Role", "agent", "configmaps", ["get", "list", "watch"])
    allow(f"{RBAC}/namespaces/default", "Role", user, "events", ["create"])
    yield load_server_config(str(control_plane.kubeconfig_of(user)))
    for path in created:
        client.delete(path)


@pytest.fixture
def write_config(control_plane, namespace, node):
    """Return a function that writes the agent's ConfigMap, or deletes it when given None."""
    config_maps = f"/api/v1/namespaces/{namespace}/configmaps"
    name = config_map_name(node)

    def write(text):
        client = control_plane.client
        if text is None:
            client.delete(f"{config_maps}/{name}")
        elif client.request("GET", f"{config_maps}/{name}").status == 404:
            client.create(config_maps, {"metadata": {"name": name}, "data": {CONFIG_KEY: text}})
        else:
            client.patch(f"{config_maps}/{name}", {"data": {CONFIG_KEY: text}})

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


def test_matching_process_adds_reclaim_annotation_to_node(
    control_plane, namespace, node, server, write_config, tmp_path
):
    def annotations():
        return control_plane.client.get(f"/api/v1/nodes/{node}")["metadata"].get("annotations") or {}

    name = f"hl-{uuid.uuid4().hex[:8]}"
    (tmp_path / name).symlink_to("/bin/sleep")
    alive = tmp_path / "alive"
    with running(server, AgentOptions(node, namespace, MACHINE_ID, alive_file=alive)) as agent:
        write_config(render_config([name]))
        control_plane.eventually(lambda: agent.watcher.source != "nothing", "the agent has loaded its config")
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
        with urllib.request.urlopen(f"http://127.0.0.1:{metrics.server_port}/metrics") as response:
            assert b"homelab_agent_requests_total 1\n" in response.read()
        metrics.shutdown()
        metrics.server_close()
        assert found[names.ANNOTATION_RECLAIM_REQUESTED] == "true"
        assert found[names.ANNOTATION_RECLAIM_REASON] == f"process-match: {name}"
        assert alive.exists()


def test_config_watch_follows_changes_including_missed_ones(control_plane, namespace, node, server, write_config):
    loaded_configs = []
    store = ConfigStore(namespace, node, loaded_configs.append)

    watch = ObjectWatch(MinimalClient(server), store.collection_path, store.name, store.update)
    stop = threading.Event()
    watch_thread = threading.Thread(target=watch.run, args=(stop,), daemon=True)

    def wait_for_patterns(*commands):
        control_plane.eventually(
            lambda: loaded_configs and loaded_configs[-1].commands == commands, f"the agent matches {commands}"
        )

    write_config(render_config(["hl-one"]))
    api = MinimalClient(server)
    store.refresh(api)
    api.close()
    wait_for_patterns(b"hl-one")
    write_config(None)
    watch_thread.start()  # Simulate resuming after a broken watch.
    wait_for_patterns()
    write_config(render_config(["hl-two"]))
    wait_for_patterns(b"hl-two")
    count = len(loaded_configs)
    write_config("match_commands = [")  # Malformed, so the previous config stays in effect.
    control_plane.eventually(lambda: len(loaded_configs) > count, "the agent has read the malformed config")
    wait_for_patterns(b"hl-two")
    write_config(None)
    wait_for_patterns()
    stop.set()
    watch.interrupt()
    watch_thread.join(30)
    assert not watch_thread.is_alive()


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
    assert event["reason"] == "ReclaimAgentWrongNode"
    assert "annotations" not in control_plane.client.get(f"/api/v1/nodes/{node}")["metadata"]
    control_plane.client.delete(f"{events}/{event['metadata']['name']}")


def test_exception_in_thread_stops_the_agent(node, namespace, server, monkeypatch):
    agent = Agent(server, AgentOptions(node, namespace, MACHINE_ID))
    monkeypatch.setattr(agent.annotator, "step", lambda: {}["a defect"])  # Raises KeyError.
    with pytest.raises(RuntimeError) as raised:
        agent.run()
    assert isinstance(raised.value.__cause__, KeyError)
