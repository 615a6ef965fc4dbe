"""Strategies for Jobs and CronJobs: the defaulting and validation that the API server runs on each write."""

import copy
from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.status import Cause, go_value, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.builtin.strategies.pods import default_pod_spec
from kube_sandbox.apiserver.builtin.validation.pod_spec import validate_pod_template
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_UID_LABEL = "batch.kubernetes.io/controller-uid"
_NAME_LABEL = "batch.kubernetes.io/job-name"
_NON_NEGATIVE_FIELDS = [
    "parallelism",
    "completions",
    "activeDeadlineSeconds",
    "backoffLimit",
    "ttlSecondsAfterFinished",
    "backoffLimitPerIndex",
    "maxFailedIndexes",
]
_TERMINAL_CONDITIONS = ("Complete", "Failed")


def _default_job(body: JsonObject) -> None:
    spec = body.setdefault("spec", {})
    if spec.get("completions") is None and spec.get("parallelism") is None:
        spec["completions"] = spec["parallelism"] = 1
    spec.setdefault("parallelism", 1)
    spec.setdefault("completionMode", "NonIndexed")
    spec.setdefault("backoffLimit", 6)
    spec.setdefault("suspend", False)
    spec.setdefault("manualSelector", False)
    failure_policy = spec.get("podFailurePolicy")
    spec.setdefault("podReplacementPolicy", "Failed" if failure_policy else "TerminatingOrFailed")
    template = spec.setdefault("template", {})
    default_pod_spec(template.setdefault("spec", {}))


def _prepare_create(body: JsonObject) -> None:
    """Generate the selector and template labels that link a new Job to its Pods, unless `manualSelector` is set."""
    spec, metadata = body["spec"], body["metadata"]
    if spec.get("manualSelector"):
        return
    labels = {
        _UID_LABEL: metadata["uid"],
        "controller-uid": metadata["uid"],
        _NAME_LABEL: metadata.get("name", ""),
        "job-name": metadata.get("name", ""),
    }
    template_metadata = spec["template"].setdefault("metadata", {})
    template_metadata.setdefault("labels", {}).update(labels)
    selector = spec.setdefault("selector", {})
    selector.setdefault("matchLabels", {})[_UID_LABEL] = metadata["uid"]
    # A Job without labels inherits the labels of its Pod template.
    if not metadata.get("labels"):
        metadata["labels"] = dict(template_metadata["labels"])


def _prepare_update(body: JsonObject, _old: JsonObject) -> None:
    """Give a Job without labels the labels of its Pod template, as on create."""
    labels = (body["spec"]["template"].get("metadata") or {}).get("labels")
    if labels and not body["metadata"].get("labels"):
        body["metadata"]["labels"] = dict(labels)


def _validate_job(body: JsonObject) -> list[Cause]:
    spec = body["spec"]
    template = spec.get("template") or {}
    problems = [
        invalid_value(f"spec.{field}", spec[field], "must be greater than or equal to 0")
        for field in _NON_NEGATIVE_FIELDS
        if isinstance(spec.get(field), int) and spec[field] < 0
    ]
    labels = (template.get("metadata") or {}).get("labels") or {}
    selector = spec.get("selector") or {}
    match_labels = selector.get("matchLabels") or {}
    if spec.get("selector") is None:
        problems.append(required("spec.selector"))
    elif not spec.get("manualSelector") and set(match_labels) != {_UID_LABEL}:
        reported_value = {"matchLabels": dict(sorted(match_labels.items()))}
        problems.append(invalid_value("spec.selector", reported_value, "`selector` not auto-generated"))
    if spec.get("selector") is None or any(labels.get(key) != value for key, value in match_labels.items()):
        problems.append(
            invalid_value(
                "spec.template.metadata.labels",
                dict(sorted(labels.items())),
                "`selector` does not match template `labels`",
            )
        )
    problems += validate_pod_template(template, "spec.template")
    policy = (template.get("spec") or {}).get("restartPolicy", "")
    path = "spec.template.spec.restartPolicy"
    if policy in {"", "Always"}:
        problems.append(required(path, 'valid values: "OnFailure", "Never"'))
    elif policy not in {"OnFailure", "Never"}:
        problems.append(unsupported_value(path, policy, ("OnFailure", "Never")))
    return problems


_IMMUTABLE_FIELDS = (
    "completions",
    "selector",
    "completionMode",
    "podFailurePolicy",
    "backoffLimitPerIndex",
    "managedBy",
    "successPolicy",
)


def _validate_job_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    new_spec, old_spec = body["spec"], old["spec"]
    problems = [
        invalid_value(f"spec.{field}", new_spec.get(field), "field is immutable")
        for field in _IMMUTABLE_FIELDS
        if new_spec.get(field) != old_spec.get(field)
    ]
    new_template, old_template = copy.deepcopy(new_spec["template"]), copy.deepcopy(old_spec["template"])
    if old_spec.get("suspend") and not (old.get("status") or {}).get("startTime"):
        # Metadata, scheduling fields and container resources are mutable until a suspended Job first starts.
        # Remove them from both copies so that the comparison ignores them.
        for template in (new_template, old_template):
            metadata = template.get("metadata") or {}
            metadata.pop("labels", None)
            metadata.pop("annotations", None)
            for field in ("nodeSelector", "tolerations", "schedulingGates", "affinity"):
                template["spec"].pop(field, None)
            for container in [*(template["spec"].get("containers") or []), *template["spec"].get("initContainers", [])]:
                container.pop("resources", None)
    if new_template != old_template:
        problems.append(invalid_value("spec.template", new_spec["template"], "field is immutable"))
    return problems


