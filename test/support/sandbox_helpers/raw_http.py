"""A low-level API server client for requests that no client library would send."""

import base64
import http.client
import json
import ssl
import urllib.parse
from typing import TYPE_CHECKING

import yaml

if TYPE_CHECKING:
    from pathlib import Path


class RawHttpClient:
    """Sends raw requests with the address and token from a kubeconfig."""

    def __init__(self, kubeconfig: Path) -> None:
        content = yaml.safe_load(kubeconfig.read_text())
        cluster = content["clusters"][0]["cluster"]
        url = urllib.parse.urlsplit(cluster["server"])
        self.address = (url.hostname, url.port)
        self.token = content["users"][0]["user"].get("token", "")
        ca_data = cluster.get("certificate-authority-data")
        secure = url.scheme == "https"
        ca_pem = base64.b64decode(ca_data).decode() if ca_data else None
        self._tls = ssl.create_default_context(cadata=ca_pem) if secure else None

    def send(self, method, path, body=None, content_type="application/json", accept="application/json", **headers):
        """Send one request and return (status, body). The body is parsed if it is JSON."""
        all_headers = {"Accept": accept, **{key.replace("_", "-"): value for key, value in headers.items()}}
        if self.token:
            all_headers.setdefault("Authorization", f"Bearer {self.token}")
        if body is not None:
            all_headers["Content-Type"] = content_type
        if self._tls:
            connection = http.client.HTTPSConnection(*self.address, timeout=30, context=self._tls)
        else:
            connection = http.client.HTTPConnection(*self.address, timeout=30)
        try:
            connection.request(method, path, body, all_headers)
            with connection.getresponse() as response:
                status, raw = response.status, response.read()
        finally:
            connection.close()
        try:
            return status, json.loads(raw)
        except ValueError:
            return status, raw.decode(errors="replace")
