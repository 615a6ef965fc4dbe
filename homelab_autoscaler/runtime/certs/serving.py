"""Certificates for the HTTPS servers, rotated without a restart. They are self-issued or read from mounted files."""

import base64
import ssl
import tempfile
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_autoscaler.runtime.certs.mutual import read_ca_file
from homelab_autoscaler.runtime.certs.pki import (
    CA_LIFETIME,
    CertificateError,
    KeyPair,
    create_ca,
    issue_server_certificate,
    renewal_reason,
)
from homelab_autoscaler.runtime.certs.store import SecretStore, read_entry
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.client.patch import JsonPatch
from homelab_autoscaler.runtime.errors import ApiError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.core import Secret
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.metrics import Metrics
    from homelab_autoscaler.runtime.stop import StopSignal

log = structlog.get_logger(__name__)

_WRITE_ATTEMPTS: Final = 5


class _LoadedCertificate(NamedTuple):
    pair: KeyPair
    client_ca: bytes | None
    context: ssl.SSLContext


class _ServingCertificate:
    """Holds the certificate that a server presents to new connections.

    With `client_ca`, clients need a certificate from a CA in that PEM file. Every call of `use` reads the file again.
    """

    name = "certificates"
    """The name under which the manager runs a subclass."""

    def __init__(self, clock: Clock, client_ca: str | None) -> None:
        self._clock = clock
        self._client_ca = client_ca
        # One attribute, so that other threads always see a matching pair and context.
        self._current: _LoadedCertificate | None = None

    @property
    def pair(self) -> KeyPair | None:
        """The certificate in use, or None before the first one is loaded."""
        return self._current.pair if self._current else None

    def use(self, pair: KeyPair) -> None:
        """Present `pair` from now on. If `pair` is unusable, raise CertificateError and keep the old certificate."""
        client_ca = None if self._client_ca is None else read_ca_file(Path(self._client_ca))
        if self._current is None or (pair, client_ca) != (self._current.pair, self._current.client_ca):
            self._current = _LoadedCertificate(pair, client_ca, server_context(pair, client_ca))

    def context(self) -> ssl.SSLContext:
        """Return the TLS context for the next connection. Raises CertificateError if there is no certificate."""
        if self._current is None:
            raise CertificateError("there is no certificate yet")
        return self._current.context

    def check(self) -> None:
        """Raise CertificateError unless a currently valid certificate is loaded. This is the readiness check."""
        pair = self.pair
        if pair is None:
            raise CertificateError("there is no certificate yet")
        if not pair.is_valid_at(self._clock.now()):
            raise CertificateError(
                f"the certificate is only valid from {pair.not_before} to {pair.not_after}. Renew it, or check the "
                "system clock"
            )

    def expiry(self) -> dict[str, datetime]:
        """Return `{"server": expiry time}`, or an empty dict if there is no certificate."""
        pair = self.pair
        return {} if pair is None else {"server": pair.not_after}


class MountedCertificates(_ServingCertificate):
    """A Runnable that reloads `tls.crt` and `tls.key` from a directory every `interval` seconds.

    If the files are unusable, for example half written, the previous certificate stays in use.
    """

    def __init__(
        self,
        directory: Path,
        clock: Clock,
        metrics: Metrics | None = None,
        *,
        interval: float = 10.0,
        client_ca: str | None = None,
    ) -> None:
        super().__init__(clock, client_ca)
        self._directory = directory
        self._metrics = metrics
        self._interval = interval

    def load(self) -> None:
        """Read the files. Raises CertificateError if they are missing or unusable."""
        if self._metrics is not None:
            self._metrics.certificate_reads.inc()
        try:
            self.use(KeyPair((self._directory / "tls.crt").read_bytes(), (self._directory / "tls.key").read_bytes()))
        except (OSError, CertificateError) as error:
            if self._metrics is not None:
                self._metrics.certificate_errors.inc()
            raise CertificateError(f"the certificate in {self._directory} cannot be used: {error}") from error

    def run(self, stop: StopSignal) -> None:
        """Reload the files until stopped."""
        while True:
            try:
                self.load()
            except CertificateError as error:
                log.warning("failed to load certificate", error=str(error))
            was_stopped = self._clock.sleep(self._interval, stop)
            if was_stopped:
                return


@dataclass(frozen=True, slots=True)
class ManagedCertificatesOptions:
    """Settings of `ManagedCertificates`.

    Attributes:
        namespace: Namespace of the Secret.
        secret: Name of the Secret with the CA and the certificate. All replicas share it.
        names: DNS names and IP addresses of the server.
        validating: ValidatingWebhookConfigurations whose `caBundle` is kept up to date.
        ca_lifetime: Lifetime of the CA. It is replaced after two thirds of that time.
        certificate_lifetime: Lifetime of the certificate. It is renewed after two thirds of that time.
        interval: Seconds between checks.
    """

    namespace: str
    secret: str
    names: Sequence[str]
    validating: Sequence[str] = ()
    ca_lifetime: timedelta = CA_LIFETIME
    certificate_lifetime: timedelta = timedelta(days=90)
    interval: float = 60.0


