"""Access to the cluster under test through kubectl, so that every kubeconfig login method works."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from installed.cluster import kubectl

from environments.config import Environment
from environments.http_client import HttpStatusError, get_json, http_request
from kube_sandbox.testing.sync import eventually

KUBECTL = Path(sys.executable).with_name("kubectl")


class KubectlCluster:
    """A client that addresses objects by their API server path."""

    def __init__(self, env: Environment, proxy: str) -> None:
        self._env = env
        self._proxy = proxy

    def kubectl(self, *arguments: str, stdin: str | None = None, check: bool = True):
        return kubectl(*arguments, kubeconfig=self._env.kubeconfig, stdin=stdin, check=check)

    def get(self, path: str) -> dict | None:
        return get_json(self._proxy + path)

    def items(self, path: str) -> list[dict]:
        return (self.get(path) or {}).get("items", [])

    def create(self, path: str, body: dict) -> dict:
        return http_request("POST", self._proxy + path, body).json()

    def patch(self, path: str, body: dict) -> None:
        http_request("PATCH", self._proxy + path, body)

    def delete(self, path: str) -> None:
        """Delete an object or a whole collection without waiting. A missing object is not an error."""
        try:
            http_request("DELETE", self._proxy + path)
        except HttpStatusError as error:
            if error.status != 404:
                raise

    def minor_version(self) -> int:
        return int(self.get("/version")["minor"].rstrip("+"))

    def logs(self, namespace: str) -> dict[str, str]:
        """Return the available current and previous pod logs of a namespace, by file name."""
        pods = f"/api/v1/namespaces/{namespace}/pods"
        logs_by_file = {}
        for pod in self.items(pods):
            name = pod["metadata"]["name"]
            for file, query in ((f"{name}.log", ""), (f"{name}.previous.log", "?previous=true")):
                with contextlib.suppress(HttpStatusError):
                    logs_by_file[file] = http_request("GET", f"{self._proxy}{pods}/{name}/log{query}").data.decode(
                        errors="replace"
                    )
        return logs_by_file

    def until(self, what: str, check: Callable):
        """Poll `check` and return its first true result. Fails after E2E_PATIENCE seconds."""
        return eventually(check, what, self._env.patience, poll_interval=0.25)


@contextlib.contextmanager
def connect_to_cluster(env: Environment) -> Iterator[KubectlCluster]:
    """Run `kubectl proxy` and yield a client for it.

    Starting kubectl for every request would use more CPU than the operator does.
    """
    environment = os.environ | {"KUBECONFIG": env.kubeconfig}
    command = [KUBECTL, "proxy", "--port=0"]
    # Use a separate process group, because cleanup still needs the proxy after Ctrl-C.
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True, process_group=0) as proxy:
        try:
            banner = proxy.stdout.readline().split()
            assert banner, f'KUBECONFIG="{env.kubeconfig}": kubectl cannot use it; try `kubectl get nodes`'
            yield KubectlCluster(env, f"http://{banner[-1]}")
        finally:
            proxy.terminate()
