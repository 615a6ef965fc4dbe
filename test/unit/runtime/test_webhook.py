"""The webhook server: admission reviews, TLS and certificate rotation."""

import base64
import json
import ssl
import threading
import urllib.error
import urllib.request
from datetime import timedelta
from http.client import HTTPSConnection

import pytest
import structlog
from cryptography import x509
from http_helpers import fetch_response
from runtime_helpers import FakeClock, eventually
from structlog.testing import LogCapture

from homelab_api.core import CoreNode
from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.certs import create_ca, issue_client_certificate, issue_server_certificate
from homelab_autoscaler.runtime.client.patch import JsonPatch, merge
from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.errors import AlreadyExistsError, ConflictError, NotFoundError
from homelab_autoscaler.runtime.metrics import Metrics
from homelab_autoscaler.runtime.webhook import (
    CertificateError,
    Decision,
    FieldCause,
    ManagedCertificates,
    ManagedCertificatesOptions,
    MountedCertificates,
    NotReadyError,
    WebhookServer,
    allow,
    deny,
    field_path,
    mutate,
)


def review(**request):
    return {
        "apiVersion": "admission.k8s.io/v1",
        "kind": "AdmissionReview",
        "request": {
            "uid": "r1",
            "operation": "CREATE",
            "kind": {"group": "", "version": "v1", "kind": "Node"},
            "resource": {"group": "", "version": "v1", "resource": "nodes"},
            "name": "n1",
            "userInfo": {"username": "alice", "groups": ["dev"]},
            "object": {"kind": "Node", "metadata": {"name": "n1"}},
            **request,
        },
    }


@pytest.fixture
def server():
    running = []

    def start(certificates=None, **handlers):
        metrics = Metrics()
        server = WebhookServer("127.0.0.1:0", certificates, SystemClock(), metrics)
        for path, handler in handlers.items():
            server.register(f"/{path}", handler)
        stop = StopSignal()
        thread = threading.Thread(target=server.run, args=(stop,))
        thread.start()
        running.append((stop, thread))
        server.metrics = metrics
        return server

    yield start
    for stop, thread in running:
        stop.set()
        thread.join(5)
        assert not thread.is_alive()


def post(server, path, body):
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    request = urllib.request.Request(f"http://127.0.0.1:{server.port}{path}", data=data, method="POST")
    try:
        with urllib.request.urlopen(request, timeout=5) as reply:
            return reply.status, json.loads(reply.read())
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


def test_review_reaches_its_handler_and_the_response_repeats_its_uid(server):
    seen = []

    def handler(request):
        seen.append(request)
        return allow()

    webhook = server(check=handler)
    status, reply_body = post(webhook, "/check", review(subResource="status", dryRun=True, oldObject={"metadata": {}}))
    assert status == 200
    assert reply_body["response"] == {"uid": "r1", "allowed": True}
    (request,) = seen
    assert (request.operation, request.kind, request.resource, request.subresource) == (
        "CREATE",
        "Node",
        "nodes",
        "status",
    )
    assert (request.user, request.groups, request.dry_run, request.name) == ("alice", ("dev",), True, "n1")
    assert request.decode(CoreNode).name == "n1"
    assert request.decode_old(CoreNode).name == ""


def test_denial_lists_fields_in_the_message_and_in_the_causes(server):
    cause = FieldCause("spec.group", 'must be the name of a Group, such as "rack-1"')
    webhook = server(check=lambda request: deny("the node is invalid", cause, warnings=["old field"]))
    _, reply_body = post(webhook, "/check", review())
    response = reply_body["response"]
    assert not response["allowed"]
    assert response["warnings"] == ["old field"]
    assert response["status"]["code"] == 422
    assert response["status"]["reason"] == "Invalid"
    assert "spec.group: must be the name" in response["status"]["message"]
    assert response["status"]["details"]["causes"] == [
        {"reason": "FieldValueInvalid", "field": "spec.group", "message": cause.message}
    ]


def test_denial_is_logged_with_the_message_that_the_user_sees(server, monkeypatch):
    logged = LogCapture()
    log = structlog.wrap_logger(None, [logged], structlog.BoundLogger)
    monkeypatch.setattr("homelab_autoscaler.runtime.webhook.server._log", log)
    post(server(check=lambda request: deny("", FieldCause("spec.group", "is taken"))), "/check", review())
    assert [(line["event"], line["message"]) for line in logged.entries] == [("denied", "spec.group: is taken")]


