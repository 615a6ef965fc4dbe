"""The health checks of the GitOps guide, evaluated against objects that a running operator maintains.

Argo CD runs the script of examples/argocd in a Lua 5.1 interpreter. Flux uses kstatus, as does `helm --wait`.
"""

import json
import re
import subprocess
from datetime import UTC, datetime

import pytest
import yaml
from installed.cluster import ROOT, InstalledCluster

from homelab_api import names
from homelab_api.crd import DEFINITIONS
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = [pytest.mark.chart, pytest.mark.timeout(300)]

ALWAYS = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}


def manifest(kind, name, spec, **metadata):
    (api_version,) = (entry.model.resource.api_version for entry in DEFINITIONS if entry.model.resource.kind == kind)
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def slot(name, group):
    scripts = {"startupPodSpec": {"image": "on"}, "shutdownPodSpec": {"image": "off"}}
    return manifest("Node", name, {"kubernetesNodeName": name, **scripts}, labels={names.LABEL_GROUP: group})


def schedule(name, slot_name, windows):
    return manifest("ScheduledMachine", name, {"slotRef": {"name": slot_name}, "schedule": windows})


def lua_literal(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"[{lua_literal(key)}]={lua_literal(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "{" + ",".join(map(lua_literal, value)) + "}"
    if isinstance(value, str):
        return '"' + "".join(f"\\{byte:03}" for byte in value.encode()) + '"'
    return "nil" if value is None else json.dumps(value)


def argo_cd_health(obj):
    """Run the documented script for the object's kind. As in Argo CD, it cannot use Lua's optional libraries."""
    key = f"resource.customizations.health.{obj['apiVersion'].partition('/')[0]}_{obj['kind']}"
    script = yaml.safe_load((ROOT / "examples/argocd/health-checks.yaml").read_text())["data"][key]
    check = f"setfenv(assert(loadstring({lua_literal(script)})), {{obj={lua_literal(obj)}, ipairs=ipairs}})"
    program = f"io.write({check}().status)"
    return subprocess.run(["lua5.1", "-"], input=program, stdout=subprocess.PIPE, text=True, check=True).stdout


def all_argo_cd_health(world):
    listed = world.kubectl("get", "pools,slots,scheduledmachines,tbss,pss", "-n", POOLS_NAMESPACE, "-o", "json").stdout
    return {obj["metadata"]["name"]: argo_cd_health(obj) for obj in json.loads(listed)["items"]}


def not_ready_for_helm(world, chart, objects, *, timeout):
    """Apply the objects with `helm --wait`, and return the names of those that are still in progress at the timeout."""
    (chart / "templates").mkdir(parents=True, exist_ok=True)
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: machines, version: 1.0.0}")
    (chart / "templates/objects.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    command = ["helm", "upgrade", "--install", chart.name, chart, "--take-ownership", "--wait", f"--timeout={timeout}s"]
    flags = [f"--kubeconfig={world.kubeconfig}", f"--namespace={POOLS_NAMESPACE}"]
    result = subprocess.run([*command, *flags], capture_output=True, text=True, check=False)
    in_progress = set(re.findall(r"/([\w-]+) not ready\. status: InProgress", result.stderr))
    assert bool(result.returncode) == bool(in_progress), result.stderr
    return in_progress


def names_of(objects):
    return {obj["metadata"]["name"] for obj in objects}


@pytest.mark.exhaustive
def test_health_checks_tell_healthy_progressing_and_broken_objects_apart(tmp_path):
    closed = {"daysOfWeek": ["mon-sun"], "hoursOfDay": [str((datetime.now(UTC).hour + 12) % 24)]}
    idle = [
        manifest("Group", "empty", {}),
        manifest("Group", "all-off", {}),
        slot("off", "all-off"),
        schedule("outside-window", "off", closed),
        manifest("TimeBasedSpotSchedule", "inactive", closed),
    ]
    broken = [
        manifest("Group", "bad-freeze", {}, annotations={Freeze.annotation: "soon"}),
        slot("no-group", "missing"),
        schedule("no-slot", "missing", closed),
        manifest("PrometheusSpotSchedule", "no-server", {"query": "up", "activeWhen": "Above", "threshold": "0"}),
    ]
    with InstalledCluster(tmp_path) as world:
        # Nothing is healthy before the operator has seen it.
        assert not_ready_for_helm(world, tmp_path / "all", idle + broken, timeout=4) == names_of(idle + broken)
        assert all_argo_cd_health(world) == dict.fromkeys(names_of(idle + broken), "Progressing")

        pool = world.pool()
        pool.create_group()
        on, booting = world.add_machine(pool, "on"), world.add_machine(pool, "booting", dead=True)

        def existing_slot(name):
            return manifest("Node", name, pool.slot(name).to_json()["spec"], labels={names.LABEL_GROUP: "pool"})

        healthy = [*idle, manifest("Group", "pool", {}), existing_slot(on), schedule("in-window", on, ALWAYS)]
        progressing = [existing_slot(booting), schedule("starting", booting, ALWAYS)]
        with world.manager():
            assert not_ready_for_helm(world, tmp_path / "healthy", healthy, timeout=90) == set()
            assert world.power(on) == "up"
            everything = healthy + progressing + broken
            assert not_ready_for_helm(world, tmp_path / "all", everything, timeout=6) == names_of(progressing + broken)
            assert all_argo_cd_health(world) == {
                **dict.fromkeys(names_of(healthy), "Healthy"),
                **dict.fromkeys(names_of(progressing), "Progressing"),
                **dict.fromkeys(names_of(broken), "Degraded"),
            }
