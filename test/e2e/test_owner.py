"""A person takes their machine back by hand, and returns it."""

from __future__ import annotations

import json

import pytest

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.slow]

FLIPPED = "5spot.finos.org/reclaim-disabled"


def schedule(name, **spec):
    return {
        "apiVersion": "5spot.finos.org/v1alpha1",
        "kind": "ScheduledMachine",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}, **spec},
    }


def test_a_machine_is_its_owners_until_they_return_it(sandbox_alone):
    stand = sandbox_alone
    stand.declare_pool(machines=1)
    stand.start_manager()
    stand.apply(schedule("office", slotRef={"name": "rack-1"}))
    stand.until_phase("rack-1", "ready")

    taken = stand.cli("reclaim", "sm/office", "--reason", "rendering")
    assert taken.stdout.startswith('nodereclaim "rack-1" created: ')
    stand.until_phase("rack-1", "reclaimed")
    again = stand.cli("reclaim", "rack-1", check=False)
    assert again.returncode == 1
    assert 'the machine of slot "rack-1" is with its owner already (rendering)' in again.stderr
    explained = " ".join(stand.cli("explain", "rack-1").stdout.split())
    assert "rendering" in explained
    assert "homelab-autoscaler return rack-1" in explained
    assert stand.get("scheduledmachine", "office")["spec"]["schedule"]["enabled"] is False
    stand.assert_healthy()

    returned = stand.cli("return", "rack-1")
    assert 'the machine rejoins; schedule "office" is followed again' in returned.stdout
    stand.until_phase("rack-1", "ready")
    assert stand.commands("rack-1") == ["on"]
    nothing = stand.cli("return", "rack-1", check=False)
    assert 'the machine of slot "rack-1" is not with its owner' in nothing.stderr
    stand.assert_healthy()


def test_a_machine_of_cluster_api_is_asked_for_on_its_node(sandbox_alone):
    stand = sandbox_alone
    stand.declare_pool(machines=1)
    parts = {
        "clusterName": "lab",
        "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "KubeadmConfig", "spec": {}},
        "infrastructureSpec": {
            "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1",
            "kind": "DockerMachine",
            "spec": {},
        },
    }
    stand.apply(schedule("web", **parts))
    away = stand.cli("reclaim", "sm/web", check=False)
    assert away.returncode == 1
    assert 'the machine of scheduledmachine "web" is not in the cluster' in away.stderr

    stand.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "web-1"}})
    uid = stand.get("node", "web-1")["metadata"]["uid"]
    seen = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "web-1", "uid": uid}}}
    stand.kubectl("patch", "scheduledmachine", "web", "--subresource=status", "--type=merge", "-p", json.dumps(seen))
    assert 'node "web-1" asked for' in stand.cli("reclaim", "sm/web", "-r", "a visit").stdout
    marks = stand.get("node", "web-1")["metadata"]["annotations"]
    assert marks["5spot.finos.org/reclaim-requested"] == "true"
    assert marks["5spot.finos.org/reclaim-reason"] == "a visit"

    untouched = stand.cli("return", "sm/web", check=False)
    assert "was not switched off for its machine's owner" in untouched.stderr
    off = {"metadata": {"annotations": {FLIPPED: "x"}}, "spec": {"schedule": {"enabled": False}}}
    stand.kubectl("patch", "scheduledmachine", "web", "--type=merge", "-p", json.dumps(off))
    assert 'scheduledmachine "web" is followed again' in stand.cli("return", "sm/web").stdout
    web = stand.get("scheduledmachine", "web")
    assert web["spec"]["schedule"]["enabled"] is True
    assert FLIPPED not in web["metadata"].get("annotations", {})
