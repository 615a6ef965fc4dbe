"""Adds notifications to the manager. The code that sends them is imported only if a URL is configured."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_autoscaler.cli.errors import UsageError

if TYPE_CHECKING:
    from homelab_autoscaler.notifications.notification import NotificationFormat
    from homelab_autoscaler.runtime import Manager


def add_notifications(manager: Manager, url_file: str, body_format: NotificationFormat) -> None:
    """Make the manager send notifications while it is the leader, unless `url_file` is empty.

    Raises:
        UsageError: The URL is invalid or unreadable.
    """
    if not url_file:
        return
    from homelab_autoscaler.notifications.notifier import Notifier  # noqa: PLC0415 - optional feature
    from homelab_autoscaler.notifications.receiver import (  # noqa: PLC0415 - keeps startup fast
        DeliveryError,
        NotificationReceiver,
    )

    try:
        receiver = NotificationReceiver(partial(Path(url_file).read_text, "ascii"), body_format)
    except DeliveryError as error:
        raise UsageError(f"--notify-url-file: {error}") from None
    notifier = Notifier(receiver, manager.clock)
    manager.recorder.on_event(notifier.enqueue)
    manager.add(notifier)
