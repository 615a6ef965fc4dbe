"""Finds and parses the kubeconfig of a workload cluster.

The author of a kubeconfig must not be able to run a program, read a file or use the operator's own credentials. Only a
fixed list of fields is therefore accepted, and the `kubernetes` package, which supports all fields, is not used. No
error message contains a value from the kubeconfig.
"""

import base64
import hashlib
import re
import ssl
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from urllib3.util import parse_url

from homelab_api.core import Secret
from homelab_api.fivespot.v1beta1 import KubeconfigSecretRef
from homelab_autoscaler.util import yaml_text
from homelab_autoscaler.util.memory_file import in_memory_file

if TYPE_CHECKING:
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client

_LIMITS: Final = yaml_text.Limits(size=64 * 1024, depth=16, values=2000)
_HOST: Final = re.compile(r"[\w:-]{1,63}(\.[\w-]{1,63})*\.?", re.ASCII)
_TOKEN: Final = re.compile(r"[!-~]*")
_ACCEPTED_FIELDS: Final = {
    "cluster": ("server", "certificate-authority-data", "tls-server-name", "disable-compression", "extensions"),
    "user": ("token", "client-certificate-data", "client-key-data", "extensions"),
}
_USE_INLINE_CREDENTIALS: Final = "Use token, or client-certificate-data and client-key-data"
_FIX_BY_REJECTED_FIELD: Final = {
    **dict.fromkeys(
        ("exec", "auth-provider", "tokenFile", "client-certificate", "client-key", "username", "password"),
        _USE_INLINE_CREDENTIALS,
    ),
    **dict.fromkeys(("certificate-authority", "insecure-skip-tls-verify"), "Use certificate-authority-data"),
    **dict.fromkeys(("as", "as-uid", "as-groups", "as-user-extra"), "Use the credentials of that user"),
    "proxy-url": "Use a server address that the operator can reach directly",
}


class KubeconfigError(Exception):
    """The kubeconfig is invalid or not allowed. The message explains why and how to fix it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Kubeconfig:
    """The connection settings of a kubeconfig's current context. Certificates and keys are in PEM format."""

    server: str = field(repr=False)
    server_name: str = field(repr=False)
    ca: bytes = field(repr=False)
    token: str = field(repr=False)
    certificate: bytes = field(repr=False)
    key: bytes = field(repr=False)

    @property
    def server_hash(self) -> str:
        """Identifies the server's address without revealing it."""
        return hashlib.sha256(self.server.encode()).hexdigest()[:16]

    def tls_context(self) -> ssl.SSLContext:
        """Return a context that verifies the server and presents the client certificate, if there is one.

        Raises:
            KubeconfigError: A certificate or the key is invalid.
        """
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        try:
            if self.ca:
                context.load_verify_locations(cadata=self.ca.decode("ascii"))
            else:
                context.load_default_certs()
        except OSError, ValueError:
            raise KubeconfigError("certificate-authority-data is not a PEM certificate. Replace it") from None
        if self.certificate or self.key:
            try:
                with in_memory_file(self.certificate) as certificate, in_memory_file(self.key) as key:
                    context.load_cert_chain(certificate, key, password="")  # Without one, OpenSSL would prompt.
            except OSError:
                raise KubeconfigError(
                    "client-certificate-data and client-key-data are not a PEM certificate and its unencrypted key. "
                    "Replace both"
                ) from None
        return context


def kubeconfig_ref(machine: ScheduledMachine, joined_cluster: str = "") -> KubeconfigSecretRef:
    """Return where the kubeconfig of a ScheduledMachine is. The Secret may not exist.

    Args:
        machine: The ScheduledMachine.
        joined_cluster: The `clusterName` of its existing Machine, which differs if the spec has changed since.
    """
    if machine.spec.kubeconfig_secret_ref is not None:
        return machine.spec.kubeconfig_secret_ref
    # Use the Secret of the joined cluster only if the status records it. The admission policy checks that the author
    # may read the Secrets in the spec and the status, but does not check the Machine's `clusterName`.
    recorded = machine.status.workload_cluster
    if recorded is not None and recorded.secret_name == f"{joined_cluster}-kubeconfig":
        return KubeconfigSecretRef(name=recorded.secret_name)
    return KubeconfigSecretRef(name=f"{machine.spec.cluster_name}-kubeconfig")


