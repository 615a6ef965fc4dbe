"""Collects the file that `doctor --report` writes. It never reads Secrets or ConfigMaps."""

import json
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

import yaml

from homelab_api import names
from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.core.apps import Deployment
from homelab_api.meta import abbreviate, format_time
from homelab_autoscaler.doctor.redaction import ReportRedactor, is_own_container
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.runtime import ApiError, TransportError
from homelab_autoscaler.runtime.client.request import collection_path, object_path, with_query
from homelab_autoscaler.runtime.errors import from_reply
from homelab_autoscaler.runtime.recorder.model import CoreEvent

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.doctor.state import DoctorTarget
    from homelab_autoscaler.runtime import Client, Clock

NOTICE: Final = (
    "Secrets, commands, the output of your scripts and the clients of your machines are left out. "
    "Other names and addresses are included. Read the file before you share it."
)
_LOG_QUERY: Final = {"tailLines": 2000, "limitBytes": 2_000_000}
_MAX_EVENTS: Final = 1000
_MAX_JOB_LOGS: Final = 20
_MAX_SECTION_LENGTH: Final = 3_000_000
_MAX_BYTES: Final = 20_000_000
"""GitHub accepts attachments of up to 25 MB."""


class Report:
    """The contents of a bug report.

    Attributes:
        missing: What could not be collected, and why.
    """

    def __init__(self, versions: Sequence[str], results: str) -> None:
        self.missing: list[str] = []
        self._versions = list(versions)
        self._results = results
        self._objects: dict[str, list[JsonObject]] = {}
        self._events: list[JsonObject] = []
        self._logs: dict[str, str] = {}

    def collect(self, client: Client, clock: Clock, target: DoctorTarget, kinds: Sequence[type[KubeObject]]) -> None:
        """Read everything that the user may read. `kinds` are the operator's custom resources.

        Raises:
            TransportError: The API server is unreachable. The report keeps what it has read.
        """
        reader = _Reader(client, clock, self.missing)

        def add(kind: type[KubeObject], namespaces: Sequence[str], selector: str | None = None) -> list[JsonObject]:
            objects = reader.list_objects(kind, namespaces, selector)
            if kind in {Deployment, Pod} and selector is None:  # Helm values can change the operator's labels.
                objects = [obj for obj in objects if any(map(is_own_container, _containers(obj)))]
            self._objects.setdefault(kind.resource.group_resource, []).extend(objects)
            return objects

        version = reader.read_json("Kubernetes version", "/version").get("gitVersion", "unknown")
        self._versions += [f"Kubernetes {version}", f"Collected at {format_time(clock.now())}"]
        operator = [target.operator_namespace or names.DEFAULT_NAMESPACE]
        for kind in kinds:
            add(kind, target.namespaces)
        add(CoreNode, [""])
        add(Lease, [*operator, names.NODE_LEASE_NAMESPACE])
        for deployment in add(Deployment, operator):
            self._versions += [f"Image {entry['image']}" for entry in _containers(deployment)]
        add(Job, target.namespaces, names.LABEL_NODE)
        operator_pods, job_pods = add(Pod, operator), add(Pod, target.namespaces, names.LABEL_NODE)

        # Events about Nodes are in "default". Other applications can share these namespaces.
        events = reader.list_objects(CoreEvent, sorted({*target.namespaces, *operator, "default"}))
        groups = {kind.resource.group for kind in kinds}
        collected = {obj["metadata"]["name"] for objects in self._objects.values() for obj in objects}
        for event in events:
            name, api_version = (event["involvedObject"].get(key, "") for key in ("name", "apiVersion"))
            if name in collected or name.startswith(MANAGER) or api_version.partition("/")[0] in groups:
                self._events.append(event)

        job_pods.sort(key=lambda pod: pod["metadata"]["creationTimestamp"], reverse=True)
        if job_pods[_MAX_JOB_LOGS:]:
            self.missing.append(f"Logs of all but the {_MAX_JOB_LOGS} newest Jobs")
        for pod in (*operator_pods, *job_pods[:_MAX_JOB_LOGS]):
            self._logs |= reader.read_logs(pod)

    def render(self) -> str:
        """Return the report as text without credentials."""
        redactor = ReportRedactor()
        objects = {title: redactor.mask_fields(entries) for title, entries in self._objects.items() if entries}
        lines = {
            "Versions": self._versions,
            "Checks": self._results.split("\n"),
            "Not collected": self.missing,
            "Events": sorted(map(_format_event, self._events))[-_MAX_EVENTS:],
        }
        sections = {title: "\n".join(redactor.clean(entries)) for title, entries in lines.items()}
        for title, entries in objects.items():
            cleaned = redactor.clean(entries)
            sections[f"Objects: {title}"] = yaml.dump_all(
                cleaned, Dumper=yaml.CSafeDumper, allow_unicode=True, width=200
            )
        sections |= {title: redactor.clean_log(log) for title, log in self._logs.items()}
        text = f"Homelab Autoscaler report\n{NOTICE}\n" + "".join(
            f"\n===== {title} =====\n{abbreviate(body.rstrip(), _MAX_SECTION_LENGTH) or '(none)'}\n"
            for title, body in sections.items()
        )
        data = text.encode(errors="replace")
        return data[:_MAX_BYTES].decode(errors="ignore") + ("\n(truncated)\n" if len(data) > _MAX_BYTES else "")


