"""Which of all that a kubelet says of a Job's pod is told as the cause."""

from types import SimpleNamespace

import pytest

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_autoscaler.lifecycle.jobs.pods import (
    DriverExit,
    JobPodInspector,
    RunStatus,
    problem_from_events,
    problem_from_status,
    read_driver_exit,
)
from homelab_autoscaler.runtime.recorder.model import CoreEvent
from homelab_autoscaler.settings import Settings

TEMPLATE = {"metadata": {"annotations": {names.ANNOTATION_POWER_ORDER: "{}"}}}
JOB = Job.from_json({"metadata": {"name": "j", "uid": "job"}, "spec": {"template": TEMPLATE}})
THEN = "2026-03-04T09:00:00Z"


def ended(name, code, message="", reason="Error", started=THEN):
    end = {"exitCode": code, "message": message, "reason": reason, "startedAt": started}
    return {"name": name, "state": {"terminated": end}}


def made_up(name):
    return ended(name, 137, "could not be located", "ContainerStatusUnknown", None)


def pod(main, *first, **metadata):
    owners = [JOB.owner_reference(controller=True).to_json()]
    status = {"containerStatuses": [main], "initContainerStatuses": list(first)}
    return Pod.from_json({"metadata": {"name": "p", "ownerReferences": owners, **metadata}, "status": status})


def failure(*sights):
    answers = iter(sights)
    pods = JobPodInspector(SimpleNamespace(list=lambda *_, **__: SimpleNamespace(items=[next(answers)])), Settings())
    for _ in sights:
        pods.observe(JOB)
    return pods.failure_message(JOB, "", RunStatus.MAY_HAVE_RUN).removeprefix("Job j: ")


def test_the_end_that_a_kubelet_makes_up_is_not_the_word_of_a_driver():
    waiting = {"name": "power", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    assert failure(pod(waiting), pod(made_up("power"), deletionTimestamp=THEN)) == "ImagePullBackOff"


@pytest.mark.parametrize(
    ("containers", "cause"),
    [
        ((ended("after", 3), ended("power", 0, "on: redfish")), "after"),
        ((made_up("power"), ended("mesh", 143), ended("before", 3)), "before"),
        ((ended("power", 3), ended("mesh", 137)), "power"),
    ],
)
def test_of_several_containers_the_one_that_failed_is_named(containers, cause):
    assert failure(pod(*containers)) == f"Error (exit code 3) in container {cause}"


@pytest.mark.parametrize(
    ("message", "kept"),
    [
        ('exec: "/bin/tool -P hunter2": stat /bin/tool -P hunter2: no such file', "/bin/tool …"),
        (r'exec: "tool\nhunter2": not found', "tool …"),
        ('exec: "PASSWORD=hunter2": not found', "PASSWORD …"),
        ("executable file `tool -P hunter2` not found", "tool …"),
        ('exec: "tool": not found', '"tool": not found'),
    ],
)
def test_arguments_that_a_runtime_quotes_are_not_passed_on(message, kept):
    said = failure(pod(ended("after", 128, message, "StartError")))
    assert kept in said
    assert "hunter2" not in said


@pytest.mark.parametrize(
    ("events", "cause"),
    [
        ({"DNSConfigForming": "Warning"}, ""),
        ({"FailedMount": "Warning", "Pulling": "Normal"}, ""),
        ({"DNSConfigForming": "Warning", "FailedCreatePodSandBox": "Warning"}, "FailedCreatePodSandBox"),
    ],
)
def test_a_warning_that_is_harmless_or_over_is_no_cause(events, cause):
    said = [{"metadata": {"name": "e"}, "reason": reason, "type": kind} for reason, kind in events.items()]
    assert problem_from_events([CoreEvent.from_json(body) for body in said]) == cause


UNSCHEDULABLE = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes"}


def waiting(reason, message=None):
    return {"name": "power", "state": {"waiting": {"reason": reason, "message": message}}}


@pytest.mark.parametrize(
    ("status", "cause"),
    [
        ({"reason": "Evicted", "message": "low\non \x1bmemory"}, "Evicted: low on memory"),
        ({"reason": "Evicted", "message": "x" * 700}, "Evicted: " + "x" * 591),
        ({"containerStatuses": [ended("power", 137, reason="OOMKilled")]}, "OOMKilled (exit code 137)"),
        ({"containerStatuses": [ended("power", 1, reason="")]}, "Error (exit code 1)"),
        ({"containerStatuses": [ended("power", 0)]}, ""),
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
        {"metadata": {"name": "e"}, "reason": reason, "type": kind, field: f"2026-03-04T09:00:0{second}Z"}
        for reason, kind, second in events
    ]
    assert problem_from_events([CoreEvent.from_json(body) for body in bodies]) == "New"


@pytest.mark.parametrize(
    ("container", "result"),
    [
        (ended("power", 11, "wrong\x1b password"), DriverExit(11, "wrong password")),
        (ended("power", 0, "x" * 500), DriverExit(0, "x" * 400)),
        (ended("power", 137, "not located", "ContainerStatusUnknown"), DriverExit(137, "")),
        (made_up("power"), None),
        (waiting("ContainerCreating"), None),
        (ended("other", 1), None),
    ],
)
def test_driver_result_is_read_from_its_terminated_container(container, result):
    assert read_driver_exit(JOB, pod(container)) == result
    assert read_driver_exit(Job.from_json({"metadata": {"name": "script"}}), pod(container)) is None
