from datetime import UTC, datetime, timedelta

import orjson

from homelab_api.v2alpha1 import NodeHistory
from homelab_api.v2alpha1.history import (
    MAX_BOOTS,
    MAX_CAUSES,
    MAX_STRETCHES,
    MAX_TEXT_LENGTH,
    BootRow,
    History,
    Stretch,
)
from homelab_autoscaler.history.update import within_limits, without_expired
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model

START = datetime(2026, 3, 4, tzinfo=UTC)
HOUR, DAY = timedelta(hours=1), timedelta(days=1)


def boots(count, stretches=1, causes=("tv",)):
    starts = [START + index * HOUR for index in range(count)]
    return [
        BootRow(start=start, until=start + HOUR / 2, stretches=[Stretch(start=start, causes=list(causes))] * stretches)
        for start in starts
    ]


def read_back(history):
    body = orjson.dumps(NodeHistory(spec=history).to_json())
    assert len(body) < 512 * 1024
    return to_model(NodeHistory, parse_document(NodeHistory, body)).spec


def test_full_history_drops_its_oldest_boots_and_says_since_when_it_is_complete():
    rows = boots(MAX_BOOTS + 2)
    kept = within_limits(History(since=START, boots=rows))
    assert (kept.boots, kept.since) == (rows[2:], rows[1].until)
    assert read_back(kept) == kept


def test_history_with_many_stretches_can_be_read_back_whole():
    rows = boots(100, MAX_STRETCHES, ())
    kept = within_limits(History(since=START, boots=rows))
    assert kept.boots == rows[-len(kept.boots) :] != rows
    assert read_back(kept) == kept


def test_one_boot_that_is_too_large_drops_its_oldest_stretches():
    kept = within_limits(History(boots=boots(2, MAX_STRETCHES, ["ü" * MAX_TEXT_LENGTH] * MAX_CAUSES)))
    assert [(row.start, 0 < len(row.stretches) < MAX_STRETCHES) for row in kept.boots] == [(START + HOUR, True)]
    assert read_back(kept) == kept


def test_boots_are_kept_for_35_days_after_their_end():
    stretches = [Stretch(start=START + days * DAY, causes=[str(days)]) for days in (1, 2, 10)]
    history = History(boots=[*boots(1), BootRow(start=START + DAY, stretches=stretches)])
    assert without_expired(history, START + 35 * DAY) == history
    assert [row.stretches for row in without_expired(history, START + 40 * DAY).boots] == [stretches[1:]]
