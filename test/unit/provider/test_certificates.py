from datetime import timedelta

import pytest
from memory_store import Fault

from homelab_api.core import Secret
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.provider.gateway import CLIENT_NAME
from homelab_autoscaler.runtime.certs import CertificateError, KeyPair, MutualTlsSecrets
from homelab_autoscaler.runtime.certs.mutual import SERVER_LIFETIME
from homelab_autoscaler.runtime.errors import ForbiddenError, TransportError

SYSTEM = "homelab-autoscaler-system"


@pytest.fixture
def source(store, clock):
    return MutualTlsSecrets(store, clock, SYSTEM, "grpc", client_name=CLIENT_NAME)


def secret(store, role):
    return store.get(Secret, f"grpc-{role}", SYSTEM)


def test_first_load_creates_ca_server_and_client_secrets(source, store, clock):
    bundle = source.load()
    assert sorted(entry.name for entry in store.all(Secret)) == ["grpc-ca", "grpc-client", "grpc-server"]
    server = bundle.server
    assert server.names() >= {
        "grpc",
        f"grpc.{SYSTEM}",
        f"grpc.{SYSTEM}.svc",
        f"grpc.{SYSTEM}.svc.cluster.local",
        "localhost",
        "127.0.0.1",
    }
    assert server.not_after == clock.now() + SERVER_LIFETIME
    assert set(bundle.expiry) == {"ca", "server", "client"}
    for role in ("ca", "server", "client"):
        assert sorted(secret(store, role).data) == ["ca.crt", "tls.crt", "tls.key"]


def test_client_certificate_has_the_autoscaler_name_and_a_long_lifetime(source, store, clock):
    source.load()
    found = secret(store, "client")
    certificate = KeyPair(found.decode_entry("tls.crt"), found.decode_entry("tls.key"))
    assert certificate.common_name == CLIENT_NAME
    assert certificate.not_after > clock.now() + timedelta(days=3600)


def test_second_load_makes_no_writes(source, store):
    first = source.load()
    writes = list(store.writes)
    assert source.load() == first
    assert store.writes == writes


def test_server_certificate_is_renewed_after_two_thirds_of_its_lifetime(source, store, clock):
    first = source.load()
    clock.step(SERVER_LIFETIME.total_seconds() * 0.6)
    assert source.load().server == first.server
    clock.step(SERVER_LIFETIME.total_seconds() * 0.1)
    renewed = source.load()
    assert renewed.server != first.server
    assert renewed.client_ca == first.client_ca
    assert renewed.expiry["server"] > first.expiry["server"]
    assert renewed.expiry["client"] == first.expiry["client"]


def test_deleting_the_ca_secret_replaces_all_certificates(source, store):
    first = source.load()
    store.erase(secret(store, "ca"))
    second = source.load()
    assert second.client_ca != first.client_ca
    root = KeyPair(secret(store, "ca").decode_entry("tls.crt"), secret(store, "ca").decode_entry("tls.key"))
    for role in ("server", "client"):
        found = secret(store, role)
        assert KeyPair(found.decode_entry("tls.crt"), found.decode_entry("tls.key")).is_signed_by(root)
        assert found.decode_entry("ca.crt") == second.client_ca


def test_replicas_that_start_concurrently_use_the_same_ca(source, store, clock):
    other_replica = MutualTlsSecrets(store, clock, SYSTEM, "grpc", client_name=CLIENT_NAME)
    found = []
    store.faults.append(Fault(verb="create", kind=Secret, before=lambda: found.append(other_replica.load())))
    assert source.load().client_ca == found[0].client_ca


def test_secret_is_read_back_after_a_lost_create_reply(source, store):
    store.faults.append(Fault(TransportError("reset"), verb="create", kind=Secret, committed=True))
    assert source.load() == source.load()


def test_missing_permission_is_raised(source, store):
    store.faults.append(Fault(ForbiddenError("secrets is forbidden", status=403), verb="get", kind=Secret))
    with pytest.raises(ForbiddenError):
        source.load()


def test_unusable_ca_secret_is_reported_and_not_overwritten(source, store):
    body = Secret(metadata=ObjectMeta(name="grpc-ca", namespace=SYSTEM), data=Secret.encode({"tls.crt": b"no"}))
    store.put(body)
    with pytest.raises(
        CertificateError, match=rf"Secret {SYSTEM}/grpc-ca has no valid tls\.crt and tls\.key"
    ) as caught:
        source.load()
    assert "Delete the Secret" in str(caught.value)
    assert secret(store, "ca").decode_entry("tls.crt") == b"no"


def test_ca_with_a_mismatched_key_is_reported(source, store, clock):
    source.load()
    other = MutualTlsSecrets(store, clock, SYSTEM, "other", client_name=CLIENT_NAME)
    other.load()
    mixed = {"data": {"tls.key": store.get(Secret, "other-ca", SYSTEM).data["tls.key"]}}
    store.change(secret(store, "ca"), mixed)
    with pytest.raises(CertificateError, match="does not belong to the certificate"):
        source.load()


def test_expired_ca_is_reported_with_a_fix(source, clock):
    source.load()
    clock.step(timedelta(days=3651).total_seconds())
    with pytest.raises(CertificateError, match=r"expired on .*Delete the Secret"):
        source.load()


def test_malformed_server_certificate_is_replaced(source, store):
    source.load()
    store.change(secret(store, "server"), {"data": Secret.encode({"tls.crt": b"broken"})})
    assert source.load().server.parse()


def test_certificates_are_not_renewed_repeatedly_when_the_ca_is_about_to_expire(source, store, clock):
    source.load()
    clock.step(timedelta(days=3640).total_seconds())
    source.load()
    writes = list(store.writes)
    source.load()
    assert store.writes == writes


def test_secret_entry_with_invalid_base64_is_named_in_the_error():
    broken = Secret(metadata=ObjectMeta(name="s", namespace="n"), data={"tls.crt": "%%%"})
    with pytest.raises(ValueError, match=r'entry "tls\.crt" of Secret n/s is not base64'):
        broken.decode_entry("tls.crt")


def test_two_years_of_downtime_renew_only_the_server_certificate(source, store, clock):
    first, client = source.load(), secret(store, "client").data
    clock.step(timedelta(days=730).total_seconds())
    second = source.load()
    assert first.server.not_after < clock.now() < min(second.expiry.values())
    assert (second.client_ca, secret(store, "client").data) == (first.client_ca, client)


def test_not_yet_valid_certificate_is_replaced_unless_the_ca_is_not_yet_valid(source, clock):
    source.load()
    clock.step(timedelta(days=300).total_seconds())
    source.load()
    clock.step(timedelta(days=-299).total_seconds())
    reissued = source.load().server
    assert reissued.not_before <= clock.now()
    clock.step(timedelta(days=-1000).total_seconds())
    assert source.load().server == reissued


def test_replicas_that_renew_concurrently_use_the_same_certificate(source, store, clock):
    source.load()
    clock.step(SERVER_LIFETIME.total_seconds() * 0.7)
    other = []
    store.faults.append(Fault(verb="patch", kind=Secret, before=lambda: other.append(source.load())))
    assert source.load() == other[0]
