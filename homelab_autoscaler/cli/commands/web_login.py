"""The `web-login` command, which signs a device in to the operator's web UI with a QR code."""

import io
import re
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, ClassVar, Final

import typer
from pydantic import Field

from homelab_api import names
from homelab_api.core import Secret
from homelab_api.meta import JsonObject, KubeObject, ResourceInfo
from homelab_autoscaler.actions.access import Role
from homelab_autoscaler.actions.times import parse_length
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.install.lookup import find_operator_namespace
from homelab_autoscaler.install.permissions import WEB_ACCOUNT, WEB_UI_SERVICE
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.runtime import ApiError, Client, KindNotServedError, NotFoundError
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.client.reviews import ServiceAccount
from homelab_autoscaler.util.typed_text import fold
from homelab_autoscaler.util.user_names import new_device_account_name
from homelab_autoscaler.web.sign_in_codes import CODE_MINUTES, MAX_SESSION, Login, issue_code
from homelab_autoscaler.web.urls import DASHBOARD, SIGN_IN

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.cli.cluster import Cluster

_MIN_SESSION: Final = timedelta(minutes=10)
"""Kubernetes issues no shorter tokens."""
_DEVICE: Final = re.compile(r"[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?")
_URL: Final = re.compile(rf"(?P<origin>https://[-\w.:\[\]]{{1,260}})({DASHBOARD})?/?", re.ASCII)
_SET_UP_HTTPS: Final = f"""Phones can sign in only over HTTPS. Set these Helm values, with your own host name:

  webUI:
    enabled: true
    ingress: {{enabled: true, host: machines.example.com}}

If your own proxy already serves the web UI, pass --url https://HOST. See {docs_link("guides/web-ui-access.md")}.
On this computer, `homelab-autoscaler dashboard` needs no setup."""


class _RoleBinding(KubeObject):
    resource: ClassVar[ResourceInfo] = ResourceInfo("rbac.authorization.k8s.io", "v1", "RoleBinding", "rolebindings")


class _Ingress(KubeObject):
    resource: ClassVar[ResourceInfo] = ResourceInfo("networking.k8s.io", "v1", "Ingress", "ingresses")
    spec: JsonObject = Field(default_factory=dict)


class _HttpRoute(KubeObject):
    resource: ClassVar[ResourceInfo] = ResourceInfo("gateway.networking.k8s.io", "v1", "HTTPRoute", "httproutes")
    spec: JsonObject = Field(default_factory=dict)


