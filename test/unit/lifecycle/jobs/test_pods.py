"""How the cause of a Job failure is derived from pod status and events."""

from contextlib import nullcontext
from datetime import datetime
from types import SimpleNamespace

import pytest

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_autoscaler.lifecycle.jobs.pod_problems import problem_from_events, problem_from_status
from homelab_autoscaler.lifecycle.jobs.pods import DriverExit, JobPodInspector, RunStatus, read_driver_exit
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime.recorder.model import CoreEvent
from homelab_autoscaler.settings import Settings

TEMPLATE = {"metadata": {"annotations": {names.ANNOTATION_POWER_REQUEST: "{}"}}}
JOB = Job.from_json({"metadata": {"name": "j", "uid": "job"}, "spec": {"template": TEMPLATE}})
RESULT = PowerResult(message="redfish: wrong password")
TIMESTAMP = "2026-03-04T09:00:00Z"


def terminated(name, code, message="", reason="Error", started=TIMESTAMP):
    end = {"exitCode": code, "message": message, "reason": reason, "startedAt": started}
    return {"name": name, "state": {"terminated": end}}


def unknown_container(name):
    return terminated(name, 137, "could not be located", "ContainerStatusUnknown", None)


def pod(main, *init_containers, **metadata):
    owners = [JOB.owner_reference(controller=True).to_json()]
    status = {"containerStatuses": [main], "initContainerStatuses": list(init_containers)}
    return Pod.from_json({"metadata": {"name": "p", "ownerReferences": owners, **metadata}, "status": status})


def failure_message(*observed_pods):
    answers = iter(observed_pods)
    pods = JobPodInspector(SimpleNamespace(list=lambda *_, **__: SimpleNamespace(items=[next(answers)])), Settings())
    for _ in observed_pods:
        pods.observe(JOB)
    return pods.failure_message(JOB, "", RunStatus.MAY_HAVE_RUN).removeprefix("Job j: ")


