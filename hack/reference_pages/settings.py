"""Renders the page that lists the operator's settings."""

from datetime import timedelta

from homelab_api.docstrings import field_descriptions
from homelab_api.meta import format_duration
from homelab_autoscaler.cli.settings_flags import env_var_name, flag_name
from homelab_autoscaler.settings import CONFIGURABLE, ENV_PREFIX, Settings, is_duration
from reference_pages import GENERATED_NOTE

SETTINGS_TEXT = f"""{GENERATED_NOTE}
# Settings

This page lists the operator's timeouts and limits. Each is a flag of [`manager`](cli.md#manager) and an environment
variable, for example `--job-timeout=6m` or `{env_var_name("job_timeout")}=6m`. With Helm, add the flag to `extraArgs`.
A duration is a number of seconds, or has [units](input.md#durations), such as `1m30s`.
An unknown flag or `{ENV_PREFIX}*` variable is an error.

A boot may take {{budget}}, which is the sum of the first six settings. A pool's `maxNodeProvisionTime` or a slot's
`timeoutSeconds` can extend this deadline.

{{table}}
"""


def settings_page() -> str:
    """Return the page that lists every setting with its default."""
    budget = format_duration(timedelta(seconds=Settings.model_construct().boot_budget))
    return SETTINGS_TEXT.format(budget=budget, table=_table())


def _table() -> str:
    rows = []
    for name, field in CONFIGURABLE.items():
        default = format_duration(timedelta(seconds=field.default)) if is_duration(field) else field.default
        rows.append(f"| `{flag_name(name)}` | {default} | {field_descriptions(Settings)[name]} |")
    return "\n".join(["| Flag | Default | Description |", "|---|---|---|", *rows])
