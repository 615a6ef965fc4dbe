"""TLS certificates for the operator's servers, issued by its own CA or read from mounted files.

Start with `pki`, which creates certificates and decides when to renew them. `serving` provides them to the HTTPS
servers (webhook, web UI), and `mutual` to servers that also authenticate their clients (gRPC).
"""

from homelab_autoscaler.runtime.certs.mutual import (
    MutualTlsBundle,
    MutualTlsSecrets,
    read_ca_file,
)
from homelab_autoscaler.runtime.certs.pki import (
    CertificateError,
    KeyPair,
    create_ca,
    issue_client_certificate,
    issue_server_certificate,
)
from homelab_autoscaler.runtime.certs.serving import (
    ManagedCertificates,
    ManagedCertificatesOptions,
    MountedCertificates,
    server_context,
)

__all__ = [
    "CertificateError",
    "KeyPair",
    "ManagedCertificates",
    "ManagedCertificatesOptions",
    "MountedCertificates",
    "MutualTlsBundle",
    "MutualTlsSecrets",
    "create_ca",
    "issue_client_certificate",
    "issue_server_certificate",
    "read_ca_file",
    "server_context",
]
