import contextlib
import socket
import ssl
from datetime import UTC, datetime, timedelta

import grpc
import pytest
import structlog
from grpc.experimental.session_cache import ssl_session_cache_lru
from grpc_health.v1 import health_pb2
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc
from provider_harness import NAMESPACE, serve

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.provider.server import ProviderError, ProviderOptions
from homelab_autoscaler.provider.tls import HANDSHAKE_TIMEOUT
from homelab_autoscaler.runtime.certs import KeyPair, create_ca, issue_client_certificate, issue_server_certificate
from homelab_autoscaler.runtime.testing import FakeClock, eventually

LOCAL = "127.0.0.1:0"


def ask(channel, timeout=5):
    return pb_grpc.CloudProviderStub(channel).NodeGroups(pb.NodeGroupsRequest(), timeout=timeout)


def refused(address, credentials):
    with grpc.secure_channel(address, credentials) as channel, pytest.raises(grpc.RpcError) as caught:
        ask(channel)
    return caught.value


def authority_of(served):
    return served.store.get(Secret, f"{served.server.options.service}-ca", NAMESPACE)


def test_the_client_secret_is_all_that_the_autoscaler_needs(served):
    with served.channel() as channel:
        assert [group.id for group in ask(channel).nodeGroups] == ["lab"]


@pytest.mark.requirement("CLAIM-206", "FAULT-125")
def test_a_client_without_a_certificate_is_turned_away(served):
    authority = authority_of(served).entry("tls.crt")
    assert refused(served.address, grpc.ssl_channel_credentials(authority)).code() is grpc.StatusCode.UNAVAILABLE


@pytest.mark.requirement("FAULT-125")
def test_a_client_of_another_authority_is_turned_away(served):
    now = datetime.now(UTC)
    foreign = create_ca("somebody", now, timedelta(days=1))
    pair = issue_client_certificate(foreign, "cluster-autoscaler", now, timedelta(days=1))
    credentials = grpc.ssl_channel_credentials(authority_of(served).entry("tls.crt"), pair.key, pair.certificate)
    assert refused(served.address, credentials).code() is grpc.StatusCode.UNAVAILABLE


def test_only_connections_without_a_call_are_logged_as_failed(declared):
    clock = FakeClock(datetime.now(UTC))
    with structlog.testing.capture_logs() as logs, serve(declared.store, clock=clock) as served:
        with served.channel() as channel:
            ask(channel)
            ask(channel)
        refused(served.address, grpc.ssl_channel_credentials(authority_of(served).entry("tls.crt")))

        def reported_counts():
            clock.step(HANDSHAKE_TIMEOUT)
            return [entry["connections"] for entry in logs if "TLS connections made no call" in entry["event"]]

        eventually(reported_counts)
        assert reported_counts() == [1]


@pytest.mark.slow
@pytest.mark.requirement("FAULT-125")
def test_a_certificate_of_our_authority_for_somebody_else_may_not_call(served):
    secret = authority_of(served)
    now = datetime.now(UTC)
    authority = KeyPair(secret.entry("tls.crt"), secret.entry("tls.key"))
    pair = issue_client_certificate(authority, "someone-else", now, timedelta(days=1))
    error = refused(served.address, grpc.ssl_channel_credentials(authority.certificate, pair.key, pair.certificate))
    assert error.code() is grpc.StatusCode.PERMISSION_DENIED
    assert "cluster-autoscaler" in error.details()


def test_the_servers_certificate_is_no_use_to_a_client(served):
    assert refused(served.address, served.credentials(role="server")).code() is grpc.StatusCode.UNAVAILABLE


def test_the_server_can_be_dialled_by_its_service_names(served):
    secret = served.store.get(Secret, f"{served.server.options.service}-server", NAMESPACE)
    for name in (f"homelab-autoscaler-grpc.{NAMESPACE}.svc", "localhost"):
        options = [("grpc.ssl_target_name_override", name)]
        with grpc.secure_channel(served.address, served.credentials(), options) as channel:
            assert ask(channel).nodeGroups
    assert secret.type == "kubernetes.io/tls"


def test_renewed_certificate_is_presented_to_new_connections_and_open_ones_stay(served):
    def presented_certificate():
        return ssl.get_server_certificate(("127.0.0.1", served.server.port), timeout=10).encode()

    with served.channel() as old:
        ask(old)
        secret = served.store.get(Secret, f"{served.server.options.service}-server", NAMESPACE)
        assert presented_certificate() == secret.entry("tls.crt")
        served.store.erase(secret)
        served.server.renew_certificates()
        renewed = served.store.get(Secret, secret.name, NAMESPACE)
        assert presented_certificate() == renewed.entry("tls.crt") != secret.entry("tls.crt")
        assert ask(old).nodeGroups
        with served.channel() as new:
            assert ask(new).nodeGroups


def test_client_of_a_replaced_ca_is_rejected_even_with_a_session_ticket(served):
    old = served.store.get(Secret, f"{served.server.options.service}-client", NAMESPACE)
    options = [("grpc.ssl_session_cache", ssl_session_cache_lru(4))]
    with grpc.secure_channel(served.address, served.credentials(), options) as channel:
        ask(channel)
    served.store.erase(authority_of(served))
    served.server.renew_certificates()
    both_cas = old.entry("ca.crt") + authority_of(served).entry("tls.crt")
    credentials = grpc.ssl_channel_credentials(both_cas, old.entry("tls.key"), old.entry("tls.crt"))
    with grpc.secure_channel(served.address, credentials, options) as channel, pytest.raises(grpc.RpcError) as caught:
        ask(channel)
    assert caught.value.code() is grpc.StatusCode.UNAVAILABLE
    with served.channel() as channel:
        assert ask(channel).nodeGroups


