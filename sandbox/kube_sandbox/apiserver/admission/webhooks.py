"""The admission plugin that calls validating webhooks, and resolves their addresses.

Error messages imitate those of kube-apiserver, including the ones from Go's HTTP client.
"""

import asyncio
import base64
import binascii
import ssl
import uuid
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit, urlunsplit

import aiohttp
import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, failure
from kube_sandbox.apiserver.admission.matching import (
    MatchConditionError,
    build_admission_request,
    matches_conditions,
    matches_rules,
    matches_selectors,
)
from kube_sandbox.apiserver.store import Key, Store

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall
    from kube_sandbox.apiserver.store import Change, Store

_CONFIGURATIONS_COLLECTION = "admissionregistration.k8s.io/validatingwebhookconfigurations"
# Admission configuration is exempt from webhooks. Otherwise a broken webhook could never be removed.
_EXEMPT_COLLECTIONS = {
    _CONFIGURATIONS_COLLECTION,
    "admissionregistration.k8s.io/mutatingwebhookconfigurations",
    "admissionregistration.k8s.io/validatingadmissionpolicies",
    "admissionregistration.k8s.io/validatingadmissionpolicybindings",
}
_MAX_RESPONSE_BYTES = 3 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class WebhookEntry:
    """One entry of a ValidatingWebhookConfiguration."""

    name: str
    body: JsonObject

    @property
    def ignores_failures(self) -> bool:
        """Whether a request is admitted if the call to the webhook fails."""
        return bool(self.body.get("failurePolicy") == "Ignore")

    @property
    def timeout(self) -> int:
        """The call timeout in seconds."""
        seconds: int = self.body.get("timeoutSeconds", 10)
        return seconds


class _CallError(Exception):
    """A webhook could not be reached or returned an invalid response."""


