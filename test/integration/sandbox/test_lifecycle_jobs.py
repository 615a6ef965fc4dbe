"""Jobs that really run: the Job controller, the scheduler and the host node together, on a manual clock."""

import base64

import pytest
from sandbox_helpers.jobs import container_spec, job_body, pod_logs, true_conditions, wait_for_job

from kube_sandbox.apimachinery import resources
from kube_sandbox.apimachinery.resources import CONFIG_MAPS, EVENTS, JOBS, PODS, SECRETS, path
from kube_sandbox.testing.world import World, run_scenario


def run(story):
    run_scenario(story, World())


def test_a_job_runs_its_command_and_completes():
    async def story(world):
        await world.create(JOBS, job_body(["sh", "-c", "echo hello"]))
        found = await wait_for_job(world)
        assert set(true_conditions(found)) == {"SuccessCriteriaMet", "Complete"}
        assert found["status"]["succeeded"] == 1
        assert found["status"]["uncountedTerminatedPods"] == {}
        assert await pod_logs(world) == "hello\n"
        pod = (await world.items(PODS))[0]
        assert pod["spec"]["nodeName"] == "sandbox-host"
        assert pod["status"]["phase"] == "Succeeded"
        assert "finalizers" not in pod["metadata"]

    run(story)


def test_a_job_whose_command_fails_has_failed_and_says_with_which_code():
    async def story(world):
        await world.create(JOBS, job_body(["sh", "-c", "echo broken >&2; exit 7"]))
        found = await wait_for_job(world)
        assert true_conditions(found)["Failed"]["reason"] == "BackoffLimitExceeded"
        assert (found["status"]["failed"], found["status"].get("active", 0)) == (1, 0)
        state = (await world.items(PODS))[0]["status"]["containerStatuses"][0]["state"]["terminated"]
        assert (state["exitCode"], state["reason"]) == (7, "Error")
        assert await pod_logs(world) == "broken\n"

    run(story)


@pytest.mark.parametrize(
    ("containers", "reason", "message"),
    [
        (
            [container_spec(["no-such-command"])],
            "StartError",
            'exec: "no-such-command": executable file not found in $PATH',
        ),
        ([{"name": "main", "image": "x"}], "NoCommand", 'container "main" has no command'),
    ],
)
def test_a_command_that_cannot_start_fails_the_job_with_a_clear_reason(containers, reason, message):
    async def story(world):
        await world.create(JOBS, job_body(None, containers=containers))
        assert "Failed" in true_conditions(await wait_for_job(world))
        state = (await world.items(PODS))[0]["status"]["containerStatuses"][0]["state"]["terminated"]
        assert state["reason"] == reason
        assert message in state["message"]
        assert any(message in event["message"] for event in await world.items(EVENTS))

    run(story)


def test_a_suspended_job_waits_and_runs_when_it_is_released():
    async def story(world):
        await world.create(JOBS, job_body(["true"], suspend=True))

        async def suspended():
            return "Suspended" in true_conditions(await world.get(JOBS, "j"))

        await world.eventually(suspended, "the Job is suspended")
        await world.advance(60)
        assert await world.items(PODS) == []
        await world.admin.patch(path(JOBS, "default", "j"), {"spec": {"suspend": False}})
        assert "Complete" in true_conditions(await wait_for_job(world))

    run(story)


@pytest.mark.slow
def test_a_job_past_its_deadline_fails_and_its_process_is_killed(tmp_path):
    alive = tmp_path / "alive"

    async def story(world):
        script = f"trap '' TERM; while :; do touch {alive}; sleep 0.02; done"
        await world.create(JOBS, job_body(["sh", "-c", script], activeDeadlineSeconds=30))
        await world.eventually(alive.exists, "the process runs")
        found = await wait_for_job(world)
        assert true_conditions(found)["Failed"]["reason"] == "DeadlineExceeded"

        async def quiet():
            return not await world.items(PODS)

        await world.eventually(quiet, "the pod is gone")
        alive.unlink()
        await world.advance(5)
        assert not alive.exists()

    run(story)


def test_a_deleted_job_takes_its_pod_and_its_process_with_it(tmp_path):
    alive = tmp_path / "alive"

    async def story(world):
        await world.create(JOBS, job_body(["sh", "-c", f"while :; do touch {alive}; sleep 0.02; done"]))
        await world.eventually(alive.exists, "the process runs")
        await world.admin.delete(path(JOBS, "default", "j"), {"propagationPolicy": "Background"})

        async def gone():
            return not await world.items(PODS)

        await world.eventually(gone, "the pod is gone")
        alive.unlink()
        await world.advance(5)
        assert not alive.exists()

    run(story)


def test_a_finished_job_goes_with_its_pods_when_its_time_is_over():
    async def story(world):
        await world.create(JOBS, job_body(["true"], ttlSecondsAfterFinished=600))
        await wait_for_job(world)
        await world.advance(595)
        assert len(await world.items(JOBS)) == 1

        async def gone():
            return not await world.items(JOBS) and not await world.items(PODS)

        await world.eventually(gone, "Job and pod are gone", within=30)

    run(story)


