"""Tests for the times and months that users type."""

from datetime import date, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.actions.times import parse_end, parse_month, parse_past_time, parse_time
from homelab_autoscaler.util.local_time import format_local

YEAR = timedelta(days=365)
BERLIN = ZoneInfo("Europe/Berlin")
SUNDAY_2PM = datetime.fromisoformat("2027-01-10T13:00:00.5Z")
pytestmark = pytest.mark.usefixtures("berlin_time_zone")


def berlin(text):
    return datetime.fromisoformat(text).replace(tzinfo=BERLIN)


def until(text, now=SUNDAY_2PM, zone=None):
    return parse_end(None, text, now, YEAR, zone)


@pytest.mark.parametrize(
    ("expected", "texts"),
    [
        ("2027-01-10 19:00", ["19:00", "7 PM", "7\N{NARROW NO-BREAK SPACE}p.m.", "today at 7pm", "sun 19:00"]),
        ("2027-01-10 19:00", ["18:00 UTC", "18:00Z", "20:00+02:00", "19:00 UTC+1", "19:00 CET", " 19:00:00\n"]),
        ("2027-01-10 19:30", ["13:30 -05:00", "13:30 GMT-5", "7.30pm", "tonight 7:30 pm"]),
        ("2027-01-11 00:00", ["Monday", "tomorrow", "midnight", "24:00", "12am", "next mon", "today midnight"]),
        ("2027-01-11 07:00", ["7am", "7:00", "tomorrow 07:00", "7AM tomorrow", "mon 7:00", "on Monday, at 7 am"]),
        ("2027-01-11 12:00", ["noon", "12pm"]),
        ("2027-01-11 14:00", ["14:00"]),
        ("2027-01-17 00:00", ["Sunday", "sat 24:00"]),
        ("2027-01-17 19:00", ["next sunday 19:00"]),
        ("2027-01-22 00:00", ["2027-01-22", "22.1.2027", "1/22/2027", "Jan 22nd", "22 January 2027", "2027/1/22"]),
        ("2027-01-22 07:00", ["2027-01-22 7:00", "2027-01-22T07:00", "2027-01-22T06:00:00.5Z", "20270122T060000Z"]),
        ("2027-01-22 07:00", ["2027\N{NON-BREAKING HYPHEN}01\N{EN DASH}22 7am", "Friday, Jan 22, 2027 7:00 AM"]),
        ("2027-02-03 00:00", ["2027-02-03", "2027.2.3", "3 feb"]),
        ("2027-03-29 06:00", ["2027-03-29 06:00"]),
    ],
)
@pytest.mark.parametrize("zone", [None, BERLIN])
def test_until_reads_each_spelling_of_a_time(expected, texts, zone):
    assert {text: until(text, zone=zone) for text in texts} == dict.fromkeys(texts, berlin(expected))


def test_printed_time_can_be_pasted_back():
    assert until(format_local(berlin("2027-04-01 18:00"))) == berlin("2027-04-01 18:00")


@pytest.mark.parametrize(
    ("message", "texts"),
    [
        ("is a duration, not a time. Use `--for`", ["19h", "2 days", "in 2 hours"]),
        ("not a valid time", ["", "soon", "7", "7.30", "25:00", "24:30", "13pm", "tomorow 7am", "7am 8pm", "7am foo"]),
        ("not a valid time", ["22 jan 7", "27-01-22", "2027-13-01", "2027-02-30", "mon tue", "9" * 5000, "next"]),
        ("not a valid time", ["9:00-10:00", "9am-5pm", "9:00 - 17:00", "7pm may", "feb \N{ARABIC-INDIC DIGIT THREE}"]),
        ("Use 2027-03-02 for 2 March or 2027-02-03 for 3 February", ["03/02/2027", "3.2.2027"]),
        ("2027-01-22 is a Friday", ["monday 2027-01-22"]),
        ("Use 00:00 or 24:00", ["friday midnight"]),
        ("your time zone, which is CET", ["18:00 EST", "18:00 CEST"]),
        ("is in the past", ["today 9:00", "yesterday", "last friday", "2027-01-01T00:00:00Z", "jan 10"]),
        ("add the year", ["jan 9", "dec 31"]),
        ("more than 365 days in the future", ["2028-06-01"]),
        ("is out of range", ["9999-12-31T23:59:59-12:00", "0001-01-01T00:00:00Z"]),
    ],
)
def test_until_rejects_what_it_would_have_to_guess(message, texts):
    for text in texts:
        with pytest.raises(InvalidInputError, match=f"^--until: .*{message}"):
            until(text)