class WebhookAdmission:
    """Calls the validating webhooks that match a request."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._hooks: list[WebhookEntry] | None = None  # A cache. None means that it must be loaded again.
        self._session: aiohttp.ClientSession | None = None
        self._tls_contexts: dict[str, ssl.SSLContext] = {}
        store.listeners.append(self._on_change)

    def _on_change(self, change: Change) -> None:
        if change.collection == _CONFIGURATIONS_COLLECTION:
            self._hooks = None

    async def close(self) -> None:
        """Close the HTTP session."""
        if self._session is not None:
            await self._session.close()
            self._session = None

    def _load_hooks(self) -> list[WebhookEntry]:
        if self._hooks is None:
            self._hooks = [
                WebhookEntry(entry.get("name", ""), entry)
                for stored in self._store.collection(_CONFIGURATIONS_COLLECTION).items()
                for entry in stored.load().get("webhooks") or ()
            ]
        return self._hooks

    def handles(self, call: ApiCall, operation: str, subresource: str) -> bool:
        """Return whether the rules of any webhook match the request."""
        if call.resource.collection in _EXEMPT_COLLECTIONS:
            return False
        hooks = self._load_hooks()
        return bool(hooks) and any(
            matches_rules(hook.body.get("rules"), call, operation, subresource) for hook in hooks
        )

    async def review(
        self,
        call: ApiCall,
        operation: str,
        new: JsonObject | None,
        old: JsonObject | None,
        options: JsonObject,
        *,
        name: str,
        dry_run: bool,
    ) -> None:
        """Call all matching webhooks concurrently.

        Raises:
            ApiStatusError: A webhook denied the request, or 500 if a call failed and its failurePolicy is Fail.
        """
        subresource = call.target.subresource
        new_and_old = {"object": new, "oldObject": old}
        request = {**build_admission_request(call, operation, options, name=name, dry_run=dry_run), **new_and_old}
        candidates = [
            hook
            for hook in self._load_hooks()
            if matches_rules(hook.body.get("rules"), call, operation, subresource)
            and matches_selectors(hook.body, call, new, old, self._store)
        ]
        matching = [hook for hook in candidates if _matches_hook_conditions(hook, {"request": request, **new_and_old})]
        results = await asyncio.gather(*(self._call_webhook(hook, call, request) for hook in matching))
        for error in results:
            if error is not None:
                raise error

    async def _call_webhook(self, hook: WebhookEntry, call: ApiCall, request: JsonObject) -> ApiStatusError | None:
        """Return the error that rejects the request, or None if this webhook admits it."""
        if request["dryRun"] and hook.body.get("sideEffects") not in {"None", "NoneOnDryRun"}:
            return failure(400, "BadRequest", f'admission webhook "{hook.name}" does not support dry run')
        try:
            response = await self._post(hook, request)
        except _CallError as error:
            if hook.ignores_failures:
                return None
            return _call_failed_error(hook, str(error))
        for text in response.get("warnings") or ():
            call.warn(str(text))
        if response.get("allowed") is True:
            return None
        return _denied_error(hook, response.get("status") or {})

    async def _post(self, hook: WebhookEntry, request: JsonObject) -> JsonObject:
        client_config = hook.body.get("clientConfig") or {}
        try:
            address = resolve_address(client_config, self._store).with_timeout(hook.timeout)
        except ServiceResolutionError as error:
            raise _CallError(f"failed to call webhook: {error}") from None
        parts = urlsplit(address.url)
        uid = str(uuid.uuid4())
        review = {"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": {"uid": uid, **request}}
        prefix = f'failed to call webhook: Post "{address.display_url}": '
        try:
            async with asyncio.timeout(hook.timeout):
                async with self._get_session().post(
                    address.url,
                    data=orjson.dumps(review),
                    headers={
                        "Content-Type": "application/json",
                        "Accept": "application/json",
                        "Host": urlsplit(address.display_url).netloc,
                    },
                    server_hostname=address.server_name,
                    ssl=self._tls_context(client_config.get("caBundle") or "") if parts.scheme == "https" else False,
                ) as response:
                    raw = await response.content.read(_MAX_RESPONSE_BYTES)
                    status = response.status
        except TimeoutError:
            raise _CallError(prefix + "context deadline exceeded") from None
        except aiohttp.ClientConnectorCertificateError as error:
            raise _CallError(prefix + f"tls: failed to verify certificate: x509: {error.certificate_error}") from None
        except aiohttp.ClientConnectorSSLError as error:
            raise _CallError(prefix + f"tls: certificate problem: {error.os_error}") from None
        except aiohttp.ClientConnectorError as error:
            host, port = parts.hostname, parts.port or 443
            text = (
                "connect: connection refused"
                if isinstance(error.os_error, ConnectionRefusedError)
                else str(error.os_error)
            )
            raise _CallError(prefix + f"dial tcp {host}:{port}: {text}") from None
        except (aiohttp.ClientError, OSError, ssl.SSLError, ValueError) as error:
            raise _CallError(prefix + str(error)) from None
        return _parse_response(raw, status, uid)

    def _get_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            # Use a new connection for each call, because tests often restart their webhook servers.
            self._session = aiohttp.ClientSession(connector=aiohttp.TCPConnector(force_close=True, limit=0))
        return self._session

    def _tls_context(self, ca_bundle: str) -> ssl.SSLContext:
        if ca_bundle not in self._tls_contexts:
            try:
                if ca_bundle:
                    context = ssl.create_default_context(cadata=base64.b64decode(ca_bundle).decode())
                else:
                    context = ssl.create_default_context()
            except (ssl.SSLError, binascii.Error, UnicodeDecodeError, ValueError) as error:
                raise _CallError(f"unable to load root certificates: {error}") from None
            if len(self._tls_contexts) > 64:
                self._tls_contexts.clear()
            self._tls_contexts[ca_bundle] = context
        return self._tls_contexts[ca_bundle]


def _parse_response(raw: bytes, status: int, uid: str) -> JsonObject:
    if status != 200:
        text = raw[:200].decode(errors="replace")
        raise _CallError(
            f"failed to call webhook: an error on the server ({text!r}) has prevented the request from succeeding"
        )
    try:
        review: Any = orjson.loads(raw)
    except orjson.JSONDecodeError as error:
        raise _CallError(f"failed to call webhook: the answer is no JSON: {error}") from None
    response = review.get("response") if isinstance(review, dict) else None
    if not isinstance(response, dict):
        raise _CallError("webhook response was absent")
    if response.get("uid") != uid:
        raise _CallError(f"expected response.uid={uid}, got {response.get('uid')}")
    return response


def _matches_hook_conditions(hook: WebhookEntry, variables: JsonObject) -> bool:
    """Return whether the webhook's matchConditions select the request.

    Raises:
        ApiStatusError: 500 if a condition cannot be evaluated and the failurePolicy is Fail.
    """
    try:
        return matches_conditions(hook.body.get("matchConditions"), variables)
    except MatchConditionError as error:
        if hook.ignores_failures:
            return False
        raise _call_failed_error(hook, f"matchConditions: {error}") from None


def _call_failed_error(hook: WebhookEntry, detail: str) -> ApiStatusError:
    text = f'failed calling webhook "{hook.name}": {detail}'
    return failure(500, "InternalError", f"Internal error occurred: {text}", {"causes": [{"message": text}]})


def _denied_error(hook: WebhookEntry, status: JsonObject) -> ApiStatusError:
    message, reason = status.get("message") or "", status.get("reason") or ""
    prefix = f'admission webhook "{hook.name}" denied the request'
    text = f"{prefix}: {message or reason}" if message or reason else f"{prefix} without explanation"
    code = status.get("code") or 400
    if not isinstance(code, int) or not 400 <= code <= 599:
        code = 400
    return failure(code, reason, text, status.get("details") or None)


_SERVICES_COLLECTION = "/services"  # GROUP/PLURAL. The core group is empty.


class ServiceResolutionError(Exception):
    """The Service of a webhook does not exist or is not of type ExternalName."""


@dataclass(frozen=True, slots=True)
class WebhookAddress:
    """The resolved address of a webhook.

    Attributes:
        url: The URL to connect to.
        display_url: The URL used in error messages and for the Host header.
        server_name: The name that the certificate must match. None means the host of `url`.
    """

    url: str
    display_url: str
    server_name: str | None = None

    def with_timeout(self, seconds: int) -> WebhookAddress:
        """Return a copy with the `timeout` query parameter that kube-apiserver sends to webhooks."""
        return WebhookAddress(
            _with_timeout(self.url, seconds), _with_timeout(self.display_url, seconds), self.server_name
        )


def resolve_address(client_config: JsonObject, store: Store) -> WebhookAddress:
    """Resolve the clientConfig of a webhook to an address.

    The sandbox has no Service network, so only ExternalName Services work. As in kube-apiserver, they resolve to
    `externalName` and the port in the clientConfig.

    Raises:
        ServiceResolutionError: The Service does not exist or has another type.
    """
    if client_config.get("url"):
        return WebhookAddress(str(client_config["url"]), str(client_config["url"]))
    reference = client_config.get("service") or {}
    namespace, name = reference.get("namespace", ""), reference.get("name", "")
    stored = store.collection(_SERVICES_COLLECTION).get(Key(namespace, name))
    if stored is None:
        raise ServiceResolutionError(f'service "{name}" not found')
    spec = stored.load().get("spec") or {}
    if spec.get("type") != "ExternalName":
        raise ServiceResolutionError(
            f"this server has no service network: make Service {namespace}/{name} one of type ExternalName, "
            "or give the webhook a URL"
        )
    port, path = reference.get("port") or 443, "/" + str(reference.get("path") or "").lstrip("/")
    host = f"{name}.{namespace}.svc"
    return WebhookAddress(
        f"https://{spec.get('externalName', '')}:{port}{path}", f"https://{host}:{port}{path}", server_name=host
    )


def _with_timeout(url: str, seconds: int) -> str:
    parts = urlsplit(url)
    query = f"{parts.query}&" if parts.query else ""
    return urlunsplit(parts._replace(query=f"{query}timeout={seconds}s"))
