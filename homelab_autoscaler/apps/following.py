"""Relates annotated workloads, their pods and slots."""

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from homelab_api.meta import abbreviate
from homelab_autoscaler.apps.advice import describe_damage, follow_command, why_not_following
from homelab_autoscaler.apps.app import app_of_pod
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.slot_names import SlotNames

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.apps.app import App

_MAX_QUOTED_LENGTH: Final = 128
_NEEDS_VALUE: Final = "That needs the Helm value followingApps.enabled=true"


class Following:
    """Which app follows which machine.

    Attributes:
        apps: The workloads that have any of the operator's annotations.
    """

    def __init__(self, apps: Sequence[App], slots: Sequence[Node]) -> None:
        self.apps = {app.key: app for app in sorted((app for app in apps if app.is_annotated), key=lambda a: a.key)}
        self._names = SlotNames(slot for slot in slots if self.apps and not slot.deleting)
        self._followed: dict[str, Node] = {}
        self._by_slot: dict[str, list[App]] = defaultdict(list)
        self._deleted: dict[str, list[str]] = defaultdict(list)
        for app in self.apps.values():
            if slot := self.named_slot(app):
                self._by_slot[slot.uid].append(app)
                if not why_not_following(app):
                    self._followed[str(app.key)] = slot
        recorded = {key: slot for slot in slots for key in FollowingApps.read(slot).apps_with_pods}
        for key in sorted(recorded.keys() - {str(app.key) for app in apps if recorded}):
            self._followed[key] = recorded[key]
            self._deleted[recorded[key].uid].append(key)

    @property
    def is_in_use(self) -> bool:
        """Whether any workload has one of the operator's annotations, or was deleted and still has pods."""
        return bool(self.apps or self._followed)

    def named_slot(self, app: App) -> Node | None:
        """Return the slot that the app names, even if it does not follow that machine."""
        return self._names.find(app.machine, app.namespace) if app.machine else None

    def apps_naming(self, slot: Node) -> Sequence[App]:
        """Return the apps whose `named_slot` is this one."""
        return self._by_slot.get(slot.uid, ())

    def deleted_followers_of(self, slot: Node) -> Sequence[str]:
        """Return the followers that no longer exist, but had pods when the slot's record was last written."""
        return self._deleted.get(slot.uid, ())

    def followers_of(self, slot: Node) -> dict[str, int]:
        """Return the replicas of each app that follows the machine. A deleted one has none."""
        existing = {str(app.key): app.spec.replicas for app in self.apps_naming(slot) if str(app.key) in self._followed}
        return existing | dict.fromkeys(self.deleted_followers_of(slot), 0)

    def followed_by(self, pod: KubeObject) -> Node | None:
        """Return the slot that the pod's app follows, or None."""
        return self._followed.get(str(app_of_pod(pod))) if self._followed else None

    def follows(self, pod: KubeObject, slot: Node) -> bool:
        """Return whether the pod's app follows this machine, so that the pod neither wakes it nor keeps it on."""
        followed = self.followed_by(pod)
        return followed is not None and followed.uid == slot.uid

    def advice_for(self, pod: KubeObject, slot: Node) -> str:
        """Return how to make the pod's app follow the machine, as an imperative, or "" if that is not possible."""
        key = app_of_pod(pod)
        app = self.apps.get(key) if key else None
        if app is None or app.machine is None:
            command = follow_command(pod, slot)
            return command and f"if its app may stop with the machine, run `{command}`. {_NEEDS_VALUE}"
        problem = self.problem_of(app)
        return problem and f"let {app.key} follow the machine. It does not, because {problem}"

    def problem_of(self, app: App) -> str:
        """Return why an annotation of the app has no effect, followed by the fix, or ""."""
        if app.machine is None:
            return describe_damage(app)
        if self.named_slot(app) is None:
            return self._names.describe_unknown(app.follow_annotation, abbreviate(app.machine, _MAX_QUOTED_LENGTH))
        return why_not_following(app)
