"""Tests for the webhook flags: the policy that they produce and the checks at startup."""

import pytest

from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager.webhook import fetch_own_service_account, protect_operator
from homelab_autoscaler.install.permissions import CERTIFICATE_SECRETS
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview
from homelab_autoscaler.slot.pod_policy import PodPolicy


class FakeReviewClient:
    """A fake client that answers a SelfSubjectReview with a user name or raises an error."""

    def __init__(self, answer):
        self.answer = answer

    def create_json(self, kind, body, namespace):
        if isinstance(self.answer, Exception):
            raise self.answer
        return SelfSubjectReview.from_json({"status": {"userInfo": {"username": self.answer}}})


def violating_fields(policy, slot):
    return sorted(path for path, _ in policy.violations(slot))


def slot_with_startup_pod(make, **pod):
    return make.slot(spec={"startupPodSpec": {"image": "local", **pod}})


def volumes(*secrets):
    return [{"name": f"v{i}", "mountPath": f"/{i}", "secretName": name} for i, name in enumerate(secrets)]


def test_default_policy_forbids_manager_service_account_and_secrets(make):
    policy = protect_operator(PodPolicy(), "homelab-autoscaler")
    slot = slot_with_startup_pod(
        make, serviceAccount="homelab-autoscaler", volumes=volumes(*CERTIFICATE_SECRETS, "bmc")
    )
    mounted = [f"spec.startupPodSpec.volumes[{i}].secretName" for i in range(len(CERTIFICATE_SECRETS))]
    assert violating_fields(policy, slot) == ["spec.startupPodSpec.serviceAccount", *mounted]


def test_policy_allows_other_values_unless_flags_restrict_them(make):
    slot = slot_with_startup_pod(make, serviceAccount="mine", volumes=volumes("bmc-1"))
    assert violating_fields(protect_operator(PodPolicy(), None), slot) == []
    restricted = PodPolicy(images=("elsewhere/*",), secrets=("bmc-*",), service_accounts=("other",))
    violations = violating_fields(protect_operator(restricted, None), slot)
    assert "spec.startupPodSpec.image" in violations
    assert "spec.startupPodSpec.serviceAccount" in violations
    assert "spec.startupPodSpec.volumes[0].secretName" not in violations


def test_own_service_account_is_known_only_for_service_account_users():
    assert fetch_own_service_account(FakeReviewClient("system:serviceaccount:lab:operator")) == "operator"
    assert fetch_own_service_account(FakeReviewClient("oidc:alice")) is None


def test_operator_does_not_start_without_knowing_its_username():
    with pytest.raises(CommandError, match="cannot read the operator's username"):
        fetch_own_service_account(FakeReviewClient(ForbiddenError("no")))
