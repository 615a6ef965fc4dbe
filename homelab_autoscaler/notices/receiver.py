"""Posting to a URL that is a secret: no text that leaves this module holds any part of it."""

from __future__ import annotations

import base64
import http.client
import re
import urllib.request
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import SplitResult, unquote_to_bytes, urlsplit

from homelab_autoscaler.notices.formats import render

if TYPE_CHECKING:
    from homelab_autoscaler.notices.formats import NoticeFormat
    from homelab_autoscaler.notices.notice import Notice

_TIMEOUT: Final = 5.0
_LATER: Final = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)


class NotDeliveredError(Exception):
    """The receiver does not have the notice.

    Attributes:
        again_after: least seconds before another try; None if another would fare no better.
    """

    def __init__(self, why: str, again_after: float | None = 0.0) -> None:
        super().__init__(why)
        self.again_after = again_after


class Receiver:
    """Whoever answers at a URL. Redirects are not followed; the proxy variables of the environment are.

    Args:
        url: itself, or a file with it, which is read for each notice. `user:password@` becomes basic authentication.
        form: of what is posted.

    Raises:
        NotDeliveredError: there is no usable URL.
    """

    def __init__(self, url: str | Path, form: NoticeFormat) -> None:
        self._source = url
        self._form = form
        self._url()

    def post(self, notice: Notice) -> None:
        """Try once.

        Raises:
            NotDeliveredError: there was no answer, or none of 2xx.
        """
        url = self._url()
        headers, body = render(notice, self._form)
        headers["User-Agent"] = "homelab-autoscaler"
        login, _, host = url.netloc.rpartition("@")
        if login:
            headers["Authorization"] = f"Basic {base64.b64encode(unquote_to_bytes(login)).decode()}"
        opener = urllib.request.OpenerDirector()
        for handler in (urllib.request.ProxyHandler, urllib.request.HTTPHandler, urllib.request.HTTPSHandler):
            opener.add_handler(handler())
        request = urllib.request.Request(url._replace(netloc=host).geturl(), body, headers)  # noqa: S310 - http(s) alone
        try:
            with opener.open(request, timeout=_TIMEOUT) as answer:
                status, wait = answer.status, answer.headers.get("Retry-After", "")
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise NotDeliveredError(f"no answer ({type(error.__context__ or error).__name__})") from None
        if status >= HTTPStatus.INTERNAL_SERVER_ERROR or status in _LATER:
            raise NotDeliveredError(f"HTTP {status}", float(wait) if wait.isdecimal() else 0.0)
        if status >= HTTPStatus.MULTIPLE_CHOICES:
            raise NotDeliveredError(f"HTTP {status}: check the URL and --notify-format", None)

    def _url(self) -> SplitResult:
        source = self._source
        try:
            text = (source.read_text(encoding="ascii") if isinstance(source, Path) else source).strip()
            url = urlsplit(text)
            if re.fullmatch(r"https?://[!-~]+", text) and url.hostname and url.port != 0:
                return url
        except OSError as error:
            raise NotDeliveredError(f"the file with the URL cannot be read: {error.strerror}") from None
        except ValueError:
            pass
        raise NotDeliveredError("this is no URL (it is a secret, so not shown): write https://HOST/PATH, in ASCII")
