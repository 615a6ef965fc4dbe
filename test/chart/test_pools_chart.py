"""The homelab-pools chart, with the `helm` binary on any control plane."""

import json
import subprocess

import pytest
import yaml
from doc_snippets import code_blocks, documented_commands
from installed.cluster import ROOT, InstalledCluster

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1.enums import Call
from homelab_api.v2alpha1.group import GroupSpec
from homelab_api.v2alpha1.node import SlotSpec
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

pytestmark = [pytest.mark.chart, pytest.mark.timeout(300)]

PAGE = "guides/pools-chart.md"


def render(values):
    command = ["helm", "template", ROOT / "charts/homelab-pools", "--values=-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)


def test_explicit_values_override_the_defaults():
    group = {"adoptRunningMachines": False, "manualPowerOn": {}, "machines": {"a": {"kubernetesNodeName": "a.lan"}}}
    objects = list(yaml.safe_load_all(render({"namespace": "cellar", "groups": {"rack": group}}).stdout))
    assert [body["spec"] for body in objects] == [
        {"adoptRunningMachines": False, "manualPowerOn": {}},
        {"kubernetesNodeName": "a.lan"},
    ]
    assert {body["metadata"]["namespace"] for body in objects} == {"cellar"}


def test_standalone_machine_gets_no_node_name():
    nas = {"probe": {"tcpSocket": {"host": "192.0.2.51", "port": 22}}, "wakeOnConnection": {"ports": [445]}}
    _, slot = yaml.safe_load_all(render({"groups": {"storage": {"machines": {"nas": nas}}}}).stdout)
    assert slot["spec"] == nas


def test_pool_keeps_running_and_manually_started_machines_on_by_default():
    (group,) = yaml.safe_load_all(render({"groups": {"rack": {}}}).stdout)
    assert group["spec"] == {"adoptRunningMachines": True, "manualPowerOn": {"keepFor": "2h"}}


def test_wake_on_demand_maintenance_and_ups_are_passed_to_the_group():
    ups = {"nut": {"address": "ups.lan:3493", "name": "rack"}, "shedBelowCharge": 40}
    settings = {"wakeOnDemand": {}, "maintenance": {"afterOff": "14d"}, "ups": ups}
    (group,) = yaml.safe_load_all(render({"groups": {"rack": settings}}).stdout)
    assert settings.items() <= group["spec"].items()
    assert "wakeOnDemand" in render({"groups": {"rack": {"wakeOnDemand": True}}}).stderr


def test_numbers_and_empty_keys_reach_the_api_server_as_written():
    settings = {"wakeOnDemand": None, "energy": {"pricePerKWh": 0.32, "currency": "EUR"}}
    (group,) = yaml.safe_load_all(render({"groups": {"rack": settings}}).stdout)
    assert settings.items() <= group["spec"].items()


def test_schedule_providers_are_rendered_with_their_kind():
    values = {"timeBasedSchedules": {"nights": {"timezone": "UTC"}}, "prometheusSchedules": {"sun": {"query": "up"}}}
    objects = yaml.safe_load_all(render(values).stdout)
    assert {body["kind"]: (body["metadata"]["name"], body["spec"]) for body in objects} == {
        "TimeBasedSpotSchedule": ("nights", {"timezone": "UTC"}),
        "PrometheusSpotSchedule": ("sun", {"query": "up"}),
    }


def test_pool_accepts_exactly_the_fields_of_a_group_and_its_slots():
    schema = json.loads((ROOT / "charts/homelab-pools/values.schema.json").read_text())
    fields = schema["properties"]["groups"]["additionalProperties"]["properties"]
    assert set(fields) == {"machines", *(field.alias for field in GroupSpec.model_fields.values())}
    machine_fields = fields["machines"]["additionalProperties"]["properties"]
    assert set(machine_fields) == {field.alias for field in SlotSpec.model_fields.values()}
    assert "bootSpacing" in render({"groups": {"rack": {"bootSpacing": "20s"}}}).stderr


def test_machine_in_two_groups_is_rejected():
    group = {"machines": {"a": {}}}
    assert "groups.one.machines and groups.two.machines" in render({"groups": {"one": group, "two": group}}).stderr


def test_unknown_value_is_rejected():
    assert "dryRun" in render({"dryRun": True}).stderr
    # Without server-side apply, Helm only warns about an unknown field of a slot.
    assert "paused" in render({"groups": {"rack": {"machines": {"a": {"paused": True}}}}}).stderr


def test_a_release_adopts_running_machines_and_keeps_them_on_after_uninstall(tmp_path):
    (tmp_path / "charts").symlink_to(ROOT / "charts")
    (install,) = documented_commands(PAGE, "helm upgrade")
    uninstall = f"helm uninstall homelab-pools --namespace {POOLS_NAMESPACE} --wait"
    (documented,) = code_blocks(PAGE, "yaml")
    values = yaml.safe_load(documented)
    with InstalledCluster(tmp_path) as world:
        pool = world.pool()
        world.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=80s")

        def apply(values):
            (tmp_path / "pools.yaml").write_text(json.dumps(values))
            world.shell(install, tmp_path)

        # The documented values are valid while the webhook is down. With keep=false, Helm deletes the objects.
        apply(values | {"keep": False})
        assert pool.slot("rack-1").group == "rack"
        assert world.client.get(ScheduledMachine, "office-hours", POOLS_NAMESPACE)
        world.shell(uninstall)
        assert pool.slot_or_none("rack-1") is None

        world.machine_without_slot("running")
        running = {"groups": {"pool": {"machines": {"running": values["groups"]["rack"]["machines"]["rack-1"]}}}}
        with world.manager():
            apply(running)
            pool.until("the machine is adopted", lambda: [claim.phase for claim in pool.claims()] == ["ready"])
            world.shell(uninstall)
            (claim,) = pool.claims()
            assert (claim.spec.request.call, claim.deleting, pool.slot("running").deleting) == (
                Call.ADOPT,
                False,
                False,
            )

            # A new release takes over the objects, and removing a machine from the values also keeps it.
            apply(running)
            apply({})
            assert not pool.slot("running").deleting
            assert (pool.jobs(), world.power("running")) == ([], "up")
