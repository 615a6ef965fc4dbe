"""A control plane with RBAC enabled, config/default applied, and the operator as a subprocess."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import urllib.error
import urllib.request
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Self

import grpc
import orjson
import yaml
from harness.cluster import TIME_FACTOR, HarnessCluster
from harness.pool import PoolClient

from homelab_api.core import Pod, Secret
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces
from homelab_autoscaler.runtime import Client, NotFoundError, SystemClock, load_config
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.cluster.companions import Companion

ROOT = Path(__file__).parents[3]
PATH = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
OPERATOR_NAMESPACE = InstallNamespaces().manager
MANAGER_USER = f"system:serviceaccount:{OPERATOR_NAMESPACE}:{MANAGER}"
MANAGER_POD = "manager-0"
WEBHOOK = "homelab-autoscaler-webhook"
RESTRICTED_SECURITY_CONTEXT = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "runAsUser": 65532,
    "seccompProfile": {"type": "RuntimeDefault"},
}
"""A container security context that meets the Pod Security level of the installation's namespaces."""
# Timeouts in real seconds, similar to those in `quick_settings`.
_TIMEOUTS = {
    "job-timeout": 60.0,
    "registration-wait": 60.0,
    "gate-timeout": 60.0,
    "deadline-slack": 60.0,
    "power-off-wait": 6.0,
}


def kubectl_path() -> str:
    """Return the kubectl of the virtual environment, or that of PATH if it has none."""
    venv_kubectl = Path(sys.executable).with_name("kubectl")
    executable = str(venv_kubectl) if venv_kubectl.exists() else shutil.which("kubectl")
    assert executable, "these tests need kubectl: it comes with the locked development dependencies"
    return executable


def kubectl(*arguments: str, kubeconfig: str = "", stdin: str | None = None, check: bool = True):
    environment = {**os.environ, "KUBECONFIG": kubeconfig}
    result = subprocess.run(
        [kubectl_path(), *arguments],
        input=stdin,
        capture_output=True,
        text=True,
        env=environment,
        timeout=90,
        check=False,
    )
    assert not check or result.returncode == 0, f"kubectl {' '.join(arguments)}: {result.stdout}{result.stderr}"
    return result


def render_kustomization(folder: str = "config/default") -> list[dict]:
    """Render a kustomization and return its objects."""
    return [body for body in yaml.load_all(kubectl("kustomize", str(ROOT / folder)).stdout, yaml.CSafeLoader) if body]


def component_objects(name: str) -> list[dict]:
    """Return the objects that a Kustomize component adds, except its Deployment. A Namespace comes first."""
    paths = sorted(path for path in (ROOT / "config/components" / name).glob("*.yaml") if path.stem != "kustomization")
    objects = (body for path in paths for body in yaml.load_all(path.read_text(), yaml.CSafeLoader))
    return sorted((body for body in objects if body["kind"] != "Deployment"), key=lambda b: b["kind"] != "Namespace")


@dataclass(frozen=True)
class AuthorizationDecision:
    """An authorization decision about one request of the operator."""

    verb: str
    group: str
    resource: str
    namespace: str
    name: str
    allowed: bool

    def __str__(self) -> str:
        key = f"{self.namespace}/{self.name}".strip("/")
        return f"{self.verb} {self.resource}.{self.group} {key}".replace(". ", " ")


