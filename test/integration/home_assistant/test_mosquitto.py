"""The bridge's process with a real Mosquitto, which has the ACL from the guide."""

import json
import shlex
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from http.client import HTTPConnection

import pytest
from doc_snippets import documented_commands
from home_assistant_bridge import GUIDE, PASSWORDS, Observer, publish_release, write_credentials
from runtime_helpers import FakeClock

from homelab_api.core import Namespace
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.home_assistant.bridge import MAX_STORED_TOPICS_LENGTH
from homelab_autoscaler.home_assistant.broker import ACKNOWLEDGEMENT_TIMEOUT, Broker, BrokerError, Connection
from homelab_autoscaler.home_assistant.discovery import Topics
from homelab_autoscaler.home_assistant.ownership import REPLY_TIMEOUT, check_ownership
from homelab_autoscaler.runtime import MergePatch, StopSignal
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from kube_sandbox.apiserver import Fault
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.partners, pytest.mark.timeout(300)]

POOL = "Pool pool"


@pytest.fixture
def home(broker):
    with Observer(broker) as observer:
        yield observer


def synchronize(home):
    """Return after the bridge has handled all earlier messages, without changing anything."""
    home.send(POOL, "freeze", "?", "the payload must be")
    home.send(POOL, "freeze", "OFF", "nothing to change")


def kept_on(pool):
    return [slot.name for slot in pool.client.list(Node, pool.namespace).items if StoredRequests.read(slot).on]


def probe(port, path):
    connection = HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request("GET", path)
        return connection.getresponse().status
    finally:
        connection.close()


def test_controls_boot_reclaim_freeze_and_release_a_machine(lab, home, start_bridge):
    machine, client, namespace = lab.machine, lab.pool.client, lab.pool.namespace
    start_bridge("--freeze-duration=90m")
    lab.manager()
    home.until_state(machine, status="Off", reason="not requested", power=2, mode="auto", reclaim="OFF")

    home.send(POOL, "freeze", "ON", "frozen until")
    home.until_state(POOL, freeze="ON")
    freeze = Freeze.read(client.get(Group, "pool", namespace))
    assert (freeze.reason, round((freeze.until - freeze.since) / timedelta(minutes=1))) == ("by Home Assistant", 90)
    home.send(POOL, "freeze", "ON", "nothing to change")
    home.send(machine, "mode", "on", "is frozen")
    home.send(machine, "mode", "on", "nothing to change")
    assert (kept_on(lab.pool), lab.commands) == ([machine], [])

    home.send(POOL, "freeze", "OFF", "unfrozen")
    reason = "requested by a user (Home Assistant), until its mode is changed"
    home.until_state(machine, status="On", reason=reason, requests=1, power=3600, mode="on")
    home.until_state(POOL, machines_on=1, power=3600, freeze="OFF", frozen_until=None)
    home.send(machine, "mode", "off", "is set to off")  # It has an owner and no activity check.
    home.until_state(machine, status="Off", mode="off")
    home.send(machine, "mode", "auto", "is set to auto")
    home.until_state(machine, status="Off", mode="auto")

    home.send(machine, "reclaim", "ON", "reclaimed")
    home.until_state(machine, status="Reclaimed", reclaim="ON")
    assert client.get(NodeReclaim, machine, namespace).spec.reason == "by Home Assistant"
    home.send(machine, "reclaim", "OFF", "returned")
    home.until_state(machine, reclaim="OFF")
    assert lab.commands == ["on", "off"]


