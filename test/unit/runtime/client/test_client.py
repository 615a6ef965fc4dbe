"""Tests the requests, errors, retries and streams of the API client."""

import contextlib
import gc
import socket
import threading
import weakref

import pytest
from runtime_helpers import FakeClock, eventually

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    ApiError,
    ApplyPatch,
    Client,
    ClientConfig,
    ConflictError,
    DeadlineExceededError,
    ForbiddenError,
    GoneError,
    InternalServerError,
    InvalidError,
    JsonPatch,
    KindNotServedError,
    MergePatch,
    NotFoundError,
    StrategicMergePatch,
    TooManyRequestsError,
    TransportError,
    UnavailableError,
    deadline,
)
from homelab_autoscaler.runtime.client import RetryPolicy, Transport
from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.errors import StallError, from_status
from homelab_autoscaler.runtime.metrics import Metrics


class RecordingClock(FakeClock):
    """A clock that records each sleep and advances virtual time instead of blocking."""

    def __init__(self):
        super().__init__()
        self.slept = []

    def sleep(self, seconds, stop=None):
        self.slept.append(seconds)
        self.step(seconds)
        return False


@pytest.fixture
def clock():
    return RecordingClock()


@pytest.fixture
def client(script, clock):
    client = Client(script.config, clock, field_manager="tester", timeout=5)
    yield client
    client.close()


NODE = {"kind": "Node", "metadata": {"name": "n1", "uid": "u1", "resourceVersion": "7"}}


def test_get_reads_one_object_from_its_path(script, client):
    script.reply(200, NODE)
    node = client.get(CoreNode, "n1")
    assert (node.name, node.metadata.resource_version) == ("n1", "7")
    assert script.seen[0].target == "/api/v1/nodes/n1"


def test_get_of_a_namespaced_kind_uses_the_namespace_path(script, client):
    script.reply(200, {"kind": "Job", "metadata": {"name": "j", "namespace": "a b"}})
    client.get(Job, "j", "a b")
    assert script.seen[0].target == "/apis/batch/v1/namespaces/a%20b/jobs/j"


@pytest.mark.parametrize(("kind", "name", "namespace"), [(CoreNode, "", None), (Job, "j", None), (Job, "j", "")])
def test_empty_name_or_namespace_is_rejected(client, kind, name, namespace):
    with pytest.raises(ValueError, match="needs a"):
        client.get(kind, name, namespace)


def test_list_follows_continue_tokens(script, client):
    script.reply(200, {"metadata": {"resourceVersion": "9", "continue": "c1"}, "items": [NODE]})
    script.reply(200, {"metadata": {"resourceVersion": "9"}, "items": [NODE, NODE]})
    nodes = client.list(CoreNode, label_selector="a=b", field_selector="metadata.name=n1")
    assert len(nodes.items) == 3
    assert nodes.resource_version == "9"
    assert "limit=100" in script.seen[0].target
    assert "labelSelector=a%3Db" in script.seen[0].target
    assert "continue=c1" in script.seen[1].target


def test_list_restarts_without_pagination_when_the_token_expires(script, client):
    script.reply(200, {"metadata": {"resourceVersion": "9", "continue": "c1"}, "items": [NODE]})
    script.status(410, "Expired")
    script.reply(200, {"metadata": {"resourceVersion": "12"}, "items": [NODE, NODE]})
    nodes = client.list(CoreNode)
    assert (len(nodes.items), nodes.resource_version) == (2, "12")
    assert "limit" not in script.seen[2].target


def test_list_reuses_only_the_known_objects_that_have_not_changed(script, client):
    other = {"kind": "Node", "metadata": {"name": "n2", "uid": "u2", "resourceVersion": "8"}}
    script.reply(200, {"metadata": {"resourceVersion": "9"}, "items": [NODE, other]})
    held = CoreNode.from_json(NODE)
    outdated = CoreNode.from_json({"metadata": other["metadata"] | {"resourceVersion": "7"}})
    deleted = CoreNode.from_json({"metadata": {"name": "n3", "uid": "u3", "resourceVersion": "6"}})

    first, second = client.list(CoreNode, known=[held, outdated, deleted]).items

    assert first is held
    assert (second.name, second.metadata.resource_version) == ("n2", "8")


