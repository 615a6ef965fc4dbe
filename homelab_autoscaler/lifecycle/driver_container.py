"""What the container of a power driver is given: its order, its Secrets, and a place for its last words.

The order is an annotation of the pod that the container sees as a variable: a plain variable would be expanded, which
changes a command with a dollar sign. Secrets come as files and never as variables.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.power.order import (
    ENV_MESSAGE,
    ENV_ORDER,
    ENV_RELEASED,
    ENV_SECRETS,
    MESSAGE_PATH,
    SECRETS_PATH,
)

if TYPE_CHECKING:
    from collections.abc import Collection

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.power.order import PowerOrder

_VOLUME: Final = "power-secrets"
_READABLE: Final = 0o444


def give_order(container: JsonObject, order: PowerOrder, taken: Collection[str] = ()) -> list[JsonObject]:
    """Put into the container what `power run` reads.

    Args:
        container: of the driver; it has no volumes yet.
        order: what the driver is told.
        taken: names of volumes that the pod has for other containers.

    Returns:
        The volumes that the pod needs for it.
    """
    secrets = {
        name: f"{SECRETS_PATH}/{name}" for name in sorted({n for step in order.steps for _, n in step.secrets()})
    }
    free = (name for name in map(f"{_VOLUME}-{{}}".format, count()) if name not in taken)
    volumes = dict(zip(secrets, free, strict=False))
    container["env"] += [
        _annotation(ENV_ORDER, names.ANNOTATION_POWER_ORDER),
        _annotation(ENV_RELEASED, names.ANNOTATION_RELEASED),
        {"name": ENV_SECRETS, "value": ":".join(secrets.values())},
        {"name": ENV_MESSAGE, "value": MESSAGE_PATH},
    ]
    # The registry may be on the very machine that is to be switched on.
    container["imagePullPolicy"] = "IfNotPresent"
    container["volumeMounts"] = [
        {"name": volume, "mountPath": secrets[name], "readOnly": True} for name, volume in volumes.items()
    ]
    return [
        {"name": volume, "secret": {"secretName": name, "defaultMode": _READABLE}} for name, volume in volumes.items()
    ]


def _annotation(variable: str, annotation: str) -> JsonObject:
    return {
        "name": variable,
        "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": f"metadata.annotations['{annotation}']"}},
    }