def test_denial_without_causes_is_forbidden(server):
    webhook = server(check=lambda request: deny("not now"))
    _, reply_body = post(webhook, "/check", review())
    assert (reply_body["response"]["status"]["code"], reply_body["response"]["status"]["message"]) == (403, "not now")


def test_denial_can_omit_the_reason_and_still_list_causes(server):
    cause = FieldCause("spec.group", "is taken")
    webhook = server(check=lambda request: Decision(allowed=False, causes=[cause], code=403, reason=""))
    _, reply_body = post(webhook, "/check", review())
    status = reply_body["response"]["status"]
    assert (status["code"], status["message"]) == (403, "spec.group: is taken")
    assert "reason" not in status
    assert [entry["field"] for entry in status["details"]["causes"]] == ["spec.group"]


def test_handler_that_is_not_ready_returns_503(server):
    def early(request):
        raise NotReadyError("nothing was listed yet")

    webhook = server(check=early)
    status, reply_body = post(webhook, "/check", review())
    assert status == 503
    assert "nothing was listed yet" in str(reply_body)
    assert webhook.metrics.registry.get_sample_value("controller_runtime_webhook_panics_total") == 0


def test_allowed_request_can_have_warnings(server):
    webhook = server(check=lambda request: allow("mind the gap"))
    _, reply_body = post(webhook, "/check", review())
    assert reply_body["response"] == {"uid": "r1", "allowed": True, "warnings": ["mind the gap"]}


def test_mutation_is_returned_as_a_base64_json_patch(server):
    operations = [{"op": "add", "path": "/metadata/labels", "value": {"a": "b"}}]
    webhook = server(change=lambda request: mutate(operations))
    _, reply_body = post(webhook, "/change", review())
    assert reply_body["response"]["patchType"] == "JSONPatch"
    assert json.loads(base64.b64decode(reply_body["response"]["patch"])) == operations


def test_invalid_object_is_denied_with_its_field_paths(server):
    webhook = server(check=lambda request: allow(request.decode(CoreNode).name))
    bad = {"metadata": {"name": "n1"}, "spec": {"taints": [{"key": 5, "effect": "x"}]}}
    _, reply_body = post(webhook, "/check", review(object=bad))
    (cause,) = reply_body["response"]["status"]["details"]["causes"]
    assert cause["field"] == "spec.taints[0].key"
    _, reply_body = post(webhook, "/check", review(object=None))
    assert "no object" in reply_body["response"]["status"]["message"]


def test_handler_exception_denies_the_request_and_is_counted(server):
    def broken(request):
        raise KeyError("bug")

    webhook = server(check=broken)
    with structlog.testing.capture_logs():
        status, reply_body = post(webhook, "/check", review())
    assert (status, reply_body["response"]["uid"], reply_body["response"]["allowed"]) == (200, "r1", False)
    value = webhook.metrics.registry.get_sample_value
    assert value("controller_runtime_webhook_panics_total") == 1
    assert value("controller_runtime_webhook_requests_total", {"webhook": "/check", "code": "200"}) == 1
    assert value("controller_runtime_webhook_requests_in_flight", {"webhook": "/check"}) == 0


@pytest.mark.parametrize(
    ("body", "text"),
    [
        (b"{", "not JSON"),
        (b"[]", "not an AdmissionReview"),
        ({"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1beta1"}, "v1beta1"),
        ({"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1"}, "no request"),
    ],
)
def test_malformed_review_returns_400_with_the_reason(server, body, text):
    status, reply_body = post(server(check=lambda request: allow()), "/check", body)
    assert status == 400
    assert text in reply_body


def test_unknown_path_returns_404(server):
    assert post(server(), "/nowhere", review())[0] == 404


def test_register_rejects_duplicate_and_relative_paths(server):
    webhook = server(check=lambda request: allow())
    for path in ("/check", "relative"):
        with pytest.raises(ValueError, match="no leading slash or is already registered"):
            webhook.register(path, lambda request: allow())


