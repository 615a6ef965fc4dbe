"""The review kinds, which ask the API server to authenticate or authorize a user. They are never stored."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import JsonObject, KubeModel, KubeObject, ResourceInfo


class _AccessStatus(KubeModel):
    allowed: bool = False


class SubjectAccessReview(KubeObject):
    """Asks whether a user may perform an action."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "authorization.k8s.io", "v1", "SubjectAccessReview", "subjectaccessreviews", namespaced=False
    )

    spec: JsonObject = Field(default_factory=dict)
    status: _AccessStatus = Field(default_factory=_AccessStatus)


class _TokenStatus(KubeModel):
    authenticated: bool = False
    user: JsonObject = Field(default_factory=dict)


class TokenReview(KubeObject):
    """Asks which user a token belongs to."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "authentication.k8s.io", "v1", "TokenReview", "tokenreviews", namespaced=False
    )

    spec: JsonObject = Field(default_factory=dict, repr=False)
    status: _TokenStatus = Field(default_factory=_TokenStatus)


class _UserInfo(KubeModel):
    username: str = ""


class _SelfStatus(KubeModel):
    user_info: _UserInfo = Field(default_factory=_UserInfo)


class SelfSubjectReview(KubeObject):
    """Asks which user the caller is. Any user may create one."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "authentication.k8s.io", "v1", "SelfSubjectReview", "selfsubjectreviews", namespaced=False
    )

    status: _SelfStatus = Field(default_factory=_SelfStatus)
