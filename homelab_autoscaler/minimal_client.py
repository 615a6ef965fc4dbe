"""A minimal Kubernetes API client, built on the standard library and `bounded_json`.

The reclaim agent and the watcher use it, because they must stay small.
It authenticates with the pod's ServiceAccount, or with a kubeconfig for local testing.
"""

import base64
import http.client
import json
import logging
import os
import socket
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

from homelab_api import bounded_json

if TYPE_CHECKING:
    import threading
    from collections.abc import Callable, Iterator, Mapping

_SERVICE_ACCOUNT_DIR: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")


class ServerConfigError(Exception):
    """No usable API server is configured. The message explains the fix."""


def _no_token() -> str | None:
    return None


@dataclass(frozen=True, slots=True)
class ServerConfig:
    """The address and credentials of an API server.

    Attributes:
        prefix: Prefix for all request paths.
        tls: The TLS context, or None for plain HTTP.
        token: Returns the bearer token. It is called for each request, because the kubelet rotates the token.
        namespace: The namespace of the pod or of the kubeconfig context.
    """

    host: str
    port: int
    prefix: str = ""
    tls: ssl.SSLContext | None = field(default=None, repr=False)
    token: Callable[[], str | None] = field(default=_no_token, repr=False)
    namespace: str | None = None


def load_server_config(
    kubeconfig: str | None = None,
    context: str | None = None,
    environ: Mapping[str, str] | None = None,
    service_account_dir: Path = _SERVICE_ACCOUNT_DIR,
) -> ServerConfig:
    """Load the API server settings from `kubeconfig`, the pod's ServiceAccount or $KUBECONFIG, in that order.

    Raises:
        ServerConfigError: None of them is available, or the selected one is invalid.
    """
    environ = os.environ if environ is None else environ
    host = environ.get("KUBERNETES_SERVICE_HOST")
    try:
        if not kubeconfig and host:
            return _load_in_cluster(host, int(environ.get("KUBERNETES_SERVICE_PORT", "443")), service_account_dir)
        path = kubeconfig or environ.get("KUBECONFIG")
        if not path:
            raise ServerConfigError("no API server is configured. Run this command in a pod, or pass --kubeconfig")
        return _load_kubeconfig(Path(path), context)
    except OSError as error:
        raise ServerConfigError(f"{error.filename}: {error.strerror}") from error
    except ValueError as error:
        raise ServerConfigError(str(error)) from error


def _load_in_cluster(host: str, port: int, service_account_dir: Path) -> ServerConfig:
    token_file = service_account_dir / "token"
    return ServerConfig(
        host=host,
        port=port,
        tls=_tls_context(cafile=str(service_account_dir / "ca.crt")),
        token=lambda: token_file.read_text(encoding="ascii").strip(),
        namespace=(service_account_dir / "namespace").read_text(encoding="ascii").strip(),
    )


def _load_kubeconfig(path: Path, context_name: str | None) -> ServerConfig:
    from homelab_autoscaler.util import yaml_text  # noqa: PLC0415 - not needed in a pod, and it costs memory

    try:
        content = yaml_text.load_kubeconfig(yaml_text.read_file(path))
    except yaml_text.YamlError as error:
        raise ServerConfigError(f"kubeconfig {path} cannot be used: {error}") from error
    context = _find_entry(content, "context", context_name or content.get("current-context"), path)
    cluster = _find_entry(content, "cluster", context.get("cluster"), path)
    user = _find_entry(content, "user", context.get("user"), path) if context.get("user") else {}
    for entry, unsupported_keys in ((user, ("exec", "auth-provider", "username")), (cluster, ("proxy-url",))):
        for key in unsupported_keys:
            if entry.get(key):
                raise ServerConfigError(
                    f"kubeconfig {path} uses {key}, which this command does not support. Use a kubeconfig with a token"
                )
    url = urlsplit(str(cluster.get("server")))
    if url.scheme not in {"http", "https"} or not url.hostname:
        raise ServerConfigError(f"kubeconfig {path} has no valid server URL: {cluster.get('server')}")
    secure = url.scheme == "https"
    default_port = http.client.HTTPS_PORT if secure else http.client.HTTP_PORT
    return ServerConfig(
        host=url.hostname,
        port=url.port or default_port,
        prefix=url.path.rstrip("/"),
        tls=_kubeconfig_tls(cluster, user, path.parent) if secure else None,
        token=_token_source(user, path.parent),
        namespace=context.get("namespace"),
    )


