"""Argo CD's real application controller and repository server, with Redis and a local Git repository."""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
from typing import TYPE_CHECKING, ClassVar

import yaml
from pydantic import Field

from homelab_api.meta import JsonObject, KubeObject, ResourceInfo
from homelab_autoscaler.runtime import MergePatch
from installed.cluster import ROOT, kubectl_path
from installed.helm import CHART, HelmCluster
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

NAMESPACE = "argocd"
HEALTH_CHECKS = ROOT / "examples/argocd/health-checks.yaml"
_REFRESH = "argocd.argoproj.io/refresh"


class Application(KubeObject):
    """An argoproj.io/v1alpha1 Application."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "argoproj.io", "v1alpha1", "Application", "applications", namespaced=True
    )
    spec: JsonObject = Field(default_factory=dict)
    status: JsonObject = Field(default_factory=dict)


def _crd(kind: str) -> JsonObject:
    """Return a CRD without validation, because Argo CD's binary does not contain its CRDs."""
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.argoproj.io"},
        "spec": {
            "group": "argoproj.io",
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": schema}],
        },
    }


def _is_listening(port: int) -> bool:
    with socket.socket() as connection:
        return connection.connect_ex(("127.0.0.1", port)) == 0


class ArgoCd(contextlib.ExitStack):
    """Manages `world` from the Git repository `git`. Use it as a context manager. The logs are in `folder`."""

    def __init__(self, world: HelmCluster, folder: Path) -> None:
        super().__init__()
        self.world = world
        self.git = folder / "git"
        self._folder = folder
        self._environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "TMPDIR": str(folder),
            "KUBECONFIG": world.kubeconfig,
            "ARGOCD_FAKE_IN_CLUSTER": "true",  # Reach kubernetes.default.svc through KUBECONFIG.
            "ARGOCD_GPG_ENABLED": "false",
            "ARGOCD_PLUGINSOCKFILEPATH": str(folder),
        }

    def start(self) -> None:
        """Configure Argo CD with the example's health checks, and start it."""
        self.world.kubectl("create", "-f-", stdin=yaml.safe_dump_all(map(_crd, ("Application", "AppProject"))))
        self.world.shell(f"""
            git init --quiet {self.git}
            kubectl create namespace {NAMESPACE}
            kubectl apply -f {HEALTH_CHECKS}
            kubectl -n {NAMESPACE} create secret generic argocd-secret --from-literal=server.secretkey=unused
            kubectl -n {NAMESPACE} label configmap/argocd-cm secret/argocd-secret app.kubernetes.io/part-of=argocd
            kubectl wait crd --all --for=condition=Established
        """)
        anything = {
            "sourceRepos": ["*"],
            "destinations": [{"server": "*", "namespace": "*"}],
            "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
        }
        project = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AppProject", "metadata": {"name": "default"}}
        self.world.kubectl("create", "-n", NAMESPACE, "-f-", stdin=json.dumps(project | {"spec": anything}))
        redis, server = free_port(), free_port()
        argocd = f"argocd --redis=127.0.0.1:{redis} --metrics-port=0"
        self._run("redis", f"redis-server --bind 127.0.0.1 --port {redis}")
        self._run("argocd-repo-server", f"{argocd} --address=127.0.0.1 --metrics-address=127.0.0.1 --port={server}")
        self.world.pool().until("the servers listen", lambda: _is_listening(redis) and _is_listening(server))
        flags = f"--namespace={NAMESPACE} --repo-server=127.0.0.1:{server} --persist-resource-health"
        self._run("argocd-application-controller", f"{argocd} {flags}")

    def _run(self, name: str, command: str) -> subprocess.Popen:
        environment = self._environment | {"ARGOCD_BINARY_NAME": name}
        with (self._folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen(command.split(), cwd=self._folder, env=environment, stdout=log, stderr=log)
        self.callback(self.enter_context(process).kill)
        return process

    def add_chart(self) -> None:
        """Sync the chart. There is no service network, so its webhook points to the process of `world.manager`."""
        webhook = shutil.copytree(CHART, self.git / "chart") / "templates/generated/webhook.yaml"
        service = "spec: {type: ExternalName, externalName: localhost}\n"
        text = re.sub(r"(?m)^spec:\n( .*\n)+", service, webhook.read_text())
        webhook.write_text(text.replace("port: 443", f"port: {self.world.webhook_port}"))
        body = self._example("homelab-autoscaler", "chart")
        del body["spec"]["source"]["chart"]
        body["spec"]["source"]["helm"]["valuesObject"] |= self.world.values()
        self._create(body)

    def add_pools(self, name: str, *sync_options: str) -> None:
        """Sync the directory `name` with an Application of the same name."""
        body = self._example("homelab-pools", name)
        body["metadata"]["name"] = name
        body["spec"]["syncPolicy"].setdefault("syncOptions", []).extend(sync_options)
        self._create(body)

    def _example(self, name: str, path: str) -> JsonObject:
        """Return an Application of the example, with the local repository, self-heal and pruning."""
        bodies = yaml.safe_load_all((ROOT / "examples/argocd/applications.yaml").read_text())
        (body,) = (body for body in bodies if body["metadata"]["name"] == name)
        body["spec"]["source"] |= {"repoURL": self.git.as_uri(), "targetRevision": "HEAD", "path": path}
        body["spec"]["syncPolicy"]["automated"] |= {"selfHeal": True, "prune": True}
        return body

    def _create(self, body: JsonObject) -> None:
        self._commit()
        self.push(self.world.client.create_json(Application, body, NAMESPACE).name)

    def _commit(self) -> str:
        commit = "git -c user.name=test -c user.email=test@example.com commit --quiet --message=Change"
        script = f"git add --all; git diff --cached --quiet || {commit}; git rev-parse HEAD"
        return self.world.shell(script, self.git, GIT_CONFIG_GLOBAL=os.devnull).strip()

    def push(self, name: str) -> None:
        """Commit any changes, make Argo CD compare the Application with them, and wait until it is Synced."""
        expected = {"status": "Synced", "revision": self._commit()}
        self._patch(name, {"metadata": {"annotations": {_REFRESH: "normal"}}})
        self.until(name, lambda status: expected.items() <= status["sync"].items())

    def sync(self, name: str, changes: JsonObject | None = None) -> None:
        """Apply all objects of an Application, even those that are Synced. First merge `changes` into its spec."""
        options = self.world.client.get(Application, name, NAMESPACE).spec["syncPolicy"].get("syncOptions")
        operation = {"sync": {"prune": True, "syncOptions": options}}
        self._patch(name, {"spec": changes or {}, "operation": operation, "status": {"operationState": None}})
        self.until(name, lambda status: status.get("operationState", {}).get("phase") == "Succeeded")

    def _patch(self, name: str, body: JsonObject) -> None:
        self.world.client.patch(Application, name, NAMESPACE, MergePatch(body))

    def status(self, name: str) -> JsonObject:
        """Return the status of an Application, which is empty during a requested refresh or a sync."""
        application = self.world.client.get(Application, name, NAMESPACE)
        is_syncing = application.status.get("operationState", {}).get("phase") == "Running"
        return {} if is_syncing or _REFRESH in application.metadata.annotations else application.status

    def until(self, name: str, predicate: Callable[[JsonObject], bool]) -> None:
        """Wait until the status of an Application satisfies `predicate`."""
        try:
            self.world.pool().until(name, lambda: bool(status := self.status(name)) and predicate(status), limit=240)
        except AssertionError as error:
            error.add_note(yaml.safe_dump(self.world.client.get(Application, name, NAMESPACE).status))
            raise

    def until_health(self, name: str, health: str) -> None:
        """Wait until an Application has this health."""
        self.until(name, lambda status: status["health"]["status"] == health)

    @contextlib.contextmanager
    def record(self, namespace: str, reference: str) -> Iterator[list[JsonObject]]:
        """Yield a list that afterwards has every version of the object KIND/NAME."""
        name, versions = reference.replace("/", "-"), []
        command = f"{kubectl_path()} get {reference} -n {namespace} --watch -o " + r'jsonpath={@}{"\n"}'
        process, log = self._run(name, command), self._folder / f"{name}.log"
        self.world.pool().until("the watch has started", log.read_text)
        yield versions
        assert process.poll() is None, "the watch has ended early"
        process.kill()
        versions += map(json.loads, log.read_text().split("\n")[:-1])

    def health_of(self, obj: JsonObject) -> str:
        """Return the health that Argo CD computes for an object."""
        (self._folder / "object.json").write_text(json.dumps(obj))
        command = f"argocd admin settings resource-overrides health object.json --argocd-cm-path={HEALTH_CHECKS}"
        return re.findall(r"STATUS: (\w+)", self.world.shell(command, self._folder))[0]