class InstalledCluster(HarnessCluster):
    """A cluster with the operator's manifests installed. Use it as a context manager.

    Pass `inspected=True` to use `decisions` or `add_fault`. This selects the embedded control plane even if a real one
    is available.
    """

    program: tuple[str, ...] = (sys.executable, "-m", "homelab_autoscaler.cli")
    """The command line that `manager` starts the operator with."""

    def __init__(self, folder: Path, *, inspected: bool = False, companions: tuple[Companion, ...] = ()) -> None:
        super().__init__(folder, ApiServerOptions(rbac=True), embedded=inspected, companions=companions)
        self.webhook_port, self.grpc_port, self.health_port = (free_port() for _ in range(3))
        self._inspected = inspected
        self.decisions: list[AuthorizationDecision] = []
        self._clients: list[Client] = []

    def __enter__(self) -> Self:
        self._cluster.start()
        self.kubeconfig = str(self._cluster.write_kubeconfig(self._folder / "kubeconfig"))
        self.client = Client(load_config(self.kubeconfig), SystemClock())
        if self._inspected:
            self._cluster.call(lambda plane: plane.server.on_decision(self._record_decision))
        self._pool = PoolClient(self.kubeconfig, POOLS_NAMESPACE, self.settings)
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)  # Otherwise a real API server would keep running.
            self.install()
            on_failure.pop_all()
        return self

    def install(self) -> None:
        """Install the manifests and create the prerequisites."""
        self.apply()
        self.create_prerequisites()

    def create_prerequisites(self) -> None:
        """Create the BMC Secret and the Pod object that represents the operator's process."""
        self.create_bmc_secret(POOLS_NAMESPACE)
        self.create_manager_pod()

    def create_manager_pod(self) -> None:
        """Create the Pod object that represents the operator's process."""
        pod = {
            "metadata": {
                "name": MANAGER_POD,
                "namespace": OPERATOR_NAMESPACE,
                "labels": {"app.kubernetes.io/name": MANAGER},
            },
            "spec": {
                "schedulerName": "nobody",
                "containers": [{"name": "manager", "image": "local", "securityContext": RESTRICTED_SECURITY_CONTEXT}],
            },
        }
        self.client.create_json(Pod, pod, OPERATOR_NAMESPACE)

    def __exit__(self, *error: object) -> None:
        for client in (*self._clients, self._pool.client):
            client.close()
        super().__exit__(*error)

    def apply(self) -> None:
        """Apply config/default with zero replicas. The process that `manager` starts replaces the pod.

        There is no service network, so the webhook Service points to that process's port on localhost.
        """
        objects = render_kustomization()
        for body in objects:
            if body["kind"] == "Deployment":
                body["spec"]["replicas"] = 0
            elif body["kind"] == "Service" and body["metadata"]["name"] == WEBHOOK:
                body["spec"] = {"type": "ExternalName", "externalName": "localhost"}
            elif body["kind"] == "ValidatingWebhookConfiguration":
                for webhook in body["webhooks"]:
                    webhook["clientConfig"]["service"]["port"] = self.webhook_port
        kubectl("apply", "-f", "-", kubeconfig=self.kubeconfig, stdin=yaml.dump_all(objects, Dumper=yaml.CSafeDumper))

    def shell(self, script: str, folder: Path = ROOT, *, program: str = "sh", **variables: str) -> str:
        """Run a shell script as the administrator and return its stdout. Every command must succeed."""
        environment = {**os.environ, "KUBECONFIG": self.kubeconfig, "PATH": PATH, **variables}
        command = [program, "-ec", script]
        result = subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, timeout=300, check=False
        )
        assert result.returncode == 0, f"{script}: {result.stdout}{result.stderr}"
        return result.stdout

    def pool(self, **_: object) -> PoolClient:
        """Return the pool in the installation's pool namespace."""
        return self._pool

    def _record_decision(self, user, request, allowed) -> None:
        if user.name == MANAGER_USER and request.resource:
            self.decisions.append(
                AuthorizationDecision(
                    request.verb, request.group, request.full_resource, request.namespace, request.name, allowed
                )
            )

    def kubeconfig_of(self, user: str, groups: tuple[str, ...] = ()) -> str:
        """Return the path of a kubeconfig that authenticates as `user`."""
        if self._assets:
            return str(self._cluster.kubeconfig_of(user, groups, POOLS_NAMESPACE))
        path = self._folder / f"{user.replace(':', '-')}.kubeconfig"
        content = self._cluster.call(
            lambda plane: plane.server.kubeconfig(plane.server.token(user, groups), POOLS_NAMESPACE)
        )
        path.write_bytes(orjson.dumps(content))
        return str(path)

    def client_for(self, user: str, groups: tuple[str, ...] = ()) -> Client:
        """Return a client that authenticates as `user`. It is closed with the cluster."""
        client = Client(load_config(self.kubeconfig_of(user, groups)), SystemClock())
        self._clients.append(client)
        return client

    def kubectl(self, *arguments: str, user: str = "", stdin: str | None = None, check: bool = True):
        """Run kubectl as `user`, or as the administrator by default."""
        kubeconfig = self.kubeconfig_of(user) if user else self.kubeconfig
        return kubectl(*arguments, kubeconfig=kubeconfig, stdin=stdin, check=check)

    @contextlib.contextmanager
    def manager(self, *flags: str) -> Iterator[subprocess.Popen]:
        """Start the operator and yield its process once it is ready. It must exit with code 0 afterwards."""
        log = (self._folder / "manager.log").open("ab")
        arguments = [
            "manager",
            f"--kubeconfig={self.kubeconfig_of(MANAGER_USER)}",
            f"--namespace={POOLS_NAMESPACE}",
            f"--webhook-address=127.0.0.1:{self.webhook_port}",
            f"--grpc-address=127.0.0.1:{self.grpc_port}",
            f"--health-address=127.0.0.1:{self.health_port}",
            "--metrics-address=",
            f"--time-factor={TIME_FACTOR}",
            *(f"--{name}={seconds * TIME_FACTOR}" for name, seconds in _TIMEOUTS.items()),
            *flags,
        ]
        environment = {
            **os.environ,
            "POD_NAME": MANAGER_POD,
            "POD_NAMESPACE": OPERATOR_NAMESPACE,
            "NODE_NAME": "elsewhere",
        }
        process = subprocess.Popen([*self.program, *arguments], stdout=log, stderr=log, env=environment)
        try:
            self._pool.until("the manager is ready", lambda: self._is_ready(process))
            yield process
        finally:
            process.send_signal(signal.SIGTERM)
            try:
                process.wait(60)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait(10)
            log.close()
        assert process.returncode == 0, self.log()[-3000:]

    def _is_ready(self, process: subprocess.Popen) -> bool:
        assert process.poll() is None, self.log()[-3000:]
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.health_port}/readyz", timeout=5) as response:
                return response.status == 200
        except urllib.error.HTTPError as error:
            error.close()
            return False
        except OSError:
            return False

    def log(self) -> str:
        """Return the combined log of all operator processes."""
        return (self._folder / "manager.log").read_text(errors="replace")

    @contextlib.contextmanager
    def autoscaler(self) -> Iterator[grpc.Channel]:
        """Yield a gRPC channel that uses the client certificate issued for Cluster Autoscaler."""
        self._pool.until("the manager has issued certificates", self._has_certificate)
        secret = self.client.get(Secret, "homelab-autoscaler-grpc-client", OPERATOR_NAMESPACE)
        credentials = grpc.ssl_channel_credentials(
            secret.decode_entry("ca.crt"), secret.decode_entry("tls.key"), secret.decode_entry("tls.crt")
        )
        with grpc.secure_channel(f"127.0.0.1:{self.grpc_port}", credentials) as channel:
            grpc.channel_ready_future(channel).result(60)
            yield channel

    def _has_certificate(self) -> bool:
        """Return whether the client certificate is from the current CA.

        The operator may create a new CA when it starts.
        """
        try:
            ca_secret = self.client.get(Secret, "homelab-autoscaler-grpc-ca", OPERATOR_NAMESPACE)
            client = self.client.get(Secret, "homelab-autoscaler-grpc-client", OPERATOR_NAMESPACE)
        except NotFoundError:
            return False
        return client.decode_entry("ca.crt") == ca_secret.decode_entry("tls.crt")
