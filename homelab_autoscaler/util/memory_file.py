"""Passes a private key to the `ssl` module, which loads keys only from paths, without writing it to disk."""

import contextlib
import os
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator


@contextlib.contextmanager
def in_memory_file(content: bytes) -> Iterator[str]:
    """Yield the path of a pipe from which `content` can be read once."""
    reader, writer = os.pipe()
    try:
        with os.fdopen(writer, "wb", buffering=0) as pipe:
            os.set_blocking(writer, False)  # Content larger than the pipe's buffer is truncated instead of hanging.
            pipe.write(content)
        yield f"/dev/fd/{reader}"
    finally:
        os.close(reader)
