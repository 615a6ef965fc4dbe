"""The watcher with exactly its role and its admission policy, and an attacker who has its token."""

import itertools
import json
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, component_objects
from machine_ports import drop_packets, serve
from sandbox_helpers.raw_http import RawHttpClient

from homelab_api import names
from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.connections.messages import REPORTS, TARGETS, Target
from homelab_autoscaler.connections.targets import target_key
from homelab_autoscaler.install.policies.operator import NAMES_POLICY
from homelab_autoscaler.install.policies.watcher import watcher_policy
from homelab_autoscaler.install.roles import POOLS_NAMESPACE, WATCHER
from homelab_autoscaler.slot.connection_record import Connection, ConnectionRecord
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.security, pytest.mark.timeout(600)]

NAMESPACE = f"/api/v1/namespaces/{names.WATCHER_NAMESPACE}"
CONFIG_MAPS = f"{NAMESPACE}/configmaps"
REPORTS_PATH, TARGETS_PATH = f"{CONFIG_MAPS}/{REPORTS}", f"{CONFIG_MAPS}/{TARGETS}"
POOLS = f"/apis/{names.GROUP}/v2alpha1/namespaces/{POOLS_NAMESPACE}"
NODE = "watchers-node"
PORT, CLIENT, IGNORED_CLIENT = 445, "192.168.1.20", "192.168.1.9"
FLAGS = ("--wake-on-connection", "--allowed-probe=127.0.10.0/24")
NEARLY_ONE_MIB = 1_000_000
WORKLOADS = (("batch", "jobs"), ("apps", "deployments"))


class Token:
    """Sends requests with a token of the watcher's ServiceAccount."""

    def __init__(self, cluster, **spec):
        request = {"spec": spec}
        self.value = cluster.plane.client.create(f"{NAMESPACE}/serviceaccounts/{WATCHER}/token", request)["status"][
            "token"
        ]
        self._http = RawHttpClient(cluster.plane.kubeconfig)

    def send(self, method, path, body=None):
        """Return the status code and the body of the response."""
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        text = None if body is None else json.dumps(body)
        return self._http.send(method, path, text, content_type, Authorization=f"Bearer {self.value}")

    def report(self, text):
        status, body = self.send("PATCH", REPORTS_PATH, {"data": {NODE: text}})
        assert status == 200, body


@pytest.fixture(scope="module")
def token(cluster):
    """Install the component without the Deployment, and return the token of a pod on NODE."""
    admin = cluster.plane.client
    cluster.apply_objects(component_objects("wake-on-connection"))
    admin.create("/api/v1/nodes", {"metadata": {"name": NODE}, "spec": {"unschedulable": True}})
    spec = {"serviceAccountName": WATCHER, "nodeName": NODE, "containers": [{"name": "c", "image": "local"}]}
    admin.create(f"{NAMESPACE}/pods", {"metadata": {"name": "stolen"}, "spec": spec})
    yield Token(cluster, boundObjectRef={"apiVersion": "v1", "kind": "Pod", "name": "stolen"})
    cluster.stop_operator()
    admin.delete(f"{NAMESPACE}/pods/stolen", {"gracePeriodSeconds": 0})
    admin.delete(f"/api/v1/nodes/{NODE}")


@pytest.fixture
def config_maps(cluster, token):
    """Create both ConfigMaps as the operator does, with another watcher's report."""
    cluster.stop_operator()
    operator = cluster.plane.api(MANAGER_USER)
    for name in (REPORTS, TARGETS):
        cluster.plane.client.request("DELETE", f"{CONFIG_MAPS}/{name}")
        operator.create(CONFIG_MAPS, {"metadata": {"name": name}})
    token.report("first")
    operator.patch(REPORTS_PATH, {"data": {"other-node": "{}"}})


@pytest.mark.usefixtures("config_maps")
def test_token_changes_only_the_report_of_its_own_node(cluster, token):
    token.report("{}")
    owner = {"apiVersion": "v1", "kind": "Node", "name": "gone", "uid": "gone"}
    metadata = {
        "finalizers": ["a.example/b"],
        "ownerReferences": [owner],
        "labels": {"a": "b"},
        "annotations": {"a": "b"},
    }
    attempts = [
        *((token, {"data": data}) for data in ({"other-node": "x"}, {"other-node": None}, {"new-node": "x"}, None)),
        *((token, {"metadata": {field: value}}) for field, value in metadata.items()),
        (token, {"immutable": True}),
        (token, {"binaryData": {"a": "YQ=="}}),
        (Token(cluster), {"data": {NODE: "from a token without a pod"}}),
    ]
    for sender, patch in attempts:
        status, body = sender.send("PATCH", REPORTS_PATH, patch)
        assert status == 403, patch
        assert watcher_policy().name in body["message"]
        assert "the watcher can change only" in body["message"]
    assert cluster.plane.client.get(REPORTS_PATH)["data"] == {NODE: "{}", "other-node": "{}"}