def test_bad_commands_change_nothing(lab, broker, home, start_bridge):
    machine, namespace = lab.machine, lab.pool.namespace
    base = f"homelab-autoscaler/home/machine_{namespace}_"
    lab.pool.create_slot("server", "server")
    claim = lab.pool.create_claim("server")
    home.publish(f"{base}{machine}/reclaim/set", "ON", retain=True)
    bridge = start_bridge("--cluster-name=home")
    topic = home.command_topic(machine, "mode")
    assert topic == f"{base}{machine}/mode/set"

    home.send(machine, "mode", "on", "Rejected (Mode): retained commands are ignored", retain=True)
    for payload in ("online", "", "o n", '{"state": "on"}', b"\xff\x00", "on" * 5_000_000):
        home.publish(topic, payload)
    home.until(lambda: "the payload must be on or off or auto" in home.state(machine)["last_command"]["result"])
    home.send("server", "mode", "auto", "nothing to change")
    with Observer(broker, "zigbee2mqtt") as stranger:
        stranger.publish(topic, "on")
    for unknown in ("server/reclaim", "server/freeze", "missing/mode", "server/x"):  # "server" has no owner.
        home.publish(f"{base}{unknown}/set", "ON")
    bridge.until_logged("unknown control")
    synchronize(home)

    assert bridge.stop(signal.SIGKILL)
    home.until(lambda: not home.state(machine))
    home.publish(topic, "on")
    bridge.start()
    synchronize(home)
    assert (lab.pool.claims(), lab.pool.client.list(NodeReclaim, namespace).items) == ([claim], [])
    assert kept_on(lab.pool) == []
    assert home.state(machine)["mode"] == home.state("server")["mode"] == "auto"
    assert "retained commands are ignored" in bridge.log()


@pytest.mark.exhaustive
def test_flood_ends_with_the_last_command_and_causes_few_actions(lab, home, start_bridge):
    bridge = start_bridge()
    topic = home.command_topic(lab.machine, "mode")
    for payload in ["off", "on"] * 300 + ["invalid"]:
        home.publish(topic, payload)
    synchronize(home)
    assert kept_on(lab.pool) == [lab.machine]
    assert bridge.log().count("command done") < 300


@pytest.mark.exhaustive
def test_short_wake_does_not_replace_a_longer_one_that_arrived_just_before(lab, home, start_bridge):
    start_bridge()
    topic = home.command_topic(lab.machine, "wake-for")
    for payload in ("120m", "5m"):
        home.publish(topic, payload)
    synchronize(home)
    assert StoredRequests.read(lab.slot).on.until > lab.pool.clock.now() + timedelta(hours=1)


@pytest.mark.exhaustive
def test_forged_messages_are_overwritten_and_their_cleanup_is_limited(lab, home, start_bridge):
    length = 10_000
    limit = MAX_STORED_TOPICS_LENGTH // length
    stored = {f"homelab-autoscaler/home/{number}".ljust(length - 6, "x") + "/state" for number in range(limit + 3)}
    for topic in stored:
        home.publish(topic, "{}", retain=True)
    start_bridge("--cluster-name=home")
    synchronize(home)
    assert len(stored & home.retained.keys()) == 3

    for topic in [topic for topic in home.retained if lab.machine in topic or topic.count("/") == 2]:
        genuine, seen = home.retained[topic], len(home.history)
        home.publish(topic, '{"forged": true}', retain=True)
        home.until(lambda expected=(topic, genuine), seen=seen: expected in home.history[seen:])


def test_connection_fails_only_if_a_message_stays_unacknowledged(broker, home, tmp_path):
    topics, clock, received = Topics("home", "homeassistant", "uid"), FakeClock(), []
    connection = Connection(topics, clock, lambda *message: received.append(message), lambda: None)
    with connection.open(Broker(broker.host, broker.port, uses_tls=False, credentials=write_credentials(tmp_path))):
        home.until(lambda: connection.is_subscribed)
        connection.retain(topics.availability, "online")
        home.until(lambda: home.retained)
        home.publish(topics.home_assistant_status, "arrives after the acknowledgement")
        home.until(lambda: received)
        clock.step(ACKNOWLEDGEMENT_TIMEOUT + 1)
        connection.raise_if_failed()

        with broker.paused():
            connection.retain(topics.availability, "offline")
            clock.step(ACKNOWLEDGEMENT_TIMEOUT + 1)
            with pytest.raises(BrokerError, match="has not acknowledged"):
                connection.raise_if_failed()


