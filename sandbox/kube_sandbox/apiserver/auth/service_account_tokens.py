"""ServiceAccount tokens: the TokenRequest API (`kubectl create token`) and token authentication.

Tokens are JWTs with the same claims as real ones. A token becomes invalid when it expires, when the server restarts, or
when its ServiceAccount or bound object is deleted.
"""

import base64
import hashlib
import hmac
import secrets
import uuid
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

import orjson

from kube_sandbox.apimachinery.status import Cause, bad_request, conflict, invalid, invalid_value, not_found
from kube_sandbox.apiserver.auth.authentication import authenticated_user
from kube_sandbox.apiserver.builtin.types import shape_of
from kube_sandbox.apiserver.handlers.options import parse_write_options
from kube_sandbox.apiserver.presentation.negotiation import negotiate
from kube_sandbox.apiserver.presentation.responses import make_response
from kube_sandbox.apiserver.serializer import body as bodies
from kube_sandbox.apiserver.serializer.decode import DecodeError, decode
from kube_sandbox.apiserver.store import Key

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.request import ApiResponse, User

AUDIENCE: Final = "https://kubernetes.default.svc"
_GROUP: Final = "authentication.k8s.io"
_API_VERSION: Final = f"{_GROUP}/v1"
_MIN_EXPIRATION_SECONDS: Final = 600
_MAX_EXPIRATION_SECONDS: Final = 1 << 32
_CREDENTIAL_ID: Final = "authentication.kubernetes.io/credential-id"
_POD_NAME: Final = "authentication.kubernetes.io/pod-name"
_POD_UID: Final = "authentication.kubernetes.io/pod-uid"
_NODE_NAME: Final = "authentication.kubernetes.io/node-name"
_NODE_UID: Final = "authentication.kubernetes.io/node-uid"
_BINDABLE_KINDS: Final = {"Pod": "pods", "Secret": "secrets", "Node": "nodes"}


@dataclass(frozen=True, slots=True)
class _Token:
    user: User
    expires_at: datetime
    audiences: tuple[str, ...]
    # The (collection, key, uid) of each object that must still exist for the token to be valid: the ServiceAccount,
    # then the bound object if there is one. A collection is a resource's name in the store, for example "/pods".
    required_objects: tuple[tuple[str, Key, str], ...]