def test_a_second_manager_finds_the_certificates_of_the_first(declared):
    with serve(declared.store) as first:
        credentials = first.credentials()
    with serve(declared.store) as second, grpc.secure_channel(second.address, credentials) as channel:
        assert ask(channel).nodeGroups


@pytest.mark.parametrize("address", [":0", "[::]:0"])
def test_the_autoscaler_is_served_at_every_address_of_both_families(declared, address):
    hosts = ["127.0.0.1"]
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        hosts.append("[::1]")
    with serve(declared.store, options=ProviderOptions(address=address, secrets_namespace=NAMESPACE)) as served:
        for host in hosts:
            with grpc.secure_channel(f"{host}:{served.server.port}", served.credentials()) as channel:
                assert ask(channel).nodeGroups, host


def test_what_is_no_address_is_refused_by_name(declared):
    options = ProviderOptions(address="::1:50051", secrets_namespace=NAMESPACE)
    with pytest.raises(ProviderError, match='"::1:50051" is no address'), serve(declared.store, options=options):
        pass


def test_a_port_in_use_is_named_with_what_to_do(declared):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        options = ProviderOptions(address=address, secrets_namespace=NAMESPACE)
        with (
            pytest.raises(ProviderError, match=rf"cannot listen on {address}.*in use") as caught,
            serve(declared.store, options=options),
        ):
            pass
    assert "choose another" in str(caught.value)


@pytest.mark.requirement("CLAIM-206")
def test_plaintext_is_served_only_when_asked_for_and_says_so(declared):
    options = ProviderOptions(address=LOCAL, plaintext=True)
    with (
        structlog.testing.capture_logs() as logs,
        serve(declared.store, options=options) as served,
        grpc.insecure_channel(served.address) as channel,
    ):
        assert ask(channel).nodeGroups
    assert any(entry["log_level"] == "warning" and "PLAINTEXT" in entry["event"] for entry in logs)
    assert declared.store.all(Secret) == []


def test_a_plaintext_client_of_a_tls_port_gets_nothing(served):
    with grpc.insecure_channel(served.address) as channel, pytest.raises(grpc.RpcError):
        ask(channel)


def test_certificates_can_come_from_files_of_another_authority(declared, tmp_path):
    now = datetime.now(UTC)
    authority = create_ca("lab", now, timedelta(days=2))
    server = issue_server_certificate(authority, ["127.0.0.1"], now, timedelta(days=1))
    client = issue_client_certificate(authority, "any-name", now, timedelta(days=1))
    for name, data in (("tls.crt", server.certificate), ("tls.key", server.key), ("ca.crt", authority.certificate)):
        (tmp_path / name).write_bytes(data)
    options = ProviderOptions(
        address=LOCAL,
        certificate=str(tmp_path / "tls.crt"),
        key=str(tmp_path / "tls.key"),
        client_authority=str(tmp_path / "ca.crt"),
    )
    with serve(declared.store, options=options) as served:
        credentials = grpc.ssl_channel_credentials(authority.certificate, client.key, client.certificate)
        with grpc.secure_channel(served.address, credentials) as channel:
            assert ask(channel).nodeGroups
        assert declared.store.all(Secret) == []


def test_a_missing_certificate_file_is_named(declared, tmp_path):
    missing = str(tmp_path / "absent.crt")
    options = ProviderOptions(address=LOCAL, certificate=missing, key=missing, client_authority=missing)
    with (
        pytest.raises(ProviderError, match=r"absent\.crt: No such file"),
        serve(declared.store, options=options),
    ):
        pass


@pytest.mark.parametrize("given", [{"certificate": "a"}, {"key": "a", "client_authority": "b"}])
def test_half_a_set_of_certificate_files_is_refused(given):
    with pytest.raises(ProviderError, match="together"):
        ProviderOptions(**given)


def test_files_and_plaintext_at_once_are_refused():
    with pytest.raises(ProviderError, match="contradict"):
        ProviderOptions(certificate="a", key="b", client_authority="c", plaintext=True)


def test_health_says_serving(served):
    with served.channel() as channel:
        check = channel.unary_unary(
            "/grpc.health.v1.Health/Check",
            health_pb2.HealthCheckRequest.SerializeToString,
            health_pb2.HealthCheckResponse.FromString,
        )
        for service in ("", "clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider"):
            answer = check(health_pb2.HealthCheckRequest(service=service), timeout=5)
            assert answer.status == health_pb2.HealthCheckResponse.SERVING


def test_reflection_lists_the_service(served):
    request = reflection_pb2.ServerReflectionRequest(list_services="")
    with served.channel() as channel:
        (answer,) = reflection_pb2_grpc.ServerReflectionStub(channel).ServerReflectionInfo(iter([request]), timeout=5)
    services = {service.name for service in answer.list_services_response.service}
    assert {"clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider", "grpc.health.v1.Health"} <= services


def test_after_the_end_calls_fail_at_once(declared):
    with serve(declared.store) as served:
        channel = served.channel()
        ask(channel)
    with channel, pytest.raises(grpc.RpcError) as caught:
        ask(channel)
    assert caught.value.code() is grpc.StatusCode.UNAVAILABLE
