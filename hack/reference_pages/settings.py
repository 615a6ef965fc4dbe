"""Renders the page that lists the operator's settings."""

from __future__ import annotations

from datetime import timedelta

from homelab_api.meta import format_duration
from homelab_autoscaler.settings import ENV_PREFIX, DurationMarker, Settings
from reference_pages import GENERATED_NOTE

SETTINGS_TEXT = f"""{GENERATED_NOTE}
# Settings

Every number that the manager runs by. Each can be set in the manager's environment as `{{prefix}}<NAME>`,
for example `{{prefix}}JOB_TIMEOUT=6m`. Times are seconds, or a duration with a unit. A number that is out of
range stops the manager at its start and names the setting.

One boot can take {{budget}}: `job_timeout` + `monitor_poll` + `registration_wait` + `gate_timeout` +
`uncordon_retry_max` + `deadline_slack`. A claim's deadline is at least that far from its request; a group's
`maxNodeProvisionTime` and a slot's `timeoutSeconds` only lengthen it.

{{table}}
"""


def settings_page() -> str:
    """Return the page that lists every setting with its default."""
    lines = ["| Setting | Default | Meaning |", "|---|---|---|"]
    for name, field in Settings.model_fields.items():
        is_duration = any(isinstance(annotation, DurationMarker) for annotation in field.metadata)
        default = format_duration(timedelta(seconds=field.default)) if is_duration else str(field.default)
        meaning = " ".join((field.description or "").split())
        lines.append(f"| `{name}` | {default} | {meaning} |")
    budget = format_duration(timedelta(seconds=Settings.model_construct().boot_budget))
    return SETTINGS_TEXT.format(prefix=ENV_PREFIX, budget=budget, table="\n".join(lines))