class ServiceAccountTokens:
    """Issues and authenticates ServiceAccount tokens."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._secret = secrets.token_bytes(32)
        self._tokens: dict[str, _Token] = {}

    def user_for_token(self, token: str, audiences: tuple[str, ...] = (AUDIENCE,)) -> User | None:
        """Return the user of a token, or None if it is unknown, expired, invalidated or for another audience."""
        issued = self._tokens.get(token)
        if issued is None or not set(issued.audiences) & set(audiences) or issued.expires_at <= self._state.clock.now():
            return None
        for collection, key, uid in issued.required_objects:
            stored = self._state.store.collection(collection).get(key)
            if stored is None or stored.uid != uid:
                return None
        return issued.user

    def create_token(self, call: ApiCall) -> ApiResponse:
        """Handle POST of a ServiceAccount's /token.

        Raises:
            ApiStatusError: 400 for a malformed body, 404 if the ServiceAccount does not exist, 422 for an invalid
                expiration or name.
        """
        parse_write_options(call.request, "CreateOptions")  # Only to reject invalid query parameters.
        stored = self._state.collection(call.resource).get(call.key)
        if stored is None:
            raise not_found("serviceaccounts", "", call.target.name)
        content_type = call.request.headers.get("content-type", "")
        body = bodies.parse_object(call.request.body, content_type, _API_VERSION, "TokenRequest")
        try:
            body = decode(body, shape_of("authentication.v1.TokenRequest"), path="", unknown=[])
        except DecodeError as error:
            raise bad_request(f'TokenRequest in version "v1" cannot be handled as a TokenRequest: {error}') from None
        spec = body["spec"]
        seconds = spec.setdefault("expirationSeconds", 3600)
        name = body["metadata"].get("name", call.key.name)
        if name != call.key.name:
            problem = invalid_value("metadata.name", name, "must match the service account name if specified")
            raise invalid("TokenRequest", _GROUP, call.key.name, [problem])
        _validate_expiration(seconds)
        spec["audiences"] = spec["audiences"] or [AUDIENCE]
        required_objects = [("/serviceaccounts", call.key, stored.uid)]
        if bound := spec.get("boundObjectRef"):
            required_objects.append(self._resolve_bound_object(call, bound))
        extra = self._user_extra(bound_objects=required_objects[1:])
        now = self._state.clock.now()
        expires_at = now + timedelta(seconds=seconds)
        token = self._issue(
            call.key, stored.uid, now, expires_at, tuple(spec["audiences"]), tuple(required_objects), extra
        )
        metadata = {
            "name": call.key.name,
            "namespace": call.key.namespace,
            "creationTimestamp": self._state.timestamp(),
        }
        status = {"token": token, "expirationTimestamp": expires_at.strftime("%Y-%m-%dT%H:%M:%SZ")}
        token_request = {
            "kind": "TokenRequest",
            "apiVersion": _API_VERSION,
            "metadata": metadata,
            "spec": {"boundObjectRef": None, **spec},
            "status": status,
        }
        return make_response(token_request, 201, negotiate(call.request.headers.get("accept", "")))

    def _resolve_bound_object(self, call: ApiCall, reference: JsonObject) -> tuple[str, Key, str]:
        """Validate a boundObjectRef and return the (collection, key, uid) of the object."""
        kind, name = reference.get("kind", ""), reference.get("name", "")
        plural = _BINDABLE_KINDS.get(kind)
        if plural is None:
            raise bad_request(f"cannot bind token to object of type /v1, Kind={kind}")
        key = Key("" if kind == "Node" else call.key.namespace, name)
        stored = self._state.store.collection(f"/{plural}").get(key)
        if stored is None:
            raise not_found(plural, "", name)
        if reference.get("uid") and reference["uid"] != stored.uid:
            message = f"the UID in the bound object reference ({reference['uid']}) does not match the UID in record. "
            raise conflict(plural, "", name, f"{message}The object might have been deleted and then recreated")
        account = call.target.name
        if kind == "Pod" and stored.load()["spec"].get("serviceAccountName") != account:
            raise bad_request(
                f'cannot bind token for serviceaccount "{account}" to pod running with different serviceaccount name.'
            )
        return f"/{plural}", key, stored.uid

    def _user_extra(self, bound_objects: list[tuple[str, Key, str]]) -> dict[str, tuple[str, ...]]:
        """Return the user's extra attributes for the bound Pod and Node. The Node of a Pod need not exist."""
        extra: dict[str, tuple[str, ...]] = {}
        for collection, key, uid in bound_objects:
            if collection == "/pods":
                extra |= {_POD_NAME: (key.name,), _POD_UID: (uid,)}
                pod = self._state.store.collection(collection).get(key)
                node = pod.load()["spec"].get("nodeName") if pod is not None else None
            else:
                node = key.name if collection == "/nodes" else None
            if node:
                extra[_NODE_NAME] = (node,)
                stored_node = self._state.store.collection("/nodes").get(Key("", node))
                if stored_node is not None:
                    extra[_NODE_UID] = (stored_node.uid,)
        return extra

    def _issue(
        self,
        account: Key,
        account_uid: str,
        now: datetime,
        expires_at: datetime,
        audiences: tuple[str, ...],
        required_objects: tuple[tuple[str, Key, str], ...],
        extra: dict[str, tuple[str, ...]],
    ) -> str:
        """Sign a token and store it. `user_for_token` looks tokens up and does not verify their signature."""
        token_id = str(uuid.uuid4())
        name = f"system:serviceaccount:{account.namespace}:{account.name}"
        bound_objects = required_objects[1:]
        # The claim is named after the singular of the collection, so "/pods" becomes "pod".
        bound_claims = {
            collection[1:-1]: {"name": key.name, "uid": bound_uid} for collection, key, bound_uid in bound_objects
        }
        if _NODE_NAME in extra:
            bound_claims["node"] = {
                "name": extra[_NODE_NAME][0],
                **({"uid": extra[_NODE_UID][0]} if _NODE_UID in extra else {}),
            }
        claims = {
            "aud": list(audiences),
            "exp": int(expires_at.timestamp()),
            "iat": int(now.timestamp()),
            "iss": AUDIENCE,
            "jti": token_id,
            "kubernetes.io": {
                "namespace": account.namespace,
                "serviceaccount": {"name": account.name, "uid": account_uid},
                **bound_claims,
            },
            "nbf": int(now.timestamp()),
            "sub": name,
        }
        signing_input = f"{_base64url(orjson.dumps({'alg': 'HS256', 'typ': 'JWT'}))}.{_base64url(orjson.dumps(claims))}"
        token = f"{signing_input}.{_base64url(hmac.digest(self._secret, signing_input.encode(), hashlib.sha256))}"
        user_extra = {_CREDENTIAL_ID: (f"JTI={token_id}",), **extra}
        self._tokens[token] = _Token(
            authenticated_user(name, uid=account_uid, extra=user_extra), expires_at, audiences, required_objects
        )
        return token


def _base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def _validate_expiration(seconds: int) -> None:
    problems: list[Cause] = []
    if seconds < _MIN_EXPIRATION_SECONDS:
        problems.append(
            invalid_value("spec.expirationSeconds", seconds, "may not specify a duration less than 10 minutes")
        )
    if seconds > _MAX_EXPIRATION_SECONDS:
        problems.append(
            invalid_value("spec.expirationSeconds", seconds, "may not specify a duration larger than 2^32 seconds")
        )
    if problems:
        raise invalid("TokenRequest", _GROUP, name="", causes=problems)
