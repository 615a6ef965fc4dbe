"""A user's application that is installed with the `helm` program."""

import json
import subprocess
from pathlib import Path


def tolerant_workload(kind: str, name: str, container: dict, **pod) -> dict:
    """Return a DaemonSet or Deployment whose pods tolerate every taint, as Cilium's do."""
    spec = {"containers": [container], "tolerations": [{"operator": "Exists"}], "terminationGracePeriodSeconds": 1}
    template = {"metadata": {"labels": {"app": name}}, "spec": spec | pod}
    body = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}}
    return body | {"spec": {"selector": {"matchLabels": {"app": name}}, "template": template}}


class HelmRelease:
    """A release of one object. Each method raises AssertionError unless it is ready within Helm's default timeout."""

    def __init__(self, name: str, namespace: str, kubeconfig: Path | str, folder: Path) -> None:
        """Write the chart to a subdirectory of `folder`."""
        self._name, self._chart = name, folder / name
        self._flags = ["--wait", f"--kubeconfig={kubeconfig}", f"--namespace={namespace}"]
        (self._chart / "templates").mkdir(parents=True)
        (self._chart / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": name, "version": "1.0.0"}))
        (self._chart / "templates" / "object.yaml").write_text("{{ toYaml .Values }}")

    def install(self, manifest: dict) -> None:
        self._helm("install", str(self._chart), "--values=-", stdin=json.dumps(manifest))

    def upgrade(self, manifest: dict) -> None:
        self._helm("upgrade", str(self._chart), "--values=-", stdin=json.dumps(manifest))

    def roll_back(self) -> None:
        self._helm("rollback")

    def _helm(self, verb: str, *arguments: str, stdin: str = "") -> None:
        command = ["helm", verb, self._name, *arguments, *self._flags]
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=600, check=False)
        assert result.returncode == 0, f"helm {verb}: {result.stdout}{result.stderr}"
