"""Heavy work that anybody may ask for gets a part of the interpreter: probes and the Lease need it too."""

from __future__ import annotations

import contextlib
import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator


class Ration:
    """One piece of work at a time; who had to wait for another then rests for as long as that one took."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._took = 0.0

    @contextlib.contextmanager
    def turn(self) -> Iterator[None]:
        """Around the work."""
        crowded = self._lock.locked()
        with self._lock:
            if crowded:
                time.sleep(self._took)
            began = time.monotonic()
            try:
                yield
            finally:
                self._took = time.monotonic() - began
