"""The apps controller: scales the workloads that follow a machine. `apps/` has the decisions.

All apps share one reconcile request. A workload is scaled to what its slot's stored record says, so a crash between
the two writes only delays the second.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.apps.app import APP_KINDS, AppState, app_of_pod, trim_app
from homelab_autoscaler.apps.following import Following
from homelab_autoscaler.apps.record import next_record, recheck_times
from homelab_autoscaler.apps.scaling import RecentStops, next_write
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import pool_changed
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.api_errors import report_on
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.runtime import ApiError, ControllerBuilder, Manager, MergePatch, Request, Result
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.machine_addresses import canonical_host

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.apps.app import App
    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.demand.cluster import ClusterView

_NAME: Final = "apps"
_REQUEST: Final = Request("", "all-apps")


class AppReconciler:
    """Keeps the slots' `FollowingApps` records and the replicas of the annotated workloads up to date.

    Attributes:
        following: The apps of the last reconcile.
    """

    def __init__(self, deps: ControllerDependencies, workloads: Workloads) -> None:
        self._deps, self._workloads = deps, workloads
        self._stops = RecentStops()
        self._problems: dict[str, str] = {}
        self.following = Following((), ())

    def reconcile(self, _request: Request) -> Result:
        """Scale the apps, then update the records."""
        deps, now, slots = self._deps, self._deps.clock.now(), self._deps.cached.slots.list()
        following = self.following = self._workloads.following()
        if following.is_in_use:
            self._workloads.start(_NAME, with_devices=False)
        else:
            self._workloads.stop(_NAME)
        self._report_problems(following)
        for app in following.apps.values():
            try:
                self._scale(app, following, now)
            except ApiError as error:  # The other apps must not wait for this one. `ErrorReporter` requeues.
                self._report_error(app, following.named_slot(app), error)
        view = self._workloads.view() if following.is_in_use else None
        times: list[datetime] = []
        for slot in slots:
            try:
                times += self._update_record(slot, following, view)
            except ApiError as error:
                report_on(slot, error)
        if following.is_in_use and view is None:
            times.append(deps.after_retry_interval(now))
        return deps.requeue_by(min((time for time in times if time > now), default=None), now)

    def _scale(self, app: App, following: Following, now: datetime) -> None:
        slot = following.named_slot(app)
        must_be_stopped = slot is not None and self._must_be_stopped(app, slot)
        if not must_be_stopped:
            self._stops.forget(app.key)
        write = next_write(
            app,
            must_be_stopped=must_be_stopped,
            is_follower=not following.problem_of(app),
            keeps_returning=self._stops.are_too_many(app.key, now),
        )
        if write is None or app.deleting:
            return
        scaled = self._deps.client.patch(type(app), app.name, app.namespace, MergePatch(write.to_patch(app)))
        if write.replicas == 0:
            self._stops.add(app.key, now)
            message = (
                f"scaled to zero until machine {app.machine} is ready. If the operator is removed before that, run "
                f"`{scaled.restore_command}`"
            )
            self._deps.recorder.event(app, "Normal", events.APP_STOPPED, message)
        elif write.replicas:
            self._deps.recorder.event(app, "Normal", events.APP_RESTORED, f"scaled back to {write.replicas}")

    def _must_be_stopped(self, app: App, slot: Node) -> bool:
        """Return what the slot's record says. While there can be none, only a running machine restores the app."""
        snapshot = self._deps.snapshots.read(slot.namespace, slot.name)
        if snapshot and FollowingApps.read(slot).count and not snapshot.is_left_alone:
            return FollowingApps.read(slot).must_be_stopped
        return app.state is AppState.STOPPED and not (snapshot and snapshot.is_running)

    def _report_error(self, app: App, slot: Node | None, error: ApiError) -> None:
        if slot is not None:
            report_on(slot, error)
        if error.refused and app.state is AppState.STOPPED:
            message = f"the operator cannot restore its replicas: {error.message}. Run `{app.restore_command}`"
            self._deps.recorder.event(app, "Warning", events.REQUEST_DENIED, message, dedupe=(message,))

    def _report_problems(self, following: Following) -> None:
        """Record one event for each problem. `explain` and `doctor` show it for as long as it lasts."""
        apps = following.apps.values()
        reported, self._problems = self._problems, {app.uid: following.problem_of(app) for app in apps}
        for app in apps:
            if (problem := self._problems[app.uid]) not in {"", reported.get(app.uid)}:
                message = f"it does not follow a machine: {problem}"
                self._deps.recorder.event(app, "Warning", events.APP_NOT_FOLLOWING, message, dedupe=(message,))

    def _update_record(self, slot: Node, following: Following, view: ClusterView | None) -> Iterator[datetime]:
        """Store the slot's next record, and yield when to look at it again."""
        deps, apps = self._deps, following.apps_naming(slot)
        count = len(apps) + len(following.deleted_followers_of(slot))
        if not count:
            patch_slot_records(deps.client, slot, FollowingApps.changes(slot, None))
            return
        snapshot = deps.snapshots.read(slot.namespace, slot.name)
        if snapshot is None or snapshot.is_left_alone:
            return
        slot, old = snapshot.slot, FollowingApps.read(snapshot.slot)
        if not old.count:  # The slot may have been replaced.
            old = replace(old, must_be_stopped=any(app.state is AppState.STOPPED for app in apps))
        claim_uid = snapshot.owning_claim.uid if snapshot.owning_claim else ""
        inputs = GuardInput(Operation.SHUTDOWN_NODE, snapshot, deps.settings, deps.operator, claim_uid)
        record = next_record(replace(_with_pods(old, view, slot) if view else old, count=count), inputs)
        changes = record.changes_to(slot)
        if record.awaits_baseline and not old.awaits_baseline:  # The last answer has ignored the apps' mounts.
            changes |= snapshot.activity.without_answer().changes_or_removal(slot)
        patch_slot_records(deps.client, slot, changes)
        yield from recheck_times(record, inputs)


