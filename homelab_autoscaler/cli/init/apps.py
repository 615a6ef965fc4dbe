"""Names the apps that would keep a standalone machine on. See docs/guides/following-apps.md."""

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.apps.advice import follow_command
from homelab_autoscaler.apps.app import APP_KINDS, app_of_pod
from homelab_autoscaler.demand.machine_needs import named_slots
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.doctor.neighbours import read_neighbours
from homelab_autoscaler.install.lookup import find_operator_deployments
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.machine_addresses import hosts_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.init.installation import Installation

_KINDS: Final[tuple[type[KubeObject], ...]] = (
    PodSummary,
    PersistentVolumeClaim,
    PersistentVolume,
    StorageClass,
    *APP_KINDS,
)
_FLAG: Final = "--following-apps"


def find_apps(installation: Installation, slot: Node, ip: str) -> dict[str, str]:
    """Return the apps that need the machine, each with the command that makes it follow, or "" if it is annotated."""
    view, hosts = read_neighbours(installation.client, _KINDS).view, {ip, *hosts_of(slot)}
    annotated = {app.key for kind in APP_KINDS for app in view.all(kind) if app.machine}
    slot_names = {slot.name, f"{installation.namespace}/{slot.name}"}
    return {
        str(app): "" if app in annotated else follow_command(pod, slot)
        for pod in view.all(PodSummary)
        if (app := app_of_pod(pod)) and not pod.ended
        if hosts & view.storage.servers_of(pod) or slot_names.intersection(named_slots(pod))
    }


def may_stop_apps(installation: Installation) -> bool:
    """Return whether the operator is known to have following apps enabled."""
    with suppress(ForbiddenError):
        deployments = find_operator_deployments(installation.client, installation.operator_namespace)
        return any(_FLAG in container.args for one in deployments for container in one.spec.template.spec.containers)
    return False


def needs_following_apps(installation: Installation, slot: Node, ip: str) -> bool:
    """Return whether apps keep the machine on, and the operator may not stop them."""
    return not may_stop_apps(installation) and bool(find_apps(installation, slot, ip))


def describe_apps(installation: Installation, slot: Node, ip: str) -> Iterator[str]:
    """Yield the apps that keep the machine on, and how to change that."""
    apps, is_enabled = find_apps(installation, slot, ip), may_stop_apps(installation)
    if not (keeping_on := sorted(app for app, command in apps.items() if command or not is_enabled)):
        return
    yield f"These apps keep {slot.name} on for as long as they run: {', '.join(keeping_on)}."
    if commands := sorted(filter(None, apps.values())):
        yield f"To run an app only while {slot.name} is on, remove `replicas` from its manifest, and annotate it:"
        yield from (f"  {command}" for command in commands)
    if not is_enabled:
        yield (
            f"The annotation {names.ANNOTATION_FOLLOWS_MACHINE} needs the Helm value followingApps.enabled=true. "
            f"See {docs_link('guides/following-apps.md')}."
        )
    yield f"The power test cannot start while an app mounts {slot.name} and does not follow it."
