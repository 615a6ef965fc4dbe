"""Reclaim requests in the annotations of a Kubernetes Node."""

import pytest

from homelab_api import names
from homelab_autoscaler.claim.owner_request import HandledRequest, asked_in_return, last_handled, request_of, waiting


def requesting(make, **annotations):
    values = {"requested": "true", "requested-at": "2026-03-04T09:00:00Z", **annotations}
    return make.node(annotations={f"5spot.finos.org/reclaim-{key}": value for key, value in values.items()})


def test_request_requires_the_literal_true_and_has_a_default_reason(make):
    assert request_of(None) is request_of(requesting(make, requested="True")) is None
    plain, manual = request_of(requesting(make)), request_of(requesting(make, reason=" game ", **{"by-hand": "true"}))
    assert (plain.reason, plain.by_hand, manual.reason, manual.by_hand) == ("no reason given", False, "game", True)


@pytest.mark.parametrize(
    ("text", "valid"),
    [
        ("0001-01-01T00:00:00Z", True),
        ("2026-03-04T09:00:00", False),
        ("2026-03-04T09:00:00." + "0" * 43 + "Z", True),
        ("2026-03-04T09:00:00." + "0" * 44 + "Z", False),
        ("now", False),
        ("", False),
    ],
)
def test_request_time_needs_a_time_zone_and_at_most_64_characters(make, text, valid):
    assert request_of(requesting(make, **{"requested-at": text})).dated is valid


@pytest.mark.parametrize(
    ("commands", "handled", "waits"),
    [
        (["steam"], HandledRequest("uid-node", "2026-03-04T09:00:00Z", "r"), False),
        (["steam"], HandledRequest("uid-node", "2026-03-04T08:00:00Z", "r", lent=True), True),
        (["steam"], HandledRequest("uid-old-node", "2026-03-04T09:00:00Z", "r"), True),
        ([], HandledRequest("uid-node", "2026-03-04T08:00:00Z", "r"), False),
    ],
)
def test_request_is_pending_if_it_is_new_and_the_machine_has_an_owner(make, commands, handled, waits):
    annotations = {names.ANNOTATION_LAST_RECLAIM: handled.text()}
    slot = make.slot(spec={"killIfCommands": commands}, metadata={"annotations": annotations})
    assert last_handled(slot) == handled
    assert (waiting(requesting(make), slot, []) is not None) is waits


def test_claim_follows_a_return_if_it_was_created_by_the_end_of_the_return_period(make):
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_RETURN_UNTIL: make.now.isoformat()}})
    assert [asked_in_return(make.claim(created=at), slot) for at in (-1, 0, 1)] == [True, True, False]
    assert not asked_in_return(make.claim(), make.slot())
