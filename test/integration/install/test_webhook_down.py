"""Test that controllers enforce the webhook's rules on objects created while the webhook was down."""

import pytest
from installed.claims import create_claim

from homelab_autoscaler.install.roles import MANAGER

pytestmark = [pytest.mark.any_control_plane, pytest.mark.timeout(300), pytest.mark.exhaustive]


def test_controllers_enforce_rules_when_webhook_was_down(installed, pool, user_client):
    slot = installed.add_machine(pool, "blind", boot_seconds=60)
    create_claim(user_client, "one", slot)
    create_claim(user_client, "two", slot)
    pool.create_slot("sly", "sly", startup={"image": "local", "serviceAccount": MANAGER})
    forbidden_claim = create_claim(user_client, "sly", "sly")
    with installed.manager():
        # Claims created in the same second are ordered by UID, so either one may win.
        pool.until(
            "one of the two owns the slot",
            lambda: outcomes(pool, slot) == [("booting", None), ("failed", "Superseded")],
        )
        pool.until("the slot reports PodNotAllowed", lambda: pod_not_allowed_conditions(pool.slot("sly")))
        pool.until("its claim ended", lambda: pool.phase(forbidden_claim) == "failed")
        assert not [job for job in pool.jobs() if job.name.startswith("sly")]


def pod_not_allowed_conditions(slot):
    return [entry for entry in slot.status.conditions if entry.reason == "PodNotAllowed" and entry.status == "True"]


def outcomes(pool, slot):
    claims = [claim for claim in pool.claims() if claim.slot_name == slot]
    return sorted((str(claim.phase), claim.status.reason if claim.phase == "failed" else None) for claim in claims)
