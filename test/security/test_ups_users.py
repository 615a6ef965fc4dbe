"""What the `ups` commands and `spec.ups` let each role do."""

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ApiError

pytestmark = [pytest.mark.security, pytest.mark.timeout(300), pytest.mark.usefixtures("webhook_down")]

SINCE = "2026-03-04T12:00:00Z"


def create_group(client, name, /, **nut):
    spec = {"ups": {"nut": {"address": "[fd00::5]:3493", "name": "rack"} | nut}}
    return client.create_json(Group, {"metadata": {"name": name}, "spec": spec}, POOLS_NAMESPACE)


def test_viewer_sees_the_ups_and_only_an_admin_resumes_it_while_it_is_unreachable(cluster, pool):
    viewer = cluster.actor("ups-viewer", "homelab-autoscaler-viewer", "homelab-autoscaler-operator")
    admin = cluster.actor("ups-admin", "homelab-autoscaler-admin")
    group = create_group(admin.client, "on-ups")

    def resume(actor, **status):
        pool.client.patch_status(group, {"ups": status})
        output = cluster.command(actor, "ups", "resume", "on-ups")
        return output, pool.client.get(Group, "on-ups", POOLS_NAMESPACE).metadata.annotations

    assert "has no UPS" in cluster.command(admin, "ups", "resume", "pool")
    output, annotations = resume(admin, state="Mains")
    assert 'pool "on-ups" is not in a power cut' in output
    assert not annotations
    output, annotations = resume(admin, state="Shedding", charge=35)
    assert "because the operator can read its UPS" in output
    assert not annotations
    output, annotations = resume(viewer, unreachableSince=SINCE)
    assert "patch" in output
    assert not annotations
    assert "rack@[fd00::5]:3493  Shedding (unreachable)  35%" in cluster.command(viewer, "ups", "status")
    assert resume(admin)[1] == {names.ANNOTATION_UPS_RESUME: SINCE}
    admin.client.delete(Group, "on-ups", POOLS_NAMESPACE)


@pytest.mark.parametrize(
    ("field", "value"), [("name", "rack\nFSD rack"), ("name", "rack\n"), ("address", "a@b"), ("address", "a:65536")]
)
def test_api_server_rejects_an_invalid_name_or_address(pool, field, value):
    with pytest.raises(ApiError, match=rf"spec\.ups\.nut\.{field}: .*not a (UPS name|valid address): use"):
        create_group(pool.client, "invalid-ups", **{field: value})
