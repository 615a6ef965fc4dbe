"""Adds the validating webhook and its certificates to the manager, and protects its credentials from Jobs."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.install.permissions import (
    CERTIFICATE_SECRETS,
    WEB_UI_SERVICE,
    WEBHOOK_CONFIGURATION,
    WEBHOOK_SERVICE,
)
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.certs import read_ca_file
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview
from homelab_autoscaler.runtime.http import parse_address
from homelab_autoscaler.runtime.webhook import (
    CertificateError,
    ManagedCertificates,
    ManagedCertificatesOptions,
    MountedCertificates,
    WebhookServer,
)
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.webhook.handlers import build_handlers

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.controllers.dependencies import ControllerOptions
    from homelab_autoscaler.runtime import Client, Manager
    from homelab_autoscaler.slot.pod_policy import PodPolicy


@dataclass(frozen=True, slots=True)
class WebhookFlags:
    """The command-line flags for the webhook.

    Attributes:
        address: The listen address. If it is "", the webhook is disabled and only the controllers enforce the policy.
        cert_dir: The directory of a mounted certificate, or None to let the operator issue its own.
        client_ca: A PEM file with the CA of the API server's client certificate, or None to answer every client.
        probes: The hosts that slots may probe.
    """

    address: str
    cert_dir: str | None
    client_ca: str | None
    probes: AllowedProbes


def protect_operator(policy: PodPolicy, own_account: str | None) -> PodPolicy:
    """Return a copy of the policy that forbids Jobs to use the operator's own Secrets and ServiceAccount."""
    return replace(
        policy,
        forbidden_service_accounts=frozenset({own_account} if own_account else ()),
        forbidden_secrets=frozenset({*CERTIFICATE_SECRETS, WEB_UI_SERVICE, _NOTIFY_SECRET}),
    )


_NOTIFY_SECRET = "homelab-autoscaler-notify"  # noqa: S105 - the name of a Secret, not its value
"""The Secret that the operator mounts for sending notifications."""


def parse_allowed_probes(flags: Sequence[str]) -> AllowedProbes:
    """Return the hosts from the values of `--allowed-probe`.

    Raises:
        UsageError: A value is invalid.
    """
    try:
        return AllowedProbes.parse(flags)
    except ValueError as error:
        raise UsageError(
            f"--allowed-probe (Helm value probes.allowed): {error}. Use an IP address, a CIDR such as 192.168.1.0/24 "
            "or a host name, without port or wildcard"
        ) from error


def fetch_own_service_account(client: Client) -> str | None:
    """Return the name of the operator's ServiceAccount, or None if it runs as another kind of user.

    Raises:
        CommandError: The request failed. Without the name, a slot could use the operator's ServiceAccount.
    """
    try:
        user = client.create_json(SelfSubjectReview, body={}, namespace=None).status.user_info.username
    except ApiError as error:
        raise CommandError(f"cannot read the operator's username with a SelfSubjectReview: {error}") from error
    return user.rpartition(":")[2] if user.startswith("system:serviceaccount:") else None


def add_webhook(
    manager: Manager, flags: WebhookFlags, options: ControllerOptions, own_namespace: str
) -> MountedCertificates | ManagedCertificates:
    """Serve the validating webhook on every replica, and return its automatically refreshed certificates.

    Args:
        manager: The manager. Its informers must already be registered.
        flags: The listen address and the certificate options.
        options: The controllers' options. The webhook enforces the same restrictions.
        own_namespace: The operator's namespace, which holds the certificate's Secret.

    Raises:
        UsageError: The mounted certificate or the client CA is unusable.
    """
    if flags.client_ca is not None:
        try:
            read_ca_file(Path(flags.client_ca))
        except CertificateError as error:
            raise UsageError(f"--webhook-client-ca: {error}") from error
    certificates: MountedCertificates | ManagedCertificates
    if flags.cert_dir:
        certificates = _load_mounted_certificates(manager, flags)
    else:
        certificates = _create_managed_certificates(manager, flags, own_namespace)
    manager.add(certificates, needs_leader=False)
    server = WebhookServer(flags.address, certificates, manager.clock, manager.metrics)
    handlers_by_path = build_handlers(
        manager,
        options.pod_policy,
        options.namespace,
        options.allowed_nodes,
        allowed_probes=flags.probes,
        cluster_api=options.cluster_api,
    )
    for path, handler in handlers_by_path.items():
        server.register(path, handler)
    manager.add_webhook(server)
    manager.checks.add_readyz("webhook", server.check)
    return certificates


def _load_mounted_certificates(manager: Manager, flags: WebhookFlags) -> MountedCertificates:
    certificates = MountedCertificates(
        Path(str(flags.cert_dir)), manager.clock, manager.metrics, client_ca=flags.client_ca
    )
    try:
        certificates.load()
    except CertificateError as error:
        raise UsageError(f"--webhook-cert-dir: {error}") from error
    return certificates


def _create_managed_certificates(manager: Manager, flags: WebhookFlags, own_namespace: str) -> ManagedCertificates:
    service, host = WEBHOOK_SERVICE, parse_address(flags.address)[0]
    options = ManagedCertificatesOptions(
        namespace=own_namespace,
        secret=service,
        names=(f"{service}.{own_namespace}.svc", f"{service}.{own_namespace}", service, *([host] if host else [])),
        validating=(WEBHOOK_CONFIGURATION,),
    )
    return ManagedCertificates(manager.client, manager.clock, options, manager.metrics, client_ca=flags.client_ca)