@pytest.mark.usefixtures("config_maps")
def test_token_reads_the_targets_and_has_no_other_permission(cluster, token):
    assert token.send("GET", f"{CONFIG_MAPS}?fieldSelector=metadata.name={TARGETS}")[0] == 200
    mode_off = {"metadata": {"annotations": {StoredRequests.annotation: '{"off":{}}'}}}
    new = {"metadata": {"name": "new"}}
    namespaces = (names.WATCHER_NAMESPACE, OPERATOR_NAMESPACE, POOLS_NAMESPACE)
    denied = [
        ("PATCH", TARGETS_PATH, {"data": {"a.b": "{}"}}),
        ("PUT", REPORTS_PATH, {"metadata": {"name": REPORTS}}),
        ("DELETE", REPORTS_PATH),
        ("GET", CONFIG_MAPS),
        ("PATCH", f"{POOLS}/nodes/any", mode_off),
        ("PATCH", f"{POOLS}/nodes/any/status", {}),
        ("PATCH", f"{POOLS}/groups/pool", {}),
        ("DELETE", f"{POOLS}/nodeclaims/any"),
        *(("GET", f"{POOLS}/{resource}") for resource in ("groups", "nodes", "nodeclaims")),
        *(("POST", f"{POOLS}/{resource}", new) for resource in ("nodes", "nodeclaims", "nodereclaims")),
        ("GET", f"/api/v1/nodes/{NODE}"),
        ("PATCH", f"/api/v1/nodes/{NODE}", {}),
        *(("POST", f"{NAMESPACE}/{resource}", new) for resource in ("configmaps", "events", "pods", "secrets")),
        ("POST", f"{NAMESPACE}/serviceaccounts/{WATCHER}/token", {}),
        *(("GET", f"/api/v1/namespaces/{namespace}/secrets") for namespace in namespaces),
        ("GET", f"/api/v1/namespaces/{POOLS_NAMESPACE}/secrets/bmc"),
    ]
    assert [entry for entry in denied if token.send(*entry)[0] != 403] == []

    def extra_rules(namespace):
        """Return the token's RBAC rules, except those of every authenticated user."""
        path, review = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", {"spec": {"namespace": namespace}}
        common = cluster.plane.api("anyone").create(path, review)["status"]["resourceRules"]
        rules = token.send("POST", path, review)[1]["status"]["resourceRules"]
        return sorted((*r["resources"], *r["resourceNames"], *r["verbs"]) for r in rules if r not in common)

    own = [("configmaps", REPORTS, "patch"), ("configmaps", TARGETS, "list", "watch")]
    assert [extra_rules(namespace) for namespace in namespaces] == [own, [], []]


@pytest.mark.usefixtures("token")
def test_operator_creates_nothing_else_in_the_privileged_namespace(cluster):
    operator = cluster.plane.api(MANAGER_USER)
    for name in ("other", "reclaim-agent-a", "homelab-saved-a"):
        assert (
            NAMES_POLICY in operator.request("POST", CONFIG_MAPS, body={"metadata": {"name": name}}).json()["message"]
        )
    workloads = (f"/apis/{group}/v1/namespaces/{names.WATCHER_NAMESPACE}/{kind}" for group, kind in WORKLOADS)
    for path in (f"{NAMESPACE}/pods", f"{NAMESPACE}/serviceaccounts/{WATCHER}/token", *workloads):
        assert operator.request("POST", path, body={}).status == 403


class Machine:
    """A standalone machine that is off. Its probe is a port on loopback."""

    def __init__(self, cluster, pool, name, port, **spec):
        self._cluster, self._pool, self.port = cluster, pool, port
        drop_packets(port)
        self.address, number = port.getsockname()
        spec |= {"kubernetesNodeName": None, "probe": {"tcpSocket": {"host": self.address, "port": number}}}
        self.name = cluster.add_machine(pool, name, slot=spec, join_refused=True)
        self.key = target_key(pool.namespace, self.name)

    @property
    def record(self):
        return ConnectionRecord.read(self._pool.slot(self.name))

    @property
    def reason(self):
        condition = find_condition(self._pool.slot(self.name).status.conditions, SlotCondition.WAKE_ON_CONNECTION_READY)
        return condition and condition.reason

    @property
    def target(self):
        stored = self._cluster.plane.client.request("GET", TARGETS_PATH).json()
        return Target.parse(stored.get("data", {}).get(self.key, ""))

    def report(self, *series, **fields):
        """Return a report that the watcher has taken the address and seen these connections."""
        boot_id = target.boot_id if (target := self.target) else ""
        return {"address": self.address, "bootId": boot_id, "hasTakenAddress": True, "series": series, **fields}


@pytest.fixture
def add_machine(cluster, pool, token):
    """Start the operator, and return a function that adds a machine."""
    del token  # The operator needs the component's role.
    cluster.start_operator(*FLAGS)
    with ExitStack() as cleanup:
        hosts = (f"127.0.10.{number}" for number in itertools.count(1))

        def add(name, **spec):
            machine = Machine(cluster, pool, name, cleanup.enter_context(serve(lambda _: None, next(hosts))), **spec)
            cleanup.callback(pool.until, "the slot is gone", lambda: pool.slot_or_none(machine.name) is None)
            cleanup.callback(pool.delete_slot, machine.name)
            return machine

        yield add


