"""TLS with a CA that has no key usage extension, such as one from `openssl req -x509`."""

import ssl

from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from devices.talos import issue


def private_ca(folder):
    """Return a new CA certificate in PEM, and the TLS context of a server on 127.0.0.1 that it has signed."""
    authority = issue("home")
    certificate, key = issue("server", authority)
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (folder / "server.pem").write_bytes(certificate.public_bytes(Encoding.PEM) + private)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "server.pem")
    return authority[0].public_bytes(Encoding.PEM), tls
