"""Finds out whether a device requires HTTPS, and how to trust its certificate. Nothing here changes a power state."""

import hashlib
import re
import socket
import ssl
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

import requests
from cryptography import x509
from urllib3.exceptions import HTTPError

from homelab_autoscaler.cli.init.discovery import DiscoveryError
from homelab_autoscaler.power.replies import decode_json, json_list, json_text
from homelab_autoscaler.power.transport.http_client import LimitedAdapter, https_redirect, new_session
from homelab_autoscaler.power.transport.tls import (
    allow_legacy_tls,
    context_for_pem,
    parse_certificate,
    trusted_certificate,
    unverified_context,
)

if TYPE_CHECKING:
    from collections.abc import Iterable

_TIMEOUT: Final = 10.0
_REDIRECT_TIMEOUT: Final = 3.0
"""It is short, because a device often cannot be reached from the user's computer."""
_PROXMOX_CERTIFICATES: Final = "/api2/json/nodes/localhost/certificates/info"
"""Any valid token may read this. See PVE/API2/Certificates.pm in https://github.com/proxmox/pve-manager."""


def redirected_address(address: str) -> str:
    """Return the address with `https://` if the device redirects HTTP to it, or "". No credentials are sent.

    A redirect to another host or port does not count. It can lead to another device, for example from a Shelly plug
    to the plug that forwards its port.
    """
    if not address.startswith("http://"):
        return ""
    with suppress(OSError, ValueError, HTTPError):
        target = urlsplit(https_redirect(_get(f"{address.rstrip('/')}/", {}, {}, _REDIRECT_TIMEOUT)))
        if target.netloc.lower().removesuffix(":443") == urlsplit(address).netloc.lower():
            return address.replace("http", "https", 1)
    return ""


@dataclass(frozen=True, slots=True)
class Certificate:
    """The certificate that a device has presented. It is not verified.

    Attributes:
        needs_legacy_tls: The device accepts no current TLS version or cipher.
    """

    address: str
    der: bytes
    needs_legacy_tls: bool

    @property
    def fingerprint(self) -> str:
        """The value for `certificateSha256`."""
        return hashlib.sha256(self.der).hexdigest()

    @property
    def is_from_proxmox(self) -> bool:
        """Whether its issuer has the name of the CA of a Proxmox VE cluster."""
        return _issuer_organization(self.der) == "PVE Cluster Manager CA"

    @property
    def names(self) -> list[str]:
        """The host names and IP addresses for which it is valid, except those of the loopback interface."""
        entries: Iterable[x509.GeneralName] = ()
        with suppress(ValueError, x509.ExtensionNotFound, x509.DuplicateExtension, x509.UnsupportedGeneralNameType):
            if certificate := parse_certificate(self.der):
                entries = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names = (name for entry in entries if re.fullmatch(r"[-*.:0-9A-Za-z]+", name := str(entry.value)))
        return [name for name in names if name not in {"localhost", "127.0.0.1", "::1"}]

    def is_verified_by(self, ca: str) -> bool:
        """Return whether the PEM text of a CA verifies the device under its address, as a driver would."""
        try:
            return bool(self._trusted_by(context_for_pem(ca)))
        except ssl.SSLError, TypeError:  # The text is not PEM, or not ASCII.
            return False

    def public_ca(self) -> str:
        """Return the root CA of the certificate as PEM if this computer trusts it, or "". The host name is not checked.

        The other roots of the same organization are included, because a renewal may use one of them.
        """
        tls = context_for_pem(None)
        tls.load_verify_locations(requests.utils.DEFAULT_CA_BUNDLE_PATH)  # Python has no CAs on some systems.
        tls.check_hostname = False
        if not (root := self._trusted_by(tls)):
            return ""
        organization = _issuer_organization(root)
        others = (ca for ca in tls.get_ca_certs(binary_form=True) if _issuer_organization(ca) == organization)
        return "".join(map(ssl.DER_cert_to_PEM_cert, dict.fromkeys([root, *(others if organization else ())])))

    def proxmox_ca(self, authorization: str) -> str:
        """Return the CA of a Proxmox VE cluster as PEM, or "". Only a server with this certificate gets the token."""
        options = {"ssl_context": unverified_context(), "cert_reqs": ssl.CERT_NONE}
        options["assert_fingerprint"] = self.fingerprint
        url = self.address.rstrip("/") + _PROXMOX_CERTIFICATES
        with suppress(OSError, ValueError, HTTPError):  # The text of an error may contain the token.
            response = _get(url, options, {"Authorization": authorization}, _TIMEOUT)
            for entry in json_list(decode_json(response.content), "data"):
                if json_text(entry, "filename").endswith("pve-root-ca.pem"):
                    return json_text(entry, "pem")
        return ""

    def _trusted_by(self, tls: ssl.SSLContext) -> bytes:
        if self.needs_legacy_tls:
            allow_legacy_tls(tls)
        try:
            return _handshake(self.address, tls)
        except OSError:
            return b""


def read_certificate(address: str) -> Certificate:
    """Return the certificate of an HTTPS server. Nothing is sent after the handshake. Raises DiscoveryError."""
    tls = unverified_context()
    try:
        with suppress(ssl.SSLError, ConnectionResetError):
            return Certificate(address, _handshake(address, tls), needs_legacy_tls=False)
        allow_legacy_tls(tls)
        return Certificate(address, _handshake(address, tls), needs_legacy_tls=True)
    except (OSError, ValueError) as error:
        raise DiscoveryError(f"this computer cannot connect to {address} ({error}). Check the address") from error


def _handshake(address: str, tls: ssl.SSLContext) -> bytes:
    url = urlsplit(address)
    with (
        socket.create_connection((url.hostname or "", url.port or 443), _TIMEOUT) as connection,
        tls.wrap_socket(connection, server_hostname=url.hostname) as secured,
    ):
        return trusted_certificate(secured)


def _get(url: str, tls_options: dict[str, Any], headers: dict[str, str], timeout: float) -> requests.Response:
    with closing(new_session(LimitedAdapter(tls_options))) as session:
        return session.get(url, headers=headers, timeout=timeout)


def _issuer_organization(der: bytes) -> str:
    with suppress(ValueError, IndexError):
        if certificate := parse_certificate(der):
            return str(certificate.issuer.get_attributes_for_oid(x509.NameOID.ORGANIZATION_NAME)[0].value)
    return ""
