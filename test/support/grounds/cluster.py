"""The cluster of a kubeconfig, through kubectl: whatever way of logging in it knows will do."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from installed.world import kubectl

from grounds.ground import Ground
from grounds.web import RefusedError, ask, find
from kube_sandbox.testing.waiting import eventually

KUBECTL = Path(sys.executable).with_name("kubectl")


class Cluster:
    """Objects are named by their paths at the API server."""

    def __init__(self, ground: Ground, proxy: str) -> None:
        self._ground = ground
        self._proxy = proxy

    def kubectl(self, *arguments: str, stdin: str | None = None, check: bool = True):
        return kubectl(*arguments, kubeconfig=self._ground.kubeconfig, stdin=stdin, check=check)

    def get(self, path: str) -> dict | None:
        return find(self._proxy + path)

    def items(self, path: str) -> list[dict]:
        return (self.get(path) or {}).get("items", [])

    def create(self, path: str, body: dict) -> dict:
        return ask("POST", self._proxy + path, body).json()

    def patch(self, path: str, body: dict) -> None:
        ask("PATCH", self._proxy + path, body)

    def delete(self, path: str) -> None:
        """An object or all of a collection, if there is such a thing; nothing is waited for."""
        try:
            ask("DELETE", self._proxy + path)
        except RefusedError as error:
            if error.status != 404:
                raise

    def minor_version(self) -> int:
        return int(self.get("/version")["minor"].rstrip("+"))

    def logs(self, namespace: str) -> dict[str, str]:
        """What can be had of the logs of a namespace's pods, by names for files."""
        pods = f"/api/v1/namespaces/{namespace}/pods"
        found = {}
        for pod in self.items(pods):
            name = pod["metadata"]["name"]
            for file, query in ((f"{name}.log", ""), (f"{name}.previous.log", "?previous=true")):
                with contextlib.suppress(RefusedError):
                    found[file] = ask("GET", f"{self._proxy}{pods}/{name}/log{query}").data.decode(errors="replace")
        return found

    def until(self, what: str, check: Callable):
        """The first true answer of a check, within the ground's patience."""
        return eventually(check, what, self._ground.patience, look_every=0.25)


@contextlib.contextmanager
def connected(ground: Ground) -> Iterator[Cluster]:
    """One `kubectl proxy` serves all looks: a kubectl for each would take more of the processor than the product."""
    environment = os.environ | {"KUBECONFIG": ground.kubeconfig}
    command = [KUBECTL, "proxy", "--port=0"]
    # In a process group of its own: after Ctrl-C it is needed for tidying up.
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True, process_group=0) as proxy:
        try:
            greeting = proxy.stdout.readline().split()
            assert greeting, f'KUBECONFIG="{ground.kubeconfig}": kubectl cannot use it; try `kubectl get nodes`'
            yield Cluster(ground, f"http://{greeting[-1]}")
        finally:
            proxy.terminate()
