"""Reads and writes NodeHistory objects. They are large and rarely read, so nothing watches or caches them."""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import NodeHistory
from homelab_api.v2alpha1.history import History
from homelab_autoscaler.formats.version import FORMAT, stored_format
from homelab_autoscaler.runtime import get_or_none, patch_metadata

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.runtime import Client

_PAGE_SIZE: Final = 5
"""Limits the memory of a list, because a full history takes several megabytes once it is parsed."""


class StoredHistory(NamedTuple):
    """A machine's history as the API server has it.

    Attributes:
        history: Its readable part. Empty if there is no object.
        problem: Why a part cannot be read, with the fix, or "".
        obj: The object, or None.
    """

    history: History = History()
    problem: str = ""
    obj: NodeHistory | None = None


def read_history(client: Client, namespace: str, name: str) -> StoredHistory:
    """Return the history of one machine.

    Raises:
        ApiError: The request failed.
    """
    obj = get_or_none(client, NodeHistory, name, namespace)
    return _stored(obj) if obj else StoredHistory()


def list_histories(client: Client, namespace: str) -> Iterator[tuple[str, StoredHistory]]:
    """Yield each history of a namespace with its machine's name, including those whose slot was deleted.

    Raises:
        ApiError: A request failed.
    """
    for obj in client.iterate(NodeHistory, namespace, page_size=_PAGE_SIZE):
        yield obj.name, _stored(obj)


def write_history(client: Client, namespace: str, name: str, stored: StoredHistory, history: History) -> None:
    """Replace what was read. The object has no owner, so that it outlasts its slot.

    Raises:
        ApiError: The request failed, or the object has changed since.
    """
    annotations = {names.ANNOTATION_FORMAT: str(FORMAT)}
    if stored.obj is None:
        body = {"metadata": {"name": name, "annotations": annotations}, "spec": history.to_json()}
        client.create_json(NodeHistory, body, namespace)
    else:
        patch_metadata(client, stored.obj, {"annotations": annotations}, spec=history.to_replacement_patch())


def _stored(obj: NodeHistory) -> StoredHistory:
    is_newer = (stored_format(obj.metadata.annotations) or FORMAT) > FORMAT
    if not (is_newer or obj.unreadable_reason):
        return StoredHistory(obj.spec, obj=obj)
    cause = (
        "was written by a newer version. Upgrade" if is_newer else f"is damaged ({obj.unreadable_reason}). Correct it"
    )
    problem = (
        f"the history of {obj.name} is incomplete and is not updated, because it {cause}, or start a new history with "
        f"`kubectl -n {obj.namespace} delete nodehistory {obj.name}`"
    )
    return StoredHistory(History() if is_newer else obj.spec, problem, obj)