@pytest.mark.exhaustive
def test_entities_follow_slots_and_pools_also_across_a_restart(lab, home, start_bridge):
    client, namespace = lab.pool.client, lab.pool.namespace
    names = ["a.b", "a-b", "a.b.state", "x" * 63]
    for name in names:
        lab.pool.create_slot(name, name)
    other_cluster = "homeassistant/device/homelab-autoscaler/other_pool_a_b/config"
    home.publish(other_cluster, json.dumps({"device": {"name": "other"}}), retain=True)
    bridge = start_bridge()
    home.until(lambda: home.state(POOL) and home.devices().keys() == {*names, lab.machine, POOL, "other"})
    controls = {"mode", "wake", "wake-for", "last_command"}
    sensors = {"running", "status", "reason", "mode_until", "operator", "requests", "power", "energy"}
    assert home.entities("a.b") == sensors | controls
    assert "reclaim_config" in home.entities(lab.machine)

    client.patch(Node, lab.machine, namespace, MergePatch({"spec": {"killIfCommands": None}}))
    client.delete(Node, "a.b", namespace)
    home.until(lambda: "a.b" not in home.devices() and "reclaim_config" not in home.entities(lab.machine))

    assert bridge.stop() == 0
    home.until(lambda: not home.state("a-b"))
    for name in names[1:]:
        client.delete(Node, name, namespace)
    client.delete(Group, "pool", namespace)
    bridge.start()
    home.until(lambda: home.devices().keys() == {lab.machine, "other"} and len(home.retained) == 6)


@pytest.mark.exhaustive
def test_switches_that_are_no_longer_offered_are_removed_and_ignored(lab, home, start_bridge):
    bridge = start_bridge()
    home.until(lambda: home.state(POOL) and home.state(lab.machine))
    assert "reclaim_config" in home.entities(lab.machine)
    assert bridge.stop() == 0

    bridge = start_bridge(controls=["--control=mode"])
    home.until(
        lambda: "reclaim_config" not in home.entities(lab.machine) and "freeze_config" not in home.entities(POOL)
    )
    # Home Assistant would keep an entity whose component is only left out.
    assert home.devices()[lab.machine]["components"]["reclaim_config"] == {"platform": "switch"}
    mode_topic = home.devices()[lab.machine]["components"]["mode"]["command_topic"]
    home.publish(mode_topic.replace("/mode/", "/reclaim/"), "ON")
    bridge.until_logged("unknown control")
    assert lab.pool.client.list(NodeReclaim, lab.pool.namespace).items == []


@pytest.mark.parametrize("version", ["0.4.0", pytest.param("0.5.0", marks=pytest.mark.exhaustive)])
def test_upgrade_replaces_old_messages_and_ignores_retained_commands(lab, home, start_bridge, version):
    base = f"homelab-autoscaler/home/machine_{lab.pool.namespace}_{lab.machine}"
    format_topic = "homelab-autoscaler/home/format"

    def announcements():
        configs = [json.loads(payload) for topic, payload in home.history if topic.endswith("/config")]
        return sum("unique_id" in config["components"]["keep-on"] for config in configs)

    def restart_home_assistant():
        home.history.clear()
        home.publish("homeassistant/status", "online")
        home.until(lambda: ("homelab-autoscaler/home/availability", "online") in home.history)

    publish_release(home, lab, version)
    for control, payload in (("keep-on", "ON"), ("keep-off", "2h"), ("reclaim", "ON"), ("mode", "on")):
        home.publish(f"{base}/{control}/set", payload, retain=True)
    bridge = start_bridge("--cluster-name=home")
    home.until_state(lab.machine, mode="auto")
    assert bridge.stop() == 0
    home.until(lambda: not home.state(POOL))
    bridge.start()  # It must remember that Home Assistant has not seen the removals.
    synchronize(home)
    assert format_topic not in home.retained

    restart_home_assistant()
    assert (announcements(), home.retained[format_topic]) == (1, str(FORMAT))
    restart_home_assistant()
    assert announcements() == 0

    assert not {"keep-on", "keep-off", "keep_off_hours"} & {*home.entities(lab.machine), *home.state(lab.machine)}
    assert StoredRequests.read(lab.slot) == StoredRequests()
    assert lab.pool.client.list(NodeReclaim, lab.pool.namespace).items == []