def test_field_path_uses_kubernetes_notation():
    assert field_path(("spec", "volumes", 0, "name")) == "spec.volumes[0].name"


def test_readiness_requires_a_running_server_and_a_valid_certificate():
    clock = FakeClock()
    certificates = MountedCertificates.__new__(MountedCertificates)
    server = WebhookServer("127.0.0.1:0", None, clock, Metrics())
    with pytest.raises(RuntimeError, match="has not started"):
        server.check()
    stop = StopSignal()
    thread = threading.Thread(target=server.run, args=(stop,))
    thread.start()
    eventually(lambda: server._serving)
    server.check()
    server._certificates = certificates
    certificates.check = lambda: (_ for _ in ()).throw(CertificateError("expired"))
    with pytest.raises(CertificateError):
        server.check()
    stop.set()
    thread.join(5)


DAY = timedelta(days=1)


def served_certificate(port, authority, name="localhost"):
    """Connect with verification against `authority` and return the server's PEM certificate."""
    context = ssl.create_default_context(cadata=authority.decode())
    context.check_hostname = False
    connection = HTTPSConnection("127.0.0.1", port, timeout=5, context=context)
    try:
        connection.connect()
        return ssl.DER_cert_to_PEM_cert(connection.sock.getpeercert(binary_form=True)).strip()
    finally:
        connection.close()


def write_pair(directory, pair):
    (directory / "tls.key").write_bytes(pair.key)
    (directory / "tls.crt").write_bytes(pair.certificate)


def test_client_ca_is_enforced_and_reloaded(server, tmp_path):
    now = SystemClock().now()
    first, second = (create_ca(name, now, timedelta(days=1)) for name in ("first", "second"))
    serving = issue_server_certificate(first, ["localhost"], now, timedelta(days=1))
    write_pair(tmp_path, serving)
    certificates = MountedCertificates(tmp_path, SystemClock(), client_ca=str(tmp_path / "ca.crt"))
    port = server(certificates, check=lambda request: allow()).port

    def is_served(pair):
        context = ssl.create_default_context(cadata=first.certificate.decode())
        context.check_hostname = False
        if pair:
            (tmp_path / "client.pem").write_bytes(pair.certificate + pair.key)
            context.load_cert_chain(tmp_path / "client.pem")
        try:
            return fetch_response(port, "/check", tls=context).status == 405
        except OSError:
            return False

    clients = [issue_client_certificate(ca, "kube-apiserver", now, timedelta(days=1)) for ca in (first, second)]
    for ca, expected in ((first, [True, False]), (second, [False, True])):
        (tmp_path / "ca.crt").write_bytes(ca.certificate)
        certificates.load()
        assert [is_served(pair) for pair in (*clients, None, serving)] == [*expected, False, False]
    (tmp_path / "ca.crt").write_bytes(b"")
    with pytest.raises(CertificateError):
        certificates.load()
    assert not is_served(None)


def test_mounted_certificate_is_reloaded_without_a_restart(server, tmp_path):
    now = SystemClock().now()
    authority = create_ca("test", now, DAY)
    first, second = (issue_server_certificate(authority, ["localhost"], now, DAY) for _ in range(2))
    write_pair(tmp_path, first)
    clock = FakeClock(now)
    certificates = MountedCertificates(tmp_path, clock)
    stop = StopSignal()
    thread = threading.Thread(target=certificates.run, args=(stop,))
    thread.start()
    clock.wait_for_waiters()
    webhook = server(certificates, check=lambda request: allow())
    assert served_certificate(webhook.port, authority.certificate) == first.certificate.decode().strip()
    write_pair(tmp_path, second)
    clock.step(10)
    clock.wait_for_waiters()
    assert served_certificate(webhook.port, authority.certificate) == second.certificate.decode().strip()
    stop.set()
    thread.join(5)


