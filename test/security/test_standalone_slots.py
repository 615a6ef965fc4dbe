"""Slots with a probe, under the real API server's validation and the operator's webhook, role and policies."""

import json

import pytest
from machine_ports import drop_packets, serve

from homelab_api import names
from homelab_api.v2alpha1 import Call

pytestmark = [pytest.mark.security, pytest.mark.timeout(600)]

SLOTS = f"/apis/{names.GROUP}/v2alpha1/namespaces/homelab-pools/nodes"
POD = {"image": "local", "command": ["true"]}
BMC = {"redfish": {"address": "https://192.0.2.9", "secretName": "bmc", "caSecretName": "ca"}}
CHECK = {"http": {"address": "http://192.0.2.1", "request": {"path": "/"}, "inUseValues": ["1"], "idleValues": ["0"]}}
WAKE = "spec.wakeOnConnection"
NODE_FIELDS = {
    "nodeCapacity": {"cpu": "1"},
    "nodeLabels": {"a": "b"},
    "nodeAnnotations": {"a": "b"},
    "nodeTaints": [{"key": "a", "effect": "NoSchedule"}],
    "taintsToRemove": [{"key": "a", "effect": "NoSchedule"}],
    "killIfCommands": ["steam"],
    "reclaimPodSpec": POD,
    "allowControlPlane": True,
}


def tcp(host="127.0.9.1", port=1):
    return {"tcpSocket": {"host": host, "port": port}}


def waking(**fields):
    return {"wakeOnConnection": {"ports": [445], **fields}}


def slot(name="standalone", **spec):
    return {
        "apiVersion": f"{names.GROUP}/v2alpha1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {names.LABEL_GROUP: "pool"}},
        "spec": {"probe": tcp(), "startupPodSpec": POD, **spec},
    }


def submit(api, body, path=SLOTS):
    """Return the error of a dry run, or "", and its warnings."""
    response = api.request("POST", path, body=body, query={"dryRun": "All", "fieldValidation": "Strict"})
    warnings = [value for name, value in response.headers if name.lower() == "warning"]
    return json.loads(response.body).get("message", ""), warnings


@pytest.fixture(scope="module")
def api(cluster):
    cluster.start_operator("--allowed-probe=127.0.9.0/24", "--allowed-node=node-*")
    api = cluster.plane.client
    addresses = [{"type": "InternalIP", "address": address} for address in ("127.0.9.7", "fd00::7")]
    api.create("/api/v1/nodes", {"metadata": {"name": "probed"}, "status": {"addresses": addresses}})
    cluster.plane.eventually(lambda: submit(api, slot(probe=tcp("probed")))[0], "the webhook knows the node")
    yield api
    cluster.stop_operator()
    api.delete("/api/v1/nodes/probed")


@pytest.mark.parametrize(
    ("spec", "problem", "fix"),
    [
        ({"kubernetesNodeName": "node-a"}, "spec.kubernetesNodeName", "set exactly one of"),
        ({"probe": None, "shutdownPodSpec": POD}, "spec.kubernetesNodeName", "set exactly one of"),
        ({"probe": None, "kubernetesNodeName": "node-a"}, "spec.shutdownPodSpec", "set either"),
        ({"startupPodSpec": None}, "spec.startupPodSpec", "set either"),
        ({"startupPodSpec": None, "power": BMC, "shutdownPodSpec": POD}, "spec.shutdownPodSpec", "set either"),
        ({"probe": {}}, "spec.probe", "set exactly one of tcpSocket, httpGet"),
        ({"probe": tcp() | {"readiness": {}}}, "spec.probe.readiness", "set exactly one of tcpSocket, httpGet"),
        ({"probe": {"httpGet": {"host": "a", "port": 1, "path": "/\n"}}}, "spec.probe.httpGet.path", "no spaces"),
        *(({field: value}, f"spec.{field}", "remove it") for field, value in NODE_FIELDS.items()),
        ({"probe": tcp("192.0.2.1")}, 'spec.probe.tcpSocket.host: Invalid value: "192.0.2.1"', "probes.allowed"),
        ({"probe": tcp() | {"readiness": tcp("10.21")}}, "spec.probe.readiness.tcpSocket.host", "probes.allowed"),
        ({"probe": tcp("127.0.9.256")}, '"127.0.9.256" is invalid', "from 0 to 255"),
        ({"probe": tcp("127.0.9.7")}, '"127.0.9.7" belongs to node probed', "kubernetesNodeName: probed"),
        ({"probe": tcp("::ffff:127.0.9.7")}, "belongs to node probed", "correct the address"),
        ({"probe": tcp() | {"aliases": ["a", "FD00:0::7"]}}, "spec.probe.aliases[1]", "correct the address"),
        *((waking(ports=[22, port]), f"{WAKE}.ports[1]", "from 1 to 65535") for port in (0, -1, 65536)),
        (waking(ports=[]), f"{WAKE}.ports", "at least 1"),
        *(
            (waking(ignoreClients=[entry]), f"{WAKE}.ignoreClients[0]", "write it like 192.168.1.9")
            for entry in ("tv.lan", "10.0.0.256", "10.0.0.0/33", "10.0.0.01", "10.0.0.1-10.0.0.9", "fd00::1", "")
        ),
        (waking(ignoreClients=["10.0.0.9/24"]), f"{WAKE}.ignoreClients[0]", "10.0.0.9 for one client, or 10.0.0.0/24"),
        (waking() | {"probe": None, "kubernetesNodeName": "node-a", "shutdownPodSpec": POD}, WAKE, "remove it"),
    ],
)
def test_invalid_slot_is_rejected_with_field_and_fix(api, spec, problem, fix):
    error, _ = submit(api, slot(**spec))
    assert problem in error
    assert fix in error