def web_login(
    device: Annotated[str, typer.Argument(metavar="[DEVICE]", help="A name for the device.")] = "phone",
    *,
    roles: Annotated[
        list[Role] | None,
        typer.Option(
            "--role",
            metavar="ROLE",
            help=" ".join(["Can be repeated.", *(f"`{role}` can {role.allows}." for role in Role)]),
            show_default="operator",
        ),
    ] = None,
    duration: Annotated[
        str, typer.Option("--for", metavar="DURATION", help="How long the device stays signed in, from 10m to 400d.")
    ] = "14d",
    url: Annotated[
        str | None,
        typer.Option(
            "--url", metavar="URL", help="The web UI's HTTPS address.", show_default="from its Ingress or HTTPRoute"
        ),
    ] = None,
    revoke: Annotated[bool, typer.Option("--revoke", help="End the device's access instead.")] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Show a QR code that signs a phone in to the web UI. The code works once, within five minutes.

    This creates a ServiceAccount, RoleBindings and a token with your kubeconfig. It replaces an earlier sign-in with
    the same device name, so give each device its own name.

    Examples:
        # Let your phone wake machines and set them to On or Auto, for 14 days
        homelab-autoscaler web-login

        # Let it use every control, including Off and Reclaim
        homelab-autoscaler web-login --role admin --role owner

        # Let a tablet show the machines for a year
        homelab-autoscaler web-login tablet --role viewer --for 365d

        # End the access of a lost phone
        homelab-autoscaler web-login phone --revoke
    """
    device = fold(device)
    if not _DEVICE.fullmatch(device):
        raise UsageError(f'the device name "{device}" is invalid. Use up to 40 lowercase letters, digits and hyphens.')
    lifetime, origin = _parse_lifetime(duration), url and _parse_origin(url)
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        client = cluster.client
        operator_namespace = find_operator_namespace(client) or names.DEFAULT_NAMESPACE
        accounts = client.list(ServiceAccount, operator_namespace, label_selector=names.LABEL_WEB_LOGIN).items
        everywhere, earlier = replace(cluster, namespace=None), _of_device(accounts, device)
        if revoke:
            _delete(client, earlier)  # This ends the token, so it must not depend on the permissions for bindings.
            _delete(client, _of_device(everywhere.search(_RoleBinding), device))
            if not earlier:
                raise everywhere.not_found("device", device, list(map(_device_of, accounts)))
            typer.echo(f'Revoked the access of "{device}". Its open pages stop within a minute.')
            return
        earlier += _of_device(everywhere.search(_RoleBinding), device)
        secret = _read_web_ui_secret(client, operator_namespace)
        origin = origin or _find_origin(client, operator_namespace)
        code, summary = _grant_access(cluster, secret, device, sorted(set(roles or [Role.OPERATOR])), lifetime)
        link = f"{origin}{SIGN_IN}#{code}"
        _print_qr_code(link)
        typer.echo(f"Scan the QR code, or open {link}")
        typer.echo(f"The code {code} works once, within {CODE_MINUTES} minutes. Do not share it.\n\n{summary}")
        typer.echo(f"To revoke it, run: {cluster.command('web-login', device, '--revoke')}")
        if earlier:
            _delete(client, earlier)
            warn(f'the earlier sign-in of "{device}" has ended. To add a device, pass another name.')


def _parse_lifetime(text: str) -> timedelta:
    lifetime = parse_length("--for", text)
    if not _MIN_SESSION <= lifetime <= MAX_SESSION:
        raise UsageError(f'--for: "{text}" is out of range. Use 10m to {MAX_SESSION.days}d.')
    return lifetime


def _parse_origin(url: str) -> str:
    if match := _URL.fullmatch(url):
        return match["origin"]
    raise UsageError(f'--url: "{url}" does not have the form https://HOST. {_SET_UP_HTTPS}')


def _find_origin(client: Client, namespace: str) -> str:
    """Return the address of the installation's own Ingress or HTTPRoute. A tenant's could lead to another server."""
    hosts = []
    with suppress(NotFoundError, KindNotServedError):
        for tls in client.get(_Ingress, WEB_UI_SERVICE, namespace).spec.get("tls", []):
            hosts += tls.get("hosts", [])
    with suppress(NotFoundError, KindNotServedError):
        hosts = hosts or client.get(_HttpRoute, WEB_UI_SERVICE, namespace).spec.get("hostnames", [])
    if not hosts or "*" in hosts[0]:
        raise CommandError(f"no HTTPS address was found for the web UI. {_SET_UP_HTTPS}")
    return f"https://{hosts[0]}"


def _read_web_ui_secret(client: Client, namespace: str) -> Secret:
    if get_or_none(client, ServiceAccount, WEB_ACCOUNT, namespace):
        raise CommandError("the web UI uses forward-auth, so it accepts no codes. Open it and sign in at your proxy.")
    secret = get_or_none(client, Secret, WEB_UI_SERVICE, namespace)
    if secret is None:
        raise CommandError(f"the operator in {namespace} has not started with the web UI enabled. {_SET_UP_HTTPS}")
    return secret


def _grant_access(
    cluster: Cluster, secret: Secret, device: str, roles: list[Role], lifetime: timedelta
) -> tuple[str, str]:
    """Create a ServiceAccount with roles. Return the code for its token, and the text that describes the access."""
    client = cluster.client
    namespaces = cluster.namespaces() if cluster.all_namespaces else [cluster.single_namespace()]
    # With a new name, the token inherits no existing binding, and no existing token gains these roles.
    name, labels = new_device_account_name(device), {names.LABEL_WEB_LOGIN: device}
    account = {"metadata": {"name": name, "labels": labels}, "automountServiceAccountToken": False}
    created: list[KubeObject] = [client.create_json(ServiceAccount, account, secret.namespace)]
    try:
        for role in roles:
            binding = {
                "metadata": {"name": f"{name}-{role}", "labels": labels},
                "roleRef": {"kind": "ClusterRole", "name": f"{MANAGER}-{role}"},
                "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": secret.namespace}],
            }
            created.extend(client.create_json(_RoleBinding, binding, namespace) for namespace in namespaces)
        now = cluster.clock.now()
        token, expires = client.request_token_with_expiry(secret.namespace, name, int(lifetime.total_seconds()))
        code = issue_code(client, secret, Login(token, int(expires.timestamp())), now)
    except ApiError:
        with suppress(ApiError):  # The next run for this device deletes what remains.
            _delete(client, created)
        raise
    until = f"{expires.astimezone():%Y-%m-%d %H:%M %Z}"
    if expires < now + lifetime - timedelta(minutes=1):
        warn(
            f"the API server shortened the sign-in, which ends at {until}. To allow more, raise the API server's "
            "--service-account-max-token-expiration."
        )
    summary = f'"{device}" gets access as {" and ".join(roles)} in {", ".join(namespaces)} until {until}.'
    return code, "\n".join([summary, *(f"As {role}, it can {role.allows}." for role in roles)])


def _device_of(obj: KubeObject) -> str:
    return obj.metadata.labels.get(names.LABEL_WEB_LOGIN, "")


def _of_device(objects: Iterable[KubeObject], device: str) -> list[KubeObject]:
    return [obj for obj in objects if _device_of(obj) == device]


def _delete(client: Client, objects: Iterable[KubeObject]) -> None:
    for obj in objects:
        with suppress(NotFoundError):
            client.delete(type(obj), obj.name, obj.namespace)


def _print_qr_code(text: str) -> None:
    import segno  # noqa: PLC0415 - only this output needs it

    drawing = io.StringIO()
    segno.make_qr(text).terminal(drawing, compact=True)
    for line in drawing.getvalue().splitlines():
        typer.secho(line, fg=231, bg=16)  # White on black in every theme. Some cameras cannot read an inverted code.


app = single_command_app(web_login)
