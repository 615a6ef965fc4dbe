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
from runtime_helpers import FakeClock, eventually

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.provider.server import SERVICE, ProviderError, ProviderOptions
from homelab_autoscaler.runtime.certs import KeyPair, create_ca, issue_client_certificate


def list_groups(channel, timeout=5):
    return pb_grpc.CloudProviderStub(channel).NodeGroups(pb.NodeGroupsRequest(), timeout=timeout)


def rejection_of(address, credentials):
    with grpc.secure_channel(address, credentials) as channel, pytest.raises(grpc.RpcError) as caught:
        list_groups(channel)
    return caught.value


def ca_secret(served):
    return served.store.get(Secret, f"{SERVICE}-ca", NAMESPACE)


def test_client_secret_is_sufficient_to_connect(provider):
    with provider.channel() as channel:
        assert [group.id for group in list_groups(channel).nodeGroups] == ["lab"]


def test_client_without_a_certificate_is_rejected(provider):
    ca = ca_secret(provider).decode_entry("tls.crt")
    assert rejection_of(provider.address, grpc.ssl_channel_credentials(ca)).code() is grpc.StatusCode.UNAVAILABLE


def test_client_certificate_from_another_ca_is_rejected(provider):
    now = datetime.now(UTC)
    foreign = create_ca("somebody", now, timedelta(days=1))
    pair = issue_client_certificate(foreign, "cluster-autoscaler", now, timedelta(days=1))
    credentials = grpc.ssl_channel_credentials(ca_secret(provider).decode_entry("tls.crt"), pair.key, pair.certificate)
    assert rejection_of(provider.address, credentials).code() is grpc.StatusCode.UNAVAILABLE


def test_rejected_connections_are_logged_with_the_reason(pool):
    clock = FakeClock(datetime.now(UTC))
    with structlog.testing.capture_logs() as logs, serve(pool.store, clock=clock) as served:
        with served.channel() as channel:
            list_groups(channel)
            list_groups(channel)
        rejection_of(served.address, grpc.ssl_channel_credentials(ca_secret(served).decode_entry("tls.crt")))

        def reports():
            clock.step(10)
            return [entry for entry in logs if "rejected gRPC connections" in entry["event"]]

        eventually(reports)
        (report,) = reports()
        assert report["connections"] == 1
        assert "did not return a certificate" in report["last_reason"]


def test_client_certificate_with_another_name_is_rejected(provider):
    secret = ca_secret(provider)
    now = datetime.now(UTC)
    ca = KeyPair(secret.decode_entry("tls.crt"), secret.decode_entry("tls.key"))
    pair = issue_client_certificate(ca, "someone-else", now, timedelta(days=1))
    error = rejection_of(provider.address, grpc.ssl_channel_credentials(ca.certificate, pair.key, pair.certificate))
    assert error.code() is grpc.StatusCode.UNAVAILABLE


def test_server_certificate_is_rejected_as_a_client_certificate(provider):
    assert rejection_of(provider.address, provider.credentials(role="server")).code() is grpc.StatusCode.UNAVAILABLE


def test_server_certificate_is_valid_for_the_service_names(provider):
    secret = provider.store.get(Secret, f"{SERVICE}-server", NAMESPACE)
    for name in (f"homelab-autoscaler-grpc.{NAMESPACE}.svc", "localhost"):
        options = [("grpc.ssl_target_name_override", name)]
        with grpc.secure_channel(provider.address, provider.credentials(), options) as channel:
            assert list_groups(channel).nodeGroups
    assert secret.type == "kubernetes.io/tls"


def test_renewed_certificate_is_presented_to_new_connections_and_open_ones_stay(provider):
    def presented_certificate():
        return ssl.get_server_certificate(("127.0.0.1", provider.server.port), timeout=10).encode()

    with provider.channel() as old:
        list_groups(old)
        secret = provider.store.get(Secret, f"{SERVICE}-server", NAMESPACE)
        assert presented_certificate() == secret.decode_entry("tls.crt")
        provider.store.erase(secret)
        provider.server.renew_certificates()
        renewed = provider.store.get(Secret, secret.name, NAMESPACE)
        assert presented_certificate() == renewed.decode_entry("tls.crt") != secret.decode_entry("tls.crt")
        assert list_groups(old).nodeGroups
        with provider.channel() as new:
            assert list_groups(new).nodeGroups