class _Reader:
    """Reads raw responses, because the models drop unknown fields and invalid objects. Notes errors in `missing`."""

    def __init__(self, client: Client, clock: Clock, missing: list[str]) -> None:
        self._client = client
        self._clock = clock
        self._missing = missing

    def _read(self, path: str) -> str:
        reply = self._client.transport.request("GET", path)
        if reply.status >= HTTPStatus.BAD_REQUEST:
            raise from_reply(reply.status, reply.body, reply.headers, self._clock.now())
        return reply.body.decode(errors="replace")

    def read_json(self, title: str, path: str) -> Any:
        try:
            return json.loads(self._read(path))
        except TransportError:
            raise  # Every further request would wait for the same timeout.
        except (ApiError, ValueError) as error:
            self._missing.append(f"{title}: {error}")
            return {}

    def list_objects(
        self, kind: type[KubeObject], namespaces: Sequence[str], selector: str | None = None
    ) -> list[JsonObject]:
        paths = (with_query(collection_path(kind.resource, name), {"labelSelector": selector}) for name in namespaces)
        return [obj for path in paths for obj in self.read_json(kind.resource.group_resource, path).get("items") or ()]

    def read_logs(self, pod: JsonObject) -> dict[str, str]:
        name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        path = object_path(Pod.resource, name, namespace, "log")
        statuses = pod.get("status", {}).get("containerStatuses") or ()
        restarted = {status["name"] for status in statuses if status.get("restartCount")}
        logs = {}
        for container in _containers(pod):
            for previous in (False, True) if container["name"] in restarted else (False,):
                title = f"{'Previous log' if previous else 'Log'} of {namespace}/{name}, container {container['name']}"
                if not is_own_container(container):
                    self._missing.append(f"{title}: the output of a script can contain credentials")
                    continue
                query = {"container": container["name"], "previous": previous or None, **_LOG_QUERY}
                try:
                    logs[title] = self._read(with_query(path, query))
                except ApiError as error:
                    self._missing.append(f"{title}: {error}")
        return logs


def _containers(pod_or_deployment: JsonObject) -> list[JsonObject]:
    spec = pod_or_deployment["spec"].get("template", pod_or_deployment)["spec"]
    return [*spec.get("initContainers", ()), *spec["containers"]]


def _format_event(event: JsonObject) -> str:
    series, subject = event.get("series") or {}, event["involvedObject"]
    at = series.get("lastObservedTime") or event.get("lastTimestamp") or event["metadata"]["creationTimestamp"]
    return (
        f"{at}  {event.get('type')}  {event.get('reason')} (x{series.get('count') or event.get('count') or 1})  "
        f"{subject.get('kind')}/{subject.get('name')}  {event.get('message', '')}"
    )
