"""The process of a Job that switches a machine with drivers: `homelab-autoscaler power run`.

It ends with a code of `driver.Exit` and one line for people, which becomes the container's termination message.
Non-guarantee: killed at any instant it says nothing; then the machine may have been told.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from pydantic import ValidationError

from homelab_autoscaler.power.driver import (
    ConnectError,
    CredentialsError,
    Exit,
    NobodyError,
    PowerError,
    RefusedError,
    Says,
    SettingError,
    StoppedError,
    Tools,
    UnprovenError,
)
from homelab_autoscaler.power.drivers import driver_class
from homelab_autoscaler.power.meter import Reading
from homelab_autoscaler.power.order import ENV_MESSAGE, ENV_ORDER, ENV_RELEASED, ENV_SECRETS, PowerOrder, Way
from homelab_autoscaler.power.redaction import RedactedStream
from homelab_autoscaler.power.relay import RelaySwitching
from homelab_autoscaler.power.switching import Cutting, Switching

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_autoscaler.power.driver import Driver
    from homelab_autoscaler.power.order import Step

_LAST_WORDS: Final = 10.0
"""Seconds before the Job's own end at which this process has said how it went."""
_STEP: Final = 60.0
"""Seconds that a step of a sequence leaves to each step after it: a relay watches its meter for half of them."""
_METERING: Final = 45.0
"""Seconds that have to be left for a look at the meter: one that hangs must not spoil a proven end."""
_LONGEST: Final = 400
_WORDS: Final = {
    Exit.DONE: "done",
    Exit.SETTING: "setting",
    Exit.CREDENTIALS: "credentials",
    Exit.CONNECTION: "connection",
    Exit.REFUSED: "refused",
    Exit.UNPROVEN: "not proven",
    Exit.NOBODY: "nobody there",
}


class JobClock:
    """True time, which ends when the Job is asked to."""

    def __init__(self) -> None:
        self._ending = threading.Event()

    def end(self, *_: object) -> None:
        """The Job was asked to end."""
        self._ending.set()

    def monotonic(self) -> float:
        """Seconds since some instant."""
        return time.monotonic()

    def wait(self, seconds: float) -> None:
        """Let time pass; raises StoppedError when the Job was asked to end."""
        if self._ending.wait(seconds):
            raise StoppedError


def carry_out(order: PowerOrder, tools: Tools) -> tuple[Exit, str]:
    """Do what the order says.

    Returns:
        How it ended, and the line for people.
    """
    until = tools.clock.monotonic() + order.timeout - _LAST_WORDS
    text = ""
    try:
        for number, step in enumerate(order.steps, start=1):
            later = len(order.steps) - number
            last = not later
            left = until - tools.clock.monotonic()
            try:
                text = _step(order.way, step, tools, until - later * min(_STEP, left / (later + 1)))
            except (UnprovenError, NobodyError) as error:
                if last:
                    raise
                text = str(error)
            if not last:
                tools.clock.wait(step.then_wait)
    except StoppedError:
        if tools.sent:
            return Exit.UNPROVEN, "stopped after a command was sent: nobody looked what became of it"
        return Exit.REFUSED, "stopped before a command was sent: the machine is wanted otherwise"
    except PowerError as error:
        # What an earlier step may have done to the machine is not undone by how a later one ends.
        return (Exit.UNPROVEN if tools.sent else error.code), str(error)
    return Exit.DONE, text


def _step(way: Way, step: Step, tools: Tools, until: float) -> str:
    kind = driver_class(step.driver)
    try:
        settings = kind.model.model_validate(step.settings)
    except ValidationError as error:
        first = error.errors()[0]
        where = ".".join(str(part) for part in first["loc"])
        raise SettingError(f"{step.driver}.{where}: {first['msg']}") from error
    driver: Driver | None = None
    try:
        driver = kind(settings, tools)
        switching = (RelaySwitching if kind.relay else Switching)(driver, until)
        cutting = Cutting(
            after=getattr(settings, "hard_after_seconds", None),
            unasked=getattr(settings, "hard_if_no_soft", False),
            below=getattr(settings, "idle_below_watts", None),
            running=getattr(settings, "cut_running", False),
        )
        tools.shown, text = _switch(way, driver, switching, cutting)
        if tools.clock.monotonic() + _METERING < until:
            with suppress(Exception):  # the machine is switched, whatever is wrong with a meter
                tools.meter = Reading(driver.watts() if way is Way.ASK else None, driver.watt_hours())
    except (SettingError, CredentialsError, ConnectError, RefusedError, UnprovenError, NobodyError) as error:
        raise type(error)(f"{step.driver}: {error}") from error
    finally:
        if driver is not None:
            with suppress(Exception):  # the machine is as it is, whether the device heard a good-bye or not
                driver.close()
    return f"{step.driver}: {text}"


