from __future__ import annotations

import re

import pytest
import typer
from typer.testing import CliRunner

from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.commands import manager
from homelab_autoscaler.cli.errors import CommandExitCode, UsageError
from homelab_autoscaler.cli.settings_flags import flag_name, read_settings, with_settings_flags
from homelab_autoscaler.settings import Settings


@pytest.fixture
def received():
    return {}


@pytest.fixture
def app(received):
    application = typer.Typer()

    @application.command()
    @with_settings_flags
    def command(*, name: str = "x", **settings: str | None) -> None:
        received["name"] = name
        received["settings"] = settings

    return application


def test_every_setting_has_a_flag_even_if_the_help_omits_it(app, received):
    result = CliRunner().invoke(app, [f"{flag_name(name)}=1" for name in Settings.model_fields])

    assert result.exit_code == 0
    assert received["settings"] == dict.fromkeys(Settings.model_fields, "1")


def test_manager_help_shows_at_most_20_flags_and_names_the_reference():
    text = CliRunner().invoke(manager.app, ["--help"]).stdout

    shown = set(re.findall(r"^  (?:-\w, )?(--[a-z-]+)", text, re.MULTILINE)) - {"--help"}
    assert {"--namespace", "--job-timeout"} <= shown
    assert len(shown) <= 20
    assert docs_link("reference/settings.md") in text


def test_manager_rejects_the_dry_run_flag():
    result = CliRunner().invoke(manager.app, ["--dry-run"])
    assert (result.exit_code, "No such option" in result.output) == (2, True)


def test_command_receives_settings_flags_and_its_own_options(app, received):
    result = CliRunner().invoke(app, ["--name", "y", "--job-timeout", "6m", "--max-attempts", "5"])

    assert result.exit_code == 0
    assert received["name"] == "y"
    given = {name: value for name, value in received["settings"].items() if value is not None}
    assert given == {"job_timeout": "6m", "max_attempts": "5"}


def test_flag_overrides_environment_which_overrides_default(monkeypatch):
    monkeypatch.setenv("HOMELAB_AUTOSCALER_JOB_TIMEOUT", "2m")
    monkeypatch.setenv("HOMELAB_AUTOSCALER_LOCK_TIMEOUT", "99")

    settings = read_settings({"job_timeout": "6m", "lock_timeout": None})

    assert settings.job_timeout == 360
    assert settings.lock_timeout == 99
    assert settings.gate_timeout == Settings().gate_timeout


def test_time_factor_scales_durations_but_not_counts():
    settings = read_settings({"job_timeout": "100"}, 10)

    assert settings.job_timeout == 10
    assert settings.power_off_wait == Settings().power_off_wait / 10
    assert settings.max_attempts == Settings().max_attempts


@pytest.mark.parametrize(
    ("field", "value", "parts"),
    [
        ("job_timeout", "10x", ["--job-timeout", '"10x"', "unit"]),
        ("job_timeout", "-3", ["--job-timeout", '"-3"', "greater than 0"]),
        ("max_attempts", "many", ["--max-attempts", '"many"', "integer"]),
    ],
)
def test_invalid_flag_error_names_flag_value_and_constraint(field, value, parts):
    with pytest.raises(UsageError) as error:
        read_settings({field: value})

    assert error.value.code is CommandExitCode.USAGE
    assert [part for part in parts if part not in str(error.value)] == []


def test_invalid_environment_variable_error_names_the_variable(monkeypatch):
    monkeypatch.setenv("HOMELAB_AUTOSCALER_MAX_ATTEMPTS", "0")

    with pytest.raises(UsageError, match=r'HOMELAB_AUTOSCALER_MAX_ATTEMPTS: "0" is invalid'):
        read_settings({})


def test_zero_time_factor_is_rejected():
    with pytest.raises(UsageError, match="--time-factor"):
        read_settings({}, 0)