def read_kubeconfig(client: Client, namespace: str, ref: KubeconfigSecretRef) -> Kubeconfig:
    """Read a kubeconfig from its Secret.

    Raises:
        ApiError: The Secret cannot be read.
        KubeconfigError: It has no acceptable kubeconfig.
    """
    secret = client.get(Secret, ref.name, namespace)
    if ref.key not in secret.data:
        raise KubeconfigError(f'the key "{ref.key}" is missing. Add it, or set spec.kubeconfigSecretRef.key')
    return parse_kubeconfig(secret.decode_entry(ref.key))


def parse_kubeconfig(content: bytes) -> Kubeconfig:
    """Parse a kubeconfig.

    Raises:
        KubeconfigError: It is invalid, or any of its clusters or users has a field that is not accepted.
    """
    document = _load_yaml(content)
    clusters, users, contexts = (_entries(document, kind) for kind in ("cluster", "user", "context"))
    for kind, entries in (("cluster", clusters), ("user", users)):
        for settings in entries.values():
            _reject_other_fields(kind, settings)
    try:
        context = contexts[_text(document, "current-context") or next(iter(contexts), "")]
        cluster, user = clusters[_text(context, "cluster")], users[_text(context, "user")]
    except KeyError:
        raise KubeconfigError("the current context, its cluster or its user is missing. Add it") from None
    token = _text(user, "token").strip()
    if not _TOKEN.fullmatch(token):
        raise KubeconfigError("token contains a space or a character that is not ASCII. Replace it")
    if not token and not user.get("client-certificate-data"):
        raise KubeconfigError(f"the user has no credentials. {_USE_INLINE_CREDENTIALS}")
    server_name = _text(cluster, "tls-server-name")
    if server_name and not _HOST.fullmatch(server_name):
        raise KubeconfigError("tls-server-name is not a host name or an IP address. Correct it")
    return Kubeconfig(
        server=_server(cluster),
        server_name=server_name,
        ca=_data(cluster, "certificate-authority-data"),
        token=token,
        certificate=_data(user, "client-certificate-data"),
        key=_data(user, "client-key-data"),
    )


def _load_yaml(content: bytes) -> JsonObject:
    try:
        return yaml_text.load_kubeconfig(content, _LIMITS)
    except yaml_text.YamlError as error:
        raise KubeconfigError(str(error)) from error


def _entries(document: JsonObject, kind: str) -> dict[str, JsonObject]:
    """Return the settings of each cluster, user or context, by name."""
    entries = document.get(f"{kind}s") or []
    by_name = {_text(entry, "name"): entry.get(kind) or {} for entry in entries}
    if len(by_name) < len(entries):
        raise KubeconfigError(f"two {kind}s have the same name. Remove one")
    return by_name


def _reject_other_fields(kind: str, settings: JsonObject) -> None:
    for name, value in settings.items():
        if name in _ACCEPTED_FIELDS[kind] or value in (None, False, ""):
            continue
        if name in _FIX_BY_REJECTED_FIELD:
            raise KubeconfigError(f"the field {name} is not allowed. {_FIX_BY_REJECTED_FIELD[name]}")
        raise KubeconfigError(f"a {kind} has an unknown field. Use only {', '.join(_ACCEPTED_FIELDS[kind])}")


def _server(cluster: JsonObject) -> str:
    try:
        url = parse_url(_text(cluster, "server"))
    except ValueError:
        url = None
    if url is None or url.scheme != "https" or not url.host or url.auth or url.query or url.fragment:
        raise KubeconfigError("server is not an HTTPS address. Use https://HOST:PORT")
    return url.url.rstrip("/")


def _text(settings: JsonObject, name: str) -> str:
    value = settings.get(name) or ""
    if not isinstance(value, str):
        raise KubeconfigError(f"{name} is not a string. Put it in quotes")
    return value


def _data(settings: JsonObject, name: str) -> bytes:
    try:
        return base64.b64decode(_text(settings, name))
    except ValueError:
        raise KubeconfigError(f"{name} is not base64. Encode it") from None