def _with_pods(record: FollowingApps, view: ClusterView, slot: Node) -> FollowingApps:
    pods = MachineNeeds(view, Trigger()).following_pods(slot)
    nodes = filter(None, (view.node_named(pod.state.node_name) for pod in pods))
    addresses = {canonical_host(entry.address) for node in nodes for entry in node.status.addresses}
    apps = {str(app_of_pod(pod)) for pod in pods}
    return replace(record, apps_with_pods=tuple(sorted(apps)), node_addresses=tuple(sorted(addresses)))


def setup(manager: Manager, deps: ControllerDependencies, workloads: Workloads) -> None:
    """Register the apps controller. Without `--following-apps`, it only removes records."""

    def requests(obj: KubeObject) -> list[Request]:
        has_record = FollowingApps.annotation in obj.metadata.annotations
        return [_REQUEST] if has_record or reconciler.following.is_in_use else []

    def on_app_change(app: App) -> list[Request]:
        if not app.is_annotated:
            return []
        workloads.notify(app)  # Its pods may have begun or ceased to need their machine.
        return [_REQUEST]

    def on_workload_change(obj: KubeObject | None) -> None:
        is_pod_of_app = isinstance(obj, PodSummary) and reconciler.following.followed_by(obj)
        if is_pod_of_app or (obj is None and reconciler.following.is_in_use):
            controller.enqueue(_REQUEST)

    reconciler, builder = AppReconciler(deps, workloads), ControllerBuilder(manager, _NAME)
    builder.watches(Node, requests, namespace=deps.options.namespace, in_informer_thread=True)
    if deps.options.following_apps:
        builder.watches(CoreNode, requests, in_informer_thread=True)
        builder.watches(Group, requests, pool_changed, namespace=deps.options.namespace, in_informer_thread=True)
        for kind in (NodeClaim, NodeReclaim, Job):
            builder.watches(kind, requests, namespace=deps.options.namespace, in_informer_thread=True)
        for app_kind in APP_KINDS:
            manager.cache.informer(app_kind, transform=trim_app)
            builder.watches(app_kind, on_app_change, in_informer_thread=True)
    controller = builder.complete(ErrorReporter(deps, reconciler, lambda *_: None))
    workloads.subscribe(on_workload_change)
