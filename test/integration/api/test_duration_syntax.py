"""Every input that takes a duration has the same syntax. The inputs are discovered, so new ones are checked too."""

import json
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import typer
import yaml

from homelab_api.meta import format_duration, parse_duration
from homelab_api.schema import DURATION_FIX, DURATION_PATTERN, DURATION_RULE
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.actions.schedules import parse_extension
from homelab_autoscaler.actions.times import parse_end, parse_past_time
from homelab_autoscaler.cli.app import app
from homelab_autoscaler.cli.output.status_table import format_age
from homelab_autoscaler.cli.settings_flags import env_var_name, parse_seconds, read_settings
from homelab_autoscaler.home_assistant.commands import Command
from homelab_autoscaler.home_assistant.devices import Control
from homelab_autoscaler.schedule.parser import duration_or_default
from homelab_autoscaler.settings import CONFIGURABLE, is_duration
from homelab_autoscaler.slot.annotation_values import read_duration
from homelab_autoscaler.views.times import format_time_span
from homelab_autoscaler.web.controls.bodies import FreezeBody

ROOT = Path(__file__).parents[3]
NOW, YEAR = datetime(2026, 1, 1, tzinfo=UTC), timedelta(days=365)
SECONDS = {"90s": 90, "10m": 600, "1h30m": 5400, "1d": 86400, ".5d": 43200, "1h0.5d": 46800, "60000000µs": 60}
TYPED_SECONDS = {"3 hours": 10800, "90min": 5400, " 1H\N{NO-BREAK SPACE}30M\n": 5400, "1,5 h": 5400}
DURATION_NAME = re.compile(r"(?i)(timeout|duration|interval|period|delay|deadline|after|for|ttl|time)$")
INPUTS = {
    "flags": lambda text: timedelta(seconds=parse_seconds("--timeout", text)),
    "--for": lambda text: parse_end(text, None, NOW, YEAR) - NOW,
    "--since": lambda text: NOW - parse_past_time("--since", text, NOW),
    "--extend": lambda text: parse_extension("--extend", text),
    "annotations": read_duration,
    "schedules": lambda text: duration_or_default(text, YEAR),
    "web UI": lambda text: FreezeBody.parse({"for": text}).end(NOW, YEAR) - NOW,
    "Home Assistant": lambda text: (
        Command.parse(None, Control.WAKE_FOR, text.encode(), retained=False, received_at=0).duration
    ),
}


@pytest.mark.parametrize("name", INPUTS)
def test_input_reads_every_form(name):
    assert {text: INPUTS[name](text).total_seconds() for text in SECONDS} == SECONDS


@pytest.mark.parametrize("name", sorted(INPUTS.keys() - {"annotations"}))
def test_input_that_people_type_reads_words_and_spaces(name):
    assert {text: INPUTS[name](text).total_seconds() for text in TYPED_SECONDS} == TYPED_SECONDS


@pytest.mark.parametrize(("text", "seconds"), (SECONDS | TYPED_SECONDS).items())
def test_every_setting_reads_every_form(monkeypatch, text, seconds):
    names = [name for name, field in CONFIGURABLE.items() if is_duration(field) or DURATION_NAME.search(name)]
    for name in names:
        monkeypatch.setenv(env_var_name(name), text)
    assert set(read_settings({}).model_dump(include=set(names)).values()) == {seconds}


@pytest.mark.parametrize("text", ["10m", "2h10m", "3d4h", "14d"])
def test_printed_duration_can_be_pasted_back(text):
    value = parse_duration(text)
    assert format_time_span(value) == format_age(value.total_seconds()) == text
    assert parse_duration(format_duration(value)) == value


def flags(command):
    yield from command.params
    for name in command.list_commands(None) if hasattr(command, "list_commands") else ():
        yield from flags(command.get_command(None, name))


@pytest.mark.slow
def test_no_flag_takes_a_duration_as_a_plain_number():
    found = {
        (flag.opts[0], flag.metavar, isinstance(flag.default, int | float))
        for flag in flags(typer.main.get_command(app))
        if not isinstance(flag.default, bool)
        if DURATION_NAME.search(flag.opts[0]) or flag.metavar in {"DURATION", "SECONDS", "MINUTES", "HOURS", "DAYS"}
    }
    assert len(found) > 10
    assert found == {(name, "DURATION", False) for name, _, _ in found}


def test_only_one_module_defines_the_units():
    units = re.compile(r"""\[(?=\w*m)[smhd]{3,}\]|\b[smhd]\|[smhd]\||"[hd]": (\d|timedelta)""")
    files = (file for package in ("api", "homelab_autoscaler") for file in (ROOT / package).rglob("*.py"))
    # observed_power.py only ignores numbers when it compares messages.
    assert {file.name for file in files if units.search(file.read_text())} == {"schema.py", "observed_power.py"}


def duration_fields(schema, path=""):
    """Yield the fields whose name or default looks like that of a duration."""
    for name, field in schema.get("items", schema).get("properties", {}).items():
        if isinstance(field, bool):
            continue
        looks_like_one = DURATION_NAME.search(name) or re.match(DURATION_PATTERN, str(field.get("default")))
        if looks_like_one and field.get("type") not in {"object", "boolean"} and field.get("format") != "date-time":
            yield f"{path}.{name}", field
        yield from duration_fields(field, f"{path}.{name}")


@pytest.mark.slow
def test_every_duration_of_a_crd_has_the_shared_rule():
    without_rule = set()
    for file in (ROOT / "config/crd/bases").iterdir():
        crd = yaml.load(file.read_text(), yaml.CSafeLoader)["spec"]
        for version in crd["versions"]:
            for path, field in duration_fields(version["schema"]["openAPIV3Schema"], crd["names"]["kind"]):
                rules = field.get("x-kubernetes-validations", ())
                if "enum" not in field and not any(rule["rule"].startswith(DURATION_RULE.rule) for rule in rules):
                    without_rule.add(path)
    # As in 5-Spot, this CRD stores any text. The operator parses it (see INPUTS).
    assert without_rule == {"ScheduledMachine.spec.gracefulShutdownTimeout", "ScheduledMachine.spec.nodeDrainTimeout"}


def test_every_duration_of_a_chart_has_the_shared_pattern():
    schemas = (json.loads(file.read_text()) for file in ROOT.glob("charts/*/values.schema.json"))
    patterns = {path: field.get("pattern") for schema in schemas for path, field in duration_fields(schema)}
    assert re.match(patterns.pop(".serviceMonitor.interval"), "1d2h30m15s"), "Prometheus parses this value"
    assert set(patterns.values()) == {DURATION_PATTERN}


@pytest.mark.slow
def test_api_server_counts_a_day_as_24_hours_in_limits(api, collection_path):
    def create(text):
        body = Group.from_json({"metadata": {"name": "pool"}, "spec": {}}).to_json()
        body["spec"] = {"wakeOnDemand": {"idleTimeout": text}}
        return api.request("POST", collection_path(Group), body=body, query={"dryRun": "All"})

    for text in (*SECONDS, "30d", "720h", "29d23h59m60s", "29.5d12h"):
        assert create(text).status == 201, text
    for text in ("30d1s", "720h1s", "16d15d", "29.5d13h", "9" * 30 + "d", "1w", "d", "1.d", "-1d", "1d 2h", 30):
        assert DURATION_FIX in str(create(text).body), text
