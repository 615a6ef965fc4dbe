"""A pod without a token, and objects that are built to make the webhook fail open."""

import base64
import contextlib
import json
import re
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPSConnection
from pathlib import Path

import pytest
import yaml
from http_helpers import HTTP2_PREFACE, TIMEOUT_SECONDS, fetch_response, http2_frame
from installed.claims import API_VERSION, claim_body
from installed.cluster import OPERATOR_NAMESPACE

from homelab_api.core import Secret
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.provider.limits import MAX_DELETE_REQUEST_BYTES
from homelab_autoscaler.provider.service import SERVICE_NAME
from homelab_autoscaler.runtime.webhook.server import BODY_LIMIT, TOKEN_LIMIT

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]
SLOTS = f"/apis/{API_VERSION}/namespaces/{POOLS_NAMESPACE}/nodes"
MEMORY_LIMIT_KIB = 256 * 1024


def slot_body(name, node, **metadata):
    pod = {"image": "busybox"}
    spec = {"kubernetesNodeName": node, "startupPodSpec": pod, "shutdownPodSpec": pod}
    return {"apiVersion": API_VERSION, "kind": "Node", "metadata": {"name": name, **metadata}, "spec": spec}


def unverified_context():
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def send(port, method, path, body, headers=None):
    """Return the status and the text of the response. Python's JSON parser cannot read the deepest objects."""
    connection = HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS, context=unverified_context())
    with contextlib.closing(connection):
        connection.request(method, path, body.encode(), headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


def admin_kubeconfig(cluster):
    return yaml.safe_load(Path(cluster.kubeconfig).read_text())


def send_as_admin(cluster, method, path, body, fields="{}"):
    """Send an object to the API server, with the JSON text `fields` in place of the string "FIELDS"."""
    kubeconfig = admin_kubeconfig(cluster)
    headers = {
        "Authorization": f"Bearer {kubeconfig['users'][0]['user']['token']}",
        "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
    }
    port = int(kubeconfig["clusters"][0]["cluster"]["server"].rpartition(":")[2])
    return send(port, method, path, json.dumps(body).replace('"FIELDS"', fields), headers)


def review(body):
    body = {**body, "metadata": {**body["metadata"], "namespace": POOLS_NAMESPACE}}
    request = {"uid": "1", "operation": "CREATE", "namespace": POOLS_NAMESPACE, "object": body}
    return json.dumps({"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": request})


def nested(depth):
    return '{"f:a":' * depth + "{}" + "}" * depth


def managed_fields():
    entry = {"manager": "a", "operation": "Update", "apiVersion": API_VERSION, "fieldsType": "FieldsV1"}
    return [{**entry, "fieldsV1": "FIELDS"}]


@pytest.fixture(scope="session")
def taken_node(cluster, pool):
    """The name of a node that has a slot, so that only the webhook rejects a second slot for it."""
    return f"node-{cluster.add_machine(pool, 'taken')}"


@pytest.fixture(scope="session")
def _long_webhook_timeout(cluster):
    """On a busy machine, the API server can need more than the usual timeout just to send an 18 MB review."""
    path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/homelab-autoscaler"
    webhooks = [
        {"name": webhook["name"], "timeoutSeconds": 30} for webhook in cluster.plane.client.get(path)["webhooks"]
    ]
    cluster.plane.client.patch(path, {"webhooks": webhooks}, "application/strategic-merge-patch+json")


@pytest.mark.usefixtures("_long_webhook_timeout", "operator")
@pytest.mark.matrix
@pytest.mark.parametrize(
    "fields",
    [
        *(pytest.param(nested(depth), id=f"depth {depth}") for depth in (900, 1018, 1100, 5000, 9990, 9994)),
        # The API server escapes each of these characters as six bytes.
        *(pytest.param(f'{{"f:{"<" * size}":{{}}}}', id=f"{size} escapes") for size in (240_000, 1_400_000, 3_000_000)),
        pytest.param(json.dumps({f"f:{key}": {} for key in range(TOKEN_LIMIT)}), id="many keys"),
    ],
)
def test_invalid_object_is_denied_whatever_its_metadata(cluster, taken_node, fields):
    body = slot_body("second", taken_node, managedFields=managed_fields())
    status, text = send_as_admin(cluster, "POST", f"{SLOTS}?dryRun=All", body, fields)
    assert (status, "denied the request" in text) == (403, True), text[:500]


@pytest.mark.usefixtures("operator")
@pytest.mark.slow
@pytest.mark.parametrize(
    "fields", [pytest.param(nested(1100), id="deep"), pytest.param(f'{{"f:{"<" * 240_000}":{{}}}}', id="large")]
)
def test_unreadable_stored_object_cannot_be_made_invalid_but_can_be_deleted(cluster, pool, taken_node, fields):
    path, body = f"{SLOTS}/stored", slot_body("stored", "node-stored", finalizers=["example.com/keep"])
    assert send_as_admin(cluster, "POST", SLOTS, body)[0] == 201
    assert send_as_admin(cluster, "PATCH", path, {"metadata": {"managedFields": managed_fields()}}, fields)[0] == 200
    status, text = send_as_admin(cluster, "PATCH", path, {"spec": {"kubernetesNodeName": taken_node}})
    assert (status, "review cannot be read" in text) == (403, True), text[:500]
    assert send_as_admin(cluster, "DELETE", path, {})[0] == 200
    assert send_as_admin(cluster, "PATCH", path, {"metadata": {"finalizers": None}})[0] == 200
    pool.until("the slot is gone", lambda: send_as_admin(cluster, "GET", path, {})[0] == 404)


@pytest.mark.usefixtures("operator")
def test_webhook_and_probes_reveal_no_names(cluster, pool, taken_node):
    slot = cluster.add_machine(pool, "guessed", boot_seconds=3600)
    claim = pool.create_claim(slot)

    def answer(path, body):
        return send(cluster.webhook_port, "POST", path, review(body))[1]

    pool.until("the claim is cached", lambda: "active" in answer("/validate-nodeclaims", claim_body("probe", slot)))
    assert claim.name not in answer("/validate-nodeclaims", claim_body("probe", slot))
    duplicate = answer("/validate-nodes", slot_body("probe", taken_node))
    assert "already used" in duplicate
    assert "taken" not in duplicate.replace(taken_node, "")
    assert slot.encode() not in fetch_response(cluster.health_port, "/readyz?verbose").body


@pytest.mark.slow
@pytest.mark.usefixtures("webhook_down")
def test_webhook_with_client_ca_answers_only_the_api_server(cluster, taken_node, tmp_path):
    ca = tmp_path / "ca.crt"
    ca.write_bytes(base64.b64decode(admin_kubeconfig(cluster)["clusters"][0]["cluster"]["certificate-authority-data"]))
    body = slot_body("second", taken_node)
    with cluster.manager(f"--webhook-client-ca={ca}"):
        with pytest.raises((ssl.SSLError, ConnectionError)):
            send(cluster.webhook_port, "POST", "/validate-nodes", review(body))
        cluster.plane.eventually(
            lambda: "already used" in send_as_admin(cluster, "POST", f"{SLOTS}?dryRun=All", body)[1],
            "the webhook denies the slot",
        )


def http2_floods():
    """Return a rapid reset attack and a CONTINUATION flood."""
    fields = {":method": "POST", ":scheme": "https", ":path": f"/{SERVICE_NAME}/NodeGroups", ":authority": "a"}
    fields |= {"content-type": "application/grpc", "te": "trailers"}
    headers = b"".join(b"\0%c%s%c%s" % (len(k), k.encode(), len(v), v.encode()) for k, v in fields.items())
    resets = b"".join(http2_frame(1, 4, n, headers) + http2_frame(3, 0, n, bytes(4)) for n in range(1, 40_000, 2))
    continuations = http2_frame(1, 0, 1, headers) + http2_frame(9, 0, 1, b"\0\1a\1b" * 3000) * 500
    return HTTP2_PREFACE + http2_frame(4, 1, 0) + resets, HTTP2_PREFACE + continuations


@pytest.mark.slow
@pytest.mark.usefixtures("webhook_down")
def test_floods_stay_within_the_memory_limit(cluster, tmp_path):
    def flood(port, data, context=None):
        with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), 3))
            if context:
                context.set_alpn_protocols(["h2", "http/1.1"])
                connection = stack.enter_context(context.wrap_socket(connection))
            connection.sendall(data)
            connection.recv(1)

    def post(body):
        text = review(body).encode()
        return b"POST /validate-nodes HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text)

    pipelined = (b"GET /healthz HTTP/1.1\r\nHost: a\r\n" + (b"a: %s\r\n" % (b"b" * 8000)) * 60 + b"\r\n") * 30
    with cluster.manager() as process, cluster.autoscaler() as channel, ThreadPoolExecutor(60) as clients:
        secret = cluster.client.get(Secret, "homelab-autoscaler-grpc-client", OPERATOR_NAMESPACE)
        (tmp_path / "client.pem").write_bytes(secret.decode_entry("tls.crt") + secret.decode_entry("tls.key"))
        authenticated = unverified_context()
        authenticated.load_cert_chain(tmp_path / "client.pem")
        attacks = [
            (cluster.health_port, pipelined),
            (cluster.webhook_port, post(slot_body("a", "😀" + "1" * (BODY_LIMIT - 1000))), unverified_context()),
            (cluster.webhook_port, post(slot_body("a", "b", finalizers=[{}] * 14_000)), unverified_context()),
            *(
                (cluster.grpc_port, data, tls)
                for data in http2_floods()
                for tls in (unverified_context(), authenticated)
            ),
        ]
        for attack in attacks:
            running = [clients.submit(flood, *attack) for _ in range(60)]
            assert fetch_response(cluster.health_port, "/healthz").status == 200
            for client in running:
                client.result()
        delete = channel.unary_unary(f"/{SERVICE_NAME}/NodeGroupDeleteNodes")
        empty_nodes = b"\x0a\0" * (MAX_DELETE_REQUEST_BYTES // 2)
        calls = [delete.future(empty_nodes, timeout=TIMEOUT_SECONDS) for _ in range(16)]
        assert {call.code().name for call in calls} == {"INVALID_ARGUMENT"}
        peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())[1]
        assert int(peak) < MEMORY_LIMIT_KIB