@pytest.mark.exhaustive
def test_idle_bridge_is_silent_until_home_assistant_or_the_broker_restarts(lab, broker, home, start_bridge):
    port, record = free_port(), lab.world.recorder.open(lab.pool.namespace)
    start_bridge(f"--health-address=127.0.0.1:{port}")
    home.until_state(lab.machine, mode="auto")
    seen = len(home.history)
    lab.annotate({"example.com/note": "irrelevant"})
    synchronize(home)
    assert {topic for topic, _ in home.history[seen:]} == {home.devices()[POOL]["state_topic"]}
    assert len(list(record.changes())) == 1, "only the annotation was written"
    assert (probe(port, "/readyz"), probe(port, "/healthz")) == (200, 200)

    seen = len(home.history)
    home.publish("homeassistant/status", "online")
    home.until(lambda: dict(home.history[seen:]) == home.retained)
    announced = home.retained

    broker.stop()
    home.until(lambda: probe(port, "/readyz") == 500)
    assert probe(port, "/healthz") == 200
    broker.start()
    with Observer(broker) as restarted:
        restarted.until(lambda: restarted.retained == announced)
        restarted.send(lab.machine, "mode", "on", "Done")


@pytest.mark.exhaustive
def test_tls_login_and_acl_problems_are_logged_and_fixed_without_a_restart(lab, broker, start_bridge, tmp_path):
    (credentials := tmp_path / "credentials").mkdir()
    (credentials / "ca.crt").write_text(broker.stranger)
    bridge = start_bridge(f"--broker=mqtts://127.0.0.1:{broker.secure_port}")
    bridge.until_logged("Check ca.crt in the Secret")
    (credentials / "username").write_text("other")
    (credentials / "ca.crt").write_text(broker.authority)
    bridge.until_logged("the broker rejected the connection (Not authorized). Check the Secret")
    broker.stop()
    broker.start(acl="user homelab-autoscaler\ntopic readwrite homelab-autoscaler/#\n")
    (credentials / "username").write_text("homelab-autoscaler")
    bridge.until_logged("Check the broker's ACL")
    broker.stop()
    broker.start()
    with Observer(broker) as home:
        home.until_state(lab.machine, mode="auto")


@pytest.mark.exhaustive
def test_two_clusters_share_a_broker_and_a_read_only_one_executes_nothing(lab, broker, home, start_bridge):
    bridges = [start_bridge("--cluster-name=a"), start_bridge("--cluster-name=a-b", controls=())]
    home.until(lambda: list(home.retained.values()).count("online") == 2)
    configs = [json.loads(payload) for topic, payload in home.retained.items() if topic.endswith("/config")]
    ids = [entity["unique_id"] for config in configs for entity in config["components"].values() if len(entity) > 1]
    assert (len(configs), len(set(ids))) == (4, len(ids))
    assert not [entry for entry in ids if "/a-b/" in entry and entry.endswith(("mode", "wake-for", "_config"))]
    home.publish(f"homelab-autoscaler/a-b/machine_{lab.pool.namespace}_{lab.machine}/mode/set", "on")
    bridges[1].until_logged("unknown control")
    assert kept_on(lab.pool) == []

    for bridge in bridges:
        bridge.stop()
    home.until(lambda: list(home.retained.values()).count("offline") == 2)
    (cleanup,) = documented_commands(GUIDE, "mosquitto_sub")
    login = ["-p", str(broker.port), "-u", "home-assistant", "-P", PASSWORDS["home-assistant"]]
    subprocess.run([*shlex.split(cleanup), "-h", "127.0.0.1", *login], capture_output=True, timeout=60, check=False)
    home.until(lambda: not home.retained)


