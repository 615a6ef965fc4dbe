"""Exposes the `CONFIGURABLE` settings as flags of the `manager` command, and as environment variables.

A new field gets its flag, variable and help text without a change here. Flags override the environment, which overrides
the defaults. The model validates all values, so errors read the same for every source.
"""

import inspect
import math
import os
import re
from typing import TYPE_CHECKING, Annotated, Final

import typer
from pydantic import ValidationError

from homelab_api.docstrings import field_descriptions
from homelab_api.schema import DURATION_FIX
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.help import ADVANCED_HEADING
from homelab_autoscaler.settings import CONFIGURABLE, ENV_PREFIX, Settings, is_duration, to_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping


_SERVICE_LINK: Final = re.compile(r".*_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_\d+_(TCP|UDP|SCTP).*)?)")
"""The variables that Kubernetes sets for each Service, unless a pod has `enableServiceLinks: false`."""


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
    parameters = [*declared, *(_parameter(name) for name in CONFIGURABLE)]
    function.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]
    function.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return function


def _parameter(name: str) -> inspect.Parameter:
    option = typer.Option(
        flag_name(name),
        help=field_descriptions(Settings)[name],
        metavar="DURATION" if is_duration(CONFIGURABLE[name]) else "NUMBER",
        rich_help_panel=ADVANCED_HEADING,
    )
    annotation = Annotated[str | None, option]
    return inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=None, annotation=annotation)


def read_settings(flag_values: Mapping[str, str | None], time_factor: float = 1.0) -> Settings:
    """Return the settings from flags, environment and defaults, with all durations divided by `time_factor`.

    `flag_values` has None for each flag that was not given.

    Raises:
        UsageError: A value is invalid, or an environment variable is unknown. The message names the flag or variable.
    """
    given = {name: (env_var_name(name), value) for name, value in _read_environment().items()}
    given |= {name: (flag_name(name), value) for name, value in flag_values.items() if value is not None}
    try:
        return Settings.model_validate({name: value for name, (_, value) in given.items()}).scaled(time_factor)
    except ValidationError as error:
        messages = (_describe_invalid_value(*given[str(entry["loc"][0])], entry["msg"]) for entry in error.errors())
        raise UsageError("\n".join(messages)) from error
    except ValueError as error:  # Raised by `scaled`.
        raise UsageError(f"--time-factor: {error}") from error


def _read_environment() -> dict[str, str]:
    """Return the values of the environment variables that start with `ENV_PREFIX`, by setting name."""
    settings = {env_var_name(name): name for name in CONFIGURABLE}
    own = [key for key in os.environ if key.upper().startswith(ENV_PREFIX) and not _SERVICE_LINK.fullmatch(key)]
    if unknown := [key for key in own if key.upper() not in settings]:
        raise UsageError(
            f"unknown environment variable {', '.join(unknown)}. Unset it, or remove it from the Helm value extraEnv. "
            f"The settings are listed in {docs_link('reference/settings.md')}"
        )
    return {settings[key.upper()]: os.environ[key] for key in own}


def _describe_invalid_value(source: str, value: str, message: str) -> str:
    """Return the error for a flag or variable, from the `message` of pydantic."""
    reason = message.removeprefix("Value error, ")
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