@pytest.mark.parametrize("status", [404, 500])
def test_api_error_does_not_keep_the_callers_objects_alive(script, client, status):
    script.status(status, "Reason")
    held = []

    def caller():
        node = CoreNode.from_json(NODE)
        held.append(weakref.ref(node))
        client.get(CoreNode, node.name)

    gc.disable()  # The object must be freed by reference counting alone.
    try:
        with contextlib.suppress(ApiError):
            caller()
        assert held[0]() is None
    finally:
        gc.enable()


def test_create_posts_the_object_with_the_field_manager(script, client):
    script.reply(201, {"kind": "Job", "metadata": {"name": "j", "namespace": "ns", "uid": "u"}})
    created = client.create(Job(metadata=ObjectMeta(name="j", namespace="ns")))
    assert created.uid == "u"
    assert script.seen[0].target == "/apis/batch/v1/namespaces/ns/jobs?fieldManager=tester"
    assert script.seen[0].json["apiVersion"] == "batch/v1"


@pytest.mark.parametrize(
    ("patch", "content_type"),
    [
        (MergePatch({"a": 1}), "application/merge-patch+json"),
        (JsonPatch([{"op": "test", "path": "/a", "value": 1}]), "application/json-patch+json"),
        (StrategicMergePatch({"a": 1}), "application/strategic-merge-patch+json"),
        (ApplyPatch({"a": 1}), "application/apply-patch+yaml"),
    ],
)
def test_each_patch_type_has_its_content_type(script, client, patch, content_type):
    script.reply(200, NODE)
    client.patch(CoreNode, "n1", None, patch)
    assert script.seen[0].headers["Content-Type"] == content_type
    assert script.seen[0].json == patch.body


def test_apply_sends_field_manager_and_force(script, client):
    script.reply(200, NODE)
    client.patch(CoreNode, "n1", None, ApplyPatch({}, field_manager="me", force=True), subresource="status")
    assert script.seen[0].target == "/api/v1/nodes/n1/status?fieldManager=me&force=true"


def test_apply_without_field_manager_is_rejected(script, clock):
    client = Client(script.config, clock)
    with pytest.raises(ValueError, match="field manager"):
        client.patch(CoreNode, "n1", None, ApplyPatch({}))
    client.close()


def test_status_patch_without_changes_is_not_sent(script, client):
    script.reply(200, NODE)
    node = CoreNode.from_json({**NODE, "status": {"capacity": {"cpu": "1"}, "conditions": []}})
    assert client.patch_status(node, {"capacity": {"cpu": "1"}, "allocatable": {}, "gone": None}) is node
    assert script.seen == []


def test_status_patch_sends_the_change_and_the_resource_version(script, client):
    script.reply(200, NODE)
    node = CoreNode.from_json({**NODE, "status": {"capacity": {"cpu": "1"}}})
    client.patch_status(node, {"capacity": {"cpu": "2"}}, resource_version="7")
    assert script.seen[0].target == "/api/v1/nodes/n1/status?fieldManager=tester"
    assert script.seen[0].json == {"status": {"capacity": {"cpu": "2"}}, "metadata": {"resourceVersion": "7"}}


def test_status_patch_that_deletes_an_existing_field_is_sent(script, client):
    script.reply(200, NODE)
    node = CoreNode.from_json({**NODE, "status": {"capacity": {"cpu": "1"}}})
    client.patch_status(node, {"capacity": {"cpu": None}})
    assert len(script.seen) == 1


def test_delete_sends_preconditions_and_options(script, client):
    script.reply(200, {"kind": "Status", "status": "Success"})
    client.delete(Job, "j", "ns", uid="u1", resource_version="5", propagation="Foreground", grace_period=3)
    assert script.seen[0].json == {
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "preconditions": {"uid": "u1", "resourceVersion": "5"},
        "propagationPolicy": "Foreground",
        "gracePeriodSeconds": 3,
    }


def test_eviction_has_a_uid_precondition_and_pdb_denial_is_not_retried(script, client, clock):
    cause = {"causes": [{"reason": "DisruptionBudget", "message": "no"}]}
    script.status(429, "TooManyRequests", "blocked", cause, Retry_After="10")
    pod = Pod(metadata=ObjectMeta(name="p", namespace="ns", uid="u9"))
    with pytest.raises(TooManyRequestsError) as caught:
        client.evict(pod, grace_period=5)
    assert caught.value.disruption_budget
    assert clock.slept == []
    assert len(script.seen) == 1
    assert script.seen[0].target == "/api/v1/namespaces/ns/pods/p/eviction"
    assert script.seen[0].json["deleteOptions"] == {"preconditions": {"uid": "u9"}, "gracePeriodSeconds": 5}