def _find_entry(content: dict[str, Any], section: str, name: str | None, path: Path) -> dict[str, Any]:
    """Return the settings of a named "context", "cluster" or "user" in the kubeconfig at `path`."""
    for entry in content.get(f"{section}s") or []:
        if entry.get("name") == name:
            settings: dict[str, Any] = entry.get(section) or {}
            return settings
    raise ServerConfigError(f'kubeconfig {path} has no {section} named "{name}"')


def _token_source(user: dict[str, Any], kubeconfig_dir: Path) -> Callable[[], str | None]:
    if user.get("tokenFile"):
        file = kubeconfig_dir / user["tokenFile"]
        return lambda: file.read_text(encoding="ascii").strip()
    return lambda: user.get("token")


def _kubeconfig_tls(cluster: dict[str, Any], user: dict[str, Any], kubeconfig_dir: Path) -> ssl.SSLContext:
    ca_data = _data_or_file(cluster, "certificate-authority", kubeconfig_dir)
    tls = _tls_context(cadata=ca_data.decode()) if ca_data else _tls_context()
    if cluster.get("insecure-skip-tls-verify"):
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE
    certificate, key = (_data_or_file(user, name, kubeconfig_dir) for name in ("client-certificate", "client-key"))
    if certificate and key:
        # The ssl module only loads client certificates from files. An in-memory file keeps the key off the disk.
        descriptor = os.memfd_create("client", os.MFD_CLOEXEC)
        try:
            os.write(descriptor, certificate + b"\n" + key)
            tls.load_cert_chain(f"/proc/self/fd/{descriptor}")
        finally:
            os.close(descriptor)
    return tls


def _data_or_file(entry: dict[str, Any], key: str, kubeconfig_dir: Path) -> bytes | None:
    """Return the value of `<key>-data` or the content of the file that `<key>` names, or None."""
    if entry.get(f"{key}-data"):
        return base64.b64decode(entry[f"{key}-data"])
    return (kubeconfig_dir / entry[key]).read_bytes() if entry.get(key) else None


def _tls_context(cafile: str | None = None, cadata: str | None = None) -> ssl.SSLContext:
    tls = ssl.create_default_context(cafile=cafile, cadata=cadata)
    # Python enables strict checks by default, which reject the CA certificates of some clusters.
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return tls


_REQUEST_TIMEOUT: Final = 5.0
"""Request timeout in seconds."""
_WATCH_TIMEOUT: Final = 240
"""Seconds after which the API server closes a watch."""
_USER_AGENT: Final = "homelab-autoscaler-agent"
_USED_FIELDS: Final = bounded_json.Projection(
    fields={
        "metadata": dict.fromkeys(("name", "uid", "resourceVersion", "annotations")),
        "status": {"nodeInfo": {"machineID": None}},  # Of a Node.
        "data": None,  # Of a ConfigMap.
        "message": None,  # Of an error.
    },
    limit=512 * 1024,
    expendable=("metadata.annotations",),
)
"""The fields that are read. Responses contain no others."""


class RequestError(Exception):
    """A request to the API server failed.

    Attributes:
        status: The HTTP status code, or 0 if there was no valid response.
    """

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


