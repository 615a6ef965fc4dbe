"""Loads an in-memory key pair into an SSL context. The `ssl` module reads key pairs only from files."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import ssl


def load_pair(context: ssl.SSLContext, certificate: bytes, key: bytes) -> None:
    """Load a PEM certificate chain and key into `context` through temporary files.

    Raises:
        ValueError: The certificate or the key is empty.
        OSError: The pair is invalid, or the files could not be written.
    """
    if not certificate or not key:
        raise ValueError("the certificate or the key is empty")
    with tempfile.TemporaryDirectory() as directory:
        certificate_file, key_file = Path(directory, "tls.crt"), Path(directory, "tls.key")
        certificate_file.write_bytes(certificate)
        key_file.touch(mode=0o600)
        key_file.write_bytes(key)
        context.load_cert_chain(certificate_file, key_file)