def _has_condition(status: JsonObject, condition: str) -> bool:
    return any(
        item.get("type") == condition and item.get("status") == "True" for item in status.get("conditions") or []
    )


def _validate_job_status(body: JsonObject, old: JsonObject) -> list[Cause]:
    """Validate a Job status update as Kubernetes 1.32 and later do.

    Complete requires SuccessCriteriaMet and Failed requires FailureTarget. None of these conditions can be removed.
    """
    status: JsonObject = body.get("status") or {}
    old_status: JsonObject = old.get("status") or {}
    problems: list[Cause] = []
    _check_counters(status, old_status, problems)
    _check_times(body, status, old_status, problems)
    complete, failed = _has_condition(status, "Complete"), _has_condition(status, "Failed")
    finished = complete or failed
    conditions_path = "status.conditions"

    def reject(text: str) -> None:
        problems.append(Cause("FieldValueInvalid", f"Invalid value: {text}", conditions_path))

    for condition in _TERMINAL_CONDITIONS:
        if _has_condition(old_status, condition) and not _has_condition(status, condition):
            reject(f"cannot disable the terminal {condition}=True condition")
    for condition in ("FailureTarget", "SuccessCriteriaMet"):
        if _has_condition(old_status, condition) and not _has_condition(status, condition):
            reject(f"cannot disable the {condition}=True condition")
    if complete and not _has_condition(status, "SuccessCriteriaMet"):
        reject("cannot set Complete=True condition without the SuccessCriteriaMet=true condition")
    if failed and not _has_condition(status, "FailureTarget"):
        reject("cannot set Failed=True condition without the FailureTarget=true condition")
    if complete and failed:
        reject("cannot set Complete=True and Failed=true conditions")
    if finished and not status.get("startTime"):
        problems.append(required("status.startTime", "startTime is required for finished job"))
    # Drop duplicates, and sort by field as kube-apiserver does.
    return sorted(dict.fromkeys(problems), key=lambda cause: cause.field)


def _check_counters(status: JsonObject, old_status: JsonObject, problems: list[Cause]) -> None:
    active: Any = status.get("active", 0)
    if active > 0 and (_has_condition(status, "Complete") or _has_condition(status, "Failed")):
        problems.append(invalid_value("status.active", active, "active>0 is invalid for finished job"))
    for name in ("succeeded", "failed"):
        value = status.get(name, 0)
        if value < 0:
            problems.append(invalid_value(f"status.{name}", value, "must be greater than or equal to 0"))
        elif value < old_status.get(name, 0):
            problems.append(invalid_value(f"status.{name}", value, f"cannot decrease the {name} counter"))


def _check_times(body: JsonObject, status: JsonObject, old_status: JsonObject, problems: list[Cause]) -> None:
    complete = _has_condition(status, "Complete")
    completion_time = status.get("completionTime")
    if complete and not completion_time:
        problems.append(required("status.completionTime", "completionTime is required for Complete jobs"))
    if completion_time and not complete:
        problems.append(
            invalid_value(
                "status.completionTime",
                completion_time,
                "cannot set completionTime when there is no Complete=True condition",
            )
        )
    if old_status.get("completionTime") and completion_time != old_status["completionTime"] and complete:
        problems.append(
            Cause(
                "FieldValueInvalid",
                f"Invalid value: {go_value(completion_time)}: field is immutable",
                "status.completionTime",
            )
        )
    start_time, old_start_time = status.get("startTime"), old_status.get("startTime")
    if old_start_time and start_time != old_start_time and not (body["spec"].get("suspend")):
        text = (
            "field is immutable for unsuspended job once set"
            if start_time
            else "cannot remove startTime for unsuspended job"
        )
        value = f"{go_value(start_time)}: " if start_time else ""
        problems.append(
            Cause(
                "FieldValueInvalid" if start_time else "FieldValueRequired",
                f"{'Invalid value: ' if start_time else 'Required value: '}{value}{text}",
                "status.startTime",
            )
        )
    if start_time and completion_time and completion_time < start_time:
        problems.append(
            invalid_value("status.completionTime", completion_time, "completionTime cannot be set before startTime")
        )


JOB = Strategy(
    tracks_generation=True,
    orphans_by_default=True,
    default=_default_job,
    prepare_create=_prepare_create,
    prepare_update=_prepare_update,
    validate=_validate_job,
    validate_update=_validate_job_update,
    validate_status=_validate_job_status,
)


def _default_cron_job(body: JsonObject) -> None:
    spec = body.setdefault("spec", {})
    spec.setdefault("concurrencyPolicy", "Allow")
    spec.setdefault("suspend", False)
    spec.setdefault("successfulJobsHistoryLimit", 3)
    spec.setdefault("failedJobsHistoryLimit", 1)
    job_spec = spec.setdefault("jobTemplate", {}).setdefault("spec", {})
    default_pod_spec(job_spec.setdefault("template", {}).setdefault("spec", {}))


def _validate_cron_job(body: JsonObject) -> list[Cause]:
    return [] if body["spec"].get("schedule") else [required("spec.schedule")]


CRON_JOB = Strategy(tracks_generation=True, default=_default_cron_job, validate=_validate_cron_job)