class MinimalClient:
    """Sends requests over one persistent connection. Use one client per thread."""

    def __init__(self, server: ServerConfig) -> None:
        self._server = server
        self._connection: http.client.HTTPConnection | None = None
        self._watch_socket: socket.socket | None = None
        self._watch_stopped = False

    def get(self, path: str) -> dict[str, Any]:
        """Get an object.

        Raises:
            RequestError: The request failed.
        """
        return self._request("GET", path, body=None, content_type=None)

    def list(self, path: str) -> dict[str, Any]:
        """Get a list.

        Raises:
            RequestError: The request failed.
        """
        return self._request("GET", path, body=None, content_type=None, envelope="items")

    def patch(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Apply a merge patch. The patch must be idempotent, because it is resent if the connection breaks.

        Raises:
            RequestError: The request was denied, or its result is unknown.
        """
        return self._request("PATCH", path, body, "application/merge-patch+json")

    def create(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Create an object.

        Raises:
            RequestError: The request was denied, or its result is unknown.
        """
        return self._request("POST", path, body, "application/json")

    def watch(self, path: str, query: str) -> Iterator[dict[str, Any]]:
        """Yield watch events until the API server closes the watch.

        Raises:
            RequestError: The request was denied or the connection broke.
        """
        try:
            connection = self._connect(_WATCH_TIMEOUT + _REQUEST_TIMEOUT)
        except OSError as error:
            raise RequestError(
                status=0, message=f"cannot reach the API server at {self._server.host}:{self._server.port}: {error}"
            ) from error
        response = None
        self._watch_socket = connection.sock
        try:
            # Checked only after `_watch_socket` is set, so that a concurrent `stop_watch` cannot be missed.
            if self._watch_stopped:
                return
            target = f"{path}?watch=true&allowWatchBookmarks=true&timeoutSeconds={_WATCH_TIMEOUT}&{query}"
            response = self._send(connection, "GET", target, body=None, content_type=None)
            if response.status != http.client.OK:
                _parse_response(response)  # Raises RequestError for an error status.
            for line in response:
                yield bounded_json.read([line], _USED_FIELDS, "object")
        except (OSError, http.client.HTTPException, ValueError) as error:
            raise RequestError(status=0, message=f"the watch failed: {error!r}") from error
        finally:
            self._watch_socket = None
            if response is not None:
                response.close()
            connection.close()

    def stop_watch(self) -> None:
        """Interrupt the watch that runs in another thread and prevent new watches."""
        self._watch_stopped = True
        watch_socket = self._watch_socket
        if watch_socket is not None:
            with suppress(OSError):
                # Call the base class, because `SSLSocket.shutdown` discards TLS state that the other thread is using.
                socket.socket.shutdown(watch_socket, socket.SHUT_RDWR)

    def close(self) -> None:
        """Close the connection. The next request opens a new one."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _request(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None,
        content_type: str | None,
        envelope: bounded_json.Envelope | None = None,
    ) -> dict[str, Any]:
        reused_connection = self._connection is not None
        try:
            return self._request_once(method, path, body, content_type, envelope)
        except RequestError as error:
            server_responded = bool(error.status)
            if server_responded or not reused_connection:
                raise
        # Retry once, because the server may have closed the idle connection.
        return self._request_once(method, path, body, content_type, envelope)

    def _request_once(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None,
        content_type: str | None,
        envelope: bounded_json.Envelope | None,
    ) -> dict[str, Any]:
        try:
            if self._connection is None:
                self._connection = self._connect(_REQUEST_TIMEOUT)
            return _parse_response(self._send(self._connection, method, path, body, content_type), envelope)
        except (OSError, http.client.HTTPException, ValueError) as error:
            self.close()
            raise RequestError(
                status=0,
                message=(
                    f"cannot reach the API server at {self._server.host}:{self._server.port}: "
                    f"{str(error) or repr(error)}"
                ),
            ) from error

    def _connect(self, timeout: float) -> http.client.HTTPConnection:
        server = self._server
        connection: http.client.HTTPConnection
        if server.tls:
            connection = http.client.HTTPSConnection(server.host, server.port, timeout=timeout, context=server.tls)
        else:
            connection = http.client.HTTPConnection(server.host, server.port, timeout=timeout)
        connection.connect()
        # Use TCP keepalive to detect a dead server within 30 seconds: 15 idle seconds, then 3 probes 5 seconds apart.
        for option, value in ((socket.TCP_KEEPIDLE, 15), (socket.TCP_KEEPINTVL, 5), (socket.TCP_KEEPCNT, 3)):
            with suppress(OSError):
                connection.sock.setsockopt(socket.IPPROTO_TCP, option, value)
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        return connection

    def _send(
        self,
        connection: http.client.HTTPConnection,
        method: str,
        path: str,
        body: dict[str, Any] | None,
        content_type: str | None,
    ) -> http.client.HTTPResponse:
        headers = {"Accept": "application/json", "User-Agent": _USER_AGENT}
        if content_type:
            headers["Content-Type"] = content_type
        token = self._server.token()
        if token:
            headers["Authorization"] = f"Bearer {token}"
        data = None if body is None else json.dumps(body).encode()
        connection.request(method, self._server.prefix + path, data, headers)
        return connection.getresponse()


def _parse_response(
    response: http.client.HTTPResponse, envelope: bounded_json.Envelope | None = None
) -> dict[str, Any]:
    chunks = iter(partial(response.read, bounded_json.CHUNK_SIZE), b"")
    if response.status < http.client.BAD_REQUEST:
        return bounded_json.read(chunks, _USED_FIELDS, envelope)
    try:
        message = bounded_json.read(chunks, _USED_FIELDS)["message"]
    except ValueError, KeyError:
        message = response.reason
        response.read()  # The connection is reused.
    raise RequestError(response.status, f"{response.status}: {message}")


_LOG: Final = logging.getLogger("api")
_MIN_BACKOFF: Final = 1.0
_MAX_BACKOFF: Final = 30.0


class ObjectWatch:
    """Passes each version of one object to `on_update`, or None if it does not exist.

    It needs its own thread and client.
    """

    def __init__(
        self, api: MinimalClient, collection_path: str, name: str, on_update: Callable[[dict[str, Any] | None], object]
    ) -> None:
        self._api = api
        self._collection_path = collection_path
        self._name = name
        self._on_update = on_update

    def run(self, stop: threading.Event) -> None:
        """List and watch until `stop` is set. The last version stays in effect during an API outage."""
        backoff = _MIN_BACKOFF
        while not stop.is_set():
            try:
                self.list_and_watch()
                backoff = _MIN_BACKOFF
            except RequestError as error:
                is_first_failure = backoff == _MIN_BACKOFF and not stop.is_set()
                level = logging.WARNING if is_first_failure else logging.DEBUG
                _LOG.log(level, "cannot read %s/%s: %s", self._collection_path, self._name, error)
                backoff = min(backoff * 2, _MAX_BACKOFF)
            stop.wait(backoff)
        self._api.close()

    def interrupt(self) -> None:
        """Interrupt the current watch, so that `run` notices its stop event."""
        self._api.stop_watch()

    def list_and_watch(self) -> None:
        """List the object, then watch it until the watch ends. The list detects a deletion between two watches.

        Raises:
            RequestError: A request failed.
        """
        selector = f"fieldSelector=metadata.name%3D{self._name}"
        listed = self._api.list(f"{self._collection_path}?{selector}")
        items = listed.get("items")
        self._on_update(items[0] if items else None)
        version = listed["metadata"]["resourceVersion"]
        self._api.close()  # The watch opens its own connection, so this one would be idle.
        for event in self._api.watch(self._collection_path, f"{selector}&resourceVersion={version}"):
            match event["type"]:
                case "ADDED" | "MODIFIED":
                    self._on_update(event["object"])
                case "DELETED":
                    self._on_update(None)
                case "ERROR":
                    return  # For example, the resourceVersion has expired. `run` then lists again.
