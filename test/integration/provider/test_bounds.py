"""What a client can make the provider keep or do has bounds, and others are served all the while."""

import contextlib
import socket
import ssl
import struct
import threading
import time

import grpc
import pytest
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import ConnectionTerminated, DataReceived, StreamReset

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.provider import connection as connection_module
from homelab_autoscaler.provider.connection import MESSAGE_LIMIT
from homelab_autoscaler.provider.listener import CONNECTIONS, HANDSHAKES
from homelab_autoscaler.provider.testing import serve
from homelab_autoscaler.provider.testing.harness import NAMESPACE

pytestmark = pytest.mark.timeout(60)
PREFIX = "/clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider/"


def ask(served):
    with served.stub() as stub:
        return [group.id for group in stub.NodeGroups(pb.NodeGroupsRequest(), timeout=10).nodeGroups]


def tcp(served):
    host, _, port = served.address.rpartition(":")
    return socket.create_connection((host, int(port)), timeout=10)


@pytest.fixture
def tls(served, tmp_path):
    """The client's TLS context, from its Secret."""
    secret = served.store.get(Secret, f"{served.server.options.service}-client", NAMESPACE)
    for entry in secret.data:
        (tmp_path / entry).write_bytes(secret.entry(entry))
    context = ssl.create_default_context(cafile=str(tmp_path / "ca.crt"))
    context.load_cert_chain(tmp_path / "tls.crt", tmp_path / "tls.key")
    context.set_alpn_protocols(["h2"])
    return context


class Peer:
    """An HTTP/2 client that does what it is told."""

    def __init__(self, served, tls):
        plain = tcp(served)
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        self.socket = tls.wrap_socket(plain, server_hostname="127.0.0.1")
        self.h2 = H2Connection(H2Configuration(validate_outbound_headers=False))
        self.h2.initiate_connection()
        self.send()

    def send(self):
        self.socket.sendall(self.h2.data_to_send())

    def begin(self, method="NodeGroups", **headers):
        stream = self.h2.get_next_available_stream_id()
        usual = {
            ":method": "POST",
            ":scheme": "https",
            ":path": PREFIX + method,
            ":authority": "localhost",
            "te": "trailers",
            "content-type": "application/grpc",
        }
        self.h2.send_headers(stream, list({**usual, **headers}.items()))
        return stream

    def events(self):
        """What the server says, until it ends the connection."""
        while data := self.socket.recv(65536):
            yield from self.h2.receive_data(data)
            self.send()

    def wait_for(self, kind):
        return next(event for event in self.events() if isinstance(event, kind))

    def ended(self):
        """Wait until the server has closed the connection."""
        with contextlib.suppress(OSError):
            for _ in self.events():
                pass
        return True


def eventually(condition):
    while not condition():
        time.sleep(0.01)


def test_clients_that_never_finish_the_handshake_keep_nobody_out(served):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(tcp(served)) for _ in range(HANDSHAKES * 2)]
        assert ask(served) == ["lab"]
        assert connections[0].recv(1) == b""


def test_idle_connections_keep_nobody_out_and_the_one_that_calls_stays(served, tls):
    with served.channel() as channel, contextlib.ExitStack() as stack:
        stub = pb_grpc.CloudProviderStub(channel)
        stub.NodeGroups(pb.NodeGroupsRequest(), timeout=10)
        lost = threading.Event()
        channel.subscribe(lambda state: state is not grpc.ChannelConnectivity.READY and lost.set())
        stub.NodeGroups(pb.NodeGroupsRequest(), timeout=10)
        lost.clear()
        idle = []
        for _ in range(CONNECTIONS + 8):
            peer = Peer(served, tls)
            stack.callback(peer.socket.close)
            idle.append(peer)
        assert idle[0].ended()
        eventually(lambda: len(served.server._server._connections) <= CONNECTIONS)
        stub.NodeGroups(pb.NodeGroupsRequest(), timeout=10)
        assert not lost.is_set()


def test_a_request_that_is_too_long_is_refused_and_not_kept(served):
    too_long = pb.NodeGroupTargetSizeRequest(id="x" * (MESSAGE_LIMIT + 1024))
    with served.stub() as stub:
        with pytest.raises(grpc.RpcError) as caught:
            stub.NodeGroupTargetSize(too_long, timeout=20)
        assert caught.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
        assert stub.NodeGroups(pb.NodeGroupsRequest(), timeout=5).nodeGroups


def test_a_request_of_the_longest_length_is_answered(served):
    nodes = [pb.ExternalGrpcNode(name="x" * (MESSAGE_LIMIT - 1024), providerID="y")]
    with served.stub() as stub, pytest.raises(grpc.RpcError) as caught:
        stub.NodeGroupDeleteNodes(pb.NodeGroupDeleteNodesRequest(id="none", nodes=nodes), timeout=20)
    assert caught.value.code() is grpc.StatusCode.NOT_FOUND


def test_more_calls_at_once_than_allowed_end_that_connection_alone(served, tls):
    peer = Peer(served, tls)
    with peer.socket, served.channel() as channel:
        peer.h2.remote_settings[3] = 10_000
        peer.h2.remote_settings.acknowledge()
        for _ in range(150):
            peer.begin()
        peer.send()
        assert peer.ended()
        assert pb_grpc.CloudProviderStub(channel).NodeGroups(pb.NodeGroupsRequest(), timeout=5).nodeGroups


def test_calls_that_are_begun_and_taken_back_by_the_hundred_leave_nothing_behind(served, tls):
    peer = Peer(served, tls)
    with peer.socket:
        for _ in range(500):
            peer.h2.reset_stream(peer.begin())
        peer.send()
        stream = peer.begin()
        peer.h2.send_data(stream, b"\0" + struct.pack(">I", 0), end_stream=True)
        peer.send()
        assert peer.wait_for(DataReceived).stream_id == stream
        (connection,) = served.server._server._connections
        eventually(lambda: connection.idle)


