"""The review APIs: access reviews, SelfSubjectRulesReview, SelfSubjectReview and TokenReview.

Reviews are evaluated on create and are never stored.
"""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import invalid, invalid_value
from kube_sandbox.apiserver.auth.rbac import AuthorizationAttributes, Authorizer
from kube_sandbox.apiserver.handlers.options import parse_write_options
from kube_sandbox.apiserver.presentation.negotiation import negotiate
from kube_sandbox.apiserver.presentation.responses import make_response
from kube_sandbox.apiserver.request import ApiResponse, User
from kube_sandbox.apiserver.serializer import request_object

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.auth.authentication import Authenticator
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState

_RESOURCE_ATTRIBUTE_FIELDS = ("verb", "group", "version", "resource", "subresource", "namespace", "name")


class ReviewHandler:
    """Handles create requests for review resources."""

    def __init__(self, state: ServerState, authorizer: Authorizer, authenticator: Authenticator) -> None:
        self._state = state
        self._authorizer = authorizer
        self._authenticator = authenticator

    def create(self, call: ApiCall) -> ApiResponse:
        """Evaluate a review and return it with its status set.

        Raises:
            ApiStatusError: The body is malformed or invalid.
        """
        options = parse_write_options(call.request, "CreateOptions")
        body = request_object.read_object(call, options.field_validation)
        body["metadata"].pop("creationTimestamp", None)
        kind = call.resource.kind
        if kind == "SelfSubjectReview":
            body["metadata"] = {"creationTimestamp": self._state.timestamp()}
            body["status"] = {"userInfo": user_info(call.user)}
        elif kind == "TokenReview":
            user = self._authenticator.user_for_token((body.get("spec") or {}).get("token", ""))
            body["status"] = {"authenticated": True, "user": user_info(user)} if user else {"user": {}}
        elif kind == "SelfSubjectRulesReview":
            body["status"] = self._rules_review_status(call.user, (body.get("spec") or {}).get("namespace", ""))
        else:  # SubjectAccessReview or SelfSubjectAccessReview.
            spec = body.get("spec") or {}
            _validate_access_review(kind, spec)
            is_self_review = kind == "SelfSubjectAccessReview"
            user = call.user if is_self_review else User(spec.get("user", ""), tuple(spec.get("groups") or ()))
            body["status"] = {"allowed": self._authorizer.is_allowed(user, _parse_attributes(spec))}
        return make_response(body, 201, negotiate(call.request.headers.get("accept", "")))

    def _rules_review_status(self, user: User, namespace: str) -> JsonObject:
        if not self._authorizer.enabled:
            all_resources = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}
            all_paths = {"verbs": ["*"], "nonResourceURLs": ["*"]}
            return {"resourceRules": [all_resources], "nonResourceRules": [all_paths], "incomplete": False}
        rules = list(self._authorizer.rules(user, namespace))
        return {
            "resourceRules": [rule.to_json() for rule in rules if not rule.paths],
            "nonResourceRules": [rule.to_json() for rule in rules if rule.paths],
            "incomplete": False,
        }


def _validate_access_review(kind: str, spec: JsonObject) -> None:
    """Validate the spec of an access review.

    Raises:
        ApiStatusError: 422. As in kube-apiserver, the error does not name the kind.
    """
    problems = []
    if (spec.get("resourceAttributes") is None) == (spec.get("nonResourceAttributes") is None):
        text = "exactly one of nonResourceAttributes or resourceAttributes must be specified"
        problems.append(invalid_value("spec.resourceAttributes", None, text))
    if kind != "SelfSubjectAccessReview" and not spec.get("user") and not spec.get("groups"):
        problems.append(invalid_value("spec.user", "", "at least one of user or group must be specified"))
    if problems:
        raise invalid(kind="", group="authorization.k8s.io", name="", causes=problems)


def _parse_attributes(spec: JsonObject) -> AuthorizationAttributes:
    non_resource = spec.get("nonResourceAttributes")
    if non_resource is not None:
        return AuthorizationAttributes(non_resource.get("verb", ""), path=non_resource.get("path", ""))
    resource: JsonObject = spec["resourceAttributes"]
    return AuthorizationAttributes(**{field: resource.get(field, "") for field in _RESOURCE_ATTRIBUTE_FIELDS})


def user_info(user: User) -> JsonObject:
    """Return a user as an authentication.k8s.io UserInfo."""
    info: JsonObject = {"username": user.name}
    if user.uid:
        info["uid"] = user.uid
    info["groups"] = list(user.groups)
    if user.extra:
        info["extra"] = {key: list(values) for key, values in user.extra.items()}
    return info
