"""Tests of the installed validating webhook, called by the API server over TLS."""

import re

import pytest
from harness.shipped_schedules import create_provider
from installed.claims import claim_body, create_claim
from installed.cluster import MANAGER_USER
from installed.schedule_versions import assert_both_versions_are_validated

from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Call, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.runtime import ApiError, ForbiddenError, MergePatch

pytestmark = [pytest.mark.any_control_plane, pytest.mark.timeout(300)]


def api_error(action):
    with pytest.raises(ApiError) as caught:
        action()
    return caught.value


@pytest.fixture(scope="module")
def manager(installed):
    with installed.manager():
        yield


def first_claim(pool, slot):
    """Create an active claim for the slot and wait until it is booting."""
    claim = pool.create_claim(slot, Call.MANUAL)
    pool.until("booting", lambda: pool.phase(claim) == "booting")
    return claim


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_second_active_claim_is_rejected_with_documented_message(installed, pool, user_client):
    slot = installed.add_machine(pool, "seed", boot_seconds=60)
    first = first_claim(pool, slot)
    error = api_error(lambda: create_claim(user_client, "second", slot))
    assert error.message == (
        f'admission webhook "nodeclaim-v2alpha1.kb.io" denied the request: spec.slotRef: Forbidden: slot "{slot}" '
        "already has an active NodeClaim. A slot can have only one. To add your request to that claim, run "
        f"`homelab-autoscaler on {slot}`"
    )
    result = installed.kubectl(
        "create", "-f", "-", user="person", check=False, stdin=str(claim_body("second", slot)).replace("'", '"')
    )
    # kubectl only adds the file name to the server's message.
    assert result.stderr.replace('error when creating "STDIN": ', "").strip() == f"Error from server: {error.message}"
    assert [claim.name for claim in pool.claims() if claim.slot_name == slot] == [first.name]


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_webhook_and_policies_check_both_versions_of_a_schedule(installed):
    assert_both_versions_are_validated(installed)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_webhook_does_not_block_deletes_status_or_finalizers(installed, pool, user_client):
    slot = installed.add_machine(pool, "kept", boot_seconds=60)
    claim = first_claim(pool, slot)
    patch = {"status": {"shutdownAttempts": 0}}
    user_client.patch(NodeClaim, claim.name, POOLS_NAMESPACE, MergePatch(patch), subresource="status")
    # A second slot for the same node is rejected. The existing slot can still be deleted.
    error = api_error(lambda: pool.create_slot("twin", f"node-{slot}"))
    assert "node-v2alpha1.kb.io" in error.message
    assert "is already used by another slot. A node can have only one slot" in error.message
    user_client.delete(NodeClaim, claim.name, POOLS_NAMESPACE)
    user_client.delete(Node, slot, POOLS_NAMESPACE)
    pool.until("gone", lambda: slot not in {found.name for found in installed.client.list(Node, POOLS_NAMESPACE).items})


@pytest.mark.slow
@pytest.mark.usefixtures("manager")
def test_users_cannot_use_manager_credentials_or_create_adopt_claims(installed, pool, user_client):
    pod = {"image": "local", "serviceAccount": MANAGER}
    secret = {"name": "s", "mountPath": "/s", "secretName": "homelab-autoscaler-grpc-ca"}
    error = api_error(
        lambda: pool.create_slot("sly", "sly", startup=pod, shutdown={"image": "local", "volumes": [secret]})
    )
    assert "spec.startupPodSpec.serviceAccount: Forbidden" in error.message
    assert "spec.shutdownPodSpec.volumes[0].secretName: Forbidden" in error.message
    slot = installed.add_machine(pool, "adopted")
    error = api_error(lambda: create_claim(user_client, "adopt", slot, call="Adopt"))
    assert re.search(r"only the operator can set spec\.request\.call to one of .*Adopt", error.message)
    manager_client = installed.client_for(MANAGER_USER)
    assert create_claim(manager_client, "adopt", slot, call="Adopt").spec.request.call == "Adopt"


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_creating_reclaim_requires_reclaim_verb(installed, pool, user_client):
    slot = installed.add_machine(pool, "owned")
    body = {"metadata": {"name": slot}, "spec": {"slotRef": {"name": slot}, "source": "Manual"}}
    error = api_error(lambda: user_client.create_json(NodeReclaim, body, POOLS_NAMESPACE))
    assert isinstance(error, ForbiddenError)
    assert 'Grant the RBAC verb "reclaim" on "nodereclaims"' in error.message
    installed.kubectl(
        "create", "rolebinding", "owner", f"--namespace={POOLS_NAMESPACE}", "--user=person",
        "--clusterrole=homelab-autoscaler-owner",
    )  # fmt: skip
    assert user_client.create_json(NodeReclaim, body, POOLS_NAMESPACE).name == slot


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_unwatched_namespace_gets_warning_instead_of_rejection(installed):
    installed.kubectl("create", "namespace", "aside")
    body = str(claim_body("alone", "no-slot")).replace("'", '"')
    done = installed.kubectl("create", "--namespace=aside", "-f", "-", stdin=body)
    assert f'Warning: the operator manages only namespace "{POOLS_NAMESPACE}"' in done.stderr


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_reapplying_manifests_keeps_ca_bundle(installed):
    def bundles():
        found = installed.client.get(ValidatingWebhookConfiguration, MANAGER)
        return {webhook["clientConfig"].get("caBundle") for webhook in found.webhooks}

    before = bundles()
    assert before
    assert None not in before
    installed.apply()
    assert bundles() == before


@pytest.mark.exhaustive
@pytest.mark.usefixtures("manager")
def test_invalid_schedule_provider_is_rejected_with_field_value_and_fix(user_client):
    def rejection(kind, **spec):
        return api_error(lambda: create_provider(user_client, POOLS_NAMESPACE, kind, **spec)).message

    message = rejection(TimeBasedSpotSchedule, timezone="berlin")
    assert 'spec.timezone: Invalid value: "berlin" is not a known time zone: use "Europe/Berlin"' in message
    fields = {"threshold": "0,5", "hysteresis": "-1", "interval": "5ms"}
    message = rejection(PrometheusSpotSchedule, query="up", activeWhen="Above", **fields)
    for field, value in fields.items():
        assert re.search(f'spec.{field}: Invalid value: "{value}":[^"]*("{value}")?[^"]* use ', message), message
