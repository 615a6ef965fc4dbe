"""Tests for parsing and validating a ScheduledMachine spec, including the error messages."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, Schedule, ScheduledMachine, ScheduledMachineSpec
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
from homelab_autoscaler.util.durations import parse_typed_duration

VALID_SPEC = {
    "schedule": {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"]},
    "clusterName": "lab",
    "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "K0sWorkerConfig", "spec": {}},
    "infrastructureSpec": {"apiVersion": "k0smotron.io/v1beta1", "kind": "RemoteMachine", "spec": {}},
}
DEFAULT_DURATION = timedelta(minutes=5)


def spec(**fields):
    """Return a valid spec with the given fields replaced, decoded without validation like an API response."""
    return ScheduledMachine.from_json({"metadata": {"name": "a"}, "spec": {**VALID_SPEC, **fields}}).spec


def with_schedule(**fields):
    return spec(schedule=fields)


def parse_day_numbers(*texts):
    return "".join(str(day) for day in sorted(parse_schedule(Schedule(days_of_week=list(texts))).days))


def parse_hour_numbers(*texts):
    return sorted(parse_schedule(Schedule(hours_of_day=list(texts))).hours)


@pytest.mark.parametrize(
    ("texts", "found"),
    [
        (["mon"], "0"),
        (["Monday", "TUES", "Thursdays"], "013"),
        (["Mon\N{EN DASH}Wed", "Saturday to\N{NO-BREAK SPACE}Sunday"], "01256"),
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
def test_days_accept_lists_and_wrapping_ranges(texts, found):
    assert parse_day_numbers(*texts) == found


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
def test_hour_ranges_are_inclusive_and_wrap(texts, found):
    assert parse_hour_numbers(*texts) == found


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
def test_duration_accepts_what_five_spot_accepts(text, found):
    assert duration_or_default(text, DEFAULT_DURATION) == found
    assert validate_spec(spec(gracefulShutdownTimeout=text, nodeDrainTimeout=text)) == []


@pytest.mark.parametrize(
    "text",
    [
        "",
        " ",
        "5",
        "m",
        "-5m",
        "5:00",
        "5d",
        "25h",
        "86401s",
        "1441m",
        "\N{ARABIC-INDIC DIGIT FIVE}m",
        "5m²",
        "9" * 5000 + "s",
    ],
)
def test_invalid_duration_is_reported_and_uses_default(text):
    assert duration_or_default(text, DEFAULT_DURATION) == DEFAULT_DURATION
    (fault,) = validate_spec(spec(nodeDrainTimeout=text))
    assert (fault.field, fault.value, fault.blocks) == ("spec.nodeDrainTimeout", text, Blocks.NOTHING)
    assert "at most 24h" in fault.message


def with_window(start="09:00", end="17:00", **fields):
    return with_schedule(windows=[{"from": "08:00", "to": "08:30"}, {"from": start, "to": end, **fields}])


def with_exception(first, last=""):
    return with_schedule(windows=[{"from": "08:00", "to": "08:30"}], exceptions=[{"from": first, "to": last}])


def test_times_and_dates_as_typed_mean_the_same_as_the_clean_forms():
    def parse(start, end, first, last):
        windows, exceptions = [{"from": start, "to": end}], [{"from": first, "to": last}]
        calendar = parse_schedule(with_schedule(windows=windows, exceptions=exceptions).schedule)
        return calendar.windows, [(days.first, days.last, days.yearly) for days in calendar.exceptions]

    assert parse("7am", "5:30 PM", "Dec 24", "2 Jan") == parse("07:00", "17:30", "12-24", "01-02")
    assert parse("noon", "midnight", "24.12.2026", "2027-1-2") == parse("12:00", "24:00", "2026-12-24", "2027-01-02")
    with pytest.raises(ValueError, match="can mean two dates: use YYYY-MM-DD"):
        parse("7am", "8am", "01/02/2027", "")


INVALID_SCHEDULES = {
    "misspelled day": (
        with_schedule(daysOfWeek=["sat", "Mnday"], hoursOfDay=["9"]),
        "daysOfWeek[1]",
        "Mnday",
        "such as mon-fri",
    ),
    "range with three parts": (
        with_schedule(daysOfWeek=["a-b-c"], hoursOfDay=["9"]),
        "daysOfWeek[0]",
        "a-b-c",
        "such as mon-fri",
    ),
    "a trailing comma": (
        with_schedule(daysOfWeek=["mon,"], hoursOfDay=["9"]),
        "daysOfWeek[0]",
        "mon,",
        "such as mon-fri",
    ),
    "empty day": (with_schedule(daysOfWeek=[""], hoursOfDay=["9"]), "daysOfWeek[0]", "", "such as mon-fri"),
    "an open range": (with_schedule(daysOfWeek=["mon-"], hoursOfDay=["9"]), "daysOfWeek[0]", "mon-", "such as mon-fri"),
    "hour 24": (with_schedule(daysOfWeek=["mon"], hoursOfDay=["9,24"]), "hoursOfDay[0]", "24", "from 0 to 23"),
    "hour 25": (with_schedule(daysOfWeek=["mon"], hoursOfDay=["25"]), "hoursOfDay[0]", "25", "from 0 to 23"),
    "a negative hour": (with_schedule(daysOfWeek=["mon"], hoursOfDay=["-1"]), "hoursOfDay[0]", "-1", "from 0 to 23"),
    "minutes": (
        with_schedule(daysOfWeek=["mon"], hoursOfDay=["9:30-17"]),
        "hoursOfDay[0]",
        "9:30-17",
        "use windows",
    ),
    "non-ASCII digits": (with_schedule(daysOfWeek=["mon"], hoursOfDay=["٩"]), "hoursOfDay[0]", "٩", "from 0 to 23"),
    "a zone in lower case": (
        with_schedule(windows=[{"from": "08:00", "to": "08:30"}], timezone="europe/berlin"),
        "timezone",
        "europe/berlin",
        'use "Europe/Berlin"',
    ),
    "a city": (
        with_schedule(windows=[{"from": "08:00", "to": "08:30"}], timezone="New York"),
        "timezone",
        "New York",
        'use "America/New_York"',
    ),
    "an abbreviation": (
        with_schedule(windows=[{"from": "08:00", "to": "08:30"}], timezone="CEST"),
        "timezone",
        "CEST",
        "such as Europe/Berlin",
    ),
    "path traversal in time zone": (
        with_schedule(windows=[{"from": "08:00", "to": "08:30"}], timezone="../zones"),
        "timezone",
        "../zones",
        "such as Europe/Berlin",
    ),
    "invalid window day": (with_window(days=["Sonntag"]), "windows[1].days[0]", "Sonntag", "sat or sun"),
    "a time without minutes": (with_window("9"), "windows[1].from", "9", "from 00:00 to 23:59"),
    "a beginning at 24:00": (with_window("24:00"), "windows[1].from", "24:00", "from 00:00 to 23:59"),
    "end after 24:00": (with_window(end="24:01"), "windows[1].to", "24:01", "from 00:00 to 24:00"),
    "seconds": (with_window(end="17:00:30"), "windows[1].to", "17:00:30", "from 00:00 to 24:00"),
    "empty window": (with_window("9:00", "09:00"), "windows[1].to", "09:00", "use a different time"),
    "two-digit year": (with_exception("24.12.26"), "exceptions[0].from", "24.12.26", "such as 2026-12-24"),
    "nonexistent date": (
        with_exception("2026-02-28", "2026-02-30"),
        "exceptions[0].to",
        "2026-02-30",
        "such as 2026-",
    ),
    "ISO week date": (with_exception("2026-W52-4"), "exceptions[0].from", "2026-W52-4", "such as 2026-12-24"),
    "an end before the beginning": (
        with_exception("2026-12-24", "2026-12-23"),
        "exceptions[0].to",
        "2026-12-23",
        "or swap",
    ),
}


@pytest.mark.parametrize("case", INVALID_SCHEDULES)
def test_invalid_schedule_error_names_field_value_and_fix(case):
    machine_spec, field, value, fix = INVALID_SCHEDULES[case]
    (fault,) = validate_spec(machine_spec)
    assert (fault.field, fault.value, fault.blocks) == (f"spec.schedule.{field}", value, Blocks.SCHEDULE)
    assert fix in fault.fix
    assert fault.fix in fault.message
    assert (value or "an empty value") in fault.message
    with pytest.raises(ValueError, match=r"spec\.schedule\.") as raised:
        parse_schedule(machine_spec.schedule)
    assert str(raised.value) == str(fault)


def with_labels(**entries):
    return spec(machineTemplate={"labels": entries})


def with_taints(*entries):
    return spec(nodeTaints=[{"effect": "NoSchedule", **entry} for entry in entries])


def with_provider_spec(field, **fields):
    return spec(**{field: {**VALID_SPEC[field], **fields}})


SPECS_BLOCKING_CREATION = {
    "days without hours": (with_schedule(daysOfWeek=["mon"]), "spec.schedule.hoursOfDay", "", "set hours"),
    "hours without days": (with_schedule(hoursOfDay=["9"]), "spec.schedule.daysOfWeek", "", "set days"),
    "an empty schedule": (with_schedule(), "spec.schedule", "", "or set enabled to false"),
    "cluster name is not a label value": (
        spec(clusterName="lab-"),
        "spec.clusterName",
        "lab-",
        "a letter or digit at each end",
    ),
    "no cluster": (spec(clusterName=""), "spec.clusterName", "", "at most 63"),
    "incomplete version": (spec(version="1.34"), "spec.version", "1.34", "such as v1.34.1"),
    **{
        f"{path} of the {field}": (
            with_provider_spec(field, metadata=metadata),
            f"spec.{field}.metadata.{path}",
            value,
            fix,
        )
        for field in ("bootstrapSpec", "infrastructureSpec")
        for metadata, path, value, fix in (
            ({"name": "other"}, "name", "other", "remove the field"),
            ({"namespace": "other"}, "namespace", "other", "remove the field"),
            ({"labels": {"cluster.x-k8s.io/a": ""}}, "labels[cluster.x-k8s.io/a]", "cluster.x-k8s.io/a", "not begin"),
            ({"annotations": {"k8s.io/a": ""}}, "annotations[k8s.io/a]", "k8s.io/a", "not begin"),
        )
    },
    "disallowed API group": (
        with_provider_spec("bootstrapSpec", apiVersion="evil.io/v1"),
        "spec.bootstrapSpec.apiVersion",
        "evil.io/v1",
        "bootstrap.cluster.x-k8s.io or k0smotron.io",
    ),
    "extra segment in apiVersion": (
        with_provider_spec("infrastructureSpec", apiVersion="infrastructure.cluster.x-k8s.io/v1/v2"),
        "spec.infrastructureSpec.apiVersion",
        "infrastructure.cluster.x-k8s.io/v1/v2",
        "infrastructure.cluster.x-k8s.io/v1beta1",
    ),
    "a core kind": (
        with_provider_spec("infrastructureSpec", apiVersion="v1"),
        "spec.infrastructureSpec.apiVersion",
        "v1",
        "infrastructure.cluster.x-k8s.io",
    ),
    "no version": (
        with_provider_spec("bootstrapSpec", apiVersion="k0smotron.io/"),
        "spec.bootstrapSpec.apiVersion",
        "k0smotron.io/",
        "with a version",
    ),
    "no kind": (with_provider_spec("bootstrapSpec", kind=""), "spec.bootstrapSpec.kind", "", "set a kind"),
    "a reserved label": (
        with_labels(**{"k8s.io/x": "1"}),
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
    "a label with blanks": (
        with_labels(rack="row 1"),
        "spec.machineTemplate.labels[rack]",
        "row 1",
        "at most 63 letters",
    ),
    "a label without a name": (
        with_labels(**{"example.com/": "1"}),
        "spec.machineTemplate.labels[example.com/]",
        "example.com/",
        "NAME or DOMAIN/NAME",
    ),
    "a reserved taint": (
        with_taints({"key": "node.kubernetes.io/x"}),
        "spec.nodeTaints[0].key",
        "node.kubernetes.io/x",
        "use your own domain",
    ),
    "a taint without a key": (with_taints({"key": ""}), "spec.nodeTaints[0].key", "", "NAME or DOMAIN/NAME"),
    "a domain with capitals": (
        with_taints({"key": "Example.com/x"}),
        "spec.nodeTaints[0].key",
        "Example.com/x",
        "NAME or DOMAIN/NAME",
    ),
    "invalid taint value": (
        with_taints({"key": "a", "value": "b c"}),
        "spec.nodeTaints[0].value",
        "b c",
        "at most 63 letters",
    ),
    "invalid taint effect": (
        with_taints({"key": "a", "effect": "noexecute"}),
        "spec.nodeTaints[0].effect",
        "noexecute",
        "PreferNoSchedule or NoExecute",
    ),
    "the same taint twice": (
        with_taints({"key": "a", "value": "1"}, {"key": "a", "value": "2"}),
        "spec.nodeTaints[1]",
        "a:NoSchedule",
        "change its effect",
    ),
    "a pattern of blanks": (spec(killIfCommands=["java", "  "]), "spec.killIfCommands[1]", "  ", "a process name"),
    "leading space in pattern": (
        spec(killIfCommands=["comm: java"]),
        "spec.killIfCommands[0]",
        "comm: java",
        '"comm:java"',
    ),
    "a prefix alone": (spec(killIfCommands=["argv:"]), "spec.killIfCommands[0]", "argv:", "a part of its command line"),
    "a pattern of too many bytes": (spec(killIfCommands=["ä" * 129]), "spec.killIfCommands[0]", "ä" * 129, "256 bytes"),
    "process name over 15 bytes": (
        spec(killIfCommands=["comm:steam-runtime-launcher"]),
        "spec.killIfCommands[0]",
        "comm:steam-runtime-launcher",
        "argv: to match the command line",
    ),
}


@pytest.mark.parametrize("case", SPECS_BLOCKING_CREATION)
def test_invalid_machine_spec_blocks_creation_but_schedule_still_parses(case):
    machine_spec, field, value, fix = SPECS_BLOCKING_CREATION[case]
    (fault,) = validate_spec(machine_spec)
    assert (fault.field, fault.value, fault.blocks) == (field, value, Blocks.CREATION)
    assert fix in fault.fix
    assert fault.fix in fault.message
    assert (value[:70] or "an empty value") in fault.message
    parse_schedule(machine_spec.schedule)


def test_valid_kubernetes_labels_annotations_and_taints_are_accepted():
    key = "rack_1.example.com/" + "n_" * 31
    assert validate_spec(with_taints({"key": "a_b.c", "value": "d_e"}, {"key": "a_b.c", "effect": "NoExecute"})) == []
    assert validate_spec(with_labels(**{"node-role.kubernetes.io/x": "", "example.com/rack_1": "2_3"})) == []
    assert validate_spec(spec(machineTemplate={"annotations": {"Example.com/x": "any text\n"}})) == []
    assert validate_spec(spec(killIfCommands=["java", "comm:steam", "argv:--fullscreen", "comm:123456789012345"])) == []
    (fault,) = validate_spec(with_labels(**{key: "1"}))
    assert fault.value == key
    assert fault.field.startswith("spec.machineTemplate.labels[rack_1.example.com/")


def test_disabled_schedule_may_be_empty():
    assert validate_spec(with_schedule(enabled=False)) == []


def test_slot_schedule_needs_no_cluster_api_fields():
    slot_spec = ScheduledMachineSpec.model_validate({"schedule": VALID_SPEC["schedule"], "slotRef": {"name": "rack-1"}})
    assert validate_spec(slot_spec, "office") == []


def test_name_longer_than_label_value_is_rejected():
    assert validate_spec(spec(), "a" * 63) == []
    (fault,) = validate_spec(spec(), "a" * 64)
    assert (fault.field, fault.blocks) == ("metadata.name", Blocks.CREATION)
    assert "at most 63 characters" in fault.message


def test_short_process_pattern_gives_warning():
    assert spec_warnings(spec(killIfCommands=["vi", "vim", "comm:vi", "argv:vim"])) == [
        'spec.killIfCommands[0]: "vi" is short and may match unrelated processes. Use a longer pattern',
        'spec.killIfCommands[2]: "comm:vi" is short and may match unrelated processes. Use a longer pattern',
    ]


def test_all_errors_are_reported_together():
    machine_spec = spec(schedule={"daysOfWeek": ["x"], "hoursOfDay": ["y"], "timezone": "z"}, nodeDrainTimeout="long")
    assert [fault.field.rpartition(".")[2] for fault in validate_spec(machine_spec)] == [
        "timezone",
        "daysOfWeek[0]",
        "hoursOfDay[0]",
        "nodeDrainTimeout",
    ]


def test_error_message_is_truncated_and_printable():
    (fault,) = validate_spec(with_schedule(daysOfWeek=["mon\x1b[2J\n" + "x" * 10_000], hoursOfDay=["9"]))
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
def test_override_annotation_is_parsed_into_end_time_and_state(text, until, is_open):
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
def test_invalid_override_is_reported_and_ignored(text):
    annotations = {ANNOTATION_OVERRIDE: text}
    assert parse_override(annotations) is None
    fault = validate_override(annotations)
    assert (fault.value, fault.blocks) == (text, Blocks.NOTHING)
    assert fault.field == "metadata.annotations[5spot.finos.org/override]"
    assert "such as 2026-12-24T18:00:00Z/off, or remove the annotation" in fault.message


def test_missing_override_is_not_an_error():
    assert parse_override({}) is None
    assert validate_override({}) is None


@given(st.datetimes(timezones=st.just(UTC)).map(lambda instant: instant.replace(microsecond=0)), st.booleans())
def test_override_round_trips_through_annotation(until, is_open):
    written = format_override(ScheduleOverride(until, open=is_open))
    assert parse_override({ANNOTATION_OVERRIDE: written}) == ScheduleOverride(until, open=is_open)


NEARLY_VALID_TEXT = st.text(alphabet="montuewdhfrisa-,+ 0123456789:/TZ.smh\t\n٩é²", max_size=24)
TEXT = st.one_of(st.text(max_size=24), NEARLY_VALID_TEXT)


@pytest.mark.exhaustive
@settings(max_examples=200)
@given(TEXT)
@example("5\u0661m")
@example("²s")
def test_any_text_gives_duration_up_to_one_day_or_default(text):
    found = duration_or_default(text, DEFAULT_DURATION)
    assert timedelta() <= found <= MAX_DURATION
    (reported,) = validate_spec(spec(nodeDrainTimeout=text)) or [None]
    number = text.strip()[:-1].removeprefix("+")
    plain = number.isascii() and number.isdecimal() and text.strip()[-1] in "smh"
    seconds = int(number) * {"s": 1, "m": 60, "h": 3600}[text.strip()[-1]] if plain else None
    if seconds is not None and seconds <= 86400:
        assert reported is None
        assert found == timedelta(seconds=seconds)
    elif reported is None:
        assert found == parse_typed_duration(text)
    else:
        assert found == DEFAULT_DURATION


@pytest.mark.exhaustive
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
def test_any_schedule_is_parsed_or_reported_as_invalid(fields):
    machine_spec = with_schedule(**fields)
    reported = [fault for fault in validate_spec(machine_spec) if fault.blocks is Blocks.SCHEDULE]
    if not reported:
        assert parse_schedule(machine_spec.schedule).zone.key == fields["timezone"]
        return
    assert all(fault.message.isprintable() and fault.fix in fault.message for fault in reported)
    with pytest.raises(ValueError, match=r"spec\.schedule"):
        parse_schedule(machine_spec.schedule)


@pytest.mark.parametrize(
    ("build", "limit", "text"),
    [
        (
            lambda count: with_schedule(windows=[{"from": "08:00", "to": "09:00"}] * count),
            64,
            '"65 windows" exceeds the limit',
        ),
        (
            lambda count: with_schedule(daysOfWeek=["mon"], hoursOfDay=["9,9"] + ["9"] * (count - 2)),
            256,
            '"257 values"',
        ),
        (lambda count: with_taints({"key": "a" * count + "/b"}), 253, "is not a valid taint key"),
        (lambda count: with_labels(rack="a" * count), 63, "is not a valid label value"),
        (lambda count: spec(killIfCommands=["a" * count]), 256, "is too long"),
        (lambda count: spec(killIfCommands=["comm:" + "a" * count]), 15, "limit of 15 bytes"),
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
        ("mon,", '"mon," has an extra comma'),
        ("", "an empty value is not a day or a range of days"),
        ("mon-tue-wed", '"mon-tue-wed" is not a day or a range of days: use mon, tue,'),
        ("x" * 80, f'"{"x" * 80}" is not a day'),
        ("x" * 81, f'"{"x" * 79}…" is not a day'),
    ],
)
def test_invalid_day_is_quoted_with_its_problem(day, text):
    (fault,) = validate_spec(with_schedule(daysOfWeek=[day], hoursOfDay=["9"]))
    assert fault.message.startswith(text)


@pytest.mark.parametrize(("name", "city"), [("Rome", "Rome"), ("Pariz", "Paris"), ("Europe/Berln", "Berlin")])
def test_misspelled_time_zone_gets_a_suggestion(name, city):
    (fault,) = validate_spec(with_schedule(enabled=False, timezone=name))
    assert fault.fix == f'use "Europe/{city}"'


def test_pattern_warning_covers_one_character_but_not_an_empty_pattern():
    assert [len(spec_warnings(spec(killIfCommands=[pattern]))) for pattern in ("argv:", "argv:x")] == [0, 1]


def test_exception_may_end_on_its_first_day():
    assert validate_spec(with_exception("2026-12-24", "2026-12-24")) == []
