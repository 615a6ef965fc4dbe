"""Create a CA, issue certificates and decide when to renew them. This module does no I/O."""

import ipaddress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from homelab_api.meta import abbreviate, format_time

if TYPE_CHECKING:
    from collections.abc import Sequence

CA_LIFETIME: Final = timedelta(days=3650)
_BACKDATE: Final = timedelta(hours=1)
"""Certificates are valid from this long before their creation, because the peer's clock may be behind."""
_MAX_COMMON_NAME: Final = 64
"""The maximum length of a common name (`ub-common-name` in RFC 5280)."""
_MAX_KEY_BYTES: Final = 8 * 1024
"""Enough for RSA with 8192 bits. The time to check an RSA key grows with the cube of its size."""
_MAX_ERROR_LENGTH: Final = 400
_MALFORMED: Final = (
    ValueError,
    TypeError,
    KeyError,
    UnsupportedAlgorithm,
    x509.InvalidVersion,
    x509.DuplicateExtension,
    x509.UnsupportedGeneralNameType,
)
"""What `cryptography` raises for a malformed certificate or key."""


class CertificateError(ValueError):
    """A certificate or key is missing or unusable."""


def _certificate_error(problem: str, cause: Exception) -> CertificateError:
    return CertificateError(f"{problem}: {abbreviate(str(cause), _MAX_ERROR_LENGTH)}")


@dataclass(frozen=True, slots=True)
class KeyPair:
    """A certificate, optionally followed by its chain, and its private key. Both are PEM.

    Every method raises CertificateError if the certificate cannot be parsed.
    """

    certificate: bytes
    key: bytes

    def parse(self) -> x509.Certificate:
        """Return the first certificate."""
        certificate = parse_certificates(self.certificate)[0]
        try:  # These fields are parsed on first use.
            _ = certificate.public_key(), certificate.subject, certificate.issuer, certificate.extensions
            _ = certificate.not_valid_before_utc, certificate.not_valid_after_utc
        except _MALFORMED as error:
            raise _certificate_error("the certificate is malformed", error) from error
        return certificate

    def validate(self) -> None:
        """Raise CertificateError unless the key can be parsed and belongs to the certificate."""
        if len(self.key) > _MAX_KEY_BYTES:
            raise CertificateError(f"the private key has more than {_MAX_KEY_BYTES} bytes. Use a smaller key")
        try:
            key = serialization.load_pem_private_key(self.key, password=None)
        except _MALFORMED as error:
            raise _certificate_error("not an unencrypted PEM private key", error) from error
        if self.parse().public_key() != key.public_key():
            raise CertificateError("the private key does not belong to the certificate")

    @property
    def not_before(self) -> datetime:
        """Start of the validity period, in UTC."""
        return self.parse().not_valid_before_utc

    @property
    def not_after(self) -> datetime:
        """End of the validity period, in UTC."""
        return self.parse().not_valid_after_utc

    @property
    def renew_at(self) -> datetime:
        """The time at which two thirds of the validity period have passed."""
        return self.not_before + (self.not_after - self.not_before) * 2 / 3

    @property
    def common_name(self) -> str:
        """The subject's common name, or "" if it has none."""
        attributes = self.parse().subject.get_attributes_for_oid(NameOID.COMMON_NAME)
        return str(attributes[0].value) if attributes else ""

    def names(self) -> set[str]:
        """Return the subject alternative names: DNS names and IP addresses."""
        try:
            extension = self.parse().extensions.get_extension_for_class(x509.SubjectAlternativeName)
        except x509.ExtensionNotFound:
            return set()
        return {str(entry.value) for entry in extension.value}

    def is_valid_at(self, now: datetime) -> bool:
        """Return whether `now` is within the validity period."""
        return self.not_before <= now <= self.not_after

    def is_signed_by(self, ca: KeyPair) -> bool:
        """Return whether `ca` issued this certificate directly."""
        certificate, issuer = self.parse(), ca.parse()
        try:
            certificate.verify_directly_issued_by(issuer)
        except (InvalidSignature, *_MALFORMED):
            return False
        return True


def parse_certificates(pem: bytes) -> list[x509.Certificate]:
    """Return the certificates in a PEM bundle. Raises CertificateError if there are none or one is malformed."""
    try:
        return x509.load_pem_x509_certificates(pem)
    except _MALFORMED as error:
        raise _certificate_error("not a PEM certificate", error) from error