def test_secrets_and_config_maps_reach_the_process_as_files_and_variables():
    async def story(world):
        secret = {"user": base64.b64encode(b"admin").decode(), "password": base64.b64encode(b"s3cret").decode()}
        await world.create(SECRETS, {"metadata": {"name": "bmc"}, "data": secret})
        await world.create(
            CONFIG_MAPS, {"metadata": {"name": "scripts"}, "data": {"go.sh": '#!/bin/sh\necho "script $1"\n'}}
        )
        mounts = [{"name": "bmc", "mountPath": "/etc/bmc"}, {"name": "scripts", "mountPath": "/scripts"}]
        env = [
            {"name": "BMC_USER", "valueFrom": {"secretKeyRef": {"name": "bmc", "key": "user"}}},
            {"name": "PASSWORD_FILE", "value": "/etc/bmc/password"},
            {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
        ]
        script = """
        echo "$BMC_USER"; cat "$PASSWORD_FILE"; echo; /scripts/go.sh "$1"; ls "$SANDBOX_ROOT/etc/bmc"
        test "$POD" = "$POD_NAME"
        """
        volumes = [
            {"name": "bmc", "secret": {"secretName": "bmc"}},
            {"name": "scripts", "configMap": {"name": "scripts", "defaultMode": 0o755}},
        ]
        main = container_spec(["sh", "-c", script, "sh"], args=["$(BMC_USER)"], env=env, volumeMounts=mounts)
        await world.create(JOBS, job_body(None, containers=[main], volumes=volumes))
        assert "Complete" in true_conditions(await wait_for_job(world)), await pod_logs(world)
        assert await pod_logs(world) == "admin\ns3cret\nscript admin\npassword\nuser\n"

    run(story)


def test_a_job_waits_for_a_secret_that_comes_later():
    async def story(world):
        main = container_spec(["cat", "/etc/bmc/token"], volumeMounts=[{"name": "bmc", "mountPath": "/etc/bmc"}])
        await world.create(
            JOBS, job_body(None, containers=[main], volumes=[{"name": "bmc", "secret": {"secretName": "late"}}])
        )

        async def told():
            return [event for event in await world.items(EVENTS) if event["reason"] == "FailedMount"]

        events = await world.eventually(told, "the missing secret is told")
        assert 'secret "late" not found' in events[0]["message"]
        assert (await world.items(PODS))[0]["status"]["phase"] == "Pending"
        await world.create(SECRETS, {"metadata": {"name": "late"}, "stringData": {"token": "now"}})
        assert "Complete" in true_conditions(await wait_for_job(world))
        assert await pod_logs(world) == "now" + "\n"

    run(story)


def test_output_can_be_read_in_part():
    async def story(world):
        await world.create(JOBS, job_body(["sh", "-c", "echo a; echo b; echo c"]))
        await wait_for_job(world)
        assert await pod_logs(world, tailLines=1) == "c\n"
        assert (await pod_logs(world, timestamps=True)).startswith("2026-01-01T00:00:")
        assert await pod_logs(world, limitBytes=3) == "a\nb"

    run(story)


def test_a_failed_pod_is_tried_again_within_the_limit():
    async def story(world):
        await world.create(JOBS, job_body(["false"], backoffLimit=1))
        found = await wait_for_job(world)
        assert found["status"]["failed"] == 2
        assert world.clock.monotonic() >= 10

    run(story)


def test_a_job_of_another_manager_is_left_alone():
    async def story(world):
        await world.create(JOBS, job_body(["true"], managedBy="example.dev/other"))
        await world.advance(60)
        assert (await world.get(JOBS, "j"))["status"] == {}
        assert await world.items(PODS) == []

    run(story)


def test_a_job_orphans_its_pod_when_it_is_told_to():
    async def story(world):
        await world.create(JOBS, job_body(["sh", "-c", "while :; do sleep 0.1; done"]))

        async def pods():
            return [pod for pod in await world.items(PODS) if pod["status"]["phase"] == "Running"]

        await world.eventually(pods, "the pod runs")
        await world.admin.delete(path(JOBS, "default", "j"), {"propagationPolicy": "Orphan"})

        async def freed():
            pod = (await world.items(PODS))[0]["metadata"]
            return not await world.items(JOBS) and "ownerReferences" not in pod and "finalizers" not in pod

        await world.eventually(freed, "the pod belongs to nobody")
        assert (await world.items(PODS))[0]["status"]["phase"] == "Running"

    run(story)


def test_no_process_and_no_file_outlives_the_control_plane(tmp_path):
    alive = tmp_path / "alive"
    roots = []

    async def story(world):
        await world.create(JOBS, job_body(["sh", "-c", f"trap '' TERM; while :; do touch {alive}; sleep 0.02; done"]))
        await world.eventually(alive.exists, "the process runs")
        roots.append(world.plane.simulators._root)
        assert roots[0].exists()

    run(story)
    alive.unlink()
    assert not roots[0].exists()

    async def later(world):
        await world.advance(1)

    run(later)
    assert not alive.exists()


def test_writes_of_the_simulators_carry_their_names():
    async def story(world):
        await world.create(JOBS, job_body(["true"]))
        await wait_for_job(world)
        users = {write.user for write in world.plane.server.writes}
        assert "system:serviceaccount:kube-system:job-controller" in users
        assert "system:kube-scheduler" in users
        assert "system:node:sandbox-host" in users

    run(story)


def test_resources_have_the_paths_of_their_groups():
    assert path(JOBS, "default", "j", "status") == "/apis/batch/v1/namespaces/default/jobs/j/status"
    assert path(resources.NODES, "ignored", "n1") == "/api/v1/nodes/n1"
    assert path(PODS) == "/api/v1/pods"