@pytest.mark.exhaustive
def test_copy_with_the_same_uids_stops_and_stays_stopped_while_the_original_restarts(lab, home, start_bridge):
    original, port = start_bridge(), free_port()
    home.until_state(lab.machine)
    before = home.retained
    copy = start_bridge("--namespace=default", f"--health-address=127.0.0.1:{port}")
    copy.until_logged("homeAssistant.clusterName")
    assert set(home.history) == set(before.items())
    assert "not connected" not in original.log()

    original.stop(signal.SIGKILL)
    home.until(lambda: not home.state(lab.machine))
    original.start()
    home.until(lambda: home.retained == before)
    assert (probe(port, "/readyz"), probe(port, "/healthz")) == (500, 200)


@pytest.mark.exhaustive
def test_rebuilt_cluster_takes_the_topics_only_after_the_command_in_its_log(lab, broker, home, start_bridge):
    owner = "homelab-autoscaler/home/owner"
    stored = {owner: "another-uid", "homelab-autoscaler/home/pool_a_b/state": "{}"}
    for topic, payload in stored.items():
        home.publish(topic, payload, retain=True)
    bridge, command = start_bridge("--cluster-name=home"), f"mosquitto_pub -r -n -t {owner}"
    bridge.until_logged(command)
    assert (bridge.stop(), home.history) == (0, list(stored.items()))

    login = ["-p", str(broker.port), "-u", "home-assistant", "-P", PASSWORDS["home-assistant"]]
    subprocess.run([*command.split(), "-h", "127.0.0.1", *login], timeout=60, check=True)
    bridge.start()
    home.until_state(lab.machine)
    assert home.retained[owner] == lab.pool.client.get(Namespace, "kube-system").uid


def test_availability_that_a_crash_left_online_does_not_stop_the_bridge(broker, home, tmp_path):
    topics, clock, stop = Topics("home", "homeassistant", "uid"), FakeClock(), StopSignal()
    home.publish(topics.availability, "online", retain=True)
    address = Broker(broker.host, broker.port, uses_tls=False, credentials=write_credentials(tmp_path))
    with ThreadPoolExecutor() as threads:
        check = threads.submit(check_ownership, address, topics, clock, stop)
        try:
            home.until(lambda: (clock.step(REPLY_TIMEOUT / 600), check.done())[1])
        finally:
            stop.set()
    assert check.exception() is None


@pytest.mark.exhaustive
def test_all_namespaces_keeps_machines_with_the_same_name_apart(lab, world, home, start_bridge):
    other = world.pool()
    other.create_slot(lab.machine, "elsewhere")
    start_bridge("--all-namespaces", "--cluster-name=home")
    topic = f"homelab-autoscaler/home/machine_{other.namespace}_{lab.machine}"
    home.until(lambda: f"{topic}/state" in home.retained)
    home.publish(f"{topic}/mode/set", "on")
    home.until(lambda: json.loads(home.retained[f"{topic}/state"])["mode"] == "on")
    assert (kept_on(other), kept_on(lab.pool)) == ([lab.machine], [])
    other.close()


@pytest.mark.exhaustive
def test_devices_are_unavailable_but_kept_while_the_api_server_fails(lab, world, home, start_bridge):
    scope = {"resource": "node*", "namespace": lab.pool.namespace}
    # A watch can be cut only if it was opened while a fault was active.
    world.add_fault(Fault(kind="error", verb="patch", code=403, message="denied by a policy", **scope))
    bridge = start_bridge()
    topic = home.command_topic(lab.machine, "mode")
    home.send(lab.machine, "mode", "on", "Rejected (Mode): denied by a policy")
    world.clear_faults()

    world.add_fault(Fault(kind="error", verb="watch", code=503, **scope))
    world.add_fault(Fault(kind="watch-cut", **scope))
    lab.annotate({"example.com/note": "ends the watch"})
    home.until(lambda: not home.state(lab.machine))
    home.publish(topic, "on")
    bridge.until_logged("ignoring commands")
    assert lab.machine in home.devices()
    world.clear_faults()
    synchronize(home)
    assert kept_on(lab.pool) == []