def test_partially_written_key_pair_keeps_the_old_pair_in_use(tmp_path):
    now = SystemClock().now()
    authority = create_ca("test", now, DAY)
    good, other = (issue_server_certificate(authority, ["localhost"], now, DAY) for _ in range(2))
    metrics = Metrics()
    certificates = MountedCertificates(tmp_path, FakeClock(now), metrics)
    with pytest.raises(CertificateError, match="cannot be used"):
        certificates.load()
    with pytest.raises(CertificateError, match="no certificate yet"):
        certificates.context()
    write_pair(tmp_path, good)
    certificates.load()
    (tmp_path / "tls.crt").write_bytes(other.certificate)
    with pytest.raises(CertificateError):
        certificates.load()
    assert certificates.pair == good
    assert metrics.registry.get_sample_value("certwatcher_read_certificate_errors_total") == 2


def test_expired_certificate_fails_the_readiness_check(tmp_path):
    clock = FakeClock()
    authority = create_ca("test", clock.now(), DAY)
    write_pair(tmp_path, issue_server_certificate(authority, ["localhost"], clock.now(), DAY))
    certificates = MountedCertificates(tmp_path, clock)
    with pytest.raises(CertificateError, match="no certificate yet"):
        certificates.check()
    certificates.load()
    certificates.check()
    clock.step(2 * DAY)
    with pytest.raises(CertificateError, match="valid from"):
        certificates.check()


class FakeClient:
    """A fake client that stores Secrets and webhook configurations."""

    def __init__(self):
        self.stored = {}
        self.version = 0
        self.writes = []
        self.race = None

    def get(self, kind, name, namespace=None):
        if (kind, name) not in self.stored:
            raise NotFoundError("none", status=404)
        return kind.from_json(self.stored[(kind, name)])

    def create(self, obj):
        if self.race:
            race, self.race = self.race, None
            race()
        if (type(obj), obj.name) in self.stored:
            raise AlreadyExistsError("there", status=409)
        self._store(type(obj), obj.name, obj.to_json())

    def patch(self, kind, name, namespace, patch):
        body = self.stored[(kind, name)]
        if isinstance(patch, JsonPatch):
            for operation in patch.body:
                _, _, index, *_ = operation["path"].split("/")
                entry = body["webhooks"][int(index)]
                if operation["op"] == "test":
                    assert entry["name"] == operation["value"]
                else:
                    entry.setdefault("clientConfig", {})["caBundle"] = operation["value"]
            self._store(kind, name, body)
            return
        if patch.body["metadata"]["resourceVersion"] != body["metadata"]["resourceVersion"]:
            raise ConflictError("changed", status=409)
        self._store(kind, name, merge(body, patch.body))

    def _store(self, kind, name, body):
        self.version += 1
        self.writes.append((kind.__name__, name))
        body["metadata"]["resourceVersion"] = str(self.version)
        self.stored[(kind, name)] = body


@pytest.fixture
def managed():
    api, clock = FakeClient(), FakeClock()
    api.stored[(ValidatingWebhookConfiguration, "hooks")] = {
        "metadata": {"name": "hooks", "resourceVersion": "0"},
        "webhooks": [{"name": "a.example", "clientConfig": {"service": {"name": "s"}}}, {"name": "b.example"}],
    }
    api.bundle = lambda: base64.b64decode(
        api.stored[(ValidatingWebhookConfiguration, "hooks")]["webhooks"][1]["clientConfig"]["caBundle"]
    )
    options = ManagedCertificatesOptions(
        namespace="ns", secret="certs", names=["svc.ns.svc", "127.0.0.1"], validating=["hooks"]
    )
    return api, clock, lambda: ManagedCertificates(api, clock, options)


def test_generated_certificate_is_stored_and_its_ca_is_injected_once(managed, server):
    api, _, make = managed
    certificates = make()
    certificates.ensure()
    assert api.writes == [("Secret", "certs"), ("ValidatingWebhookConfiguration", "hooks")]
    assert certificates.pair.names() == {"svc.ns.svc", "127.0.0.1"}
    certificates.check()
    api.writes.clear()
    certificates.ensure()
    assert api.writes == []


def test_injected_ca_bundle_verifies_the_served_certificate(managed, server):
    api, clock, make = managed
    clock.set(SystemClock().now())
    certificates = make()
    certificates.ensure()
    webhook = server(certificates, check=lambda request: allow())
    assert served_certificate(webhook.port, api.bundle()) == certificates.pair.certificate.decode().strip()


