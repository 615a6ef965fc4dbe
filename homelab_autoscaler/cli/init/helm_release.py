"""Changes values of the operator's Helm release with the user's own `helm`, and waits for the operator.

The chart comes from the release's record in the cluster. That is the installed chart, whether it came from a clone or
from a registry. For the record's format, see pkg/storage/driver/util.go in https://github.com/helm/helm.
"""

import base64
import gzip
import json
import os
import shutil
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, ClassVar, Final

from pydantic import Field

from homelab_api.conditions import sanitize_message
from homelab_api.core import Lease, Secret
from homelab_api.core.apps import Deployment
from homelab_api.meta import JsonObject, KubeObject, ResourceInfo
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.init.discovery import POLL_INTERVAL
from homelab_autoscaler.cli.init.ownership import find_gitops_tool
from homelab_autoscaler.doctor.neighbours import read_neighbours
from homelab_autoscaler.install.lookup import find_operator_deployments, find_operator_nodes
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.runtime.client.reviews import SelfSubjectAccessReview
from homelab_autoscaler.util import yaml_text
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from homelab_autoscaler.cli.init.installation import Installation

_RELEASE_NAME: Final = "meta.helm.sh/release-name"
_ALL_PERMISSIONS: Final = {"spec": {"resourceAttributes": {"verb": "*", "group": "*", "resource": "*"}}}


class NotChangeableError(Exception):
    """`init` must leave the release alone. The message is worded to follow "because"."""


class _Rollout(Deployment):
    status: JsonObject = Field(default_factory=dict)


