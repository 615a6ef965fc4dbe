import re

import pytest
import typer
from typer.testing import CliRunner

from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.commands import manager
from homelab_autoscaler.cli.errors import CommandExitCode, UsageError
from homelab_autoscaler.cli.settings_flags import flag_name, read_settings
from homelab_autoscaler.settings import CONFIGURABLE, Settings


def test_manager_help_shows_at_most_20_flags_and_names_the_reference():
    text = CliRunner().invoke(manager.app, ["--help"]).stdout

    shown = set(re.findall(r"^  (?:-\w, )?(--[a-z-]+)", text, re.MULTILINE)) - {"--help"}
    assert "--namespace" in shown
    assert len(shown) <= 20
    assert docs_link("reference/settings.md") in text


def test_manager_accepts_only_the_flags_of_configurable_settings():
    flags = {flag for parameter in typer.main.get_command(manager.app).params for flag in parameter.opts}

    assert {name for name in Settings.model_fields if flag_name(name) in flags} == CONFIGURABLE.keys()


@pytest.mark.parametrize("name", ["HOMELAB_AUTOSCALER_DRY_RUN", "homelab_autoscaler_retry_interval", "NOTIFY_URL"])
def test_manager_rejects_unknown_environment_variable(monkeypatch, name):
    monkeypatch.setattr(manager, "configure_logs", lambda *_: None)
    result = CliRunner().invoke(manager.app, ["--kubeconfig=/missing"], env={name: "1"})

    assert f"unknown environment variable {name}." in str(result.exception)


def test_variables_that_kubernetes_sets_for_services_are_ignored(monkeypatch):
    for name in ("WEBHOOK_SERVICE_HOST", "GRPC_SERVICE_PORT_GRPC", "SERVICE_PORT", "PORT", "PORT_443_TCP_ADDR"):
        monkeypatch.setenv(f"HOMELAB_AUTOSCALER_{name}", "1")

    assert read_settings({}) == Settings()


def test_manager_rejects_the_dry_run_flag():
    result = CliRunner().invoke(manager.app, ["--dry-run"])
    assert (result.exit_code, "No such option" in result.output) == (2, True)


def test_flag_overrides_environment_which_overrides_default(monkeypatch):
    monkeypatch.setenv("HOMELAB_AUTOSCALER_JOB_TIMEOUT", "2m")
    monkeypatch.setenv("HOMELAB_AUTOSCALER_LOCK_TIMEOUT", "99")

    settings = read_settings({"job_timeout": "6m", "lock_timeout": None})

    assert settings.job_timeout == 360
    assert settings.lock_timeout == 99
    assert settings.gate_timeout == Settings().gate_timeout


@pytest.mark.parametrize(
    ("field", "value", "parts"),
    [
        ("job_timeout", "10x", ["--job-timeout", '"10x"', "unit"]),
        ("job_timeout", "-3", ["--job-timeout", '"-3"', "greater than 0"]),
        ("lock_timeout", "inf", ["--lock-timeout", "finite"]),
        ("max_attempts", "0", ["--max-attempts", "greater than or equal to 1"]),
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


@pytest.mark.parametrize("factor", [0, float("inf"), float("nan")])
def test_invalid_time_factor_is_rejected(factor):
    with pytest.raises(UsageError, match="--time-factor"):
        read_settings({}, factor)