@pytest.mark.parametrize(
    ("code", "reason", "error"),
    [
        (403, "Forbidden", ForbiddenError),
        (404, "NotFound", NotFoundError),
        (409, "AlreadyExists", AlreadyExistsError),
        (409, "Conflict", ConflictError),
        (410, "Expired", GoneError),
        (422, "Invalid", InvalidError),
    ],
)
def test_client_errors_raise_specific_classes_without_retry(script, client, code, reason, error):
    causes = [{"field": "spec.x", "message": "bad", "reason": "R"}]
    script.status(code, reason, "because", {"kind": "nodes", "name": "n1", "causes": causes})
    with pytest.raises(error) as caught:
        client.get(CoreNode, "n1")
    assert caught.value.status == code
    assert caught.value.causes() == [("R", "spec.x", "bad")]
    assert len(script.seen) == 1


def test_error_body_that_is_not_a_status_becomes_the_message(script, client):
    script.reply(404, b"<html>gateway</html>")
    with pytest.raises(KindNotServedError, match="gateway"):
        client.get(CoreNode, "n1")


def test_unknown_status_code_raises_api_error():
    error = from_status({"code": 418, "reason": "Teapot", "message": "short and stout"})
    assert type(error) is ApiError
    assert "Teapot" in str(error)


def test_429_is_retried_after_retry_after_even_for_a_create(script, client, clock):
    script.status(429, "TooManyRequests", Retry_After="2")
    script.reply(201, {"kind": "Job", "metadata": {"name": "j", "namespace": "ns"}})
    client.create(Job(metadata=ObjectMeta(name="j", namespace="ns")))
    assert clock.slept == [2.0]


def test_retry_after_accepts_a_date(script, client, clock):
    script.status(503, "ServiceUnavailable", Retry_After="Thu, 01 Jan 2026 00:00:07 GMT")
    script.reply(200, NODE)
    client.get(CoreNode, "n1")
    assert clock.slept == [7.0]


@pytest.mark.parametrize("code", [500, 502, 503, 504])
def test_5xx_is_retried_with_backoff_for_idempotent_requests(script, client, clock, code):
    script.status(code, "")
    script.status(code, "")
    script.reply(200, NODE)
    client.patch(CoreNode, "n1", None, MergePatch({}))
    assert len(script.seen) == 3
    assert 0.2 <= clock.slept[0] <= 0.3
    assert 0.4 <= clock.slept[1] <= 0.6


@pytest.mark.parametrize("code", [500, 503, 504])
def test_5xx_is_not_retried_for_create_or_json_patch(script, client, code):
    script.status(code, "")
    with pytest.raises(ApiError):
        client.create(Job(metadata=ObjectMeta(name="j", namespace="ns")))
    with pytest.raises(ApiError):
        client.patch(CoreNode, "n1", None, JsonPatch([]))
    assert len(script.seen) == 2


def test_create_is_not_retried_after_a_lost_response(script, client):
    script.answers.append(lambda handler: handler.connection.shutdown(2))
    with pytest.raises(TransportError) as caught:
        client.create(Job(metadata=ObjectMeta(name="j", namespace="ns")))
    assert caught.value.sent
    assert len(script.seen) == 1


def test_read_is_retried_after_a_lost_response(script, client):
    script.answers.append(lambda handler: handler.connection.shutdown(2))
    script.reply(200, NODE)
    assert client.get(CoreNode, "n1").name == "n1"


def test_create_is_retried_when_the_connection_is_refused(clock):
    client = Client(ClientConfig.for_url("http://127.0.0.1:9"), clock)
    with pytest.raises(TransportError) as caught:
        client.create(Job(metadata=ObjectMeta(name="j", namespace="ns")))
    assert not caught.value.sent
    assert len(clock.slept) == RetryPolicy().attempts - 1


