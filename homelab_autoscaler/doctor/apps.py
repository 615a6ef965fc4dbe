"""Checks the apps that follow a machine. See docs/guides/following-apps.md."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import join_first
from homelab_autoscaler.apps.app import AppState
from homelab_autoscaler.doctor.cluster import is_operator_down
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.apps.app import App
    from homelab_autoscaler.apps.following import Following
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_CHECK: Final = DoctorCheck.FOLLOWING_APPS
_MAX_LISTED: Final = 10
_ENABLE: Final = "the Helm value followingApps.enabled=true, or add the Kustomize component following-apps"


def check_following_apps(state: DoctorState) -> Iterator[Finding]:
    """Report each annotated workload that does not follow its machine, or that nothing will start again."""
    following = state.following
    if following is None:
        yield _CHECK.skipped("You do not have permission to list Deployments, StatefulSets and slots everywhere.")
        return
    problems = {key: problem for key, app in following.apps.items() if (problem := _check_app(state, following, app))}
    yield from problems.values()
    for slot in state.slots:
        if working := [str(app.key) for app in following.apps_naming(slot) if app.key not in problems]:
            yield _CHECK.passed(f"These follow the machine: {join_first(working, _MAX_LISTED)}.", state.name_of(slot))


def _check_app(state: DoctorState, following: Following, app: App) -> Finding | None:
    subject, restore = str(app.key), f"Run `{app.restore_command}`."
    is_disabled = state.has_following_apps is False
    if app.state is AppState.STOPPED and is_disabled:
        message = "The operator has scaled it to zero, and cannot start it again because following apps is disabled."
        return _CHECK.failed(message, subject, fix=f"{restore} Or set {_ENABLE}.")
    if app.state is AppState.STOPPED and (is_operator_down(state) or state.leader_leases == []):
        message = "The operator has scaled it to zero, and is not running to start it again."
        return _CHECK.failed(message, subject, fix=f"{restore} Or start the operator.")
    if app.machine is not None and is_disabled:
        message = f"The annotation {app.follow_annotation} has no effect, because following apps is disabled."
        return _CHECK.warning(message, subject, fix=f"Set {_ENABLE}.")
    if problem := following.problem_of(app):
        cause, _, fix = sanitize_message(problem).partition(". ")
        return _CHECK.warning(sentence(cause), subject, fix=sentence(fix))
    if app.state is AppState.UNTOUCHED and app.spec.replicas == 0 and not app.follows_signal:
        message = f"It has no replicas and no annotation {names.ANNOTATION_STOPPED_REPLICAS}, so no boot will start it."
        return _CHECK.warning(message, subject, fix=f"{restore} Or remove the annotation {app.follow_annotation}.")
    return None
