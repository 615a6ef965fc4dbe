"""Renders the page that lists the operator's settings."""

from __future__ import annotations

from datetime import timedelta

from homelab_api.docstrings import field_descriptions
from homelab_api.meta import format_duration
from homelab_autoscaler.cli.settings_flags import env_var_name, flag_name, format_default
from homelab_autoscaler.settings import Settings, is_common
from reference_pages import GENERATED_NOTE

SETTINGS_TEXT = f"""{GENERATED_NOTE}
# Settings

This page lists the operator's timeouts and limits. Each is a flag of [`manager`](cli.md#manager) and an environment
variable, for example `--job-timeout=6m` or `{env_var_name("job_timeout")}=6m`. With Helm, add the flag to `extraArgs`.

A boot may take {{budget}}. A pool's `maxNodeProvisionTime` or a slot's `timeoutSeconds` can extend this deadline.

{{common}}

## Advanced settings

You rarely need these, so `--help` does not show them. The first five and `--job-timeout` add up to the time for a boot.

{{advanced}}
"""


def settings_page() -> str:
    """Return the page that lists every setting with its default."""
    budget = format_duration(timedelta(seconds=Settings.model_construct().boot_budget))
    return SETTINGS_TEXT.format(budget=budget, common=_table(common=True), advanced=_table(common=False))


def _table(*, common: bool) -> str:
    rows = (
        f"| `{flag_name(name)}` | {format_default(field)} | {field_descriptions(Settings)[name]} |"
        for name, field in Settings.model_fields.items()
        if is_common(field) is common
    )
    return "\n".join(["| Flag | Default | Description |", "|---|---|---|", *rows])
