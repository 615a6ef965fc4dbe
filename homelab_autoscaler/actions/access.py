"""The RBAC permissions that each action needs, so that a user interface can hide the actions that would be denied.

These checks enforce nothing. The API server authorizes each request that an action sends.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.slot.requests import find_keep_off

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import KubeObject


class Action(StrEnum):
    """Something that a user can do. The target is a slot, a ScheduledMachine or a Group."""

    ON = "on"
    OFF = "off"
    AUTO = "auto"
    WAKE = "wake"
    RECLAIM = "reclaim"
    RETURN = "return"
    EXTEND = "extend"
    SKIP = "skip"
    FOLLOW = "follow"
    FREEZE = "freeze"
    UNFREEZE = "unfreeze"


class Role(StrEnum):
    """The ClusterRoles for users, without their prefix."""

    VIEWER = "viewer"
    OPERATOR = "operator"
    OWNER = "owner"
    ADMIN = "admin"

    @property
    def allows(self) -> str:
        """What a user with this role can do, as the words after "can"."""
        return {
            Role.VIEWER: "see the machines",
            Role.OPERATOR: "wake machines and set On or Auto, except while they are set to Off",
            Role.OWNER: "reclaim and return machines",
            Role.ADMIN: "wake machines, set On, Off or Auto, override schedules and freeze pools",
        }[self]


@dataclass(frozen=True, slots=True)
class Access:
    """A permission, with the fields of a SubjectAccessReview's `resourceAttributes`. An empty name means all names."""

    verb: str
    group: str
    resource: str
    namespace: str
    name: str = ""


_WRITES: Final[dict[Action, tuple[type[KubeObject], tuple[str, ...]]]] = {
    Action.ON: (Node, ("patch",)),
    Action.AUTO: (Node, ("patch",)),
    Action.WAKE: (Node, ("patch",)),
    # Admission policies check the custom verbs "keep-off" and "reclaim".
    Action.OFF: (Node, ("patch", "keep-off")),
    Action.RECLAIM: (NodeReclaim, ("create", "reclaim")),
    Action.RETURN: (NodeReclaim, ("delete", "reclaim")),
    Action.EXTEND: (ScheduledMachine, ("patch",)),
    Action.SKIP: (ScheduledMachine, ("patch",)),
    Action.FOLLOW: (ScheduledMachine, ("patch",)),
    Action.FREEZE: (Group, ("patch",)),
    Action.UNFREEZE: (Group, ("patch",)),
}


def required_access(action: Action, target: KubeObject, now: datetime) -> tuple[Access, ...]:
    """Return the permissions for the main write of an action.

    Args:
        action: The action.
        target: The ScheduledMachine for a schedule action or a Cluster API machine, the Group for a freeze action, and
            otherwise the slot.
        now: The time at which the target was read.
    """
    if isinstance(target, ScheduledMachine) and action is Action.RECLAIM:
        return (Access("patch", "", "nodes", "", target.status.node_ref.name if target.status.node_ref else ""),)
    if isinstance(target, ScheduledMachine) and action is Action.RETURN:
        reclaims = NodeReclaim.resource
        may_return = Access("reclaim", reclaims.group, reclaims.plural, target.namespace, target.name)
        return (*required_access(Action.FOLLOW, target, now), may_return)
    replaces_off = action in {Action.ON, Action.AUTO} and isinstance(target, Node) and find_keep_off(target, now)
    kind, verbs = _WRITES[Action.OFF if replaces_off else action]
    resource = kind.resource
    # RBAC cannot restrict `create` by name.
    return tuple(
        Access(verb, resource.group, resource.plural, target.namespace, "" if verb == "create" else target.name)
        for verb in verbs
    )


def required_roles(action: Action, target: KubeObject, now: datetime) -> tuple[Role, ...]:
    """Return the roles that together allow an action, or none if that needs a custom role. See `required_access`."""
    needed = required_access(action, target, now)
    if any(not access.group for access in needed):  # No role may change a Kubernetes Node.
        return ()
    roles = set(map(_least_role, needed))
    if Role.ADMIN in roles:
        roles.discard(Role.OPERATOR)
    return tuple(sorted(roles))


def _least_role(access: Access) -> Role:
    if access.resource == NodeReclaim.resource.plural:
        return Role.OWNER
    return Role.OPERATOR if (access.verb, access.resource) == ("patch", Node.resource.plural) else Role.ADMIN
