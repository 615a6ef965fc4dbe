"""Keeps a failure for one object from failing an answer that covers many objects."""

from typing import TYPE_CHECKING

import structlog

if TYPE_CHECKING:
    from types import TracebackType

    from homelab_api.meta import KubeObject

_log = structlog.get_logger(__name__)


class SkipOnError:
    """A context manager that logs and suppresses any exception.

    Args:
        obj: The object that the block works on.
        result: What the object is then missing from, for example "the energy metrics".
    """

    def __init__(self, obj: KubeObject, result: str) -> None:
        self._obj = obj
        self._result = result

    def __enter__(self) -> None:
        pass

    def __exit__(
        self, _type: type[BaseException] | None, error: BaseException | None, _traceback: TracebackType | None
    ) -> bool:
        if not isinstance(error, Exception):
            return False
        _log.error(
            "skipping object after an unexpected error",
            kind=self._obj.resource.kind,
            namespace=self._obj.namespace,
            name=self._obj.name,
            missing_from=self._result,
            exc_info=error,
        )
        return True