def test_retries_are_limited_by_attempts_and_total_time(script, client, clock):
    script.status(503, "", Retry_After="12")
    with pytest.raises(UnavailableError):
        client.get(CoreNode, "n1")
    assert clock.slept == [12.0, 12.0]
    script.answers.clear()
    script.status(500, "")
    with pytest.raises(InternalServerError):
        client.get(CoreNode, "n1")
    assert len(script.seen) == 3 + RetryPolicy().attempts


def test_no_request_is_sent_after_the_reconcile_deadline(script, client, clock):
    script.reply(200, NODE)
    with deadline.time_limit(clock, 10):
        client.get(CoreNode, "n1")
        clock.step(10)
        with pytest.raises(DeadlineExceededError):
            client.get(CoreNode, "n1")
    client.get(CoreNode, "n1")
    assert len(script.seen) == 2


def test_no_retry_waits_past_the_reconcile_deadline(script, client, clock):
    script.status(503, "", Retry_After="12")
    with deadline.time_limit(clock, 10), pytest.raises(UnavailableError):
        client.get(CoreNode, "n1")
    assert clock.slept == []


def test_write_check_blocks_writes_but_not_reads(script, clock):
    class NoMoreError(Exception):
        pass

    def reject_write():
        raise NoMoreError

    client = Client(script.config, clock, write_check=reject_write)
    script.reply(200, NODE)
    client.get(CoreNode, "n1")
    with pytest.raises(NoMoreError):
        client.patch(CoreNode, "n1", None, MergePatch({}))
    assert [seen.method for seen in script.seen] == ["GET"]
    client.close()


def test_bearer_token_is_sent(script, clock):
    transport = Transport(ClientConfig.for_url(script.url, token="secret"), clock)
    script.reply(200, {})
    transport.request("GET", "/x")
    assert script.seen[0].headers["Authorization"] == "Bearer secret"
    transport.close()


def test_credential_is_refreshed_after_five_seconds_and_after_401(script, clock):
    calls = []

    def authorization():
        calls.append(clock.monotonic())
        return f"Bearer {len(calls)}"

    config = ClientConfig(host=script.url, authorization=authorization, make_pool=script.config.make_pool)
    transport = Transport(config, clock)

    def sent(status=200):
        script.answers[:] = []
        script.reply(status, {})
        transport.request("GET", "/x")
        return script.seen[-1].headers["Authorization"]

    assert [sent(), sent()] == ["Bearer 1", "Bearer 1"]
    clock.step(5)
    assert [sent(), sent(401), sent()] == ["Bearer 2", "Bearer 2", "Bearer 3"]
    transport.close()


def test_idle_connection_closed_by_the_server_is_replaced(script):
    transport = Transport(script.config, SystemClock())
    closed = threading.Event()

    def reply_and_close(handler):
        handler.send_response(200)
        handler.send_header("Content-Length", "0")
        handler.end_headers()
        handler.connection.shutdown(socket.SHUT_RDWR)
        closed.set()

    script.answers.append(reply_and_close)
    transport.request("GET", "/x")
    assert closed.wait(5)
    script.answers[:] = []
    script.reply(201, {})
    assert transport.request("POST", "/x", body=b"{}").status == 201
    transport.close()


def test_connection_is_reused_until_the_transport_is_closed(script):
    transport = Transport(script.config, SystemClock())
    connections = []

    def reply(handler):
        connections.append(handler.connection)
        handler.send_response(200)
        handler.send_header("Content-Length", "2")
        handler.end_headers()
        handler.wfile.write(b"{}")

    script.answers.append(reply)
    transport.request("GET", "/x")
    transport.request("GET", "/x")
    assert connections[0] is connections[1]
    transport.close()
    eventually(lambda: connections[0].fileno() == -1)
    with pytest.raises(TransportError, match="closed") as caught:
        transport.request("GET", "/x")
    assert not caught.value.sent


@pytest.mark.parametrize(
    "response",
    [
        b"HTTP/1.1 200 OK\r\nContent-Length: 50\r\n\r\nhello",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nhe",
        b"SSH-2.0-OpenSSH\r\n\r\n",
    ],
    ids=["short body", "short chunk", "not HTTP"],
)
def test_truncated_or_invalid_response_is_a_transport_error(script, response):
    def reply(handler):
        handler.wfile.write(response)
        handler.close_connection = True

    script.answers.append(reply)
    transport = Transport(script.config, SystemClock())
    with pytest.raises(TransportError) as caught:
        transport.request("POST", "/x", body=b"{}")
    assert caught.value.sent
    assert len(script.seen) == 1
    transport.close()


