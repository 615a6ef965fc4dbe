"""Runs the real power drivers against the simulated BMC on virtual time.

Drivers use blocking calls, but virtual time advances on an event loop. Each driver therefore gets a thread that runs
only while the loop waits for its next call: a sleep, a request, a function or its exit. This keeps runs deterministic.
"""

import asyncio
import io
import queue
import threading
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any
from unittest.mock import Mock
from urllib.parse import urlsplit

import requests
from aiohttp import StreamReader
from aiohttp.test_utils import make_mocked_request

from homelab_api import names
from homelab_autoscaler.power import activity
from homelab_autoscaler.power.activity import open_ssh
from homelab_autoscaler.power.driver import DriverContext, HostKeyError, NoConnectionError, SettingError, StoppedError
from homelab_autoscaler.power.drivers import redfish
from homelab_autoscaler.power.request import PowerRequest
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.run import build_result, execute_request
from homelab_autoscaler.power.ssh_commands import CommandOutput
from homelab_autoscaler.power.transport.http_client import DeviceClient
from kube_sandbox.kubelet.runtime import ContainerExit
from virtual.activity import CHECK_SECONDS, NO_ANSWER, WRONG_HOST_KEY

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from kube_sandbox.clock import SandboxClock

SIGKILL_EXIT_CODE = 137


def redfish_slot_spec(machine: str, **power: Any) -> JsonObject:
    """Return the spec fields of a slot that uses the Redfish driver."""
    device = {"address": "http://bmc", "system": machine, "secretName": "bmc"}
    return {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"redfish": device, **power}}


def power_request_of(pod: JsonObject) -> PowerRequest | None:
    """Return the power request in a driver pod's annotation, or None for a pod that runs a script."""
    text = pod["metadata"].get("annotations", {}).get(names.ANNOTATION_POWER_REQUEST)
    return PowerRequest.from_json(text) if text else None


class _KilledError(BaseException):
    """Simulates SIGKILL. It is a BaseException so that driver code does not catch it."""


class _LoopBridge:
    """The driver's clock. It passes each blocking call to the event loop and waits for the result."""

    def __init__(self, clock: SandboxClock) -> None:
        self._clock = clock
        self.calls: queue.SimpleQueue[tuple[str, Any]] = queue.SimpleQueue()
        self.results: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def monotonic(self) -> float:
        return self._clock.monotonic()

    def wait(self, seconds: float) -> None:
        if self.request("wait", seconds):
            raise StoppedError

    def request(self, operation: str, argument: Any) -> Any:
        self.calls.put((operation, argument))
        result = self.results.get()
        if isinstance(result, _KilledError):
            raise result
        return result


class _VirtualAdapter(requests.adapters.BaseAdapter):
    """Sends requests to the simulated BMC instead of the network."""

    def __init__(self, bridge: _LoopBridge) -> None:
        self._bridge = bridge

    def send(self, request: Any, **_: Any) -> requests.Response:
        sent = (request.method, urlsplit(request.url).path, dict(request.headers), request.body or b"")
        response = requests.Response()
        response.status_code, data = self._bridge.request("request", sent)
        response.raw = io.BytesIO(data)
        return response

    def close(self) -> None:
        return None


class _BridgedDeviceClient(DeviceClient):
    def __init__(self, device: Any, context: DriverContext, headers: Any) -> None:
        super().__init__(device, context, headers)
        if isinstance(context.clock, _LoopBridge):
            self._session.mount("http://", _VirtualAdapter(context.clock))


class _FakeSecretContext(DriverContext):
    def _read_secret(self, name: str, key: str) -> bytes | None:
        return f"{key} of {name}".encode()


def _open_check(settings: Any, check: Any, context: DriverContext) -> Any:
    if not isinstance(context.clock, _LoopBridge):
        return open_ssh(settings, check, context)
    return nullcontext(partial(_run_check, context))


def _run_check(context: Any, command: str, stdin: str) -> CommandOutput:
    context.clock.wait(CHECK_SECONDS)
    if (output := context.clock.request("check", (command, stdin))) is None:
        raise NoConnectionError("cannot connect")
    if output == WRONG_HOST_KEY:
        raise HostKeyError(WRONG_HOST_KEY)
    if output == NO_ANSWER:
        context.clock.wait(context.deadline - context.clock.monotonic())
        raise SettingError(NO_ANSWER)
    return CommandOutput(0, output.encode())


