"""Acts for a user who has no Kubernetes token, with a ServiceAccount that all such users share.

Before the client sends a request, a SubjectAccessReview checks that the user could send the same request. The checks
are derived from the request, so a change to an action cannot bypass them. The admission policies in
`install/policies/users.py` see only the ServiceAccount, so their custom verbs are checked here too.
"""

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, override

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.actions.access import Access, required_access
from homelab_autoscaler.install.permissions import WEB_ACCOUNT, WEB_ACCOUNT_PERMISSIONS, WEB_TOKEN_SECONDS
from homelab_autoscaler.install.policies.users import KEEP_OFF, RECLAIM
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.web.auth.tokens import ClusterUser

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.actions.access import Action
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.runtime.client.request import RequestInfo
    from homelab_autoscaler.web.auth.tokens import ClusterAccess

_GRANTED: Final = frozenset(
    (verb, permission.group, permission.resource) for permission in WEB_ACCOUNT_PERMISSIONS for verb in permission.verbs
)


class DelegatedUser(ClusterUser):
    """A user for whom the ServiceAccount in `namespace` acts."""

    def __init__(self, cluster: ClusterAccess, namespace: str, subject: JsonObject) -> None:
        super().__init__(cluster, subject, partial(delegated_client, cluster, namespace, subject))

    @override
    def may(self, action: Action, target: KubeObject, now: datetime) -> bool:
        """Return whether both the user and the ServiceAccount have the permissions for an action."""
        needed = {(access.verb, access.group, access.resource) for access in required_access(action, target, now)}
        return needed <= _GRANTED and super().may(action, target, now)


def delegated_client(cluster: ClusterAccess, namespace: str, subject: JsonObject) -> Client:
    """Return a client of the web UI's ServiceAccount that raises ForbiddenError for what `subject` may not do.

    Raises:
        ApiError: The API server issued no token for the ServiceAccount in `namespace`.
    """
    client = cluster.client_for(cluster.reviewer.client.request_token(namespace, WEB_ACCOUNT, WEB_TOKEN_SECONDS))

    def authorize(request: RequestInfo, body: Any) -> None:
        for needed in _needed_access(client, request, body):
            if not any(cluster.reviewer.review(subject, access) for access in needed):
                raise ForbiddenError(_describe_denial(subject["user"], needed[0]), status=403)

    client.before_request(authorize)
    return client


def _needed_access(client: Client, request: RequestInfo, body: Any) -> list[tuple[Access, ...]]:
    """Return the permissions that a request needs. One permission of each tuple is enough."""
    resource = request.kind.resource
    plural = f"{resource.plural}/{request.subresource}".rstrip("/")
    named = Access(request.verb, resource.group, plural, request.namespace, request.name)
    # When the API server authorizes a create, it does not know the name yet.
    needed: list[tuple[Access, ...]] = [(replace(named, name="") if request.verb == "create" else named,)]
    if request.is_read:
        return needed
    annotations = body.get("metadata", {}).get("annotations") or {}
    if request.kind is Node and _changes_off(client.get(Node, request.name, request.namespace), body):
        needed.append((replace(named, verb=KEEP_OFF), replace(named, verb="update")))
    elif request.kind is NodeReclaim:
        needed.append((replace(named, verb=RECLAIM),) if request.verb == "create" else _may_return(named, request.name))
    elif request.kind is ScheduledMachine and ("spec" in body or annotations.keys() - {ANNOTATION_OVERRIDE}):
        slot = client.get(ScheduledMachine, request.name, request.namespace).spec.slot_ref
        needed.append(_may_return(named, slot.name) if slot else _may_return(named, request.name)[:1])
    return needed


def _changes_off(slot: Node, patch: JsonObject) -> bool:
    """Return whether a patch may change *off* or a pause. A patch for another version of the slot would conflict."""
    metadata = patch.get("metadata", {})
    new = StoredRequests.parse(metadata.get("annotations", {}).get(StoredRequests.annotation) or "{}")
    is_known = "resourceVersion" in metadata and not StoredRequests.is_damaged(slot)
    old = StoredRequests.read(slot)
    return new is None or not is_known or (new.off, new.paused) != (old.off, old.paused)


def _may_return(request: Access, name: str) -> tuple[Access, Access]:
    """Return the two permissions that each allow ending a reclaim."""
    return (
        Access(RECLAIM, names.GROUP, NodeReclaim.resource.plural, request.namespace, name),
        Access("delete", names.GROUP, Node.resource.plural, request.namespace, name),
    )


def _describe_denial(user: str, access: Access) -> str:
    named = f' "{access.name}"' if access.name else ""
    scope = f'in the namespace "{access.namespace}"' if access.namespace else "at the cluster scope"
    return f'User "{user}" cannot {access.verb} resource "{access.resource}"{named} {scope}'
