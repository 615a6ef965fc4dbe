"""The gRPC server limits what one client can do, keeps serving other clients, and shuts down gracefully."""

import contextlib
import socket
import ssl
import threading

import grpc
import pytest
from http_helpers import HTTP2_PREFACE, http2_frame
from memory_store import Fault
from provider_harness import NAMESPACE, serve
from runtime_helpers import eventually

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_api.v2alpha1 import Group, NodeClaim
from homelab_autoscaler.provider.gateway import MAX_CLIENTS, MAX_UNACKNOWLEDGED_BYTES, Gateway
from homelab_autoscaler.provider.limits import MAX_DELETE_REQUEST_BYTES, MAX_REQUEST_BYTES, WORKERS
from homelab_autoscaler.provider.server import SERVICE
from homelab_autoscaler.provider.service import MAX_DELETED_NODES, SERVICE_NAME
from homelab_autoscaler.runtime.stop import StopSignal

pytestmark = pytest.mark.timeout(60)


def group_ids(stub):
    return [group.id for group in stub.NodeGroups(pb.NodeGroupsRequest(), timeout=10).nodeGroups]


def connect(served):
    return socket.create_connection(("127.0.0.1", served.server.port), timeout=5)


@pytest.fixture
def client_context(provider, tmp_path):
    secret = provider.store.get(Secret, f"{SERVICE}-client", NAMESPACE)
    for entry in secret.data:
        (tmp_path / entry).write_bytes(secret.decode_entry(entry))
    context = ssl.create_default_context(cafile=str(tmp_path / "ca.crt"))
    context.load_cert_chain(tmp_path / "tls.crt", tmp_path / "tls.key")
    context.set_alpn_protocols(["h2"])
    return context


@pytest.mark.slow
def test_unfinished_handshakes_do_not_lock_out_the_autoscaler(provider, stub):
    assert group_ids(stub) == ["lab"]
    with contextlib.ExitStack() as stack:
        first, *_ = [stack.enter_context(connect(provider)) for _ in range(300)]
        assert first.recv(1) == b""
        assert group_ids(stub) == ["lab"]
        assert group_ids(stack.enter_context(provider.stub())) == ["lab"]


def test_clients_over_the_limit_are_disconnected_and_open_ones_keep_working(provider, stub, client_context):
    def is_served():
        connection = stack.enter_context(client_context.wrap_socket(connect(provider), server_hostname="127.0.0.1"))
        with contextlib.suppress(ConnectionError):
            return connection.recv(1) != b""
        return False

    assert group_ids(stub) == ["lab"]
    with contextlib.ExitStack() as stack:
        assert [is_served() for _ in range(MAX_CLIENTS)] == [True] * (MAX_CLIENTS - 1) + [False]
        assert group_ids(stub) == ["lab"]
    with contextlib.ExitStack() as stack:
        eventually(is_served)


def test_continuation_flood_before_the_settings_apply_ends_the_connection(provider, client_context):
    headers = b"\0\1a\1b" * 3000
    flood = http2_frame(1, 0, 1) + http2_frame(9, 0, 1, headers) * (MAX_UNACKNOWLEDGED_BYTES // len(headers) + 1)
    connection = client_context.wrap_socket(connect(provider), server_hostname="127.0.0.1")
    with connection, contextlib.suppress(ConnectionError, ssl.SSLError):
        connection.sendall(HTTP2_PREFACE + flood)
        while connection.recv(4096):  # Raises TimeoutError if the connection stays open.
            pass


def test_oversized_request_is_rejected(stub):
    with pytest.raises(grpc.RpcError) as caught:
        stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="x" * (MAX_REQUEST_BYTES + 1024)), timeout=20)
    assert caught.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
    assert group_ids(stub) == ["lab"]


def test_request_just_under_the_size_limit_reaches_the_service(stub):
    with pytest.raises(grpc.RpcError) as caught:
        stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="x" * (MAX_REQUEST_BYTES - 1024)), timeout=20)
    assert caught.value.code() is grpc.StatusCode.NOT_FOUND


def test_compressed_request_is_rejected(stub):
    request = pb.NodeGroupTargetSizeRequest(id="x" * 10_000)
    with pytest.raises(grpc.RpcError) as caught:
        stub.NodeGroupTargetSize(request, timeout=20, compression=grpc.Compression.Gzip)
    assert caught.value.code() is grpc.StatusCode.UNIMPLEMENTED


