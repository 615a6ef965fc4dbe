"""What may be written in a ScheduledMachine, what it means, and what is said of the rest."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from homelab_api.fivespot.v1alpha1 import ANNOTATION_OVERRIDE, Schedule, ScheduledMachine, ScheduledMachineSpec
from homelab_autoscaler.schedule.parser import (
    DAYS,
    MAX_DURATION,
    Blocks,
    ScheduleOverride,
    duration_or_default,
    format_override,
    parse_override,
    parse_schedule,
    spec_warnings,
    validate_override,
    validate_spec,
)

GOOD = {
    "schedule": {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"]},
    "clusterName": "lab",
    "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "K0sWorkerConfig", "spec": {}},
    "infrastructureSpec": {"apiVersion": "k0smotron.io/v1beta1", "kind": "RemoteMachine", "spec": {}},
}
DEFAULT = timedelta(minutes=5)


def spec(**fields):
    """A good spec with other fields, read as an object from the API server is: whatever it says, it can be read."""
    return ScheduledMachine.from_json({"metadata": {"name": "a"}, "spec": {**GOOD, **fields}}).spec


def scheduled(**fields):
    return spec(schedule=fields)


def days(*texts):
    return "".join(str(day) for day in sorted(parse_schedule(Schedule(days_of_week=texts)).days))


def hours(*texts):
    return sorted(parse_schedule(Schedule(hours_of_day=texts)).hours)


@pytest.mark.parametrize(
    ("texts", "found"),
    [
        (["mon"], "0"),
        (["mon-fri"], "01234"),
        (["fri-mon"], "0456"),
        (["sun-sat"], "0123456"),
        (["wed-wed"], "2"),
        (["mon, wed ,fri"], "024"),
        (["mon - tue", "sat"], "015"),
        (["mon", "mon-tue"], "01"),
        ([], ""),
    ],
)
def test_days_are_lists_and_ranges_that_may_go_on_past_sunday(texts, found):
    assert days(*texts) == found


@pytest.mark.parametrize(
    ("texts", "found"),
    [
        (["9-17"], [*range(9, 18)]),
        (["22-6"], [*range(7), 22, 23]),
        (["0-23"], [*range(24)]),
        (["5-4"], [*range(24)]),
        (["09", "+10", " 011 "], [9, 10, 11]),
        (["9,12 - 13"], [9, 12, 13]),
        (["0" * 5000 + "9"], [9]),
        ([], []),
    ],
)
def test_hours_are_whole_and_both_ends_belong_to_a_range(texts, found):
    assert hours(*texts) == found


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("0s", timedelta()),
        ("90s", timedelta(seconds=90)),
        (" 5m ", timedelta(minutes=5)),
        ("+007h", timedelta(hours=7)),
        ("24h", MAX_DURATION),
        ("86400s", MAX_DURATION),
    ],
)
def test_a_duration_is_a_number_with_one_unit(text, found):
    assert duration_or_default(text, DEFAULT) == found
    assert validate_spec(spec(gracefulShutdownTimeout=text, nodeDrainTimeout=text)) == []


@pytest.mark.parametrize(
    "text",
    [
        "",
        " ",
        "5",
        "m",
        "1h30m",
        "1.5h",
        "-5m",
        "5 m",
        "5M",
        "5d",
        "25h",
        "86401s",
        "1441m",
        "\N{ARABIC-INDIC DIGIT FIVE}m",
        "5m²",
        "9" * 5000 + "s",
    ],
)
def test_what_is_no_duration_is_told_and_counts_as_the_default(text):
    assert duration_or_default(text, DEFAULT) == DEFAULT
    (fault,) = validate_spec(spec(nodeDrainTimeout=text))
    assert (fault.field, fault.value, fault.blocks) == ("spec.nodeDrainTimeout", text, Blocks.NOTHING)
    assert "s, m or h, up to 24h" in fault.message


def window(start="09:00", end="17:00", **fields):
    return scheduled(windows=[{"from": "08:00", "to": "08:30"}, {"from": start, "to": end, **fields}])


def closed(first, last=""):
    return scheduled(windows=[{"from": "08:00", "to": "08:30"}], exceptions=[{"from": first, "to": last}])


UNREADABLE = {
    "a long name": (
        scheduled(daysOfWeek=["sat", "Monday"], hoursOfDay=["9"]),
        "daysOfWeek[1]",
        "Monday",
        'write "mon"',
    ),
    "capitals": (scheduled(daysOfWeek=["MON-Fri"], hoursOfDay=["9"]), "daysOfWeek[0]", "MON-Fri", 'write "mon-fri"'),
    "a day too many": (scheduled(daysOfWeek=["a-b-c"], hoursOfDay=["9"]), "daysOfWeek[0]", "a-b-c", "like mon-fri"),
    "a trailing comma": (scheduled(daysOfWeek=["mon,"], hoursOfDay=["9"]), "daysOfWeek[0]", "mon,", "like mon-fri"),
    "no text": (scheduled(daysOfWeek=[""], hoursOfDay=["9"]), "daysOfWeek[0]", "", "like mon-fri"),
    "an open range": (scheduled(daysOfWeek=["mon-"], hoursOfDay=["9"]), "daysOfWeek[0]", "mon-", "like mon-fri"),
    "hour 24": (scheduled(daysOfWeek=["mon"], hoursOfDay=["9,24"]), "hoursOfDay[0]", "24", "from 0 to 23"),
    "hour 25": (scheduled(daysOfWeek=["mon"], hoursOfDay=["25"]), "hoursOfDay[0]", "25", "from 0 to 23"),
    "a negative hour": (scheduled(daysOfWeek=["mon"], hoursOfDay=["-1"]), "hoursOfDay[0]", "-1", "from 0 to 23"),
    "minutes": (scheduled(daysOfWeek=["mon"], hoursOfDay=["9:30-17"]), "hoursOfDay[0]", "9:30-17", "schedule.windows"),
    "other digits": (scheduled(daysOfWeek=["mon"], hoursOfDay=["٩"]), "hoursOfDay[0]", "٩", "from 0 to 23"),
    "a zone in lower case": (
        scheduled(windows=[{"from": "08:00", "to": "08:30"}], timezone="europe/berlin"),
        "timezone",
        "europe/berlin",
        'write "Europe/Berlin"',
    ),
    "a city": (
        scheduled(windows=[{"from": "08:00", "to": "08:30"}], timezone="New York"),
        "timezone",
        "New York",
        'write "America/New_York"',
    ),
    "an abbreviation": (
        scheduled(windows=[{"from": "08:00", "to": "08:30"}], timezone="CEST"),
        "timezone",
        "CEST",
        "like Europe/Berlin",
    ),
    "a way out of the zones": (
        scheduled(windows=[{"from": "08:00", "to": "08:30"}], timezone="../zones"),
        "timezone",
        "../zones",
        "like Europe/Berlin",
    ),
    "a window's day": (window(days=["Sunday"]), "windows[1].days[0]", "Sunday", 'write "sun"'),
    "a time without minutes": (window("9"), "windows[1].from", "9", "from 00:00 to 23:59"),
    "a beginning at 24:00": (window("24:00"), "windows[1].from", "24:00", "from 00:00 to 23:59"),
    "a minute too many": (window(end="24:01"), "windows[1].to", "24:01", "from 00:00 to 24:00"),
    "seconds": (window(end="17:00:00"), "windows[1].to", "17:00:00", "from 00:00 to 24:00"),
    "no time between": (window("9:00", "09:00"), "windows[1].to", "09:00", "another minute than in from"),
    "a date the other way round": (closed("24.12.2026"), "exceptions[0].from", "24.12.2026", "like 2026-12-24"),
    "a day that is in no calendar": (
        closed("2026-02-28", "2026-02-30"),
        "exceptions[0].to",
        "2026-02-30",
        "like 2026-",
    ),
    "a week's date": (closed("2026-W52-4"), "exceptions[0].from", "2026-W52-4", "like 2026-12-24"),
    "an end before the beginning": (closed("2026-12-24", "2026-12-23"), "exceptions[0].to", "2026-12-23", "or swap"),
}


@pytest.mark.parametrize("case", UNREADABLE)
def test_a_schedule_that_cannot_be_read_says_which_field_what_stands_there_and_what_to_write(case):
    said, field, value, fix = UNREADABLE[case]
    (fault,) = validate_spec(said)
    assert (fault.field, fault.value, fault.blocks) == (f"spec.schedule.{field}", value, Blocks.SCHEDULE)
    assert fix in fault.fix
    assert fault.fix in fault.message
    assert (value or "an empty value") in fault.message
    with pytest.raises(ValueError, match=r"spec\.schedule\.") as raised:
        parse_schedule(said.schedule)
    assert str(raised.value) == str(fault)


def labelled(**entries):
    return spec(machineTemplate={"labels": entries})


def tainted(*entries):
    return spec(nodeTaints=[{"effect": "NoSchedule", **entry} for entry in entries])


def made_by(field, **fields):
    return spec(**{field: {**GOOD[field], **fields}})


NOT_TO_BE_MADE = {
    "days without hours": (scheduled(daysOfWeek=["mon"]), "spec.schedule.hoursOfDay", "", "write hours"),
    "hours without days": (scheduled(hoursOfDay=["9"]), "spec.schedule.daysOfWeek", "", "write days"),
    "an empty schedule": (scheduled(), "spec.schedule", "", "or set enabled to false"),
    "a cluster's name that no label takes": (
        spec(clusterName="lab-"),
        "spec.clusterName",
        "lab-",
        "ending with a letter",
    ),
    "no cluster": (spec(clusterName=""), "spec.clusterName", "", "at most 63"),
    "a group of nobody's": (
        made_by("bootstrapSpec", apiVersion="evil.io/v1"),
        "spec.bootstrapSpec.apiVersion",
        "evil.io/v1",
        "bootstrap.cluster.x-k8s.io or k0smotron.io",
    ),
    "a group below an allowed one": (
        made_by("infrastructureSpec", apiVersion="infrastructure.cluster.x-k8s.io/v1/v2"),
        "spec.infrastructureSpec.apiVersion",
        "infrastructure.cluster.x-k8s.io/v1/v2",
        "infrastructure.cluster.x-k8s.io/v1beta1",
    ),
    "a core kind": (
        made_by("infrastructureSpec", apiVersion="v1"),
        "spec.infrastructureSpec.apiVersion",
        "v1",
        "infrastructure.cluster.x-k8s.io",
    ),
    "no version": (
        made_by("bootstrapSpec", apiVersion="k0smotron.io/"),
        "spec.bootstrapSpec.apiVersion",
        "k0smotron.io/",
        "with its version",
    ),
    "no kind": (made_by("bootstrapSpec", kind=""), "spec.bootstrapSpec.kind", "", "the name of a kind"),
    "a reserved label": (
        labelled(**{"k8s.io/x": "1"}),
        "spec.machineTemplate.labels[k8s.io/x]",
        "k8s.io/x",
        "does not begin with k8s.io/",
    ),
    "a reserved annotation": (
        spec(machineTemplate={"annotations": {"5spot.finos.org/x": "any text"}}),
        "spec.machineTemplate.annotations[5spot.finos.org/x]",
        "5spot.finos.org/x",
        "does not begin with 5spot.finos.org/",
    ),
    "a label with blanks": (labelled(rack="row 1"), "spec.machineTemplate.labels[rack]", "row 1", "at most 63 letters"),
    "a label without a name": (
        labelled(**{"example.com/": "1"}),
        "spec.machineTemplate.labels[example.com/]",
        "example.com/",
        "NAME or DOMAIN/NAME",
    ),
    "a reserved taint": (
        tainted({"key": "node.kubernetes.io/x"}),
        "spec.nodeTaints[0].key",
        "node.kubernetes.io/x",
        "does not begin with node.kubernetes.io/",
    ),
    "a taint without a key": (tainted({"key": ""}), "spec.nodeTaints[0].key", "", "NAME or DOMAIN/NAME"),
    "a domain with capitals": (
        tainted({"key": "Example.com/x"}),
        "spec.nodeTaints[0].key",
        "Example.com/x",
        "NAME or DOMAIN/NAME",
    ),
    "a taint's value": (tainted({"key": "a", "value": "b c"}), "spec.nodeTaints[0].value", "b c", "at most 63 letters"),
    "a taint's effect": (
        tainted({"key": "a", "effect": "noexecute"}),
        "spec.nodeTaints[0].effect",
        "noexecute",
        "PreferNoSchedule or NoExecute",
    ),
    "the same taint twice": (
        tainted({"key": "a", "value": "1"}, {"key": "a", "value": "2"}),
        "spec.nodeTaints[1]",
        "a:NoSchedule",
        "another effect",
    ),
    "a pattern of blanks": (spec(killIfCommands=["java", "  "]), "spec.killIfCommands[1]", "  ", "a process's name"),
    "a blank at an end": (spec(killIfCommands=["comm: java"]), "spec.killIfCommands[0]", "comm: java", '"comm:java"'),
    "a prefix alone": (spec(killIfCommands=["argv:"]), "spec.killIfCommands[0]", "argv:", "a part of its command line"),
    "a pattern of too many bytes": (spec(killIfCommands=["ä" * 129]), "spec.killIfCommands[0]", "ä" * 129, "256 bytes"),
    "a name that the kernel cuts": (
        spec(killIfCommands=["comm:steam-runtime-launcher"]),
        "spec.killIfCommands[0]",
        "comm:steam-runtime-launcher",
        "argv: for the command line",
    ),
}


@pytest.mark.requirement("SCHEDULE-40")
@pytest.mark.parametrize("case", NOT_TO_BE_MADE)
def test_what_no_machine_may_be_made_from_leaves_the_schedule_readable(case):
    said, field, value, fix = NOT_TO_BE_MADE[case]
    (fault,) = validate_spec(said)
    assert (fault.field, fault.value, fault.blocks) == (field, value, Blocks.CREATION)
    assert fix in fault.fix
    assert fault.fix in fault.message
    assert (value[:70] or "an empty value") in fault.message
    parse_schedule(said.schedule)


def test_what_kubernetes_allows_is_allowed():
    key = "rack_1.example.com/" + "n_" * 31
    assert validate_spec(tainted({"key": "a_b.c", "value": "d_e"}, {"key": "a_b.c", "effect": "NoExecute"})) == []
    assert validate_spec(labelled(**{"node-role.kubernetes.io/x": "", "example.com/rack_1": "2_3"})) == []
    assert validate_spec(spec(machineTemplate={"annotations": {"Example.com/x": "any text\n"}})) == []
    assert validate_spec(spec(killIfCommands=["java", "comm:steam", "argv:--fullscreen", "comm:123456789012345"])) == []
    assert [fault.field for fault in validate_spec(labelled(**{key: "1"}))] == [f"spec.machineTemplate.labels[{key}]"]


def test_a_schedule_that_is_switched_off_may_be_empty():
    assert validate_spec(scheduled(enabled=False)) == []


def test_a_slot_needs_nothing_of_cluster_api():
    of_slot = ScheduledMachineSpec.model_validate({"schedule": GOOD["schedule"], "slotRef": {"name": "rack-1"}})
    assert validate_spec(of_slot, "office") == []


@pytest.mark.requirement("SCHEDULE-41")
def test_a_name_becomes_a_label_and_must_fit():
    assert validate_spec(spec(), "a" * 63) == []
    (fault,) = validate_spec(spec(), "a" * 64)
    assert (fault.field, fault.blocks) == ("metadata.name", Blocks.CREATION)
    assert "at most 63 characters" in fault.message


def test_a_short_pattern_is_warned_of():
    assert spec_warnings(spec(killIfCommands=["vi", "vim", "comm:vi", "argv:vim"])) == [
        'spec.killIfCommands[0]: "vi" is short and may match what nobody meant: write more of it',
        'spec.killIfCommands[2]: "comm:vi" is short and may match what nobody meant: write more of it',
    ]


def test_every_fault_is_told_at_once():
    said = spec(schedule={"daysOfWeek": ["x"], "hoursOfDay": ["y"], "timezone": "z"}, nodeDrainTimeout="long")
    assert [fault.field.rpartition(".")[2] for fault in validate_spec(said)] == [
        "timezone",
        "daysOfWeek[0]",
        "hoursOfDay[0]",
        "nodeDrainTimeout",
    ]


def test_a_message_shows_long_and_unprintable_text_as_one_short_line():
    (fault,) = validate_spec(scheduled(daysOfWeek=["mon\x1b[2J\n" + "x" * 10_000], hoursOfDay=["9"]))
    assert fault.message.isprintable()
    assert len(fault.message) < 300


@pytest.mark.parametrize(
    ("text", "until", "is_open"),
    [
        ("2026-12-24T18:00:00Z/on", "2026-12-24T18:00:00+00:00", True),
        ("2026-12-24T18:00:00+01:00/off", "2026-12-24T17:00:00+00:00", False),
        ("2026-12-24T18:00:00.123456789Z/off", "2026-12-24T18:00:00.123456+00:00", False),
    ],
)
def test_an_override_names_its_end_and_what_counts_until_then(text, until, is_open):
    annotations = {ANNOTATION_OVERRIDE: text}
    assert parse_override(annotations) == ScheduleOverride(datetime.fromisoformat(until), open=is_open)
    assert validate_override(annotations) is None


@pytest.mark.parametrize(
    "text",
    [
        "",
        "on",
        "2026-12-24T18:00:00/on",
        "2026-12-24T18:00Z/on",
        "2026-12-24T18:00:00Z/On",
        "2026-12-24T18:00:00Z",
        "2026-02-30T18:00:00Z/on",
        "0001-01-01T00:00:00+01:00/on",
        "2026-12-24T18:00:00Z/off ",
    ],
)
def test_an_override_that_cannot_be_read_is_told_and_passed_over(text):
    annotations = {ANNOTATION_OVERRIDE: text}
    assert parse_override(annotations) is None
    fault = validate_override(annotations)
    assert (fault.value, fault.blocks) == (text, Blocks.NOTHING)
    assert fault.field == "metadata.annotations[5spot.finos.org/override]"
    assert "like 2026-12-24T18:00:00Z/off, or remove the annotation" in fault.message


def test_without_an_override_nothing_is_said():
    assert parse_override({}) is None
    assert validate_override({}) is None


@given(st.datetimes(timezones=st.just(UTC)).map(lambda instant: instant.replace(microsecond=0)), st.booleans())
def test_an_override_is_read_as_it_was_written(until, is_open):
    written = format_override(ScheduleOverride(until, open=is_open))
    assert parse_override({ANNOTATION_OVERRIDE: written}) == ScheduleOverride(until, open=is_open)


ALMOST = st.text(alphabet="montuewdhfrisa-,+ 0123456789:/TZ.smh\t\n٩é²", max_size=24)
TEXT = st.one_of(st.text(max_size=24), ALMOST)


@settings(max_examples=200)
@given(TEXT)
@example("5\u0661m")
@example("²s")
def test_any_text_is_a_duration_of_at_most_a_day_or_the_default(text):
    found = duration_or_default(text, DEFAULT)
    assert timedelta() <= found <= MAX_DURATION
    (told,) = validate_spec(spec(nodeDrainTimeout=text)) or [None]
    number = text.strip()[:-1].removeprefix("+")
    plain = number.isascii() and number.isdecimal() and text.strip()[-1] in "smh"
    seconds = int(number) * {"s": 1, "m": 60, "h": 3600}[text.strip()[-1]] if plain else None
    if seconds is not None and seconds <= 86400:
        assert told is None
        assert found == timedelta(seconds=seconds)
    else:
        assert told is not None
        assert found == DEFAULT


@settings(max_examples=300)
@given(
    st.fixed_dictionaries(
        {
            "daysOfWeek": st.lists(st.one_of(TEXT, st.sampled_from(DAYS)), max_size=3),
            "hoursOfDay": st.lists(st.one_of(TEXT, st.integers(0, 25).map(str)), max_size=3),
            "timezone": st.sampled_from(["UTC", "Europe/Berlin", "", "GMT+25"]),
            "windows": st.lists(st.fixed_dictionaries({"from": TEXT, "to": TEXT, "days": st.lists(TEXT)}), max_size=2),
            "exceptions": st.lists(st.fixed_dictionaries({"from": TEXT, "to": TEXT}), max_size=2),
        }
    )
)
def test_any_text_is_read_or_told(fields):
    said = scheduled(**fields)
    told = [fault for fault in validate_spec(said) if fault.blocks is Blocks.SCHEDULE]
    if not told:
        assert parse_schedule(said.schedule).zone.key == fields["timezone"]
        return
    assert all(fault.message.isprintable() and fault.fix in fault.message for fault in told)
    with pytest.raises(ValueError, match=r"spec\.schedule"):
        parse_schedule(said.schedule)


@pytest.mark.parametrize(
    ("build", "limit", "text"),
    [
        (lambda count: scheduled(windows=[{"from": "08:00", "to": "09:00"}] * count), 64, '"65 windows" are too many'),
        (lambda count: scheduled(daysOfWeek=["mon"], hoursOfDay=["9,9"] + ["9"] * (count - 2)), 256, '"257 values"'),
        (lambda count: tainted({"key": "a" * count + "/b"}), 253, "is not the key of a taint"),
        (lambda count: labelled(rack="a" * count), 63, "is not the value of a label"),
        (lambda count: spec(killIfCommands=["a" * count]), 256, "is too long"),
        (lambda count: spec(killIfCommands=["comm:" + "a" * count]), 15, "is longer than the 15 bytes"),
    ],
    ids=["windows", "hours", "key prefix", "label value", "pattern", "process name"],
)
def test_value_is_accepted_at_its_limit_and_rejected_above_it(build, limit, text):
    assert validate_spec(build(limit - 1)) == validate_spec(build(limit)) == []
    (fault,) = validate_spec(build(limit + 1))
    assert text in fault.message


@pytest.mark.parametrize(
    ("day", "text"),
    [
        ("mon,", '"mon," has nothing between two commas or at an end'),
        ("", "an empty value is neither a day nor a range of days"),
        ("mon-tue-wed", '"mon-tue-wed" is neither a day nor a range of days: write mon, tue,'),
        ("x" * 80, f'"{"x" * 80}" is neither'),
        ("x" * 81, f'"{"x" * 79}…" is neither'),
    ],
)
def test_invalid_day_is_quoted_with_its_problem(day, text):
    (fault,) = validate_spec(scheduled(daysOfWeek=[day], hoursOfDay=["9"]))
    assert fault.message.startswith(text)


@pytest.mark.parametrize(("name", "meant"), [("Rome", "Rome"), ("Pariz", "Paris"), ("Europe/Berln", "Berlin")])
def test_misspelled_time_zone_gets_a_suggestion(name, meant):
    (fault,) = validate_spec(scheduled(enabled=False, timezone=name))
    assert fault.fix == f'write "Europe/{meant}"'


def test_pattern_warning_covers_one_character_but_not_an_empty_pattern():
    assert [len(spec_warnings(spec(killIfCommands=[pattern]))) for pattern in ("argv:", "argv:x")] == [0, 1]


def test_exception_may_end_on_its_first_day():
    assert validate_spec(closed("2026-12-24", "2026-12-24")) == []
