"""A workload cluster that hangs or sends harmful responses, with real sockets and threads."""

import gzip
import itertools
import queue
import re
from contextlib import closing
from dataclasses import replace

import orjson
import pytest
from capi.backend_harness import capi_cluster_body, scheduled_machine_body
from capi.servers import HostileServer
from capi.workload import TOKEN
from harness.cluster import CRDS
from harness.manager import InProcessManager
from harness.schedule import ALWAYS_CLOSED

from homelab_api.core import Secret
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import ApiError, Client, SystemClock, load_config
from homelab_autoscaler.schedule.backend.capi.workload import connection
from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import parse_kubeconfig
from homelab_autoscaler.settings import Settings
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox.apimachinery import resources
from kube_sandbox.testing.quick import QUICK_CLUSTER

pytestmark = [pytest.mark.timeout(240)]

NODE = {"metadata": {"name": "web", "uid": "1"}}
UNENDING = b"HTTP/1.1 200 OK\r\n\r\n"


def response(body, status=200, header=b""):
    body = body if isinstance(body, bytes) else orjson.dumps(body)
    return [b"HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s" % (status, header, len(body), body)]


def connect(content, on_change=print):
    return closing(connection.WorkloadConnection("lab/far", parse_kubeconfig(content), SystemClock(), tuple, on_change))


@pytest.mark.parametrize(
    ("chunks", "message"),
    [
        (response(gzip.compress(orjson.dumps(NODE)), header=b"Content-Encoding: gzip\r\n"), "is not JSON"),
        (response({"metadata": {"name": "other", "uid": "1"}}), "is not node web"),
        (response({"metadata": {"name": "web", "uid": "1" * 400}}), "is not node web"),
        (response(b"", 307, b"Location: https://127.0.0.1:1/\r\n"), "is not JSON"),
        (response({"kind": "Status", "message": f"you sent {TOKEN}"}, 403), r"you sent \[token\]"),
    ],
    ids=["compressed", "other-node", "long-uid", "redirect", "echo"],
)
def test_harmful_response_is_an_error(chunks, message):
    with HostileServer(lambda _: chunks) as server, connect(server.kubeconfig()) as cluster:
        with pytest.raises(ApiError) as raised:
            cluster.get_node("web")
        assert re.search(message, raised.value.message)


def test_endless_watch_event_ends_at_the_size_limit():
    with (
        HostileServer(lambda _: itertools.chain([UNENDING], itertools.repeat(b" " * 65536))) as server,
        connect(server.kubeconfig()) as cluster,
        pytest.raises(ApiError, match="too large"),
    ):
        next(cluster.client.transport.stream("/", inactivity=60).lines())


def test_slow_response_ends_at_the_deadline_and_stops_further_requests(monkeypatch):
    monkeypatch.setattr(connection, "_TIMEOUT", 0.3)

    def trickle(_):
        yield UNENDING
        while not server.stopping.wait(0.01):
            yield b" "

    with HostileServer(trickle) as server, connect(server.kubeconfig()) as cluster:
        with pytest.raises(ApiError):
            cluster.get_node("web")
        with pytest.raises(ApiError, match="the workload cluster is unreachable"):
            cluster.get_node("web")


def test_watch_reports_a_changed_node_and_ends_an_outage():
    def respond(request):
        if b"watch=true" in request:
            return [UNENDING, orjson.dumps({"type": "MODIFIED", "object": NODE}) + b"\n"]
        return response(NODE)

    changes = queue.SimpleQueue()
    with HostileServer(lambda _: response({}, 401)) as server, connect(server.kubeconfig(), changes.put) as cluster:
        cluster.start()
        assert changes.get(timeout=60) is None
        assert cluster.is_in_outage
        server.respond = respond
        while changes.get(timeout=60) != "web":
            pass
        assert cluster.get_node("web").uid == "1"


def test_token_is_sent_only_to_the_server_of_the_certificate(monkeypatch):
    monkeypatch.setenv("HTTPS_PROXY", "http://127.0.0.1:1")
    with HostileServer(lambda _: response(NODE)) as server:
        with connect(server.kubeconfig(**{"tls-server-name": "another"})) as cluster:
            with pytest.raises(ApiError) as raised:
                cluster.get_node("web")
            assert "certificate of its API server is not valid" in cluster.describe(raised.value)
        assert server.requests == []
        with connect(server.kubeconfig()) as cluster:
            assert cluster.get_node("web").uid == "1"
        assert f"Authorization: Bearer {TOKEN}\r\n".encode() in server.requests[0]


def test_hanging_clusters_block_neither_other_machines_nor_the_shutdown(control_plane, namespace, monkeypatch):
    """The timeout is longer than the test, so only the isolation lets it finish."""
    monkeypatch.setattr(connection, "_TIMEOUT", 1000.0)
    control_plane.install_crds(CRDS)
    capi = ClusterApi()
    manager = InProcessManager(
        str(control_plane.kubeconfig), namespace, Settings(), cluster_api=True, workload_clusters=True
    )
    with (
        HostileServer() as server,
        closing(Client(load_config(str(control_plane.kubeconfig)), SystemClock())) as client,
        control_plane.run_cluster(replace(QUICK_CLUSTER, nodes=(), companions=(capi,))),
        closing(manager.start()),
    ):
        cluster = {"apiVersion": capi.kinds.cluster.api_version, "kind": "Cluster", **capi_cluster_body(capi.kinds)}
        control_plane.client.create(resources.path(capi.kinds.cluster, namespace), cluster)

        def create_machine(name, secret, **spec):
            body = scheduled_machine_body(name, "v1beta2", kubeconfigSecretRef={"name": secret}, **spec)
            client.create_json(ScheduledMachine, body, namespace)

        def wait_for_hanging_reconciles(count):
            control_plane.eventually(
                lambda: sum(b"/nodes/" in entry for entry in server.requests) == count, f"{count} hang", timeout=45
            )

        for name in (f"far-{number}" for number in range(10)):
            secret = {"metadata": {"name": name}, "data": Secret.encode({"value": server.kubeconfig()})}
            client.create_json(Secret, secret, namespace)
            create_machine(name, name)
        wait_for_hanging_reconciles(10)
        create_machine("may-be-reclaimed", "far-0")  # It does not wait for the other machine of its cluster.
        wait_for_hanging_reconciles(11)
        others = {
            "slot": {"metadata": {"name": "slot"}, "spec": {"slotRef": {"name": "m"}, "schedule": ALWAYS_CLOSED}},
            "near": scheduled_machine_body("near", "v1beta2", schedule=ALWAYS_CLOSED),
        }
        for body in others.values():
            client.create_json(ScheduledMachine, body, namespace)
        control_plane.eventually(
            lambda: all(client.get(ScheduledMachine, name, namespace).status.phase for name in others),
            "the other machines are reconciled",
            timeout=45,  # Less than the time limit of a reconcile.
        )
    assert manager.failure is None