def test_error_does_not_repeat_a_long_request(stub):
    with pytest.raises(grpc.RpcError) as caught:
        stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="x" * 100_000), timeout=20)
    assert caught.value.code() is grpc.StatusCode.NOT_FOUND
    assert len(caught.value.details()) <= 2000


@pytest.mark.parametrize(
    ("count", "code"),
    [
        (MAX_DELETED_NODES + 1, grpc.StatusCode.INVALID_ARGUMENT),
        (MAX_DELETE_REQUEST_BYTES // 2 + 1, grpc.StatusCode.RESOURCE_EXHAUSTED),
    ],
)
def test_deleting_more_nodes_than_a_cluster_can_have_is_rejected(provider, count, code):
    with provider.channel() as channel, pytest.raises(grpc.RpcError) as caught:
        channel.unary_unary(f"/{SERVICE_NAME}/NodeGroupDeleteNodes")(b"\x0a\0" * count, timeout=20)
    assert caught.value.code() is code


def test_reads_are_answered_while_other_calls_wait_for_the_api_server(provider, stub):
    blocked, resume = threading.Semaphore(0), threading.Event()

    def block():
        blocked.release()
        resume.wait(20)

    provider.store.faults.append(Fault(verb="list", kind=Group, before=block, times=WORKERS - 1))
    calls = [stub.Refresh.future(pb.RefreshRequest(), timeout=30) for _ in range(WORKERS - 1)]
    try:
        assert all(blocked.acquire(timeout=10) for _ in calls)
        assert group_ids(stub) == ["lab"]
    finally:
        resume.set()
    assert {call.code() for call in calls} == {grpc.StatusCode.OK}


@pytest.mark.parametrize("data", [b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", b"\0" * 100], ids=["HTTP/1.1", "zeros"])
def test_connection_with_another_protocol_is_closed(provider, stub, client_context, data):
    with client_context.wrap_socket(connect(provider), server_hostname="127.0.0.1") as connection:
        connection.sendall(data)
        with contextlib.suppress(ConnectionError):
            while connection.recv(4096):
                pass
    assert group_ids(stub) == ["lab"]


@pytest.mark.parametrize(
    ("method", "code"),
    [("NodeGroupTargetSize", grpc.StatusCode.INTERNAL), ("Unknown", grpc.StatusCode.UNIMPLEMENTED)],
    ids=["malformed message", "unknown method"],
)
def test_invalid_call_fails_without_affecting_the_connection(provider, method, code):
    with provider.channel() as channel:
        with pytest.raises(grpc.RpcError) as caught:
            channel.unary_unary(f"/{SERVICE_NAME}/{method}")(b"\xff\xff\xff", timeout=5)
        assert caught.value.code() is code
        assert group_ids(pb_grpc.CloudProviderStub(channel)) == ["lab"]


def test_call_without_a_deadline_is_served(pool, stub):
    stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1))
    assert len(pool.requested_slots()) == 1


def test_shutdown_rejects_new_calls_and_lets_a_running_call_finish(pool):
    started, resume = threading.Event(), threading.Event()

    def block():
        started.set()
        resume.wait(10)

    def is_rejected():
        return stub.Cleanup.future(pb.CleanupRequest(), timeout=5).code() is not grpc.StatusCode.OK

    with serve(pool.store) as served, served.stub() as stub:
        pool.store.faults.append(Fault(verb="create", kind=NodeClaim, before=block))
        call = stub.NodeGroupIncreaseSize.future(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=10)
        assert started.wait(10)
        served.stop.set()
        eventually(is_rejected)
        resume.set()
        call.result(10)
    assert len(pool.requested_slots()) == 1


def test_client_that_connects_after_grpcio_has_stopped_is_disconnected(provider, tmp_path):
    """An unclosed stream also fails this test, on the Python versions that warn about one."""
    gateway, stop = (
        Gateway("127.0.0.1:0", str(tmp_path / "missing.sock"), lambda: provider.server._tls_context),
        StopSignal(),
    )
    thread = threading.Thread(target=gateway.run, args=(stop,))
    thread.start()
    try:
        with grpc.secure_channel(f"127.0.0.1:{gateway.port}", provider.credentials()) as channel:
            call = pb_grpc.CloudProviderStub(channel).NodeGroups.future(pb.NodeGroupsRequest(), timeout=30)
            assert (call.code(), gateway.pop_rejections()) == (grpc.StatusCode.UNAVAILABLE, (0, ""))
    finally:
        stop.set()
        thread.join()
