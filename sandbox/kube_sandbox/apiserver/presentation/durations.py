"""Formatting of ages and durations in the style of kubectl."""

from datetime import datetime


def format_age(text: str | None, now: datetime) -> str:
    """Format the time since an RFC 3339 timestamp, for example `45s`, `7m14s` or `3d5h`.

    A missing timestamp gives `<unknown>`. A malformed or future one gives `<invalid>`.
    """
    if not text:
        return "<unknown>"
    try:
        timestamp = datetime.fromisoformat(text)
    except ValueError:
        return "<invalid>"
    return format_duration((now - timestamp).total_seconds())


def format_duration(seconds: float) -> str:
    """Format a duration with at most two units, like `duration.HumanDuration` in k8s.io/apimachinery."""
    if seconds < -1:  # Tolerate a little clock skew.
        return "<invalid>"
    total_seconds = max(0, int(seconds))
    minutes, hours, days = total_seconds // 60, total_seconds // 3600, total_seconds // 86400
    if total_seconds < 120:
        return f"{total_seconds}s"
    if minutes < 10:
        remainder = total_seconds % 60
        return f"{minutes}m{remainder}s" if remainder else f"{minutes}m"
    if minutes < 180:
        return f"{minutes}m"
    if hours < 8:
        remainder = minutes % 60
        return f"{hours}h{remainder}m" if remainder else f"{hours}h"
    if hours < 48:
        return f"{hours}h"
    if hours < 192:  # 8 days
        remainder = hours % 24
        return f"{days}d{remainder}h" if remainder else f"{days}d"
    if days < 730:  # 2 years
        return f"{days}d"
    years, remainder = divmod(days, 365)
    if days < 2920 and remainder:  # 8 years
        return f"{years}y{remainder}d"
    return f"{years}y"