def test_request_times_out_when_the_server_does_not_respond(script):
    release = threading.Event()
    script.answers.append(lambda handler: release.wait(10))
    transport = Transport(script.config, SystemClock())
    with pytest.raises(TransportError, match="timed out") as caught:
        transport.request("POST", "/x", body=b"{}", timeout=0.2)
    assert caught.value.sent
    release.set()
    transport.close()


def test_path_prefix_of_the_host_is_kept(script, clock):
    transport = Transport(ClientConfig.for_url(script.url + "/clusters/a/"), clock)
    script.reply(200, {})
    transport.request("GET", "/api")
    assert script.seen[0].target == "/clusters/a/api"
    transport.close()


def chunk(handler, data):
    handler.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))
    handler.wfile.flush()


def begin_stream(handler):
    handler.send_response(200)
    handler.send_header("Transfer-Encoding", "chunked")
    handler.end_headers()


def test_stream_reassembles_lines_across_chunks(script):
    def answer(handler):
        begin_stream(handler)
        for part in (b'{"a"', b":1}\n{", b'"b":2}\n\n{"c":3}\nrest'):
            chunk(handler, part)
        chunk(handler, b"")

    script.answers.append(answer)
    transport = Transport(script.config, SystemClock())
    stream = transport.stream("/x?watch=true", inactivity=5)
    assert list(stream.lines()) == [b'{"a":1}', b'{"b":2}', b'{"c":3}']
    transport.close()


def test_closing_a_stream_wakes_its_reader(script):
    release = threading.Event()

    def answer(handler):
        begin_stream(handler)
        chunk(handler, b"one\n")
        release.wait(10)

    script.answers.append(answer)
    transport = Transport(script.config, SystemClock())
    stream = transport.stream("/x", inactivity=60)
    lines = []
    first = threading.Event()

    def read():
        for line in stream.lines():
            lines.append(line)
            first.set()

    thread = threading.Thread(target=read)
    thread.start()
    assert first.wait(5)
    stream.close()
    thread.join(5)
    assert not thread.is_alive()
    assert lines == [b"one"]
    release.set()
    transport.close()


def test_inactive_stream_raises_stall_error(script):
    release = threading.Event()

    def answer(handler):
        begin_stream(handler)
        chunk(handler, b"one\n")
        release.wait(10)

    script.answers.append(answer)
    transport = Transport(script.config, SystemClock())
    stream = transport.stream("/x", inactivity=0.1)
    with pytest.raises(StallError):
        list(stream.lines())
    release.set()
    transport.close()


def test_broken_stream_raises_transport_error(script):
    def answer(handler):
        begin_stream(handler)
        chunk(handler, b"one\n")
        handler.connection.shutdown(2)

    script.answers.append(answer)
    transport = Transport(script.config, SystemClock())
    with pytest.raises(TransportError):
        list(transport.stream("/x", inactivity=5).lines())
    transport.close()


def test_write_observers_receive_writes_but_not_reads(script, client):
    writes = []
    client.on_write(writes.append)
    script.reply(200, NODE)
    client.patch(CoreNode, "n1", None, MergePatch({}))
    client.get(CoreNode, "n1")
    script.answers[:] = []
    script.reply(200, {"kind": "Status", "details": {"uid": "u1"}})
    client.delete(CoreNode, "n1")
    assert [(w.name, w.uid, w.resource_version, w.deleted) for w in writes] == [
        ("n1", "u1", "7", False),
        ("n1", "u1", "", True),
    ]


def test_requests_are_counted_by_status_code_and_method(script, clock):
    metrics = Metrics()
    transport = Transport(script.config, clock, observer=metrics.make_request_observer("api"))
    client = Client(script.config, clock, transport=transport)
    script.status(500, "")
    script.reply(200, NODE)
    client.patch(CoreNode, "n1", None, MergePatch({}))
    client.close()
    value = metrics.registry.get_sample_value
    assert value("rest_client_requests_total", {"code": "500", "method": "PATCH", "host": "api"}) == 1
    assert value("rest_client_requests_total", {"code": "200", "method": "PATCH", "host": "api"}) == 1