@pytest.mark.parametrize(
    ("spec", "warning"),
    [
        ({"probe": tcp("nas.lan") | {"aliases": ["192.0.2.1"]}}, ""),
        ({"probe": tcp() | {"aliases": [f"{number}{'.a' * 125}" for number in range(16)]}}, ""),
        (waking(ports=[1, 65535], ignoreClients=["10.0.0.9", "10.0.0.9/32", "0.0.0.0/0"]), ""),
        ({"nodeLabels": {}, "nodeTaints": [], "allowControlPlane": False}, ""),
        ({"startupPodSpec": None, "power": {"startup": BMC}}, ""),
        ({"shutdownPodSpec": POD, "activityCheck": CHECK}, ""),
        ({"shutdownPodSpec": POD}, "spec.activityCheck is not set"),
        ({"startupPodSpec": None, "power": BMC}, "spec.activityCheck is not set"),
        (
            {
                "startupPodSpec": None,
                "power": {"startup": {"plug": {"kind": "tasmota", "address": "http://192.0.2.8"}}},
            },
            "while the relay is on. Add a shutdown",
        ),
    ],
)
def test_valid_slot_is_accepted_with_only_its_own_warning(api, spec, warning):
    error, warnings = submit(api, slot(**spec))
    assert not error
    assert [warning in text for text in warnings] == ([True] if warning else [])


def test_slot_can_be_edited_and_corrected_after_a_node_takes_its_address(cluster, api):
    api.create(SLOTS, slot("overtaken", probe=tcp("127.0.9.8")))
    status = {"addresses": [{"type": "InternalIP", "address": "127.0.9.8"}]}
    api.create("/api/v1/nodes", {"metadata": {"name": "overtaker"}, "status": status})
    cluster.plane.eventually(lambda: submit(api, slot(probe=tcp("127.0.9.8")))[0], "the webhook knows the node")
    assert api.patch(f"{SLOTS}/overtaken", {"spec": {"watts": {"standby": 9}}})["spec"]["watts"]
    api.patch(f"{SLOTS}/overtaken", {"spec": {"probe": tcp()}})
    api.delete(f"{SLOTS}/overtaken")
    api.delete("/api/v1/nodes/overtaker")


def test_schedule_of_a_standalone_machine_cannot_have_kill_if_commands(pool, api):
    api.create(SLOTS, slot("scheduled-nas"))
    pool.until("the operator knows the slot", lambda: pool.slot("scheduled-nas").status.probe)
    spec = {
        "slotRef": {"name": "scheduled-nas"},
        "schedule": {"daysOfWeek": ["mon"], "hoursOfDay": ["9"], "timezone": "UTC"},
    }
    body = {"apiVersion": "5spot.finos.org/v1beta1", "kind": "ScheduledMachine", "metadata": {"name": "nas"}}
    path = f"/apis/{body['apiVersion']}/namespaces/{pool.namespace}/scheduledmachines"
    assert submit(api, body | {"spec": spec}, path) == ("", [])
    error, _ = submit(api, body | {"spec": spec | {"killIfCommands": ["steam"]}}, path)
    assert 'spec.killIfCommands[0]: Invalid value: "steam"' in error
    assert "remove killIfCommands" in error
    api.delete(f"{SLOTS}/scheduled-nas")


def test_pool_of_standalone_machines_needs_no_capacity(pool, api):
    body = slot("without-capacity")
    body["metadata"]["labels"][names.LABEL_GROUP] = "without-capacity"
    api.create(SLOTS, body)
    pool.until("the operator knows the slot", lambda: pool.slot("without-capacity").status.probe)
    assert submit(api, body | {"kind": "Group", "spec": {}}, SLOTS.replace("nodes", "groups")) == ("", [])
    api.delete(f"{SLOTS}/without-capacity")


def test_slot_crd_fits_into_the_annotation_of_client_side_apply(api):
    crd = api.get(f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/nodes.{names.GROUP}")
    assert "kubectl.kubernetes.io/last-applied-configuration" in crd["metadata"]["annotations"]


@pytest.mark.exhaustive
@pytest.mark.usefixtures("api")
def test_wake_only_machine_boots_for_a_claim_and_stays_on(cluster, pool):
    with serve(lambda _: None, "127.0.9.2") as port:
        drop_packets(port)
        spec = {"kubernetesNodeName": None, "shutdownPodSpec": None, "probe": tcp(*port.getsockname())}
        machine = cluster.add_machine(pool, "wake-only", slot=spec, join_refused=True)
        claim = pool.create_claim(machine, Call.MANUAL)
        pool.until("the machine is up", lambda: cluster.power(machine) == "up")
        drop_packets(port, enabled=False)
        pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
        pool.delete_claim(claim)
        pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
        pool.delete_slot(machine)
        pool.until("the slot is gone", lambda: pool.slot_or_none(machine) is None)
    assert cluster.commands(machine) == ["on"]