@pytest.mark.parametrize("zone", [None, BERLIN])
@pytest.mark.parametrize("now", ["2026-10-24T20:00+02:00", "2026-10-25T02:45+02:00", "2026-10-25T02:15+01:00"])
def test_time_in_the_repeated_hour_gets_both_readings_as_the_fix(now, zone):
    now = datetime.fromisoformat(now)
    with pytest.raises(InvalidInputError, match="occurs twice") as rejected:
        until("02:30", now, zone)
    assert '"2026-10-25 02:30 +02:00" or "2026-10-25 02:30 +01:00"' in str(rejected.value)
    for text in ("2026-10-25 02:30 +01:00", "02:30 CET"):
        assert until(text, now, zone) == datetime.fromisoformat("2026-10-25T01:30Z")


@pytest.mark.parametrize("zone", [None, BERLIN])
def test_time_in_the_skipped_hour_is_rejected(zone):
    now = berlin("2026-03-28 21:00")
    with pytest.raises(InvalidInputError, match=r"skipped by daylight saving time on 2026-03-29.*such as 03:30"):
        until("02:30", now, zone)
    assert until("06:00", now, zone) == datetime.fromisoformat("2026-03-29T06:00+02:00")


def test_day_without_a_midnight_starts_when_the_clocks_have_changed():
    start = parse_time("--at", "2026-09-06", SUNDAY_2PM, ZoneInfo("America/Santiago"))
    assert start == datetime.fromisoformat("2026-09-06T01:00-03:00")


def test_for_adds_the_duration_in_whole_seconds():
    assert parse_end("1h 30m", None, SUNDAY_2PM, YEAR) == berlin("2027-01-10 15:30")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("1:30", "such as 1h30m. To end at a time, use `--until`"),
        ("tomorrow", "To end at a time, use `--until`"),
        ("0s", "between 1 second and 365 days"),
        ("53w", "between 1 second and 365 days"),
        ("99999999999999h", "too large"),
    ],
)
def test_for_rejects_times_and_durations_out_of_range(text, message):
    with pytest.raises(InvalidInputError, match=f"^--for: .*{message}"):
        parse_end(text, None, SUNDAY_2PM, YEAR)


def test_until_needs_an_offset_if_the_zone_is_unknown():
    with pytest.raises(InvalidInputError, match=r'^until: "7am" has no time zone'):
        parse_end(None, "7am", SUNDAY_2PM, YEAR, prefix="", needs_offset=True)
    assert parse_end(None, "7am UTC", SUNDAY_2PM, YEAR, needs_offset=True) == berlin("2027-01-11 08:00")


@pytest.mark.parametrize(
    ("expected", "texts"),
    [
        ("2027-01-03 14:00:00.5", ["7d", "1 week", "7 days ago"]),
        ("2027-01-10 03:00", ["3am", "today 3:00"]),
        ("2027-01-09 15:00", ["3pm", "yesterday 15:00"]),
        ("2027-01-05 00:00", ["Tuesday", "last tuesday", "2027-01-05", "jan 5"]),
        ("2027-01-10 00:00", ["today", "sunday"]),
        ("2027-01-03 00:00", ["last sunday"]),
        ("2026-12-01 00:00", ["December", "2026-12", "1 dec"]),
    ],
)
def test_past_time_is_the_latest_occurrence(expected, texts):
    parsed = {text: parse_past_time("--since", text, SUNDAY_2PM) for text in texts}
    assert parsed == dict.fromkeys(texts, berlin(expected))


@pytest.mark.parametrize("text", ["tomorrow", "today 18:00", "next monday", "2027-01-11"])
def test_past_time_rejects_the_future(text):
    with pytest.raises(InvalidInputError, match="is in the future"):
        parse_past_time("--since", text, SUNDAY_2PM)


def test_month_without_a_year_is_the_latest_one():
    december = ["2026-12", "December", " DEC 2026", "12/2026", "last", "last month"]
    assert {parse_month("--month", text, SUNDAY_2PM) for text in december} == {date(2026, 12, 1)}
    assert {parse_month("--month", text, SUNDAY_2PM) for text in ("jan", "this month")} == {date(2027, 1, 1)}


@pytest.mark.parametrize("text", ["12", "2026", "dec 26", "2026-13", "2026-12-05", "01/02/2026", "2027-02"])
def test_month_rejects_days_bare_numbers_and_the_future(text):
    with pytest.raises(InvalidInputError, match=r"is not a month|is in the future"):
        parse_month("--month", text, SUNDAY_2PM)


WORDS = "mon next last feb dec 29 31 0 7 2027 1000 9999 am pm 24:00 2:30 t z cet utc +19:59 - . / , : of at noon h ٣"


@given(st.lists(st.sampled_from([*WORDS.split(), " ", " ", " "]), max_size=8).map("".join))
def test_any_text_gives_a_past_time_or_a_message(text):
    try:
        result = parse_past_time("--since", text, SUNDAY_2PM) <= SUNDAY_2PM
    except InvalidInputError as error:
        result = str(error).startswith(f'--since: "{text}" ')
    assert result