class ManagedCertificates(_ServingCertificate):
    """A Runnable that keeps a CA and a certificate in a Secret, and injects the CA into webhook configurations.

    When the CA is replaced, the previous one (`ca-old.crt`) stays in the bundle until it expires. The API server
    therefore still trusts replicas that have not loaded the new certificate yet.

    RBAC: get, create and patch on the Secret; get and patch on the webhook configurations.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        options: ManagedCertificatesOptions,
        metrics: Metrics | None = None,
        *,
        client_ca: str | None = None,
    ) -> None:
        super().__init__(clock, client_ca)
        self._client = client
        self._secrets = SecretStore(client, options.namespace)
        self._options = options
        self._metrics = metrics

    def run(self, stop: StopSignal) -> None:
        """Call `ensure` periodically until stopped."""
        while True:
            try:
                self.ensure()
            except (ApiError, CertificateError) as error:
                if self._metrics is not None:
                    self._metrics.certificate_errors.inc()
                log.warning("failed to ensure certificates", error=str(error))
            was_stopped = self._clock.sleep(self._options.interval, stop)
            if was_stopped:
                return

    def ensure(self) -> None:
        """Renew what is due, inject the CA bundle and start using the certificate.

        Raises:
            ApiError: A request to the API server failed.
            CertificateError: Other replicas keep changing the Secret.
        """
        options = self._options
        if self._metrics is not None:
            self._metrics.certificate_reads.inc()
        secret = self._secrets.read(options.secret)
        for _ in range(_WRITE_ATTEMPTS):
            entries = self._renewed_entries(secret)
            if entries is None:  # The Secret is up to date.
                # Inject first: the API server must trust the CA before it sees a certificate that the CA signed.
                self._inject(read_entry(secret, "ca.crt") + read_entry(secret, "ca-old.crt"))
                self.use(KeyPair(read_entry(secret, "tls.crt"), read_entry(secret, "tls.key")))
                return
            # Another replica may write first, so the next iteration checks what was stored.
            secret = self._secrets.write(options.secret, entries, secret)
            log.info("updated certificates", secret=options.secret)
        raise CertificateError(
            f"cannot update Secret {options.namespace}/{options.secret} because another client keeps changing it"
        )

    def _renewed_entries(self, secret: Secret | None) -> dict[str, bytes] | None:
        """Return the entries that the Secret should have, or None if it is up to date."""
        options = self._options
        now = self._clock.now()
        stored = {key: read_entry(secret, key) for key in ("ca.crt", "ca.key", "ca-old.crt", "tls.crt", "tls.key")}
        ca = KeyPair(stored["ca.crt"], stored["ca.key"])
        old_ca = stored["ca-old.crt"]
        is_ca_usable = _is_usable(ca)
        if not is_ca_usable or now >= ca.renew_at:
            old_ca = ca.certificate if is_ca_usable else b""
            ca = create_ca(f"{options.secret}.{options.namespace}", now, options.ca_lifetime)
        server = KeyPair(stored["tls.crt"], stored["tls.key"])
        needs_renewal = bool(renewal_reason(server, ca, now, hosts=options.names))
        if needs_renewal:
            server = issue_server_certificate(ca, options.names, now, options.certificate_lifetime)
        entries = {
            "ca.crt": ca.certificate,
            "ca.key": ca.key,
            "ca-old.crt": old_ca if _is_valid_at(old_ca, now) else b"",
            "tls.crt": server.certificate,
            "tls.key": server.key,
        }
        return None if entries == stored else entries

    def _inject(self, bundle: bytes) -> None:
        encoded_bundle = base64.b64encode(bundle).decode()
        for name in self._options.validating:
            self._inject_into(name, encoded_bundle)

    def _inject_into(self, name: str, encoded_bundle: str) -> None:
        configuration = get_or_none(self._client, ValidatingWebhookConfiguration, name)
        if configuration is None:
            log.warning("webhook configuration not found", name=name)
            return
        operations: list[JsonObject] = []
        for index, webhook in enumerate(configuration.webhooks):
            if (webhook.get("clientConfig") or {}).get("caBundle") != encoded_bundle:
                # The test operation fails the patch if the list was reordered in the meantime.
                operations += [
                    {"op": "test", "path": f"/webhooks/{index}/name", "value": webhook.get("name")},
                    {"op": "add", "path": f"/webhooks/{index}/clientConfig/caBundle", "value": encoded_bundle},
                ]
        if operations:
            self._client.patch(ValidatingWebhookConfiguration, name, None, JsonPatch(operations))


def _is_usable(pair: KeyPair) -> bool:
    try:
        pair.validate()
    except CertificateError:
        return False
    return True


def _is_valid_at(certificate: bytes, now: datetime) -> bool:
    try:
        return KeyPair(certificate, key=b"").is_valid_at(now)
    except CertificateError:
        return False


def server_context(pair: KeyPair, client_ca: bytes | None = None) -> ssl.SSLContext:
    """Return a server's TLS context. With `client_ca`, clients need a certificate from a CA in that PEM bundle.

    Raises:
        CertificateError: A certificate or the key is unusable.
    """
    pair.validate()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    try:
        # The ssl module loads keys only from files. The temporary file has mode 0600.
        with tempfile.NamedTemporaryFile() as file:
            file.write(pair.certificate + b"\n" + pair.key)
            file.flush()
            context.load_cert_chain(file.name)
        if client_ca is not None:
            context.load_verify_locations(cadata=client_ca.decode("ascii", "ignore"))
            context.verify_mode = ssl.CERT_REQUIRED
            context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # The bundle may hold only an intermediate CA.
    except OSError as error:
        raise CertificateError(f"cannot load the certificate for TLS: {error}") from error
    return context
