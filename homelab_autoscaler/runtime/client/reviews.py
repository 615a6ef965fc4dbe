"""The kinds with which a client asks the API server to authenticate or authorize a user, or to issue a token."""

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


class SelfSubjectAccessReview(SubjectAccessReview):
    """Asks whether the caller may perform an action. Any user may create one."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "authorization.k8s.io", "v1", "SelfSubjectAccessReview", "selfsubjectaccessreviews", namespaced=False
    )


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


class ServiceAccount(KubeObject):
    """The identity of a program."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "ServiceAccount", "serviceaccounts")
