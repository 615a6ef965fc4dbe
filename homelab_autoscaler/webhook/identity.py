"""Finds the manager's own user name, so that the webhook can recognize the manager's requests."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from pydantic import Field

from homelab_api.meta import JsonObject, KubeModel, KubeObject, ResourceInfo

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client

_SERVICE_ACCOUNT_PREFIX = "system:serviceaccount:"


class _UserInfo(KubeModel):
    username: str = ""


class _ReviewStatus(KubeModel):
    user_info: _UserInfo = Field(default_factory=_UserInfo)


class SelfSubjectReview(KubeObject):
    """An authentication.k8s.io/v1 SelfSubjectReview (Kubernetes 1.28 and later). Any user may create one."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "authentication.k8s.io", "v1", "SelfSubjectReview", "selfsubjectreviews", namespaced=False
    )

    spec: JsonObject = Field(default_factory=dict)
    status: _ReviewStatus = Field(default_factory=_ReviewStatus)


def current_username(client: Client) -> str:
    """Return the user name that this process authenticates as.

    Raises:
        KindNotServedError: The API server is older than Kubernetes 1.28.
        ApiError: The request failed.
    """
    return client.create_json(SelfSubjectReview, body={}, namespace=None).status.user_info.username


def parse_service_account(user: str) -> tuple[str, str] | None:
    """Return the namespace and name of a ServiceAccount user, or None for any other user."""
    if not user.startswith(_SERVICE_ACCOUNT_PREFIX):
        return None
    namespace, _, name = user.removeprefix(_SERVICE_ACCOUNT_PREFIX).partition(":")
    return namespace, name
