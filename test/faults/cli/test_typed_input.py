"""Commands get names, times and repeated flags as people type them, on virtual time."""

from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import current_mode
from homelab_autoscaler.util.local_time import format_local

pytestmark = pytest.mark.faults


@pytest.fixture(autouse=True)
def _machine_in_each_pool(cluster):
    for name in "abc":
        cluster.apply_group(f"pool-{name}")
        cluster.add_machine(f"nas-{name}", group=f"pool-{name}")
    cluster.run(2)


def modes(cluster):
    return [str(current_mode(cluster.slot(f"nas-{name}"), cluster.clock.now())[0]) for name in "abc"]


def test_repeated_pool_changes_each_pool_once(cluster):
    output = run_cli(cluster, "off --pool pool-a --pool POOL-B --pool pool-a")
    assert modes(cluster) == ["off", "off", "auto"]
    assert output.count("nas-a is set to off") == 1


def test_unknown_second_pool_changes_nothing(cluster):
    assert 'pool "Pol-B" not found. Did you mean "pool-b"' in run_cli(cluster, "off --pool pool-a --pool Pol-B")
    assert modes(cluster) == ["auto"] * 3


def test_all_keeps_the_mode_of_a_machine_that_was_named(cluster):
    run_cli(cluster, "off nas-b")
    assert "skipped nas-b" in run_cli(cluster, "on --all")
    assert modes(cluster) == ["on", "off", "on"]
    run_cli(cluster, "auto --all")
    assert modes(cluster) == ["auto", "off", "auto"]


@pytest.mark.parametrize("arguments", ["", "--pool ''", "''", "nas-a --all", "--all --pool pool-a", "--all --force"])
def test_unclear_targets_change_nothing(cluster, arguments):
    assert "Error: " in run_cli(cluster, f"off {arguments}")
    assert modes(cluster) == ["auto"] * 3


def test_name_and_duration_as_typed_set_the_mode_and_the_reply_gives_the_end(cluster):
    end = cluster.clock.now().replace(microsecond=0) + timedelta(hours=3)
    output = run_cli(cluster, "off ' NAS-A\N{NO-BREAK SPACE}' --for '3 hours'")
    assert current_mode(cluster.slot("nas-a"), cluster.clock.now()) == ("off", end)
    assert f"nas-a is set to off until {format_local(end)}" in output


@pytest.mark.parametrize("command", ["status NAS-A", "status Pool-A", "explain NAS-A", "schedule ' SM/Nas-A'"])
def test_views_ignore_the_case_of_a_name(cluster, command):
    cluster.apply_schedule("nas-a", slot="nas-a", schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    output = run_cli(cluster, command)
    assert "nas-a" in output
    assert "Error" not in output


@pytest.mark.parametrize("name", ["nas-a,metadata.namespace=lab", "nas a", "../nas-a"])
def test_text_that_is_not_a_name_gets_a_suggestion(cluster, name):
    assert f'machine "{name}" not found. ' in run_cli(cluster, f"off '{name}'")


@pytest.mark.parametrize("flag", ["--for 1:30", "--until 19h"])
def test_freeze_does_not_mistake_a_time_for_a_duration(cluster, flag):
    with pytest.raises(InvalidInputError, match=r"se `--(for|until)`"):
        run_cli(cluster, f"freeze pool-a {flag}")
    assert Freeze.annotation not in cluster.client.get(Group, "pool-a", NAMESPACE).metadata.annotations
