"""Tells users how to make an app follow a machine, and why an annotated one does not."""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_autoscaler.apps.app import AppState, app_of_pod
from homelab_autoscaler.slot.empty_dirs import find_data_volume
from homelab_autoscaler.util.manager_labels import is_manager

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.apps.app import App


def follow_command(pod: KubeObject, slot: Node) -> str:
    """Return the command that makes the pod's Deployment or StatefulSet follow the machine, or "" if it has none."""
    key = app_of_pod(pod)
    return key.kubectl("annotate", f"{names.ANNOTATION_FOLLOWS_MACHINE}={slot.name}") if key else ""


def why_not_following(app: App) -> str:
    """Return why an annotated app is treated like any other, followed by the fix, or ""."""
    if is_manager(app.spec.template.metadata.labels):
        return f"the operator cannot stop itself. Remove the annotation {app.follow_annotation}"
    if app.follows_signal:
        return ""
    if app.spec.persistent_volume_claim_retention_policy.when_scaled == "Delete":
        return (
            "scaling it to zero would delete its volumes. Set spec.persistentVolumeClaimRetentionPolicy.whenScaled to "
            "Retain"
        )
    is_loss_accepted = app.spec.template.metadata.annotations.get(names.ANNOTATION_SAFE_TO_EVICT) == "true"
    if not is_loss_accepted and (volume := find_data_volume(app.spec.template)):
        return (
            f'stopping it would delete the data in its emptyDir volume "{volume}". If that data may be lost, annotate '
            f"the pod template with {names.ANNOTATION_SAFE_TO_EVICT}=true. Otherwise, use a PersistentVolumeClaim"
        )
    if app.state is AppState.OVERRIDDEN:  # Before that is stored, a cancelled power-off would hide the raise.
        return (
            "another writer raised its replicas after the operator had stopped it. Remove `replicas` from its "
            f"manifest, or use {names.ANNOTATION_FOLLOWS_SIGNAL} if KEDA or an HPA scales it. Then run "
            f"`{app.forget_command}`"
        )
    return describe_damage(app)


def describe_damage(app: App) -> str:
    """Return the error and the fix for a `stopped-replicas` that the operator cannot restore, or ""."""
    if app.state is not AppState.DAMAGED:
        return ""
    value = abbreviate(app.metadata.annotations[names.ANNOTATION_STOPPED_REPLICAS], 40)
    command = app.forget_command if app.spec.replicas else app.restore_command
    return f'annotation {names.ANNOTATION_STOPPED_REPLICAS}: "{value}" is not a number of replicas. Run `{command}`'
