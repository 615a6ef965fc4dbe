"""Notices in the manager; what sends them is loaded only where a URL is given."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_autoscaler.cli.failure import UsageError
from homelab_autoscaler.notices.formats import NoticeFormat

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Manager


@dataclass(frozen=True, slots=True)
class NoticeFlags:
    """Notices as typed; with neither a URL nor a file there are none."""

    url: str = field(default="", repr=False)
    url_file: str = ""
    form: NoticeFormat = NoticeFormat.JSON


def add_notices(manager: Manager, flags: NoticeFlags) -> None:
    """Let the manager send notices while it leads.

    Raises:
        UsageError: there are two URLs, or the one is none.
    """
    if not flags.url and not flags.url_file:
        return
    if flags.url and flags.url_file:
        raise UsageError("--notify-url (or NOTIFY_URL) and --notify-url-file contradict each other: give one of them")
    from homelab_autoscaler.notices.notifier import Notifier  # noqa: PLC0415 - most managers send none
    from homelab_autoscaler.notices.receiver import NotDeliveredError, Receiver  # noqa: PLC0415 - the same

    try:
        receiver = Receiver(flags.url or Path(flags.url_file), flags.form)
    except NotDeliveredError as error:
        raise UsageError(f"{'--notify-url' if flags.url else '--notify-url-file'}: {error}") from None
    notifier = Notifier(receiver, manager.clock)
    manager.recorder.on_event(notifier.hear)
    manager.add(notifier)