class _K3sHelmChart(KubeObject):
    """Makes k3s or RKE2 install the release of the same name."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("helm.cattle.io", "v1", "HelmChart", "helmcharts")


class HelmRelease:
    """The operator's release, if this user and this computer can change its values and nothing else.

    Raises:
        NotChangeableError: They cannot.
    """

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        self._namespace = installation.operator_namespace
        # An upgrade that is denied halfway would leave a failed release.
        if not installation.client.create_json(SelfSubjectAccessReview, _ALL_PERMISSIONS, None).status.allowed:
            raise NotChangeableError("your user is not a cluster administrator")
        self._deployment = self._find_deployment()
        self.name = self._deployment.metadata.annotations[_RELEASE_NAME]
        self._record = self._read_record()
        self.chart_version = str(self._record["chart"]["metadata"]["version"])
        self._check_reproducible()

    def upgrade(self, values: JsonObject) -> None:
        """Merge the values into those of the release, and wait for the operator's restart. Raises CommandError."""
        installation, revision = self._installation, self._record["version"]
        if self._read_latest_record() != self._record:
            raise CommandError(f"the Helm release {self.name} has just been changed by another program. Try again.")
        leader = installation.wait_for_leader().spec.holder_identity
        if (done := self._run_upgrade(values)).returncode:
            rollback = " ".join(["helm rollback", self.name, str(revision), *self._helm_flags()])
            raise CommandError(f"the Helm upgrade failed: {done.stderr.strip()}\nTo undo it, run:\n  {rollback}")
        self._wait_for_restart(leader)
        installation.operator_nodes = find_operator_nodes(installation.client)

    def _wait_for_restart(self, old_leader: str | None) -> None:
        clock = self._installation.clock
        deadline = clock.monotonic() + self._installation.timeout
        while not self._has_restarted(old_leader):
            if clock.monotonic() >= deadline:
                raise CommandError(
                    "the Helm release has the new values, but the operator has not restarted in time. Run init again "
                    f"when its new pod is ready:\n  kubectl --namespace {self._namespace} get pods"
                )
            clock.sleep(POLL_INTERVAL)
        self._installation.wait_for_leader()

    def _has_restarted(self, old_leader: str | None) -> bool:
        """Return whether only pods with the new values serve the webhook and can lead."""
        client, template = self._installation.client, self._deployment.spec.template
        current = client.get(_Rollout, self._deployment.name, self._namespace)
        status = current.status
        counts = {status.get(key, 0) for key in ("replicas", "updatedReplicas", "availableReplicas")}
        if status.get("observedGeneration") != current.metadata.generation or counts != {current.spec.replicas}:
            return False
        leader = client.get(Lease, LEADER_LEASE, self._namespace).spec.holder_identity
        return bool(leader) and (leader != old_leader or current.spec.template == template)

    def _find_deployment(self) -> Deployment:
        client = self._installation.client
        deployment = next(find_operator_deployments(client, self._namespace), None)
        if deployment and (tool := find_gitops_tool(deployment)):
            raise NotChangeableError(f"{tool} manages the operator, so the values belong in Git")
        if deployment is None or not (name := deployment.metadata.annotations.get(_RELEASE_NAME)):
            raise NotChangeableError("the operator was not installed as a Helm release")
        if any(chart.name == name for chart in read_neighbours(client, [_K3sHelmChart]).view.all(_K3sHelmChart)):
            raise NotChangeableError(f"the values belong in the HelmChart {name}, which manages the operator")
        return deployment

    def _read_record(self) -> JsonObject:
        record = self._read_latest_record()
        if record is None:
            raise NotChangeableError(f"no Secret has a record of the release {self.name}")
        if (status := record["info"]["status"]) != "deployed":
            raise NotChangeableError(f'the release {self.name} has the status "{status}"')
        # The record has no subcharts.
        if (chart := record["chart"]["metadata"])["name"] != MANAGER or chart.get("dependencies"):
            raise NotChangeableError(f"the operator is part of the chart {chart['name']}")
        return record

    def _read_latest_record(self) -> JsonObject | None:
        selector = f"owner=helm,name={self.name}"
        secrets = self._installation.client.list(Secret, self._namespace, label_selector=selector).items
        latest = max(secrets, key=lambda secret: int(secret.metadata.labels["version"]), default=None)
        return json.loads(gzip.decompress(base64.b64decode(latest.decode_entry("release")))) if latest else None

    def _check_reproducible(self) -> None:
        """Raise NotChangeableError unless an upgrade without new values would give the same objects."""
        if not shutil.which("helm"):
            raise NotChangeableError("this computer has no helm command (https://helm.sh/docs/intro/install/)")
        if (done := self._run_upgrade({}, "--dry-run=server", "--output=json")).returncode:
            raise NotChangeableError(f"a dry run of Helm failed: {sanitize_message(done.stderr.strip())}")
        if _objects(json.loads(done.stdout)["manifest"]) != _objects(self._record["manifest"]):
            raise NotChangeableError("an upgrade would also make other changes, for example undo a post-renderer")

    def _helm_flags(self) -> list[str]:
        cluster = (flag.replace("--context=", "--kube-context=", 1) for flag in self._installation.cluster_flags)
        return [f"--namespace={self._namespace}", *cluster]

    def _run_upgrade(self, values: JsonObject, *flags: str) -> subprocess.CompletedProcess[str]:
        # These variables would select another cluster or another record than init has read.
        environment = {k: v for k, v in os.environ.items() if not k.startswith(("HELM_KUBE", "HELM_DRIVER"))}
        with TemporaryDirectory() as folder:
            _write_chart(self._record["chart"], Path(folder))
            # Values can have credentials, so they are in no file or argument. --wait would also wait for the agent's
            # pods on machines that are off.
            command = ["helm", "upgrade", self.name, folder, "--reset-values", "--values=-", *self._helm_flags()]
            pipe = subprocess.PIPE
            # After Ctrl-C, subprocess.run would kill Helm, and the release would stay locked as "pending-upgrade".
            with subprocess.Popen(  # noqa: S603 - no shell
                [*command, *flags], stdin=pipe, stdout=pipe, stderr=pipe, env=environment, encoding="utf-8"
            ) as helm:
                try:
                    output = helm.communicate(_as_json(merge(self._record.get("config") or {}, values)))
                except KeyboardInterrupt, SystemExit:
                    helm.communicate()
                    raise
            return subprocess.CompletedProcess(command, helm.returncode, *output)


def _as_json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)  # Helm parses YAML, which has no escapes for surrogate pairs.


def _write_chart(chart: JsonObject, folder: Path) -> None:
    files = {file["name"]: base64.b64decode(file["data"] or "") for file in chart["templates"] + (chart["files"] or [])}
    files |= {"Chart.yaml": _as_json(chart["metadata"]).encode(), "values.yaml": _as_json(chart["values"]).encode()}
    if chart["schema"]:
        files["values.schema.json"] = base64.b64decode(chart["schema"])
    for name, data in files.items():
        path = folder / name
        if not path.resolve().is_relative_to(folder.resolve()):
            raise NotChangeableError("the release's record has a file outside its chart")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)


def _objects(manifest: str) -> list[str]:
    return sorted(json.dumps(body, sort_keys=True) for body in yaml_text.load_all(manifest.encode()) if body)
