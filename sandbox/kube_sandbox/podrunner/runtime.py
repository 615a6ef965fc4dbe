"""The `PodRuntime` that runs containers as local processes. See `__init__.py` for how they differ from real ones."""

import contextlib
import os
import shutil
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import ignore_not_found
from kube_sandbox.kubelet.runtime import NotReadyYetError, RunningContainer, StartError
from kube_sandbox.podrunner.environment import PathMap, container_environment, expand_variables
from kube_sandbox.podrunner.process import ContainerProcess, start_process
from kube_sandbox.podrunner.volumes import create_volumes, mount_volumes

if TYPE_CHECKING:
    from collections.abc import Mapping

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.podrunner.logs import LogStore

_DEFAULT_TERMINATION_LOG = "/dev/termination-log"
_RESOURCES_BY_KIND = {"Secret": resources.SECRETS, "ConfigMap": resources.CONFIG_MAPS}


def _simulate_image_pull(image: str) -> None:
    """Simulate an image pull, which fails only for registries under the reserved `.invalid` domain (RFC 2606)."""
    host, slash, _ = image.partition("/")
    if slash and host.partition(":")[0].endswith(".invalid"):
        raise NotReadyYetError(f'failed to pull image "{image}": no such host', event="Failed", waiting="ErrImagePull")


class ProcessRuntime:
    """A `PodRuntime` that runs containers as local processes.

    `close` kills every remaining process, regardless of the state of its pod.
    """

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        root: Path,
        logs: LogStore,
        *,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        """Create the runtime.

        Args:
            client: Reads Secrets and ConfigMaps.
            clock: Times grace periods.
            root: A dedicated directory for pod files. `close` removes it.
            logs: Stores container output.
            environment: Variables to add to every process.
        """
        self._client = client
        self._clock = clock
        self._root = root
        self._environment = dict(environment or {})
        self._logs = logs
        self._processes: set[ContainerProcess] = set()

    async def prepare(self, pod: JsonObject) -> None:
        """Write the pod's volumes, and check that its images and everything its `env` references are available."""
        directory = self._pod_directory(pod)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "work").mkdir(exist_ok=True)
        with contextlib.suppress(StartError):  # An unsupported volume type is reported later, by `start`.
            await create_volumes(pod, directory / "volumes", lambda kind, name: self._lookup(pod, kind, name))
        spec = objects.spec(pod)
        for container in (*(spec.get("initContainers") or []), *spec["containers"]):
            _simulate_image_pull(container.get("image", ""))
            await self._container_environment(pod, container, directory)

    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> RunningContainer:
        """Start the container's command as a local process. Each `attempt` at running it has its own log."""
        directory = self._pod_directory(pod)
        await create_volumes(pod, directory / "volumes", lambda kind, name: self._lookup(pod, kind, name))
        command = list(container.get("command") or [])
        if not command:
            text = (
                f'container "{container["name"]}" has no command: the sandbox runs commands, not images; '
                "set command in the container"
            )
            raise StartError(text, reason="NoCommand")
        root = directory / "root" / container["name"]
        root.mkdir(parents=True, exist_ok=True)
        termination_log = root / "termination-log"
        termination_log.unlink(missing_ok=True)
        mounts = mount_volumes(container, directory / "volumes", root)
        paths = PathMap(
            {**mounts, str(container.get("terminationMessagePath") or _DEFAULT_TERMINATION_LOG): str(termination_log)}
        )
        environment = await self._container_environment(pod, container, root)
        environment = {name: paths.rewrite(value) for name, value in environment.items()}
        argv = [
            paths.rewrite(expand_variables(str(part), environment))
            for part in (*command, *(container.get("args") or []))
        ]
        uid, name = objects.uid(pod), container["name"]
        process = await start_process(
            argv,
            environment=environment,
            directory=directory / "work",
            writer=self._logs.writer(uid, name, attempt),
            clock=self._clock,
            termination_log=termination_log,
            on_exit=lambda: self._logs.mark_complete(uid, name, attempt),
            logs_on_error=container.get("terminationMessagePolicy") == "FallbackToLogsOnError",
        )
        self._processes.add(process)
        return process

    def ready_delay(self, pod: JsonObject) -> float | None:
        """Return 0, because a process is ready as soon as it starts."""
        del pod
        return 0.0

    async def forget(self, pod: JsonObject) -> None:
        """Remove the files and logs of a deleted pod."""
        shutil.rmtree(self._pod_directory(pod), ignore_errors=True)
        self._logs.forget(objects.uid(pod))
        self._processes = {process for process in self._processes if not process.done}

    def kill(self) -> None:
        """Kill every process immediately."""
        for process in self._processes:
            process.kill()

    async def close(self) -> None:
        """Kill every process and remove the runtime's directory."""
        self.kill()
        for process in self._processes:
            await process.wait()
        self._processes.clear()
        shutil.rmtree(self._root, ignore_errors=True)

    def _pod_directory(self, pod: JsonObject) -> Path:
        return self._root / objects.uid(pod)

    async def _container_environment(self, pod: JsonObject, container: JsonObject, root: Path) -> dict[str, str]:
        # Put the sandbox's Python first, so that Jobs can use the packages installed with it.
        path = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)])
        base = {
            "PATH": path,
            "HOME": str(self._pod_directory(pod) / "work"),
            "LANG": os.environ.get("LANG", "C.UTF-8"),
            "HOSTNAME": objects.name(pod),
            "POD_NAME": objects.name(pod),
            "JOB_NAME": objects.labels(pod).get("batch.kubernetes.io/job-name", ""),
            "SANDBOX_ROOT": str(root),
            **self._environment,
        }
        return await container_environment(pod, container, base, lambda kind, name: self._lookup(pod, kind, name))

    async def _lookup(self, pod: JsonObject, kind: str, name: str) -> JsonObject | None:
        obj = await ignore_not_found(
            self._client.get(resources.path(_RESOURCES_BY_KIND[kind], objects.namespace(pod), name))
        )
        # `decoded_data` needs the kind to tell a Secret from a ConfigMap.
        return None if obj is None else {"kind": kind, **obj}
