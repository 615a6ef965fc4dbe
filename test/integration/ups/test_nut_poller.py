"""Reading and polling NUT servers that are slow, hostile or require a login."""

import queue
import socket
import threading
from contextlib import ExitStack, suppress

import pytest

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.ups.nut import AllowedServer, NutUps
from homelab_autoscaler.ups.poller import NutPoller
from homelab_autoscaler.ups.reading import ReadFailure, Reading
from homelab_simulation.nut import SimulatedNutServer
from kube_sandbox.testing.sync import eventually


@pytest.fixture
def serve():
    """A function that answers one connection with `chunks`, after the first request, and returns the port."""
    with ExitStack() as stack:

        def start(chunks):
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))

            def answer():
                with suppress(OSError), listener.accept()[0] as connection:
                    connection.recv(1000)
                    for chunk in chunks:
                        connection.sendall(chunk)

            threading.Thread(target=answer, daemon=True).start()
            return listener.getsockname()[1]

        yield start


@pytest.fixture
def credentials(tmp_path):
    (tmp_path / "username").write_text("operator\n")
    (tmp_path / "password").write_text("hunter2\n")
    return tmp_path


@pytest.fixture
def readings(monkeypatch):
    """Queues of results by UPS name. A reading blocks until the test provides its result."""
    queues = {"a": queue.Queue(), "b": queue.Queue()}

    def read(ups):
        result = queues[ups.name].get()
        if isinstance(result, Exception):
            raise result
        return result

    monkeypatch.setattr(NutUps, "read", read)
    yield queues
    for results in queues.values():
        results.put(Reading())


@pytest.fixture
def poller(readings):
    """A poller whose attribute `changes` receives the name of each Group whose result has changed."""
    poller, stop = NutPoller([AllowedServer("ups.lan")], 0.001), StopSignal()
    poller.changes = queue.Queue()
    poller.subscribe(lambda _, name: poller.changes.put(name))
    yield poller
    stop.set()
    poller.run(stop)


def group(name, ups):
    spec = {"ups": {"nut": {"address": "ups.lan", "name": ups}}}
    return Group.from_json({"metadata": {"name": name, "namespace": "lab"}, "spec": spec})


def drip():
    while not threading.Event().wait(0.05):
        yield b"V"


@pytest.mark.parametrize(
    ("chunks", "reason", "text"),
    [
        ([b"ERR ACCESS-DENIED hunter2\n"], "AccessDenied", "spec.ups.nut.secretName"),
        ([b"ERR hunter2\n"], "InvalidReply", "spec.ups.nut.address"),
        ([b"\xff\x00hunter2\n"], "InvalidReply", "spec.ups.nut.address"),
        ([b"hunter2" * 10_000], "ConnectionFailed", "too large"),
        ([b"OK"], "ConnectionFailed", "closed connection"),
    ],
)
def test_bad_reply_is_reported_without_its_text(serve, credentials, chunks, reason, text):
    failure = NutUps("127.0.0.1", serve(chunks), "rack", credentials).read(timeout=60)
    assert (failure.reason, text in failure.message) == (reason, True)
    assert "hunter2" not in failure.message


def test_reply_that_never_ends_times_out(serve):
    assert "timed out" in NutUps("127.0.0.1", serve(drip()), "rack").read(timeout=0.2).message


def test_name_lookup_that_hangs_times_out(monkeypatch):
    done = threading.Event()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: done.wait() and [])
    assert "timed out" in NutUps("ups.lan", 3493, "rack").read(timeout=0.05).message
    done.set()


@pytest.mark.parametrize("password", [b"", b"hunter2\nFSD rack", b"\xff"])
def test_unusable_secret_is_reported_and_can_be_fixed_without_a_restart(credentials, password):
    with SimulatedNutServer() as server:
        ups = NutUps("127.0.0.1", int(server.address.partition(":")[2]), server.name, credentials)
        (credentials / "password").write_bytes(password)
        assert f'the key "password" of Secret "{credentials.name}"' in ups.read().message
        (credentials / "password").write_text("hunter2")
        assert ups.read(timeout=60) == Reading(charge=100)


def test_pools_share_one_reading_while_another_ups_hangs(poller, readings):
    groups = [group("hanging", "b"), group("first", "a"), group("second", "a")]
    assert [poller.latest(entry) for entry in groups] == [None, None, None]
    readings["a"].put(Reading(on_battery=True))
    assert {poller.changes.get(timeout=60), poller.changes.get(timeout=60)} == {"first", "second"}
    assert [poller.latest(entry) for entry in groups] == [None, Reading(on_battery=True), Reading(on_battery=True)]


def test_only_changes_and_repeated_failures_are_reported(poller, readings):
    pool, failure = group("pool", "a"), ReadFailure("ConnectionFailed", "gone")
    poller.latest(pool)
    for results in ([Reading()], [Reading(), failure, Reading(charge=5)], [failure, failure]):
        for result in results:
            readings["a"].put(result)
        eventually(lambda last=results[-1]: poller.latest(pool) == last, "the last result")
    eventually(lambda: poller.changes.qsize() == 3, "three changes")


def test_unexpected_error_does_not_leave_the_last_reading_in_place(poller, readings):
    pool = group("pool", "a")
    for result in (Reading(), KeyError(), KeyError()):
        readings["a"].put(result)
    eventually(lambda: isinstance(poller.latest(pool), ReadFailure), "a failure")
    readings["a"].put(Reading())
    eventually(lambda: poller.latest(pool) == Reading(), "the next reading")


def test_ups_is_polled_until_its_last_pool_leaves(poller, readings):
    before = set(threading.enumerate())
    poller.latest(group("first", "a"))
    (thread,) = (thread for thread in set(threading.enumerate()) - before if thread.name == poller.name)
    poller.latest(group("second", "a"))
    poller.forget("lab", "first")
    readings["a"].put(Reading())
    assert poller.changes.get(timeout=60) == "second"
    assert poller.latest(group("second", "b")) is None
    readings["a"].put(Reading())
    thread.join(60)
    assert not thread.is_alive()