def test_container_status_unknown_does_not_hide_earlier_cause():
    waiting = {"name": "power", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    assert (
        failure_message(pod(waiting), pod(unknown_container("power"), deletionTimestamp=TIMESTAMP))
        == "ImagePullBackOff"
    )


@pytest.mark.parametrize(
    ("containers", "cause"),
    [
        ((terminated("after", 3), terminated("power", 0, "on: redfish")), "after"),
        ((unknown_container("power"), terminated("mesh", 143), terminated("before", 3)), "before"),
        ((terminated("power", 3), terminated("mesh", 137)), "power"),
    ],
)
def test_message_names_failed_container(containers, cause):
    assert failure_message(pod(*containers)) == f"Error (exit code 3) in container {cause}"


@pytest.mark.parametrize(
    ("message", "redacted"),
    [
        ('exec: "/bin/tool -P hunter2": stat /bin/tool -P hunter2: no such file', "/bin/tool …"),
        (r'exec: "tool\nhunter2": not found', "tool …"),
        ('exec: "PASSWORD=hunter2": not found', "PASSWORD …"),
        ("executable file `tool -P hunter2` not found", "tool …"),
        ('exec: "tool": not found', '"tool": not found'),
    ],
)
def test_command_arguments_in_runtime_error_are_redacted(message, redacted):
    reported = failure_message(pod(terminated("after", 128, message, "StartError")))
    assert redacted in reported
    assert "hunter2" not in reported


@pytest.mark.parametrize(
    ("events", "cause"),
    [
        ({"DNSConfigForming": "Warning"}, ""),
        ({"FailedMount": "Warning", "Pulling": "Normal"}, ""),
        ({"DNSConfigForming": "Warning", "FailedCreatePodSandBox": "Warning"}, "FailedCreatePodSandBox"),
    ],
)
def test_harmless_or_outdated_warning_is_not_reported(events, cause):
    bodies = [
        {"metadata": {"name": "e"}, "reason": reason, "type": event_type} for reason, event_type in events.items()
    ]
    assert problem_from_events([CoreEvent.from_json(body) for body in bodies]) == cause


UNSCHEDULABLE = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes"}


def waiting(reason, message=None):
    return {"name": "power", "state": {"waiting": {"reason": reason, "message": message}}}


@pytest.mark.parametrize(
    ("status", "cause"),
    [
        ({"reason": "Evicted", "message": "low\non \x1bmemory"}, "Evicted: low on memory"),
        ({"reason": "Evicted", "message": "x" * 700}, ("Evicted: " + "x" * 700)[:600]),
        ({"containerStatuses": [terminated("power", 137, reason="OOMKilled")]}, "OOMKilled (exit code 137)"),
        ({"containerStatuses": [terminated("power", 1, reason="")]}, "Error (exit code 1)"),
        ({"containerStatuses": [terminated("power", 0)]}, ""),
        ({"containerStatuses": [waiting("ErrImagePull", "not found")]}, "ErrImagePull: not found"),
        ({"containerStatuses": [waiting("ContainerCreating")]}, ""),
        ({"conditions": [UNSCHEDULABLE]}, "Unschedulable: 0/3 nodes"),
        ({"conditions": [{**UNSCHEDULABLE, "status": "True"}]}, ""),
    ],
    ids=range(9),
)
def test_pod_status_is_summarized_in_one_short_line(status, cause):
    assert problem_from_status(Pod.from_json({"metadata": {"name": "p"}, "status": status})) == cause


@pytest.mark.parametrize("field", ["lastTimestamp", "eventTime"])
def test_newest_warning_is_the_cause(field):
    events = [("Old", "Warning", 1), ("New", "Warning", 3), ("Older", "Warning", 0), ("Scheduled", "Normal", 4)]
    bodies = [
        {"metadata": {"name": "e"}, "reason": reason, "type": event_type, field: f"2026-03-04T09:00:0{second}Z"}
        for reason, event_type, second in events
    ]
    assert problem_from_events([CoreEvent.from_json(body) for body in bodies]) == "New"


@pytest.mark.parametrize(
    ("container", "result"),
    [
        (terminated("power", 11, RESULT.serialize()), DriverExit(11, RESULT)),
        (terminated("power", 137, "not located", "ContainerStatusUnknown"), DriverExit(137, PowerResult())),
        (unknown_container("power"), None),
        (waiting("ContainerCreating"), None),
        (terminated("other", 1), None),
    ],
)
def test_driver_result_is_read_from_its_terminated_container(container, result):
    assert read_driver_exit(JOB, pod(container)) == result
    assert read_driver_exit(Job.from_json({"metadata": {"name": "script"}}), pod(container)) is None


@pytest.mark.parametrize(
    ("name", "annotations", "shown"),
    [
        ("power", TEMPLATE["metadata"]["annotations"], "authentication failed: redfish: wrong password"),
        ("before", TEMPLATE["metadata"]["annotations"], RESULT.serialize()),
        ("power", {}, RESULT.serialize()),
    ],
)
def test_problem_shows_a_driver_result_as_a_sentence_and_script_output_unchanged(name, annotations, shown):
    failed = pod(terminated(name, 11, RESULT.serialize()), annotations=annotations)
    assert problem_from_status(failed) == f"Error (exit code 11): {shown}"


def test_result_survives_eviction_by_another_thread():
    listed = SimpleNamespace(items=[pod(terminated("power", 0, RESULT.serialize()))])
    pods = JobPodInspector(SimpleNamespace(list=lambda *_, **__: listed), Settings())

    class EvictingLock(nullcontext):
        def __exit__(self, *_):
            pods._observations.clear()

    pods._lock = EvictingLock()
    now = datetime.fromisoformat(TIMESTAMP)
    assert pods.run_status(JOB, now, now) is RunStatus.MAY_HAVE_RUN
    assert pods.driver_exit(JOB) == DriverExit(0, RESULT)