@pytest.mark.parametrize(
    "what",
    [
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\xff" * 512 * 1024,
        b"\0" * 100,
    ],
    ids=["HTTP/1.1", "an oversized frame", "zeros"],
)
def test_what_is_no_http2_ends_its_connection(served, tls, what):
    with tls.wrap_socket(tcp(served), server_hostname="127.0.0.1") as connection, contextlib.suppress(OSError):
        connection.sendall(what)
        while connection.recv(4096):
            pass
    assert ask(served) == ["lab"]


def test_frames_of_an_unknown_kind_are_passed_over(served, tls):
    peer = Peer(served, tls)
    with peer.socket:
        peer.socket.sendall(b"\0\0\4\xee\0\0\0\0\0" + b"what")
        stream = peer.begin()
        peer.h2.send_data(stream, b"\0" + struct.pack(">I", 0), end_stream=True)
        peer.send()
        assert peer.wait_for(DataReceived).stream_id == stream


@pytest.mark.slow
def test_a_client_that_reads_no_answers_is_let_go(served, tls, monkeypatch):
    monkeypatch.setattr(connection_module, "_UNREAD_LIMIT", 64 * 1024)
    peer = Peer(served, tls)
    with peer.socket:
        ping = b"\0\0\x08\x06\0\0\0\0\0" + b"abcdefgh"
        with pytest.raises(OSError, match=r"."):
            while True:
                peer.socket.sendall(ping * 2000)
    assert ask(served) == ["lab"]


@pytest.mark.parametrize(
    ("headers", "status"),
    [({":method": "GET"}, "405"), ({"content-type": "text/html"}, "415")],
)
def test_what_is_http2_but_no_call_gets_a_status(served, tls, headers, status):
    peer = Peer(served, tls)
    with peer.socket:
        stream = peer.begin(**headers)
        peer.h2.end_stream(stream)
        peer.send()
        answer = next(event for event in peer.events() if getattr(event, "headers", None))
        assert dict(answer.headers)[b":status"] == status.encode()


def test_a_message_that_is_none_is_an_error_of_that_call(served):
    with served.channel() as channel:
        broken = channel.unary_unary(PREFIX + "NodeGroupTargetSize", lambda _: b"\xff\xff\xff", lambda data: data)
        with pytest.raises(grpc.RpcError) as caught:
            broken(None, timeout=5)
        assert caught.value.code() is grpc.StatusCode.INTERNAL
        assert pb_grpc.CloudProviderStub(channel).NodeGroups(pb.NodeGroupsRequest(), timeout=5).nodeGroups


def test_a_compressed_request_is_refused_by_name(served):
    with grpc.secure_channel(served.address, served.credentials(), compression=grpc.Compression.Gzip) as channel:
        stub = pb_grpc.CloudProviderStub(channel)
        with pytest.raises(grpc.RpcError) as caught:
            stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id="x" * 1000), timeout=5)
    assert caught.value.code() is grpc.StatusCode.UNIMPLEMENTED
    assert "compressed" in caught.value.details()


def test_a_call_of_no_method_is_unimplemented(served):
    with served.channel() as channel, pytest.raises(grpc.RpcError) as caught:
        channel.unary_unary(PREFIX + "Nothing", lambda _: b"", lambda data: data)(None, timeout=5)
    assert caught.value.code() is grpc.StatusCode.UNIMPLEMENTED


def test_a_server_that_ends_says_goodbye_and_lets_a_call_finish(declared):
    begun, go_on = threading.Event(), threading.Event()

    def slow(kind, _obj):
        if kind == "ADDED":
            begun.set()
            go_on.wait(10)

    answers = []
    with contextlib.ExitStack() as stack:
        served = stack.enter_context(serve(declared.store))
        channel = stack.enter_context(served.channel())
        declared.store.listeners.append(slow)
        call = pb_grpc.CloudProviderStub(channel).NodeGroupIncreaseSize.future(
            pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=10
        )
        assert begun.wait(10)
        ending = threading.Thread(target=lambda: answers.append(served.server._server.stop(5.0)))
        ending.start()
        go_on.set()
        call.result(10)
        ending.join(10)
    assert declared.wanted()


def test_a_goodbye_is_sent_to_idle_connections(served, tls):
    peer = Peer(served, tls)
    with peer.socket:
        stream = peer.begin()
        peer.h2.send_data(stream, b"\0" + struct.pack(">I", 0), end_stream=True)
        peer.send()
        peer.wait_for(DataReceived)
        served.server._server.stop(1.0)
        assert peer.wait_for(ConnectionTerminated).last_stream_id == stream


def test_the_reset_of_a_running_call_is_no_news_to_the_others(served, tls):
    peer = Peer(served, tls)
    with peer.socket:
        peer.h2.send_data(peer.begin(), b"\0" + struct.pack(">I", MESSAGE_LIMIT * 4))
        peer.send()
        assert ask(served) == ["lab"]
        rest = b"x" * 16384
        with contextlib.suppress(OSError):
            for event in flooded(peer, rest):
                if isinstance(event, StreamReset):
                    break
        assert ask(served) == ["lab"]


def flooded(peer, chunk):
    """Send one call's data as the server allows it; what the server says."""
    while True:
        while peer.h2.local_flow_control_window(1) >= len(chunk):
            peer.h2.send_data(1, chunk)
        peer.send()
        yield from peer.h2.receive_data(peer.socket.recv(65536))