def test_replicas_share_one_ca(managed):
    api, _, make = managed
    one, two = make(), make()
    api.race = one.ensure
    two.ensure()
    assert one.pair == two.pair
    assert api.writes.count(("Secret", "certs")) == 1


def test_serving_certificate_is_renewed_after_two_thirds_of_its_lifetime(managed):
    api, clock, make = managed
    certificates = make()
    certificates.ensure()
    first, bundle = certificates.pair, api.bundle()
    clock.step(59 * DAY)
    certificates.ensure()
    assert certificates.pair == first
    clock.step(2 * DAY)
    certificates.ensure()
    assert certificates.pair != first
    assert api.bundle() == bundle


@pytest.mark.parametrize("days", [100, 4000])
def test_certificates_that_expired_during_downtime_are_reissued_at_startup(managed, days):
    api, clock, make = managed
    make().ensure()
    clock.step(days * DAY)
    certificates = make()
    certificates.ensure()
    certificates.check()
    (authority,) = x509.load_pem_x509_certificates(api.bundle())
    assert authority.not_valid_after_utc > clock.now()
    x509.load_pem_x509_certificate(certificates.pair.certificate).verify_directly_issued_by(authority)


def test_not_yet_valid_certificate_is_reissued_unless_the_clock_predates_the_ca(managed):
    _, clock, make = managed
    certificates = make()
    for days in (0, 300, -299):
        clock.step(days * DAY)
        certificates.ensure()
        certificates.check()
    reissued = certificates.pair
    clock.step(-1000 * DAY)
    certificates.ensure()
    assert certificates.pair == reissued


def test_old_ca_stays_in_the_bundle_until_it_expires(managed):
    api, clock, make = managed
    certificates = make()
    certificates.ensure()
    old = api.bundle()
    clock.step(2500 * DAY)
    certificates.ensure()
    assert api.bundle() != old
    assert api.bundle().endswith(old)
    clock.step(1200 * DAY)
    certificates.ensure()
    assert old not in api.bundle()


def test_corrupt_secret_is_regenerated(managed):
    api, _, make = managed
    make().ensure()
    (secret,) = [body for (kind, _), body in api.stored.items() if kind.__name__ == "Secret"]
    secret["data"]["tls.key"] = base64.b64encode(b"nonsense").decode()
    certificates = make()
    certificates.ensure()
    certificates.check()


def test_certificate_from_another_ca_is_replaced(managed):
    api, clock, make = managed
    make().ensure()
    (secret,) = [body for (kind, _), body in api.stored.items() if kind.__name__ == "Secret"]
    other_ca = create_ca("other", clock.now(), DAY)
    foreign = issue_server_certificate(other_ca, ["svc.ns.svc", "127.0.0.1"], clock.now(), DAY)
    secret["data"]["tls.crt"] = base64.b64encode(foreign.certificate).decode()
    secret["data"]["tls.key"] = base64.b64encode(foreign.key).decode()
    certificates = make()
    certificates.ensure()
    certificates.pair.parse().verify_directly_issued_by(x509.load_pem_x509_certificate(api.bundle()))


def test_changed_service_name_reissues_the_certificate(managed):
    api, clock, make = managed
    make().ensure()
    options = ManagedCertificatesOptions(namespace="ns", secret="certs", names=["other.ns.svc"])
    certificates = ManagedCertificates(api, clock, options)
    certificates.ensure()
    assert "other.ns.svc" in certificates.pair.names()


def test_deleted_ca_bundle_is_restored(managed):
    api, clock, make = managed
    certificates = make()
    stop = StopSignal()
    thread = threading.Thread(target=certificates.run, args=(stop,))
    thread.start()
    clock.wait_for_waiters()
    bundle = api.bundle()
    (hooks,) = [body for (kind, _), body in api.stored.items() if kind.__name__.startswith("Validating")]
    for webhook in hooks["webhooks"]:
        del webhook["clientConfig"]["caBundle"]
    clock.step(60)
    eventually(lambda: hooks["webhooks"][1].get("clientConfig", {}).get("caBundle"))
    assert api.bundle() == bundle
    stop.set()
    thread.join(5)


def test_no_private_key_is_left_in_a_temporary_file(managed, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", None)
    _, _, make = managed
    make().ensure()
    assert list(tmp_path.iterdir()) == []
