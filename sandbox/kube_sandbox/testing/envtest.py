"""Runs real etcd and kube-apiserver processes for tests, like envtest. Linux binaries of 1.20 or later work."""

import asyncio
import base64
import contextlib
import secrets
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from kube_sandbox.apiserver.transport.certificates import KeyPair, self_signed
from kube_sandbox.client import ConnectionLostError, HttpClient
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.types import JsonObject

_START_TIMEOUT = 120.0
_SYSTEM_NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")


@dataclass(frozen=True, slots=True)
class RealApiServer:
    """A running kube-apiserver.

    Attributes:
        url: The server's base URL.
        kubeconfig: The path of an admin kubeconfig.
        ca: The CA that signs client certificates.
    """

    url: str
    kubeconfig: Path
    ca: KeyPair

    def issue_credentials(self, user: str, groups: tuple[str, ...] = ()) -> JsonObject:
        """Issue a client certificate and return it as the `user` entry of a kubeconfig."""
        pair = _issue_client_certificate(self.ca, user, groups)
        return {
            "client-certificate-data": base64.b64encode(pair.certificate).decode(),
            "client-key-data": base64.b64encode(pair.key).decode(),
        }


@contextlib.contextmanager
def real_api_server(assets: Path, *flags: str) -> Iterator[RealApiServer]:
    """Run etcd and kube-apiserver on free loopback ports, in a temporary directory. `flags` are for the latter.

    Raises:
        RuntimeError: A binary is missing, or the server was not ready in time. A timeout message includes the end of
            the server's log.
    """
    for binary in ("etcd", "kube-apiserver"):
        if not (assets / binary).is_file():
            raise RuntimeError(f"{assets} has no {binary}")
    with tempfile.TemporaryDirectory(prefix="control-plane-") as folder, contextlib.ExitStack() as stack:
        yield _start(assets, Path(folder), stack, flags)


def _start(assets: Path, folder: Path, stack: contextlib.ExitStack, extra_flags: tuple[str, ...]) -> RealApiServer:
    etcd_client, etcd_peer, port = free_port(), free_port(), free_port()
    token = secrets.token_hex(16)
    ca = _write_secrets(folder, token)
    peer = f"http://127.0.0.1:{etcd_peer}"
    _start_process(
        stack,
        folder,
        [
            str(assets / "etcd"),
            f"--data-dir={folder / 'etcd'}",
            f"--listen-client-urls=http://127.0.0.1:{etcd_client}",
            f"--advertise-client-urls=http://127.0.0.1:{etcd_client}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
            "--unsafe-no-fsync",
        ],
    )
    flags = [
        f"--etcd-servers=http://127.0.0.1:{etcd_client}",
        f"--secure-port={port}",
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        f"--tls-cert-file={folder / 'tls.crt'}",
        f"--tls-private-key-file={folder / 'tls.key'}",
        f"--client-ca-file={folder / 'ca.crt'}",
        f"--token-auth-file={folder / 'tokens.csv'}",
        "--authorization-mode=Node,RBAC",
        "--enable-admission-plugins=NodeRestriction",
        f"--admission-control-config-file={folder / 'admission.yaml'}",
        "--disable-admission-plugins=ServiceAccount",
        "--service-cluster-ip-range=10.0.0.0/24",
        "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-key-file={folder / 'sa.key'}",
        f"--service-account-signing-key-file={folder / 'sa.key'}",
        *extra_flags,
    ]
    if _minor_version(assets) < 24:
        flags.append("--insecure-port=0")  # Disables plain HTTP. Kubernetes 1.24 removed the flag.
    process = _start_process(stack, folder, [str(assets / "kube-apiserver"), *flags])
    url = f"https://127.0.0.1:{port}"
    kubeconfig = folder / "kubeconfig"
    kubeconfig.touch(mode=0o600)
    content = _kubeconfig(url, ca, {"token": token})
    kubeconfig.write_text(yaml.safe_dump(content))
    _wait_until_ready(content, process, folder)
    return RealApiServer(url, kubeconfig, ca)


