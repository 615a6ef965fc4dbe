"""Helpers for Jobs that run a command on the embedded control plane with a manual clock."""

from kube_sandbox.apimachinery.resources import JOBS, PODS, path


def container_spec(command, **overrides):
    return {"name": "main", "image": "ignored", "command": command, **overrides}


def job_body(command, name="j", containers=None, volumes=None, **spec):
    pod = {
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "tolerations": [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}],
        "containers": containers or [container_spec(command)],
        "volumes": volumes or [],
    }
    return {"metadata": {"name": name}, "spec": {"backoffLimit": 0, "template": {"spec": pod}, **spec}}


def true_conditions(job_object):
    """Return the conditions whose status is True, by type."""
    return {item["type"]: item for item in job_object["status"].get("conditions", []) if item["status"] == "True"}


async def wait_for_job(world, name="j"):
    """Wait until the Job is Complete or Failed, and return it."""

    async def check():
        current = await world.get(JOBS, name)
        return current if {"Complete", "Failed"} & set(true_conditions(current)) else None

    return await world.eventually(check, f"Job {name} has ended", within=600)


async def pod_logs(world, **query):
    """Return the log of the first pod's main container."""
    pods = await world.items(PODS)
    name = pods[0]["metadata"]["name"]
    response = await world.admin.request(
        "GET", path(PODS, "default", name, "log"), query={"container": "main", **query}
    )
    assert response.status == 200, response.text
    return response.text
