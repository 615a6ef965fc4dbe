"""Reclaim requests in the annotations of a Kubernetes Node."""

import pytest

from homelab_api import names
from homelab_autoscaler.slot.reclaim_request import (
    is_created_before_return_grace_end,
    pending_reclaim_request,
    read_reclaim_request,
)


def node_with_request(make, **annotations):
    values = {"requested": "true", "requested-at": "2026-03-04T09:00:00Z", **annotations}
    return make.node(annotations={f"5spot.finos.org/reclaim-{key}": value for key, value in values.items()})


def test_request_requires_the_literal_true_and_has_a_default_reason(make):
    assert read_reclaim_request(None) is read_reclaim_request(node_with_request(make, requested="True")) is None
    plain = read_reclaim_request(node_with_request(make))
    manual = read_reclaim_request(node_with_request(make, reason=" game ", **{"by-hand": "true"}))
    assert plain.reason == "no reason given"
    assert plain.manual is False
    assert manual.reason == "game"
    assert manual.manual is True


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
    assert read_reclaim_request(node_with_request(make, **{"requested-at": text})).has_timestamp is valid


@pytest.mark.parametrize(("commands", "is_pending"), [(["steam"], True), ([], False)])
def test_request_is_pending_only_if_the_machine_has_an_owner(make, commands, is_pending):
    slot = make.slot(spec={"killIfCommands": commands})
    assert (pending_reclaim_request(node_with_request(make), slot, []) is not None) is is_pending


def test_claim_follows_a_return_if_it_was_created_by_the_end_of_the_return_period(make):
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_RETURN_UNTIL: make.now.isoformat()}})
    assert [is_created_before_return_grace_end(make.claim(created=at), slot) for at in (-1, 0, 1)] == [
        True,
        True,
        False,
    ]
    assert not is_created_before_return_grace_end(make.claim(), make.slot())
