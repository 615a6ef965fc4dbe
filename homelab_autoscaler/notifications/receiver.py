"""Posts notifications over HTTP. The URL is a secret, so no error message may contain any part of it."""

import base64
import http.client
import re
import urllib.request
from http import HTTPStatus
from typing import TYPE_CHECKING, Final
from urllib.parse import SplitResult, unquote_to_bytes, urlsplit

from homelab_autoscaler.notifications.notification import render_request
from homelab_autoscaler.power.transport.tls import context_for_pem

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.notifications.notification import Notification, NotificationFormat

_TIMEOUT: Final = 5.0
_ASCII_HTTP_URL: Final = re.compile(r"https?://[!-~]+")
"""`[!-~]` is printable ASCII without the space."""
_RETRYABLE_STATUSES: Final = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)


class DeliveryError(Exception):
    """A notification was not delivered.

    Attributes:
        retry_after: The minimum seconds before a retry, or None if retrying would not help.
    """

    def __init__(self, message: str, retry_after: float | None = 0.0) -> None:
        super().__init__(message)
        self.retry_after = retry_after


class NotificationReceiver:
    """The HTTP endpoint that receives notifications.

    Redirects are not followed. The proxy environment variables are respected.

    Args:
        read_url: Returns the URL. It is called again for each notification. `user:password@` is sent as basic
            authentication.
        body_format: The format of the request body.

    Raises:
        DeliveryError: The URL is invalid, or its file cannot be read.
    """

    def __init__(self, read_url: Callable[[], str], body_format: NotificationFormat) -> None:
        self._url_source = read_url
        self._body_format = body_format
        self._read_url()  # Reject an invalid URL now, not at the first notification.

    def post(self, notification: Notification) -> None:
        """Make one attempt to post the notification.

        Raises:
            DeliveryError: The request failed, or the status was not 2xx.
        """
        url = self._read_url()
        headers, body = render_request(notification, self._body_format)
        headers["User-Agent"] = "homelab-autoscaler"
        credentials, _, host = url.netloc.rpartition("@")
        if credentials:
            headers["Authorization"] = f"Basic {base64.b64encode(unquote_to_bytes(credentials)).decode()}"
        # Unlike `urlopen`, this opener does not follow redirects and does not raise for an error status.
        opener = urllib.request.OpenerDirector()
        opener.add_handler(urllib.request.ProxyHandler())
        opener.add_handler(urllib.request.HTTPHandler())
        opener.add_handler(urllib.request.HTTPSHandler(context=context_for_pem(None)))
        request = urllib.request.Request(url._replace(netloc=host).geturl(), body, headers)  # noqa: S310 - only http(s)
        try:
            with opener.open(request, timeout=_TIMEOUT) as response:
                status = response.status
                retry_after = response.headers.get("Retry-After", "")
        except (OSError, ValueError, http.client.HTTPException) as error:
            # Report only the type, because the message could contain the host. urllib wraps the original error.
            raise DeliveryError(
                f"no response from the notification URL ({type(error.__context__ or error).__name__})"
            ) from None
        if status >= HTTPStatus.INTERNAL_SERVER_ERROR or status in _RETRYABLE_STATUSES:
            retry_seconds = float(retry_after) if retry_after.isdecimal() else 0.0
            raise DeliveryError(f"HTTP {status}", retry_after=retry_seconds)
        if status >= HTTPStatus.MULTIPLE_CHOICES:
            raise DeliveryError(
                f"HTTP {status}. Check the notification URL and the Helm value notifications.format (flag "
                "--notify-format)",
                retry_after=None,
            )

    def _read_url(self) -> SplitResult:
        try:
            text = self._url_source().strip()
            url = urlsplit(text)
            # Reading `port` also validates it: it raises ValueError unless it is a number from 0 to 65535.
            if _ASCII_HTTP_URL.fullmatch(text) and url.hostname and url.port != 0:
                return url
        except OSError as error:
            raise DeliveryError(f"cannot read the file with the notification URL: {error.strerror}") from None
        except ValueError:
            pass  # The message could contain the URL, so use the general message below.
        raise DeliveryError(
            "the notification URL is invalid (not shown because it is secret). Use the form https://HOST/PATH with "
            "only ASCII characters"
        )
