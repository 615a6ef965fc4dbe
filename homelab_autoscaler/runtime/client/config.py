"""Loads the address of the API server and the credentials, from a kubeconfig or a ServiceAccount.

The `kubernetes` package handles token files, exec plugins, client certificates, CA bundles and proxies. It is imported
only when needed, because importing it is slow.
"""

import copy
import os
import ssl
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, override

import urllib3
from urllib3.connection import HTTPSConnection
from urllib3.util import create_urllib3_context

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from urllib3.connectionpool import HTTPConnectionPool

    from homelab_api.meta import JsonObject

SOURCE_SERVICE_ACCOUNT = "service account"
"""The `source` of an in-cluster configuration."""
_TOKEN_FILE: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount/token")
_NAMESPACE_FILE: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


class ConfigError(Exception):
    """There is no usable client configuration. The message explains why and how to fix it."""


def _no_authorization() -> str | None:
    return None


@dataclass(frozen=True, slots=True)
class ClientConfig:
    """The settings for connecting to an API server.

    Attributes:
        host: The base URL, such as `https://10.0.0.1:6443`.
        namespace: The namespace of the kubeconfig context or of the pod, or None.
        authorization: Returns the Authorization header, refreshing it if necessary. It can block on an exec plugin.
        make_pool: Creates a connection pool of the given size for `host`.
        make_anonymous_pool: Like `make_pool`, but the connections present no client certificate.
        source: The origin of the configuration, for messages.
    """

    host: str
    namespace: str | None = None
    authorization: Callable[[], str | None] = field(default=_no_authorization, repr=False)
    make_pool: Callable[[int], HTTPConnectionPool] = field(default=lambda _: _raise_missing_make_pool(), repr=False)
    make_anonymous_pool: Callable[[int], HTTPConnectionPool] = field(
        default=lambda _: _raise_missing_make_pool(), repr=False
    )
    source: str = "code"

    def with_token(self, token: str) -> ClientConfig:
        """Return a configuration for the same server whose only credential is a bearer token."""
        return replace(self, authorization=lambda: f"Bearer {token}", make_pool=self.make_anonymous_pool)

    @classmethod
    def for_url(cls, url: str, *, token: str | None = None, ca_file: str | None = None) -> ClientConfig:
        """Return a configuration for a URL, with an optional bearer token and CA file."""

        def make_pool(size: int) -> HTTPConnectionPool:
            tls: dict[str, Any] = {"ca_certs": ca_file} if url.startswith("https") else {}
            return urllib3.connection_from_url(url, maxsize=size, block=False, **tls)

        return cls(
            host=url.rstrip("/"),
            authorization=lambda: f"Bearer {token}" if token else None,
            make_pool=make_pool,
            make_anonymous_pool=make_pool,
            source=url,
        )

    @classmethod
    def from_kubeconfig(cls, content: JsonObject, context: str | None = None) -> ClientConfig:
        """Return a configuration from a parsed kubeconfig. Relative paths refer to the working directory.

        Raises:
            ConfigError: The kubeconfig is invalid.
        """
        from kubernetes.config import ConfigException, load_kube_config_from_dict  # noqa: PLC0415 - slow to import

        configuration = _new_configuration()
        try:
            load: Any = load_kube_config_from_dict
            load(content, context=context, client_configuration=configuration)
        except (ConfigException, OSError, ValueError, KeyError, TypeError) as error:
            raise ConfigError(f"the kubeconfig cannot be used: {error}") from error
        return _from_kubernetes_configuration(configuration, _context_namespace(content, context), "kubeconfig content")


def _raise_missing_make_pool() -> HTTPConnectionPool:
    raise ConfigError("this ClientConfig has no make_pool: create it with load_config, for_url or from_kubeconfig")


def load_config(
    kubeconfig: str | None = None,
    context: str | None = None,
    environ: Mapping[str, str] | None = None,
) -> ClientConfig:
    """Load the client configuration from the first available source.

    The order is `kubeconfig`, the files in KUBECONFIG, the pod's ServiceAccount, and `~/.kube/config`. The
    ServiceAccount is skipped if `context` is given.

    Raises:
        ConfigError: No configuration was found, or it is invalid.
    """
    environ = os.environ if environ is None else environ
    path = kubeconfig or environ.get("KUBECONFIG") or ""
    in_cluster = bool(environ.get("KUBERNETES_SERVICE_HOST"))
    if not path and in_cluster and context is None:
        return _in_cluster(environ)
    if not path:
        default = Path.home() / ".kube" / "config"
        if not default.exists():
            raise ConfigError(
                f"no API server is configured. Pass --kubeconfig, set KUBECONFIG, create {default}, or run in a pod "
                "with a ServiceAccount"
            )
        path = str(default)
    return _from_files(path, context)


def _from_files(path: str, context: str | None) -> ClientConfig:
    from kubernetes.config import ConfigException, load_kube_config_from_dict  # noqa: PLC0415 - slow to import

    files = [Path(part) for part in path.split(os.pathsep) if part]
    missing = [str(file) for file in files if not file.exists()]
    if len(missing) == len(files):
        raise ConfigError(f"kubeconfig not found: {', '.join(missing)}")
    configuration = _new_configuration()
    try:
        content = _merge_kubeconfigs([(file, _read_kubeconfig(file)) for file in files if file.exists()])
        if not (context or content["current-context"]):
            raise ConfigError(f"kubeconfig {path} cannot be used: it has no current-context. Pass --context")
        load: Any = load_kube_config_from_dict
        load(content, context=context, client_configuration=configuration)
    except (ConfigException, OSError, ValueError, KeyError, TypeError) as error:
        raise ConfigError(f"kubeconfig {path} cannot be used: {error}") from error
    return _from_kubernetes_configuration(configuration, _context_namespace(content, context), path)