def create_ca(name: str, now: datetime, lifetime: timedelta) -> KeyPair:
    """Create a self-signed CA that can sign leaf certificates but no intermediate CAs."""
    key = ec.generate_private_key(ec.SECP256R1())
    builder = _builder(name, key, now, lifetime, is_ca=True).issuer_name(_subject(name))
    return _to_pem(builder.sign(key, hashes.SHA256()), key)


def issue_server_certificate(ca: KeyPair, hosts: Sequence[str], now: datetime, lifetime: timedelta) -> KeyPair:
    """Issue a certificate for one or more DNS names or IP addresses. It expires no later than the CA."""
    if not hosts:
        raise ValueError("a server certificate needs at least one host name")
    return _issue(ca, name=hosts[0], hosts=hosts, purpose=ExtendedKeyUsageOID.SERVER_AUTH, now=now, lifetime=lifetime)


def issue_client_certificate(ca: KeyPair, name: str, now: datetime, lifetime: timedelta) -> KeyPair:
    """Issue a certificate with the client's identity as common name. It expires no later than the CA."""
    return _issue(ca, name, hosts=(), purpose=ExtendedKeyUsageOID.CLIENT_AUTH, now=now, lifetime=lifetime)


def renewal_reason(
    pair: KeyPair,
    ca: KeyPair,
    now: datetime,
    *,
    hosts: Sequence[str] = (),
    common_name: str | None = None,
    renew_before: timedelta | None = None,
) -> str | None:
    """Return why a leaf certificate must be issued again, or None if it can stay.

    Args:
        pair: The stored certificate and key, which may be malformed.
        ca: The CA that must have signed it.
        now: The current time.
        hosts: DNS names and IP addresses that it must cover.
        common_name: The common name that it must have, if any.
        renew_before: How long before expiry to renew it. By default, after two thirds of its lifetime.
    """
    try:
        pair.validate()
    except CertificateError as error:
        return str(error)
    if not pair.is_signed_by(ca):
        return "it was signed by another CA"
    if missing := {str(_alternative_name(host).value) for host in hosts} - pair.names():
        return f"it does not cover {', '.join(sorted(missing))}"
    if common_name is not None and pair.common_name != common_name:
        return f"its common name is not {common_name}"
    # A certificate that is not valid yet was issued while the clock was ahead. A new one helps only if the CA is valid.
    if ca.not_before <= now < pair.not_before:
        return f"it is not valid before {format_time(pair.not_before)}"
    renew_at = pair.renew_at if renew_before is None else pair.not_after - renew_before
    # Do not renew a certificate that expires with its CA. The new one would expire at the same time and be due again.
    is_due = now >= renew_at and pair.not_after < ca.not_after
    return f"it expires on {format_time(pair.not_after)}" if is_due else None


def _issue(
    ca: KeyPair, name: str, hosts: Sequence[str], purpose: x509.ObjectIdentifier, *, now: datetime, lifetime: timedelta
) -> KeyPair:
    ca_key = serialization.load_pem_private_key(ca.key, password=None)
    if not isinstance(ca_key, ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey):
        raise CertificateError(f'the CA "{ca.common_name}" cannot issue certificates: use an ECDSA or RSA key')
    key = ec.generate_private_key(ec.SECP256R1())
    builder = (
        _builder(name, key, now, min(lifetime, ca.not_after - now), is_ca=False)
        .issuer_name(ca.parse().subject)
        .add_extension(x509.ExtendedKeyUsage([purpose]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False)
    )
    if hosts:
        builder = builder.add_extension(x509.SubjectAlternativeName(map(_alternative_name, hosts)), critical=False)
    return _to_pem(builder.sign(ca_key, hashes.SHA256()), key)


def _builder(
    name: str, key: ec.EllipticCurvePrivateKey, now: datetime, lifetime: timedelta, *, is_ca: bool
) -> x509.CertificateBuilder:
    usage = x509.KeyUsage(
        digital_signature=not is_ca,
        key_cert_sign=is_ca,
        crl_sign=is_ca,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
    return (
        x509.CertificateBuilder()
        .subject_name(_subject(name))
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _BACKDATE)
        .not_valid_after(now + lifetime)
        .add_extension(x509.BasicConstraints(ca=is_ca, path_length=0 if is_ca else None), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _subject(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:_MAX_COMMON_NAME])])


def _alternative_name(host: str) -> x509.IPAddress | x509.DNSName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _to_pem(certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> KeyPair:
    return KeyPair(
        certificate.public_bytes(serialization.Encoding.PEM),
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()),
    )
