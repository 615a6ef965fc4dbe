"""Fuzz the targets of `fuzz_table.py` with atheris. `make fuzz` runs this file. See docs/contributing/testing.md."""

import argparse
import gc
import json
import logging
import os
import random
import re
import resource
import sys
import tempfile
import zlib
from pathlib import Path
from types import FunctionType

import atheris
import failure_log
import structlog
from fuzz_operator import ROOT
from fuzz_table import COMMON_WORDS, TARGETS
from fuzz_target import LONG_SIZE, Target

OUTPUT = ROOT / "build" / "fuzz"
SHORT_MUTATIONS = 150
MAX_MEMORY_KIB = 64 * 1024
"""The most by which one input may grow the process."""
_BLOCKED_SECONDS = 60
"""Ends an input that waits or is stuck in native code, where the CPU time limit cannot interrupt it."""
_SOURCES = (str(ROOT / "homelab_autoscaler"), str(ROOT / "api"))
_JSON_VALUES = (None, True, -1, 2**63, 1e308, "", [], {}, [None], [[1]], {"a": {}})


def instrument(targets: list[Target]) -> None:
    """Add coverage counters to the source files that the seeds reach. Instrumenting all files takes much longer."""
    reached = set()
    for target in targets:
        for data in target.short_inputs():
            try:
                target.check(data)  # The first call may import modules, which do not count as reached.
                sys.setprofile(lambda frame, *_: reached.add(frame.f_code.co_filename))
                target.check(data)
            except BaseException:  # noqa: BLE001 - the fuzzer runs the same input and reports it
                continue
            finally:
                sys.setprofile(None)
    files = {name for name in reached if name.startswith(_SOURCES)}
    for function in gc.get_objects():
        if type(function) is FunctionType and function.__code__.co_filename in files:
            atheris.instrument_func(function)


def check_with_memory_limit(target: Target, data: bytes) -> None:
    resident = int(Path("/proc/self/statm").read_bytes().split()[1]) * resource.getpagesize() // 1024
    old_peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    target.check(data)
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    assert peak <= max(old_peak, resident + MAX_MEMORY_KIB), f"the input needed {(peak - resident) // 1024} MiB"


def mutate(target: Target, data: bytes, max_size: int, seed: int) -> bytes:
    """Replace one value in half of the inputs that are JSON. Most changes to single bytes only break the syntax."""
    rng = random.Random(seed)

    def replace(value):
        if isinstance(value, dict | list) and value and rng.random() < 0.9:
            key = rng.choice(list(value) if isinstance(value, dict) else range(len(value)))
            value[key] = replace(value[key])
            return value
        word = rng.choice([*COMMON_WORDS, *target.words])
        return rng.choice([word, f"{value}{word}", rng.choice(_JSON_VALUES), [value, value]])

    try:
        if rng.random() < 0.5:
            return json.dumps(replace(json.loads(data)), ensure_ascii=False).encode()[:max_size]
    except ValueError, RecursionError:
        pass
    return atheris.Mutate(data, max_size)


def fuzz(target: Target, work: Path, seconds: int | None) -> None:
    """Fuzz one target and exit the process."""
    (work / "corpus").mkdir()
    words = [word.encode() for word in (*COMMON_WORDS, *target.words)]
    corpus = [*target.short_inputs(), *target.long_inputs(), *words]
    for number, data in enumerate(corpus):
        (work / "corpus" / str(number)).write_bytes(data)
    escaped = ("".join(f"\\x{byte:02x}" for byte in word) for word in words)
    (work / "words").write_text("".join(f'"{word}"\n' for word in escaped))
    arguments = [
        *(target.name, str(work / "corpus"), f"-dict={work / 'words'}", f"-artifact_prefix={OUTPUT}/{target.name}-"),
        *(f"-max_len={2 * LONG_SIZE}", f"-timeout={_BLOCKED_SECONDS}", "-rss_limit_mb=1024", "-print_final_stats=1"),
    ]
    if seconds:
        arguments += [f"-max_total_time={seconds}", "-entropic_scale_per_exec_time=1"]
    else:
        arguments += ["-seed=1", f"-runs={len(corpus) + SHORT_MUTATIONS}"]

    def check(data: bytes) -> None:
        try:
            check_with_memory_limit(target, data)
        except BaseException:
            # libFuzzer saves an input only if the process crashes in native code.
            path = OUTPUT / f"{target.name}-failure-{zlib.crc32(data):08x}"
            path.write_bytes(data)
            print(f"The failing input is in {path}", flush=True)
            raise

    atheris.Setup(arguments, check, custom_mutator=lambda *args: mutate(target, *args))
    atheris.Fuzz()


def run_in_child(target: Target, seconds: int | None) -> bool:
    """Fuzz one target, print a row of results and return whether it passed. libFuzzer can run only once per process."""
    log_path = OUTPUT / f"{target.name}.log"
    with tempfile.TemporaryDirectory() as work, log_path.open("w") as log:
        pid = os.fork()
        if pid == 0:
            try:
                os.dup2(log.fileno(), sys.stdout.fileno())
                os.dup2(log.fileno(), sys.stderr.fileno())
                fuzz(target, Path(work), seconds)
            finally:
                os._exit(1)
        _, status, usage = os.wait4(pid, 0)
    text = log_path.read_text(errors="replace")
    inputs, edges = ([0, *re.findall(pattern, text)][-1] for pattern in (r"executed_units: (\d+)", r" cov: (\d+)"))
    result = "ok" if status == 0 else "FAILED\n" + text[-5000:]
    print(f"{target.name:<22}{inputs:>9}{edges:>7}{usage.ru_utime + usage.ru_stime:>8.1f}  {result}", flush=True)
    if status != 0:
        failure_log.record("fuzz", f"{target.name} {result}")
    return status == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="TARGET", help="the targets to run (default: all)")
    parser.add_argument("--seconds", type=int, help="fuzz each target this long, with a random seed")
    options = parser.parse_args()
    if unknown := set(options.names) - {target.name for target in TARGETS}:
        parser.error(f"unknown target {min(unknown)}: use one of {', '.join(target.name for target in TARGETS)}")
    targets = [target for target in TARGETS if target.name in options.names or not options.names]
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    OUTPUT.mkdir(parents=True, exist_ok=True)
    instrument(targets)
    gc.freeze()
    print(f"{'target':<22}{'inputs':>9}{'edges':>7}{'CPU s':>8}", flush=True)
    results = [run_in_child(target, options.seconds) for target in targets]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