def _read_kubeconfig(file: Path) -> JsonObject:
    from homelab_autoscaler.util import yaml_text  # noqa: PLC0415 - only needed with files

    try:
        return yaml_text.load_kubeconfig(yaml_text.read_file(file))
    except yaml_text.YamlError as error:
        raise ConfigError(f"kubeconfig {file} cannot be used: {error}") from error


# For each section of a kubeconfig: the key of an entry's settings, and the settings that are file paths.
_PATH_FIELDS: Final = {
    "clusters": ("cluster", ("certificate-authority",)),
    "users": ("user", ("client-certificate", "client-key", "tokenFile")),
}


def _merge_kubeconfigs(files: list[tuple[Path, JsonObject]]) -> JsonObject:
    """Merge several kubeconfig files as kubectl does.

    The first entry with a given name wins, and so does the first current context. Relative paths refer to the
    directory of the file that contains the entry.
    """
    merged: JsonObject = {"apiVersion": "v1", "kind": "Config", "current-context": ""}
    entries_by_section: dict[str, dict[str, JsonObject]] = {"clusters": {}, "contexts": {}, "users": {}}
    for file, content in files:
        merged["current-context"] = merged["current-context"] or content.get("current-context") or ""
        for section, by_name in entries_by_section.items():
            for entry in content.get(section) or []:
                by_name.setdefault(str(entry["name"]), _resolve_paths(entry, section, file.resolve().parent))
    return merged | {section: list(by_name.values()) for section, by_name in entries_by_section.items()}


def _resolve_paths(entry: JsonObject, section: str, folder: Path) -> JsonObject:
    """Return a kubeconfig entry whose relative paths have been resolved against `folder`."""
    key, fields = _PATH_FIELDS.get(section, ("context", ()))
    settings = dict(entry.get(key) or {})
    for field_name in fields:
        if settings.get(field_name):
            settings[field_name] = str(folder / settings[field_name])
    command = (settings.get("exec") or {}).get("command") or ""
    if "/" in command:  # A bare command name is looked up in PATH instead.
        settings["exec"] = {**settings["exec"], "command": str(folder / command)}
    return {**entry, key: settings}


def _in_cluster(environ: Mapping[str, str]) -> ClientConfig:
    from kubernetes.config import ConfigException  # noqa: PLC0415 - slow to import
    from kubernetes.config.incluster_config import (  # noqa: PLC0415
        SERVICE_CERT_FILENAME,
        InClusterConfigLoader,
    )

    configuration = _new_configuration()
    try:
        loader: Any = InClusterConfigLoader
        loader(
            token_filename=str(_TOKEN_FILE), cert_filename=SERVICE_CERT_FILENAME, environ=dict(environ)
        ).load_and_set(configuration)
    except (ConfigException, OSError) as error:
        raise ConfigError(f"the pod's ServiceAccount cannot be used: {error}") from error
    namespace = _NAMESPACE_FILE.read_text().strip() if _NAMESPACE_FILE.exists() else None
    return _from_kubernetes_configuration(configuration, namespace or None, SOURCE_SERVICE_ACCOUNT)


def _new_configuration() -> Any:
    from kubernetes.client import Configuration  # noqa: PLC0415 - slow to import

    configuration = Configuration()
    configuration.retries = False
    return configuration


def _context_namespace(content: object, context: str | None) -> str | None:
    if not isinstance(content, dict):
        return None
    context_name = context or content.get("current-context")
    for entry in content.get("contexts") or []:
        if isinstance(entry, dict) and entry.get("name") == context_name:
            namespace = (entry.get("context") or {}).get("namespace")
            return str(namespace) if namespace else None
    return None


class _ClusterConnection(HTTPSConnection):
    """Accepts the same cluster CAs as kubectl. By default, Python rejects a CA without the key usage extension."""

    @override
    def connect(self) -> None:
        self.ssl_context = create_urllib3_context()
        self.ssl_context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        super().connect()


def _from_kubernetes_configuration(configuration: Any, namespace: str | None, source: str) -> ClientConfig:
    def make_pool(size: int, *, anonymous: bool = False) -> HTTPConnectionPool:
        from kubernetes.client.rest import RESTClientObject  # noqa: PLC0415 - slow to import
        from kubernetes.utils.keepalive import tcp_keepalive_socket_options  # noqa: PLC0415

        options = copy.copy(configuration)
        options.connection_pool_maxsize = size
        options.socket_options = tcp_keepalive_socket_options()
        if anonymous:  # The API server prefers a client certificate to a token.
            options.cert_file = options.key_file = None
        pool: HTTPConnectionPool = RESTClientObject(options).pool_manager.connection_from_url(configuration.host)
        if isinstance(pool, urllib3.HTTPSConnectionPool) and options.verify_ssl and options.ssl_ca_cert:
            pool.ConnectionCls = _ClusterConnection
        return pool

    def authorization() -> str | None:
        header = configuration.get_api_key_with_prefix("BearerToken", alias="authorization")
        if header:
            return str(header)
        if configuration.username:
            return str(configuration.get_basic_auth_token())
        return None

    return ClientConfig(
        host=str(configuration.host).rstrip("/"),
        namespace=namespace,
        authorization=authorization,
        make_pool=make_pool,
        make_anonymous_pool=partial(make_pool, anonymous=True),
        source=source,
    )
