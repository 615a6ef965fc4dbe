"""Tests of Jobs that run real processes through the simulated Job controller, scheduler and host node."""

import base64

import pytest
from sandbox_helpers.jobs import container_spec, job_body, pod_logs, true_conditions, wait_for_job

from kube_sandbox.apimachinery.resources import CONFIG_MAPS, EVENTS, JOBS, PODS, SECRETS, path
from kube_sandbox.testing.world import World, run_scenario


def run(scenario):
    run_scenario(scenario, World())


def test_a_job_runs_its_command_and_completes():
    async def scenario(world):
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

    run(scenario)


def test_failing_command_fails_job_and_reports_exit_code():
    async def scenario(world):
        await world.create(JOBS, job_body(["sh", "-c", "echo broken >&2; exit 7"]))
        found = await wait_for_job(world)
        assert true_conditions(found)["Failed"]["reason"] == "BackoffLimitExceeded"
        assert (found["status"]["failed"], found["status"].get("active", 0)) == (1, 0)
        state = (await world.items(PODS))[0]["status"]["containerStatuses"][0]["state"]["terminated"]
        assert (state["exitCode"], state["reason"]) == (7, "Error")
        assert await pod_logs(world) == "broken\n"

    run(scenario)


def test_suspended_job_runs_only_after_unsuspend():
    async def scenario(world):
        await world.create(JOBS, job_body(["true"], suspend=True))

        async def suspended():
            return "Suspended" in true_conditions(await world.get(JOBS, "j"))

        await world.eventually(suspended, "the Job is suspended")
        await world.advance(60)
        assert await world.items(PODS) == []
        await world.admin.patch(path(JOBS, "default", "j"), {"spec": {"suspend": False}})
        assert "Complete" in true_conditions(await wait_for_job(world))

    run(scenario)


@pytest.mark.exhaustive
def test_a_job_past_its_deadline_fails_and_its_process_is_killed(tmp_path):
    alive = tmp_path / "alive"

    async def scenario(world):
        script = f"trap '' TERM; while :; do touch {alive}; sleep 0.02; done"
        await world.create(JOBS, job_body(["sh", "-c", script], activeDeadlineSeconds=30))
        await world.eventually(alive.exists, "the process runs")
        found = await wait_for_job(world)
        assert true_conditions(found)["Failed"]["reason"] == "DeadlineExceeded"

        async def has_no_pods():
            return not await world.items(PODS)

        await world.eventually(has_no_pods, "the pod is gone")
        alive.unlink()
        await world.advance(5)
        assert not alive.exists()

    run(scenario)


def test_deleting_job_removes_pod_and_kills_process(tmp_path):
    alive = tmp_path / "alive"

    async def scenario(world):
        await world.create(JOBS, job_body(["sh", "-c", f"while :; do touch {alive}; sleep 0.02; done"]))
        await world.eventually(alive.exists, "the process runs")
        await world.admin.delete(path(JOBS, "default", "j"), {"propagationPolicy": "Background"})

        async def gone():
            return not await world.items(PODS)

        await world.eventually(gone, "the pod is gone")
        alive.unlink()
        await world.advance(5)
        assert not alive.exists()

    run(scenario)


@pytest.mark.exhaustive
def test_finished_job_and_pods_are_deleted_after_ttl():
    async def scenario(world):
        await world.create(JOBS, job_body(["true"], ttlSecondsAfterFinished=600))
        await wait_for_job(world)
        await world.advance(595)
        assert len(await world.items(JOBS)) == 1

        async def gone():
            return not await world.items(JOBS) and not await world.items(PODS)

        await world.eventually(gone, "Job and pod are gone", within=30)

    run(scenario)


def test_secrets_and_config_maps_reach_the_process_as_files_and_variables():
    async def scenario(world):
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

    run(scenario)


def test_job_waits_for_missing_secret():
    async def scenario(world):
        main = container_spec(["cat", "/etc/bmc/token"], volumeMounts=[{"name": "bmc", "mountPath": "/etc/bmc"}])
        await world.create(
            JOBS, job_body(None, containers=[main], volumes=[{"name": "bmc", "secret": {"secretName": "late"}}])
        )

        async def mount_failures():
            return [event for event in await world.items(EVENTS) if event["reason"] == "FailedMount"]

        events = await world.eventually(mount_failures, "the missing Secret is reported")
        assert 'secret "late" not found' in events[0]["message"]
        assert (await world.items(PODS))[0]["status"]["phase"] == "Pending"
        await world.create(SECRETS, {"metadata": {"name": "late"}, "stringData": {"token": "now"}})
        assert "Complete" in true_conditions(await wait_for_job(world))
        assert await pod_logs(world) == "now" + "\n"

    run(scenario)


def test_orphan_deletion_keeps_job_pod_running():
    async def scenario(world):
        await world.create(JOBS, job_body(["sh", "-c", "while :; do sleep 0.1; done"]))

        async def pods():
            return [pod for pod in await world.items(PODS) if pod["status"]["phase"] == "Running"]

        await world.eventually(pods, "the pod runs")
        await world.admin.delete(path(JOBS, "default", "j"), {"propagationPolicy": "Orphan"})

        async def is_orphaned():
            pod = (await world.items(PODS))[0]["metadata"]
            return not await world.items(JOBS) and "ownerReferences" not in pod and "finalizers" not in pod

        await world.eventually(is_orphaned, "the pod has no owner")
        assert (await world.items(PODS))[0]["status"]["phase"] == "Running"

    run(scenario)


def test_simulators_write_under_their_own_user_names():
    async def scenario(world):
        await world.create(JOBS, job_body(["true"]))
        await wait_for_job(world)
        users = {write.user for write in world.plane.server.writes}
        assert "system:serviceaccount:kube-system:job-controller" in users
        assert "system:kube-scheduler" in users
        assert "system:node:sandbox-host" in users

    run(scenario)
