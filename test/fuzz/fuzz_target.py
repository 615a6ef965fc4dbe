"""What a fuzz target is, and the rules that every input must pass. This module does not need atheris."""

import re
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

MAX_CPU_SECONDS = 3.0
"""The time limit for one input. It counts CPU time, so that a busy machine does not cause failures."""
MAX_MESSAGE_LENGTH = 10_000
LONG_SIZE = 128 * 1024
"""Large enough that quadratic work exceeds the time limit."""
MEDIUM_SIZE = 16 * 1024
"""Too large for a message, but within the size limits of whole documents."""
REGRESSIONS = Path(__file__).parent / "regressions"
_REPEAT = re.compile("«(.{1,64}?)»(~?)".encode(), re.DOTALL)
_JSON_STRING_VALUE = re.compile(rb'(?<=[ \[])"[^"]*"(?!:)')


class TimeLimitExceeded(BaseException):
    """An input took too long. This is not an `Exception`, so that the code under test cannot catch it."""


@dataclass(frozen=True)
class Target:
    """One parser of outside input.

    Attributes:
        name: Selects the target on the command line, and names its directory in `regressions/`.
        run: Passes one input to the parser, and uses the result as the operator does.
        allowed: The exceptions with which the parser may reject an input.
        seeds: Valid inputs to start from.
        words: Fragments for the fuzzer to insert, in addition to the common ones.
    """

    name: str
    run: Callable[[bytes], object]
    allowed: tuple[type[Exception], ...]
    seeds: Sequence[str | bytes]
    words: Sequence[str] = ()

    def check(self, data: bytes) -> None:
        """Run one input. Raise if it takes too long, or causes a long message or an exception that is not allowed."""
        expanded = expand(data)
        with _time_limit():
            try:
                self.run(expanded)
            except self.allowed as error:
                assert_short(str(error))

    def short_inputs(self) -> list[bytes]:
        """Return the seeds, and the inputs that once made this target fail."""
        seeds = [seed.encode() if isinstance(seed, str) else seed for seed in self.seeds]
        return seeds + [path.read_bytes() for path in sorted((REGRESSIONS / self.name).glob("*"))]

    def long_inputs(self) -> list[bytes]:
        """Return long runs of digits, brackets and the first seed, and each JSON seed with each string made long."""
        seeds = self.short_inputs()
        return [_fill(piece, LONG_SIZE) for piece in (b"1", b"[", seeds[0])] + [
            seed[: string.start()] + run.encode() + seed[string.end() :]
            for seed in seeds[: len(self.seeds)]
            for string in _JSON_STRING_VALUE.finditer(seed)
            for run in ('"«1»"', '"«a»~"')
        ]


def expand(data: bytes) -> bytes:
    """Repeat each part written as `«part»`, to a total of `LONG_SIZE` bytes. `«part»~` gives `MEDIUM_SIZE`.

    With this notation, one small mutation can put a long run anywhere inside a valid document.
    """
    count = len(_REPEAT.findall(data))
    return _REPEAT.sub(lambda match: _fill(match[1], (MEDIUM_SIZE if match[2] else LONG_SIZE) // count), data)


def assert_short(*messages: str) -> None:
    """Fail if a message repeats a long input, or cannot be sent to the API server."""
    for message in messages:
        assert len(message.encode()) <= MAX_MESSAGE_LENGTH, f"a message has {len(message)} characters: {message[:200]}"


def _fill(piece: bytes, size: int) -> bytes:
    return piece * max(1, size // len(piece))


@contextmanager
def _time_limit() -> Iterator[None]:
    def interrupt(*_):
        raise TimeLimitExceeded(f"the input took more than {MAX_CPU_SECONDS} CPU seconds")

    previous = signal.signal(signal.SIGPROF, interrupt)
    signal.setitimer(signal.ITIMER_PROF, MAX_CPU_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, previous)