def _write_secrets(folder: Path, token: str) -> KeyPair:
    """Write the server's certificates, keys and token file, and return the CA.

    The CA is also the serving certificate, and the client certificate for validating webhooks that ask for one.
    """
    ca = self_signed(host="")
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    service_account_key = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )
    client = {"client-certificate": str(folder / "tls.crt"), "client-key": str(folder / "tls.key")}
    webhook_users = {"apiVersion": "v1", "kind": "Config", "users": [{"name": "*", "user": client}]}
    version = {"apiVersion": "apiserver.config.k8s.io/v1"}
    webhooks = {**version, "kind": "WebhookAdmissionConfiguration", "kubeConfigFile": str(folder / "webhooks.yaml")}
    plugins = [{"name": "ValidatingAdmissionWebhook", "configuration": webhooks}]
    files = {
        "admission.yaml": yaml.safe_dump({**version, "kind": "AdmissionConfiguration", "plugins": plugins}).encode(),
        "webhooks.yaml": yaml.safe_dump(webhook_users).encode(),
        "ca.crt": ca.certificate,
        "tls.crt": ca.certificate,
        "tls.key": ca.key,
        "sa.key": service_account_key,
        "tokens.csv": f'{token},system:admin,admin,"system:masters"\n'.encode(),
    }
    for name, content in files.items():
        path = folder / name
        path.touch(mode=0o600)
        path.write_bytes(content)
    return ca


def _issue_client_certificate(ca: KeyPair, name: str, groups: tuple[str, ...]) -> KeyPair:
    """Issue a client certificate with the user as its common name and the groups as its organizations."""
    issuer = x509.load_pem_x509_certificate(ca.certificate)
    issuer_key = serialization.load_pem_private_key(ca.key, None)
    assert isinstance(issuer_key, ec.EllipticCurvePrivateKey)
    key = ec.generate_private_key(ec.SECP256R1())
    parts = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group) for group in groups]
    subject = x509.Name([*parts, x509.NameAttribute(NameOID.COMMON_NAME, name)])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer.subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(issuer.not_valid_before_utc)
        .not_valid_after(issuer.not_valid_after_utc)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH]), critical=False)
        .sign(issuer_key, hashes.SHA256())
    )
    private = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return KeyPair(certificate.public_bytes(serialization.Encoding.PEM), private)


def _kubeconfig(url: str, ca: KeyPair, credentials: JsonObject, namespace: str = "default") -> JsonObject:
    cluster = {"server": url, "certificate-authority-data": base64.b64encode(ca.certificate).decode()}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "test",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": credentials}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}],
    }


def _start_process(stack: contextlib.ExitStack, folder: Path, command: list[str]) -> subprocess.Popen[bytes]:
    log = stack.enter_context((folder / f"{Path(command[0]).name}.log").open("wb"))
    process = subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, cwd=folder)  # noqa: S603 - the caller chooses the binaries

    def stop() -> None:
        process.terminate()
        try:
            process.wait(15)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait(15)

    stack.callback(stop)
    return process


def _wait_until_ready(kubeconfig: JsonObject, server: subprocess.Popen[bytes], folder: Path) -> None:
    # The system namespaces are created shortly after the server reports ready.
    paths = ["/readyz", *(f"/api/v1/namespaces/{name}" for name in _SYSTEM_NAMESPACES)]
    deadline = time.monotonic() + _START_TIMEOUT

    async def ready() -> bool:
        async with HttpClient.from_kubeconfig(kubeconfig) as client:
            while time.monotonic() < deadline and server.poll() is None:
                with contextlib.suppress(ConnectionLostError):
                    if all([(await client.request("GET", path)).status == 200 for path in paths]):
                        return True
                await asyncio.sleep(0.1)
        return False

    if asyncio.run(ready()):
        return
    tail = (folder / "kube-apiserver.log").read_text(errors="replace")[-2000:]
    raise RuntimeError(f"kube-apiserver was not ready within {_START_TIMEOUT:g} s:\n{tail}")


def _minor_version(assets: Path) -> int:
    result = subprocess.run(  # noqa: S603 - the caller chooses the binary
        [str(assets / "kube-apiserver"), "--version"], capture_output=True, text=True, timeout=30, check=True
    )
    return int(result.stdout.split("v1.")[1].split(".")[0])
