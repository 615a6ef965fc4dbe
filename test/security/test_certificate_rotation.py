"""The documented replacement of the operator's certificates."""

import base64

import grpc
import pytest
from doc_snippets import documented_commands
from installed.cluster import OPERATOR_NAMESPACE

from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_autoscaler.install.roles import MANAGER

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]


def client_secret(cluster):
    with cluster.autoscaler():
        return cluster.client.get(Secret, "homelab-autoscaler-grpc-client", OPERATOR_NAMESPACE)


def list_pools(cluster, ca, client):
    """Call the provider with the certificate in the Secret `client`, and trust the CA in the Secret `ca`."""
    credentials = grpc.ssl_channel_credentials(
        ca.decode_entry("ca.crt"), client.decode_entry("tls.key"), client.decode_entry("tls.crt")
    )
    with grpc.secure_channel(f"127.0.0.1:{cluster.grpc_port}", credentials) as channel:
        return pb_grpc.CloudProviderStub(channel).NodeGroups(pb.NodeGroupsRequest(), timeout=60).nodeGroups


def webhook_ca(cluster):
    path = "jsonpath={.webhooks[0].clientConfig.caBundle}"
    return base64.b64decode(cluster.kubectl("get", "validatingwebhookconfiguration", MANAGER, "-o", path).stdout)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("operator")
def test_old_certificates_are_not_trusted_after_the_documented_rotation(cluster):
    old_client, old_webhook_ca = client_secret(cluster), webhook_ca(cluster)
    assert list_pools(cluster, old_client, old_client)

    commands = documented_commands("security/hardening.md", "kubectl")
    cluster.shell("\n".join(line for line in commands if " delete secret " in line))
    cluster.stop_operator()
    cluster.start_operator()

    new_client = client_secret(cluster)
    assert list_pools(cluster, new_client, new_client)
    with pytest.raises(grpc.RpcError):
        list_pools(cluster, new_client, old_client)
    assert b"CERTIFICATE" in webhook_ca(cluster)
    assert old_webhook_ca not in webhook_ca(cluster)