def test_client_of_a_replaced_ca_is_rejected_even_with_a_session_ticket(provider):
    old = provider.store.get(Secret, f"{SERVICE}-client", NAMESPACE)
    options = [("grpc.ssl_session_cache", ssl_session_cache_lru(4))]
    with grpc.secure_channel(provider.address, provider.credentials(), options) as channel:
        list_groups(channel)
    provider.store.erase(ca_secret(provider))
    provider.server.renew_certificates()
    both_cas = old.decode_entry("ca.crt") + ca_secret(provider).decode_entry("tls.crt")
    credentials = grpc.ssl_channel_credentials(both_cas, old.decode_entry("tls.key"), old.decode_entry("tls.crt"))
    with grpc.secure_channel(provider.address, credentials, options) as channel, pytest.raises(grpc.RpcError) as caught:
        list_groups(channel)
    assert caught.value.code() is grpc.StatusCode.UNAVAILABLE
    with provider.channel() as channel:
        assert list_groups(channel).nodeGroups


def test_new_leader_reuses_the_existing_certificates(pool):
    with serve(pool.store) as first:
        credentials = first.credentials()
    with serve(pool.store) as second, grpc.secure_channel(second.address, credentials) as channel:
        assert list_groups(channel).nodeGroups


@pytest.mark.parametrize("address", [":0", "[::]:0"])
def test_wildcard_address_serves_ipv4_and_ipv6(pool, address):
    hosts = ["127.0.0.1"]
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        hosts.append("[::1]")
    with serve(pool.store, options=ProviderOptions(address=address, secrets_namespace=NAMESPACE)) as served:
        for host in hosts:
            with grpc.secure_channel(f"{host}:{served.server.port}", served.credentials()) as channel:
                assert list_groups(channel).nodeGroups, host


def test_invalid_address_is_named_in_the_error(pool):
    options = ProviderOptions(address="::1:50051", secrets_namespace=NAMESPACE)
    with pytest.raises(ProviderError, match='"::1:50051" is not a valid address'), serve(pool.store, options=options):
        pass


def test_port_in_use_is_reported_with_a_fix(pool):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        options = ProviderOptions(address=address, secrets_namespace=NAMESPACE)
        with (
            pytest.raises(ProviderError, match=rf"cannot listen on {address}.*in use") as caught,
            serve(pool.store, options=options),
        ):
            pass
    assert "Set another --grpc-address" in str(caught.value)


def test_plaintext_client_is_rejected_on_a_tls_port(provider):
    with grpc.insecure_channel(provider.address) as channel, pytest.raises(grpc.RpcError):
        list_groups(channel)


def test_health_check_reports_serving(provider):
    with provider.channel() as channel:
        check = channel.unary_unary(
            "/grpc.health.v1.Health/Check",
            health_pb2.HealthCheckRequest.SerializeToString,
            health_pb2.HealthCheckResponse.FromString,
        )
        for service in ("", "clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider"):
            answer = check(health_pb2.HealthCheckRequest(service=service), timeout=5)
            assert answer.status == health_pb2.HealthCheckResponse.SERVING


def test_reflection_lists_the_service(provider):
    request = reflection_pb2.ServerReflectionRequest(list_services="")
    with provider.channel() as channel:
        (answer,) = reflection_pb2_grpc.ServerReflectionStub(channel).ServerReflectionInfo(iter([request]), timeout=5)
    services = {service.name for service in answer.list_services_response.service}
    assert {"clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider", "grpc.health.v1.Health"} <= services


def test_calls_are_unavailable_after_shutdown(pool):
    with serve(pool.store) as served:
        channel = served.channel()
        list_groups(channel)
    with channel, pytest.raises(grpc.RpcError) as caught:
        list_groups(channel)
    assert caught.value.code() is grpc.StatusCode.UNAVAILABLE
