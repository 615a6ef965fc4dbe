"""Certificates for a server that authenticates its clients (mutual TLS)."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.meta import format_time
from homelab_autoscaler.runtime.certs.pki import (
    CA_LIFETIME,
    CertificateError,
    KeyPair,
    create_ca,
    issue_client_certificate,
    issue_server_certificate,
    parse_certificates,
    renewal_reason,
)
from homelab_autoscaler.runtime.certs.store import SecretStore, read_entry

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from homelab_api.core import Secret
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock

log = structlog.get_logger(__name__)

SERVER_LIFETIME: Final = timedelta(days=365)
_CLIENT_RENEW_BEFORE: Final = timedelta(days=30)


@dataclass(frozen=True, slots=True)
class MutualTlsBundle:
    """What a server needs for mutual TLS.

    Attributes:
        server: The server's certificate and key.
        client_ca: PEM bundle of the CAs whose client certificates are accepted.
        expiry: Expiry time of each known certificate, by role (`ca`, `server`, `client`).
    """

    server: KeyPair
    client_ca: bytes
    expiry: dict[str, datetime]


def read_ca_file(path: Path) -> bytes:
    """Return a PEM bundle of CA certificates. Raises CertificateError if the file is missing or has none."""
    try:
        bundle = path.read_bytes()
        parse_certificates(bundle)
    except OSError as error:
        raise CertificateError(f"cannot read {path}: {error.strerror}") from error
    except CertificateError as error:
        raise CertificateError(f"{path}: {error}") from error
    return bundle


class MutualTlsSecrets:
    """Certificates from the operator's own CA, in the Secrets `<service>-ca`, `-server` and `-client`.

    Each Secret has `tls.crt`, `tls.key` and `ca.crt`. The TLS client, Cluster Autoscaler, reads its Secret only at
    startup. The client certificate therefore lives as long as the CA, and the CA is never replaced automatically.

    The next `load` creates a deleted Secret again. If that is the CA's Secret, all three certificates are replaced.

    Args:
        client: The Kubernetes API client that reads and writes the Secrets.
        clock: Provides the time for issuing and renewing certificates.
        namespace: Namespace of the Service and the Secrets.
        service: Name of the Service.
        client_name: Common name of the client certificate.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        namespace: str,
        service: str,
        *,
        client_name: str,
    ) -> None:
        self._secrets = SecretStore(client, namespace, "kubernetes.io/tls")
        self._clock = clock
        self._service = service
        self._client_name = client_name
        self._hosts = (
            service,
            f"{service}.{namespace}",
            f"{service}.{namespace}.svc",
            f"{service}.{namespace}.svc.cluster.local",
            "localhost",
            "127.0.0.1",
            "::1",
        )

    def load(self) -> MutualTlsBundle:
        """Return the certificates, after creating or renewing them if necessary."""
        now = self._clock.now()
        ca = self._ensure_ca(now)
        server = self._ensure_leaf(
            "server",
            ca,
            reason_to_renew=lambda pair: renewal_reason(pair, ca, now, hosts=self._hosts),
            issue=lambda: issue_server_certificate(ca, self._hosts, now, SERVER_LIFETIME),
        )
        client = self._ensure_leaf(
            "client",
            ca,
            reason_to_renew=lambda pair: renewal_reason(
                pair, ca, now, common_name=self._client_name, renew_before=_CLIENT_RENEW_BEFORE
            ),
            issue=lambda: issue_client_certificate(ca, self._client_name, now, CA_LIFETIME),
        )
        expiry = {"ca": ca.not_after, "server": server.not_after, "client": client.not_after}
        return MutualTlsBundle(server, ca.certificate, expiry)

    def _ensure_ca(self, now: datetime) -> KeyPair:
        name = f"{self._service}-ca"
        secret = self._secrets.read(name)
        if secret is None:
            ca = create_ca(f"{self._service} CA", now, CA_LIFETIME)
            secret = self._secrets.write(name, _entries(pair=ca, ca=ca), previous=None)
        ca = _validated_pair(secret)
        if ca.not_after <= now:
            raise CertificateError(
                f"the CA in Secret {secret.namespace}/{name} expired on {format_time(ca.not_after)}. Delete the "
                "Secret to generate a new CA, then give Cluster Autoscaler the new client certificate"
            )
        return ca

    def _ensure_leaf(
        self, role: str, ca: KeyPair, reason_to_renew: Callable[[KeyPair], str | None], issue: Callable[[], KeyPair]
    ) -> KeyPair:
        """Return the server or client certificate. Issue a new one if it is missing or there is a reason to renew."""
        name = f"{self._service}-{role}"
        secret = self._secrets.read(name)
        reason = reason_to_renew(_pair(secret)) if secret else "the Secret does not exist"
        if secret is None or reason:
            secret = self._secrets.write(name, _entries(issue(), ca), previous=secret)
            log.info("issued certificate", secret=name, reason=reason)
        return _validated_pair(secret)


def _pair(secret: Secret) -> KeyPair:
    return KeyPair(read_entry(secret, "tls.crt"), read_entry(secret, "tls.key"))


def _validated_pair(secret: Secret) -> KeyPair:
    pair = _pair(secret)
    try:
        pair.validate()
    except CertificateError as error:
        raise CertificateError(
            f"Secret {secret.namespace}/{secret.name} has no valid tls.crt and tls.key ({error}). Delete the Secret "
            "to generate a new one"
        ) from error
    return pair


def _entries(pair: KeyPair, ca: KeyPair) -> dict[str, bytes]:
    return {"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": ca.certificate}
