"""Authentication with bearer tokens, and impersonation.

Intended for loopback use only. A request without a token is anonymous if RBAC is enabled, and has administrator
permissions if RBAC is disabled.
"""

import secrets
from typing import TYPE_CHECKING
from urllib.parse import unquote

from kube_sandbox.apimachinery.status import ApiStatusError, failure
from kube_sandbox.apiserver.auth.rbac import AuthorizationAttributes, Authorizer
from kube_sandbox.apiserver.request import ADMIN, ANONYMOUS, ApiRequest, User

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

_AUTHENTICATED = "system:authenticated"
_SERVICE_ACCOUNT_PREFIX = "system:serviceaccount:"


def authenticated_user(
    name: str, groups: Iterable[str] = (), uid: str = "", extra: Mapping[str, tuple[str, ...]] | None = None
) -> User:
    """Return a user with the implicit groups added: `system:authenticated`, and those of a ServiceAccount."""
    all_groups = list(groups)
    if name.startswith(_SERVICE_ACCOUNT_PREFIX):
        namespace = name.removeprefix(_SERVICE_ACCOUNT_PREFIX).partition(":")[0]
        all_groups += ["system:serviceaccounts", f"system:serviceaccounts:{namespace}"]
    all_groups.append(_AUTHENTICATED)
    return User(name, tuple(dict.fromkeys(all_groups)), uid, extra or {})


class Authenticator:
    """Determines the user of a request."""

    def __init__(
        self,
        authorizer: Authorizer,
        lookup_service_account: Callable[[str], User | None],
    ) -> None:
        """Create an authenticator.

        Args:
            authorizer: Authorizes impersonation.
            lookup_service_account: Returns the user of a ServiceAccount token, or None if the token is invalid.
        """
        self._authorizer = authorizer
        self._lookup_service_account = lookup_service_account
        self._tokens: dict[str, User] = {}

    def issue(self, user: User) -> str:
        """Issue a new bearer token for a user."""
        token = secrets.token_urlsafe(24)
        self._tokens[token] = user
        return token

    def user_for_token(self, token: str) -> User | None:
        """Return the user of a token, or None if the token is invalid."""
        return self._tokens.get(token) or self._lookup_service_account(token)

    def authenticate(self, request: ApiRequest) -> User:
        """Return the user of a request, after applying impersonation headers.

        Raises:
            ApiStatusError: 401 for an unknown token, 403 if the impersonation is not allowed.
        """
        user = request.user or self._authenticate_token(request)
        return self._impersonate(request, user)

    def _authenticate_token(self, request: ApiRequest) -> User:
        scheme, _, token = request.headers.get("authorization", "").partition(" ")
        token = token.strip()
        if scheme.lower() == "bearer" and token:
            user = self.user_for_token(token)
            if user is not None:
                return user
            if self._authorizer.enabled or self._tokens:
                raise unauthorized()
            return ADMIN  # Without RBAC and without issued or static tokens, any token is accepted.
        return ANONYMOUS if self._authorizer.enabled else ADMIN

    def _impersonate(self, request: ApiRequest, user: User) -> User:
        name = request.headers.get("impersonate-user", "")
        groups = request.impersonation_headers.get("impersonate-group", [])
        uid = request.headers.get("impersonate-uid", "")
        extra = {
            unquote(key.removeprefix("impersonate-extra-")): tuple(values)
            for key, values in request.impersonation_headers.items()
            if key.startswith("impersonate-extra-")
        }
        if not name:
            if groups or uid or extra:
                # The other impersonation headers require Impersonate-User. The error imitates kube-apiserver.
                raise failure(
                    500,
                    "InternalError",
                    "Internal error occurred: requested [] without impersonating a user",
                    {"causes": [{"message": "requested [] without impersonating a user"}]},
                )
            return user
        if name.startswith(_SERVICE_ACCOUNT_PREFIX) and name.count(":") == 3:
            _, _, namespace, account = name.split(":")
            self._authorizer.check(
                user,
                AuthorizationAttributes(
                    "impersonate", version="v1", resource="serviceaccounts", namespace=namespace, name=account
                ),
            )
        else:
            self._authorizer.check(
                user, AuthorizationAttributes("impersonate", version="v1", resource="users", name=name)
            )
        for group in groups:
            self._authorizer.check(
                user, AuthorizationAttributes("impersonate", version="v1", resource="groups", name=group)
            )
        impersonated = authenticated_user(name, groups, uid)
        if name == ANONYMOUS.name:
            impersonated = User(name, (*groups, "system:unauthenticated"))
        return User(impersonated.name, impersonated.groups, uid, extra)


def unauthorized() -> ApiStatusError:
    """Return a 401 Unauthorized error."""
    return failure(401, "Unauthorized", "Unauthorized")