def connection(client=CLIENT, port=PORT, **fields):
    return {"client": client, "port": port, **fields}


def peak_memory_mib(process):
    (line,) = (line for line in Path(f"/proc/{process.pid}/status").read_text().splitlines() if "VmHWM" in line)
    return int(line.split()[1]) / 1024


@pytest.mark.exhaustive
def test_forged_reports_at_most_wake_a_machine_that_allows_it(cluster, pool, token, add_machine):
    nas = add_machine("watched", wakeOnConnection={"ports": [PORT], "ignoreClients": [IGNORED_CLIENT]})
    unwatched = add_machine("unwatched")
    pool.until("the watcher is told that the machine is down", lambda: nas.target and nas.target.is_down)
    pool.until("the ConfigMap exists", lambda: cluster.plane.client.request("GET", REPORTS_PATH).status == 200)
    memory, macs = peak_memory_mib(cluster.operator_process), (f"02:00:00:00:00:{n:02x}" for n in itertools.count())

    def forge(machines=None, text=""):
        """Write a report, and wait until the operator has read a later one from another node."""
        mac = next(macs)
        marked = {key: {"mac": mac, **report} for key, report in (machines or {}).items()}
        token.report(text or json.dumps({"machines": marked}, separators=(",", ":")))
        later = json.dumps({"machines": {nas.key: {"address": nas.address, "mac": mac}}})
        cluster.plane.client.patch(REPORTS_PATH, {"data": {"other-node": later}})
        pool.until("the operator has read the report", lambda: nas.record.mac == mac)

    def forge_all():
        forge({key: unwatched.report(connection()) for key in (unwatched.key, f"{pool.namespace}.unknown", "../")})
        forge({nas.key: nas.report(connection(port=22), connection("8.8.8.8"), connection(IGNORED_CLIENT))})
        for fields in ({"address": unwatched.address}, {"bootId": "other"}, {"hasTakenAddress": False}):
            forge({nas.key: nas.report(connection(), **fields)})
        for name in ("<script>", "[a](b)", "tv\n", "\x1b[2J", "\u202ea", "a" * 254):
            forge({nas.key: nas.report(connection(name=name))})
        forge({nas.key: nas.report(problem="OtherDeviceAnswers", mode="off")})
        forge({nas.key: nas.report(*[{}] * (NEARLY_ONE_MIB // 3))})
        forge({str(number): {"series": [{}] * 32} for number in range(NEARLY_ONE_MIB // 150)})
        for text in ("junk", "null", '{"machines":[]}', "[" * NEARLY_ONE_MIB):
            forge(text=text)

    forge_all()
    assert nas.record.request is None
    assert cluster.commands(nas.name) == []

    forge({nas.key: nas.report(connection(name="tv.lan"))})
    assert nas.record.request.connection == Connection(CLIENT, PORT, "tv.lan")
    pool.until("the machine is powered on", lambda: cluster.power(nas.name) == "up")
    drop_packets(nas.port, enabled=False)
    pool.until("the machine responds", lambda: not nas.target.is_down)
    forge_all()

    assert (cluster.commands(nas.name), cluster.commands(unwatched.name)) == (["on"], [])
    assert unwatched.record == ConnectionRecord()
    assert peak_memory_mib(cluster.operator_process) - memory < 64
    assert [line for line in cluster.log().splitlines() if '"level": "error"' in line and "connections" in line] == []


@pytest.mark.exhaustive
def test_target_is_removed_when_a_node_has_its_address(cluster, pool, add_machine):
    nas = add_machine("overtaken-target", wakeOnConnection={"ports": [PORT]})
    pool.until("the target is published", lambda: nas.target)
    status = {"addresses": [{"type": "InternalIP", "address": nas.address}]}
    cluster.plane.client.create("/api/v1/nodes", {"metadata": {"name": "at-target"}, "status": status})
    pool.until("the slot names the cause", lambda: nas.reason == "AddressOfNode")
    assert nas.target is None
    cluster.plane.client.delete("/api/v1/nodes/at-target")


@pytest.mark.exhaustive
def test_real_watcher_reports_with_its_token_that_no_address_is_allowed(cluster, pool, token, add_machine, tmp_path):
    nas = add_machine("not-allowed", wakeOnConnection={"ports": [PORT]})
    kubeconfig = yaml.safe_load(cluster.plane.kubeconfig.read_text())
    kubeconfig["users"][0]["user"] = {"token": token.value}
    (tmp_path / "kubeconfig").write_text(json.dumps(kubeconfig))
    flags = [f"--node-name={NODE}", f"--kubeconfig={tmp_path / 'kubeconfig'}"]
    # Without --allowed, the watcher opens no packet socket.
    with subprocess.Popen([sys.executable, "-m", "homelab_autoscaler.cli", "watcher", *flags]) as process:
        try:
            pool.until("the slot shows the watcher's report", lambda: nas.reason == "AddressNotAllowed")
        finally:
            process.terminate()
    assert process.returncode == 0