class DriverRun:
    """A `RunningContainer` that executes a power driver.

    Args:
        clock: The sandbox clock.
        power_request: The power request for the driver.
        job: The name of the Job.
        bmc: Returns the web application of the simulated BMC.
        check: Answers a command and its standard input. See `MachineUse.answer`.
    """

    def __init__(
        self,
        clock: SandboxClock,
        power_request: PowerRequest,
        job: str,
        bmc: Callable[[], Any],
        *,
        check: Callable[[str, str], str | None],
    ) -> None:
        redfish.DeviceClient = _BridgedDeviceClient  # type: ignore[misc]
        activity.open_ssh = _open_check
        self._clock = clock
        self._bmc = bmc
        self._check = check
        self._bridge = _LoopBridge(clock)
        self._stopping = asyncio.Event()
        self._exit: asyncio.Future[ContainerExit] = asyncio.get_running_loop().create_future()
        context = _FakeSecretContext((), self._bridge, job)
        threading.Thread(target=self._run_driver, args=(power_request, context), daemon=True).start()
        self.timer: asyncio.Task[None] | None = asyncio.get_running_loop().create_task(self._serve_calls())

    def _run_driver(self, power_request: PowerRequest, context: DriverContext) -> None:
        try:
            code, text = execute_request(power_request, context)
        except _KilledError:
            return
        except Exception as error:  # noqa: BLE001 - the Job's entry point does the same
            code, text = ExitCode.UNCONFIRMED, f"the driver failed: {error!r}"
        self._bridge.calls.put(("end", (int(code), build_result(code, text, context).serialize())))

    async def _serve_calls(self) -> None:
        try:
            while True:
                # This blocks briefly in real time while the driver thread runs.
                operation, argument = self._bridge.calls.get()
                if operation == "end":
                    self._set_exit(*argument)
                    return
                if operation == "wait":
                    result = await self._sleep(argument)
                elif operation == "check":
                    result = self._check(*argument)
                elif operation == "call":
                    result = argument()
                else:
                    result = await self._request(*argument)
                self._bridge.results.put(result)
        except asyncio.CancelledError:
            self._bridge.results.put(_KilledError())
            raise

    async def _sleep(self, seconds: float) -> bool:
        """Sleep on virtual time. Return True if the container was asked to stop."""
        if seconds <= 0 or self._stopping.is_set():
            return self._stopping.is_set()
        waits = {asyncio.ensure_future(self._clock.sleep(seconds)), asyncio.ensure_future(self._stopping.wait())}
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in waits:
                task.cancel()
        return self._stopping.is_set()

    async def _request(self, method: str, path: str, headers: Any, body: bytes) -> tuple[int, bytes]:
        app = self._bmc()
        payload = StreamReader(Mock(), limit=2**16, loop=asyncio.get_running_loop())
        payload.feed_data(body)
        payload.feed_eof()
        request = make_mocked_request(method, path, headers, app=app, payload=payload)
        match = await app.router.resolve(request)
        request.match_info.update(match)
        handler = match.handler
        for middleware in reversed(app.middlewares):
            handler = partial(middleware, handler=handler)
        response = await handler(request)
        return response.status, response.body or b""

    def _set_exit(self, code: int, text: str) -> None:
        if not self._exit.done():
            self._exit.set_result(ContainerExit(code, self._clock.now(), message=text))

    async def wait(self) -> ContainerExit:
        return await asyncio.shield(self._exit)

    async def stop(self, grace: float) -> None:
        self._stopping.set()
        grace_timer = asyncio.ensure_future(self._clock.sleep(grace))
        await asyncio.wait({grace_timer, self._exit}, return_when=asyncio.FIRST_COMPLETED)
        grace_timer.cancel()
        if not self._exit.done():
            if self.timer is not None:
                self.timer.cancel()
            self._set_exit(SIGKILL_EXIT_CODE, "")
