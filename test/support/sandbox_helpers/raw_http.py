"""A low-level API server client for requests that no client library would send."""

from __future__ import annotations

import base64
import http.client
import json
import socket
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

    def connect(self) -> socket.socket:
        """Open a socket to the API server, with TLS if the server uses it."""
        plain = socket.create_connection(self.address, timeout=30)
        return self._tls.wrap_socket(plain, server_hostname=self.address[0]) if self._tls else plain

    def head(self, method, path, *lines):
        """Return the request line and headers as bytes."""
        standard_lines = [f"{method} {path} HTTP/1.1", f"Host: {self.address[0]}:{self.address[1]}"]
        if self.token:
            standard_lines.append(f"Authorization: Bearer {self.token}")
        return "\r\n".join([*standard_lines, *lines, "", ""]).encode()
