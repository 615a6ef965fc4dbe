"""Exposes every field of `Settings` as a flag and an environment variable of the `manager` command.

A new field gets its flag, variable and help text without a change here. Flags override the environment, which overrides
the defaults. The model validates all values, so errors read the same for every source.
"""

from __future__ import annotations

import inspect
import math
import os
from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, Any

import typer
from pydantic import ValidationError

from homelab_api.docstrings import field_descriptions
from homelab_api.meta import format_duration
from homelab_api.schema import DURATION_FIX
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.help import ADVANCED_HEADING
from homelab_autoscaler.settings import ENV_PREFIX, Settings, is_common, is_duration, to_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from pydantic.fields import FieldInfo


def flag_name(field: str) -> str:
    """Return the flag for a setting, for example `--job-timeout` for `job_timeout`."""
    return "--" + field.replace("_", "-")


def env_var_name(field: str) -> str:
    """Return the environment variable for a setting, for example `HOMELAB_AUTOSCALER_JOB_TIMEOUT`."""
    return ENV_PREFIX + field.upper()


def with_settings_flags(function: Callable[..., None]) -> Callable[..., None]:
    """Add an optional string flag for each setting to a command. The values arrive in its `**settings`."""
    # Typer derives the flags from the signature and the annotations, so replace `**settings` in both.
    signature = inspect.signature(function, eval_str=True)
    declared = [parameter for parameter in signature.parameters.values() if parameter.kind is not parameter.VAR_KEYWORD]
    parameters = [*declared, *_settings_parameters()]
    function.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]
    hints = {name: hint for name, hint in inspect.get_annotations(function).items() if name != "settings"}
    hints |= {parameter.name: parameter.annotation for parameter in _settings_parameters()}
    function.__annotations__ = hints
    return function


def _settings_parameters() -> Iterator[inspect.Parameter]:
    for name, field in Settings.model_fields.items():
        option: Any = typer.Option(
            flag_name(name),
            help=field_descriptions(Settings)[name],
            metavar="DURATION" if is_duration(field) else "NUMBER",
            show_default=format_default(field),
            rich_help_panel="Settings" if is_common(field) else ADVANCED_HEADING,
        )
        yield inspect.Parameter(
            name, inspect.Parameter.KEYWORD_ONLY, default=None, annotation=Annotated[str | None, option]
        )


def format_default(field: FieldInfo) -> str:
    """Return a setting's default value as a user would write it, for example `5m`."""
    return format_duration(timedelta(seconds=field.default)) if is_duration(field) else str(field.default)


def read_settings(flag_values: Mapping[str, str | None], time_factor: float = 1.0) -> Settings:
    """Return the settings from flags, environment and defaults, with all durations divided by `time_factor`.

    `Settings` reads the environment itself. `flag_values` has None for each flag that was not given.

    Raises:
        UsageError: A value is invalid. The message names the flag or variable, the value and the reason.
    """
    given = {name: value for name, value in flag_values.items() if value is not None}
    try:
        return Settings(**given).scaled(time_factor)
    except ValidationError as error:
        raise UsageError("\n".join(_describe_invalid_value(entry, given) for entry in error.errors())) from error
    except ValueError as error:  # Raised by `scaled`.
        raise UsageError(f"--time-factor: {error}") from error


def _describe_invalid_value(entry: Any, given: Mapping[str, str | None]) -> str:
    """Return the message for one entry of pydantic's `ValidationError.errors()`."""
    name = str(entry["loc"][0]).lower()
    source = flag_name(name) if name in given else env_var_name(name)
    value = given.get(name) or os.environ.get(env_var_name(name)) or entry["input"]
    reason = str(entry["msg"]).removeprefix("Value error, ")
    return f'{source}: "{value}" is invalid: {reason[:1].lower()}{reason[1:]}'


def parse_seconds(flag: str, text: str) -> float:
    """Parse a number of seconds or a duration with units, such as `90` or `1m30s`.

    Raises:
        UsageError: The value is malformed.
    """
    try:
        seconds = to_seconds(text)
    except ValueError as error:
        raise UsageError(f"{flag}: {error}") from error
    if not 0 <= seconds < math.inf:
        raise UsageError(f'{flag}: duration "{text}" is invalid: {DURATION_FIX}')
    return seconds
