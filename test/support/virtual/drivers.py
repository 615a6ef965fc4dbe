"""The product's own power drivers on virtual time: real code against the simulated BMC.

A driver waits by blocking its thread, and virtual time passes on a loop. So each Job's driver has a thread that runs
only while the loop waits for its next wish: a pause, a request to its device, or the end. Every run takes the same
steps. Between two wishes the container can be killed, as between any two lines of the driver.
"""

from __future__ import annotations

import asyncio
import io
import queue
import threading
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import requests
from aiohttp.test_utils import make_mocked_request

from homelab_api import names
from homelab_autoscaler.power.driver import Exit as Code
from homelab_autoscaler.power.driver import StoppedError, Tools
from homelab_autoscaler.power.drivers import redfish
from homelab_autoscaler.power.order import PowerOrder
from homelab_autoscaler.power.run import carry_out, last_words
from homelab_autoscaler.power.web import WebClient
from kube_sandbox.kubelet.runtime import Exit

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from kube_sandbox.clock import SandboxClock

KILLED = 137


def by_redfish(machine: str, **power: Any) -> JsonObject:
    """Fields of a slot whose machine is switched through its BMC."""
    device = {"address": "http://bmc", "system": machine, "secretName": "bmc"}
    return {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"redfish": device, **power}}


def order_of(pod: JsonObject) -> PowerOrder | None:
    """What the pod's driver is told; None for a pod with a script."""
    text = pod["metadata"].get("annotations", {}).get(names.ANNOTATION_POWER_ORDER)
    return PowerOrder.read(text) if text else None


class _KilledError(BaseException):
    """The container was killed: nothing of the driver may catch it."""


class _Time:
    """The clock of a Job; whoever waits hands over to the loop."""

    def __init__(self, clock: SandboxClock) -> None:
        self._clock = clock
        self.wishes: queue.SimpleQueue[tuple[str, Any]] = queue.SimpleQueue()
        self.answers: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def monotonic(self) -> float:
        return self._clock.monotonic()

    def wait(self, seconds: float) -> None:
        if self.ask("wait", seconds):
            raise StoppedError

    def ask(self, what: str, about: Any) -> Any:
        self.wishes.put((what, about))
        answer = self.answers.get()
        if isinstance(answer, _KilledError):
            raise answer
        return answer


class _VirtualAdapter(requests.adapters.BaseAdapter):
    """Sends requests to the simulated BMC instead of the network."""

    def __init__(self, time: _Time) -> None:
        self._time = time

    def send(self, request: Any, **_: Any) -> requests.Response:
        sent = (request.method, urlsplit(request.url).path, dict(request.headers), request.body or b"")
        response = requests.Response()
        response.status_code, data = self._time.ask("request", sent)
        response.raw = io.BytesIO(data)
        return response

    def close(self) -> None:
        return None


class _Web(WebClient):
    def __init__(self, device: Any, tools: Tools, headers: Any) -> None:
        super().__init__(device, tools, headers)
        if isinstance(tools.clock, _Time):
            self._session.mount("http://", _VirtualAdapter(tools.clock))


class _Tools(Tools):
    def optional_secret(self, name: str, key: str) -> str | None:
        return f"{key} of {name}"


class DriverRun:
    """A container that switches a machine: a ContainerRun.

    Args:
        clock: of the sandbox.
        order: what the driver is told.
        job: the Job's name.
        bmc: the management endpoint's web application.
        kill_after: the container is killed at this wish of its driver; None: it lives.
    """

    def __init__(
        self, clock: SandboxClock, order: PowerOrder, job: str, bmc: Callable[[], Any], kill_after: int | None
    ) -> None:
        redfish.WebClient = _Web  # type: ignore[misc]
        self._clock = clock
        self._bmc = bmc
        self._kill_after = kill_after
        self._time = _Time(clock)
        self._ending = asyncio.Event()
        self._exit: asyncio.Future[Exit] = asyncio.get_running_loop().create_future()
        tools = _Tools((), self._time, job)
        threading.Thread(target=self._drive, args=(order, tools), daemon=True).start()
        self.timer: asyncio.Task[None] | None = asyncio.get_running_loop().create_task(self._follow())

    def _drive(self, order: PowerOrder, tools: Tools) -> None:
        try:
            code, text = carry_out(order, tools)
        except _KilledError:
            return
        except Exception as error:  # noqa: BLE001 - as the process of a Job does
            code, text = Code.UNPROVEN, f"the driver failed: {error!r}"
        self._time.wishes.put(("end", (int(code), last_words(code, text, tools))))

    async def _follow(self) -> None:
        asked = 0
        try:
            while True:
                what, about = self._time.wishes.get()  # The thread is at work: this takes a moment of true time.
                if what == "end":
                    self._end(*about)
                    return
                if asked == self._kill_after:
                    self._end(KILLED, "")
                    self._time.answers.put(_KilledError())
                    return
                asked += 1
                answer = await (self._pause(about) if what == "wait" else self._request(*about))
                self._time.answers.put(answer)
        except asyncio.CancelledError:
            self._time.answers.put(_KilledError())
            raise

    async def _pause(self, seconds: float) -> bool:
        """Whether the Job was asked to end."""
        if seconds <= 0 or self._ending.is_set():
            return self._ending.is_set()
        waits = {asyncio.ensure_future(self._clock.sleep(seconds)), asyncio.ensure_future(self._ending.wait())}
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for one in waits:
                one.cancel()
        return self._ending.is_set()

    async def _request(self, method: str, path: str, headers: Any, body: bytes) -> tuple[int, bytes]:
        app = self._bmc()
        request = make_mocked_request(method, path, headers, app=app)
        request._read_bytes = body
        answer = await app._handle(request)
        return answer.status, answer.body or b""

    def _end(self, code: int, text: str) -> None:
        if not self._exit.done():
            self._exit.set_result(Exit(code, self._clock.now(), message=text))

    async def wait(self) -> Exit:
        return await asyncio.shield(self._exit)

    async def stop(self, grace: float) -> None:
        self._ending.set()
        over = asyncio.ensure_future(self._clock.sleep(grace))
        await asyncio.wait({over, self._exit}, return_when=asyncio.FIRST_COMPLETED)
        over.cancel()
        if not self._exit.done():
            if self.timer is not None:
                self.timer.cancel()
            self._end(KILLED, "")
