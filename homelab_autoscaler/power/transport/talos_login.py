"""Reads the client credentials for Talos Linux from a Secret, in the forms in which users get them from talosctl."""

import base64
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from homelab_autoscaler.power.driver import CredentialsError, SettingError
from homelab_autoscaler.power.transport.tls import context_for_pem
from homelab_autoscaler.util import yaml_text
from homelab_autoscaler.util.memory_file import in_memory_file

if TYPE_CHECKING:
    import ssl

    from homelab_autoscaler.power.driver import DriverContext

_PEM: Final = serialization.Encoding.PEM


@dataclass(frozen=True, slots=True)
class TalosLogin:
    """A client certificate for the Machine API.

    Attributes:
        tls: Presents the certificate, and trusts only the cluster's CA.
        roles: The certificate's organizations, which Talos reads as roles.
        expires: The end of the certificate's validity.
    """

    tls: ssl.SSLContext
    roles: frozenset[str]
    expires: datetime


def read_login(context: DriverContext, secret_name: str) -> TalosLogin:
    """Return the login from the key `talosconfig`, or else from `ca.crt`, `tls.crt` and `tls.key`.

    Raises:
        SettingError: A value is missing or malformed.
        CredentialsError: The certificate has expired.
    """
    has_separate_keys = any(context.has_secret(secret_name, key) for key in ("ca.crt", "tls.crt", "tls.key"))
    if context.has_secret(secret_name, "talosconfig") or not has_separate_keys:
        expected = "a talosconfig with ca, crt and key in its current context"
        tls, certificate, key = context.parse_secret_bytes(secret_name, "talosconfig", _parse_talosconfig, expected)
        pair = "crt and key in talosconfig"
    else:
        tls = context.parse_secret(secret_name, "ca.crt", _parse_ca, "a PEM certificate")
        certificate = context.parse_secret(secret_name, "tls.crt", _parse_certificate, "a PEM certificate")
        key = context.parse_secret(secret_name, "tls.key", _parse_key, "an unencrypted PEM private key")
        pair = "tls.crt and tls.key"
    try:
        with in_memory_file(certificate.public_bytes(_PEM)) as certificate_path, in_memory_file(key) as key_path:
            tls.load_cert_chain(certificate_path, key_path)
    except OSError as error:  # With a key from a pipe, ssl reports a failed seek instead of SSLError.
        raise SettingError(f'{pair} of Secret "{secret_name}" do not belong together. Replace both') from error
    tls.set_alpn_protocols(["h2"])
    expires = certificate.not_valid_after_utc
    if expires < datetime.now(UTC):
        raise CredentialsError(
            f'the client certificate in Secret "{secret_name}" expired on {expires:%Y-%m-%d}. Create a new one with '
            "`talosctl config new`"
        )
    return TalosLogin(tls, _roles(certificate), expires)


def talosconfig_roles(text: str) -> frozenset[str]:
    """Return the roles of the current context. Raises any exception for malformed text, and may quote the text."""
    return _roles(_parse_talosconfig(text.encode())[1])


def _roles(certificate: x509.Certificate) -> frozenset[str]:
    organizations = certificate.subject.get_attributes_for_oid(x509.NameOID.ORGANIZATION_NAME)
    return frozenset(str(attribute.value) for attribute in organizations)


def _parse_talosconfig(data: bytes) -> tuple[ssl.SSLContext, x509.Certificate, bytes]:
    config = yaml_text.load(data)
    current = config["contexts"][config["context"]]
    return _parse_ca(current["ca"]), _parse_certificate(current["crt"]), _parse_key(current["key"])


def _parse_ca(text: str) -> ssl.SSLContext:
    certificates = x509.load_pem_x509_certificates(_decode(text))  # There are two while the CA is being rotated.
    return context_for_pem(b"".join(certificate.public_bytes(_PEM) for certificate in certificates).decode())


def _parse_certificate(text: str) -> x509.Certificate:
    return x509.load_pem_x509_certificate(_decode(text))


def _parse_key(text: str) -> bytes:
    # talosctl writes a PKCS #8 key under a PEM label that other programs do not know.
    key = serialization.load_pem_private_key(_decode(text).replace(b"ED25519 PRIVATE KEY", b"PRIVATE KEY"), None)
    return key.private_bytes(_PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def _decode(text: str) -> bytes:
    """Return PEM text, which may still be in base64 as it is in a talosconfig."""
    return text.encode() if "-----BEGIN" in text else base64.b64decode(text)
