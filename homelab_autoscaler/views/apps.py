"""Describes the apps that follow a machine or keep it on. See docs/guides/following-apps.md."""

from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.apps.app import AppState, app_of_pod
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.views.models import Line
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.apps.app import App
    from homelab_autoscaler.demand.cluster import ClusterView


def app_lines(view: ClusterView, slot: Node) -> tuple[Line, ...]:
    """Return one line for each Deployment or StatefulSet that names the machine or mounts it. The title is its name."""
    following, needs = view.following, MachineNeeds(view, Trigger())
    texts = {app.key: _describe(app, following.problem_of(app)) for app in following.apps_naming(slot)}
    for pod in needs.mounts(slot):
        if key := app_of_pod(pod):
            fix = needs.fix_for(pod, slot)
            texts[key] = "its mount keeps the machine on" + (f". {sentence(fix)}" if fix else ".")
    return tuple(Line(str(key), sanitize_message(text)) for key, text in sorted(texts.items()))


def _describe(app: App, problem: str) -> str:
    if problem:
        return f"it does not follow the machine, because {problem}."
    if app.follows_signal:
        return "it follows the machine, and KEDA or an HPA scales it."
    if app.state is AppState.STOPPED:
        return f"it is stopped, and is scaled back to {app.stopped_replicas} when the machine is ready."
    if app.spec.replicas:
        return "it follows the machine, and is stopped before a power-off."
    return f"it has no replicas, and the operator has no count to restore. To start it, run `{app.restore_command}`."