def _switch(way: Way, driver: Driver, switching: Switching, cutting: Cutting) -> tuple[Says, str]:
    """What the device showed in the end, and the words for it."""
    if way is Way.ASK:
        says = switching.look(cutting)
        return says, driver.answer(says)
    text = switching.on(cutting) if way is Way.ON else switching.off(cutting)
    return Says(way.value) if switching.proven else Says.UNKNOWN, text


def last_words(code: Exit, text: str, tools: Tools) -> str:
    """One printable line, bounded. It begins with what is known: of an end that was shown, whether it is on or off."""
    shown = tools.shown.value if code is Exit.DONE and tools.shown in {Says.ON, Says.OFF} else _WORDS[code]
    text = tools.redactor.excerpt(text, _LONGEST)
    line, tail = "".join(letter if letter.isprintable() else " " for letter in f"{shown}: {text}"), tools.meter.tail()
    return line[: _LONGEST - len(tail)] + tail


def main(environment: Mapping[str, str], *, asks: bool = False) -> int:
    """Run the order of this Job's environment; returns the exit code.

    Args:
        environment: of the process.
        asks: it may ask, and switch nothing; then no release is needed.
    """
    clock = JobClock()
    signal.signal(signal.SIGTERM, clock.end)
    signal.signal(signal.SIGINT, clock.end)
    message = environment.get(ENV_MESSAGE, "")
    secrets = [Path(path) for path in environment.get(ENV_SECRETS, "").split(":") if path]
    tools = Tools(secrets, clock, environment.get("JOB_NAME", ""))
    # Not restored: libraries also log and print tracebacks from other threads and while the interpreter exits.
    sys.stdout, sys.stderr = (RedactedStream(stream, tools.redactor) for stream in (sys.stdout, sys.stderr))
    if not asks and not environment.get(ENV_RELEASED):
        text = "this Job was not released by the manager: nothing was sent; claims switch machines"
        return _say(Exit.SETTING, text, message, tools)
    try:
        order = PowerOrder.read(environment.get(ENV_ORDER, ""))
    except ValueError as error:
        return _say(Exit.SETTING, str(error), message, tools)
    if asks and order.way is not Way.ASK:
        return _say(Exit.SETTING, "this Job may only ask: nothing was sent", message, tools)
    watchdog = threading.Timer(order.timeout - _LAST_WORDS / 2, _give_up, (tools, message))
    watchdog.daemon = True
    watchdog.start()
    try:
        code, text = carry_out(order, tools)
    except Exception as error:  # noqa: BLE001 - whatever a library raises: the Job has to say whether it sent anything
        code = Exit.UNPROVEN if tools.sent else Exit.SETTING
        text = f"the driver failed: {type(error).__name__}"
    watchdog.cancel()
    return _say(code, text, message, tools)


def _give_up(tools: Tools, message: str) -> None:
    """A library hangs: say so before the Job's end takes the process away without a word."""
    what = "the device hangs after a command was sent" if tools.sent else "the device hangs; no command was sent"
    os._exit(_say(Exit.UNPROVEN if tools.sent else Exit.CONNECTION, what, message, tools))


def _say(code: Exit, text: str, message: str, tools: Tools) -> int:
    """Its last words, as the termination message and in the log."""
    plain = last_words(code, text, tools)
    sys.stdout.write(f"{plain}\n")
    sys.stdout.flush()
    if message:
        Path(message).write_text(plain, encoding="utf-8")
    return int(code)
