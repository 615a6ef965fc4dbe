"""End-to-end scenarios for wake on demand, UPS shedding and maintenance wake. Cluster Autoscaler is not running."""

from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import pytest
from devices.upsd import Upsd
from environments.machines import GROUP, set_power_manually
from environments.pool import GROUPS
from environments.release import HelmRelease
from environments.workload import NAMESPACE

from homelab_api import names
from homelab_api.meta import format_time
from kube_sandbox.apimachinery.objects import condition_is, uid

# Each wait has its own timeout and error message, so the pytest timeout is disabled.
pytestmark = [pytest.mark.cluster, pytest.mark.timeout(0)]

POOL = f"{GROUPS}/{GROUP}"


@pytest.mark.kubelet
def test_pod_with_a_local_volume_wakes_only_its_own_machine(pool, installation, cluster, workload, machines):
    other, machine = machines  # Without the volume, the first machine would be chosen.
    pool.define(machine, driver=True)  # A container keeps its boot ID, so only its device shows the power cycle.
    pool.define(other)
    cluster.patch(POOL, {"spec": {"wakeOnDemand": {"idleTimeout": "5s"}}})
    workload.mount_local_volume(machine.node_name, "/var/tmp")

    def wake():
        workload.scale(1)
        ((pod, node_name),) = workload.running().items()
        claim = pool.until_ready(machine)["spec"]
        assert (node_name, claim["request"]["call"]) == (machine.node_name, "WakeOnDemand")
        assert f"{NAMESPACE}/{pod}" in claim["requestedBy"]

    wake()
    node_uid = uid(machine.node())
    installation.doctor()
    assert pool.commands(machine) == ["on"], "the machine stays on while its pod runs"

    workload.scale(0)
    cluster.until("the node is kept", lambda: not pool.claims(machine) and condition_is(machine.node(), "Suspended"))
    assert not machine.is_on()

    wake()  # The scheduler now sees a cordoned and tainted node.
    assert uid(machine.node()) == node_uid
    assert (pool.commands(machine), pool.commands(other)) == (["on", "off", "on"], [])


@pytest.fixture
def always_on(pool, machines):
    """A running machine without a slot. Request it before `workload`, whose cleanup needs this machine's kubelet."""
    set_power_manually(machines[1], on=True)
    yield machines[1]
    set_power_manually(machines[1], on=False)


@pytest.mark.kubelet
def test_woken_machine_powers_off_despite_a_rollout_and_a_cron_job(
    pool, always_on, installation, cluster, workload, machines
):
    machine = machines[0]
    pool.define(machine)
    cluster.patch(POOL, {"spec": {"wakeOnDemand": {"idleTimeout": "5s"}}})
    workload.pin_to(machine.node_name)  # Both machines have the same size.
    workload.scale(1)
    assert pool.until_ready(machine)["spec"]["request"]["call"] == "WakeOnDemand"
    taint = {"key": names.TAINT_ON_DEMAND, "effect": "PreferNoSchedule"}
    assert taint in machine.node()["spec"]["taints"]

    # All small pods prefer the woken machine, so only the taint keeps them away. One tolerates it.
    workload.create_cron_job("report", machine.node_name)
    workload.create_small_deployment("web", machine.node_name)
    workload.roll_out("web")
    workload.create_small_deployment("cache", machine.node_name, tolerations=[taint | {"operator": "Exists"}])
    web = workload.running("web")
    assert list(web.values()) == [always_on.node_name]
    assert list(workload.running("cache").values()) == [machine.node_name]
    cluster.until("a Job has finished", workload.job_results)

    workload.scale(0)
    pool.until_off(machine)
    cluster.until("cache has moved", lambda: list(workload.running("cache").values()) == [always_on.node_name])
    assert workload.running("web") == web
    assert all(workload.job_results())
    assert {pod["spec"].get("nodeName") for pod in workload.pods("report")} - {None} == {always_on.node_name}
    assert pool.commands(machine) == ["on", "off"]
    installation.doctor()


@pytest.mark.kubelet
def test_helm_upgrade_of_a_daemon_set_boots_a_kept_node_once(
    pool, installation, cluster, workload, machines, e2e_environment, tmp_path
):
    machine, other = machines  # The other machine has no slot, so its Node would block the rollout.
    cluster.patch(POOL, {"spec": {"nodeObjects": "Keep", "wakeOnDemand": {"idleTimeout": "1h"}}})
    pool.define(machine, driver=True)
    release = HelmRelease("agent", NAMESPACE, e2e_environment.kubeconfig, tmp_path)

    def until_kept():
        cluster.until(
            "the node is kept", lambda: not pool.claims(machine) and condition_is(machine.node(), "Suspended")
        )
        cluster.until("its pod is not ready", lambda: machine.node_name not in workload.running("agent").values())
        assert not machine.is_on()

    pool.create_claim(machine)
    pool.until_ready(machine)
    release.install(workload.daemon_set("agent", e2e_environment.image, other.node_name))
    pool.delete_claim(machine)
    until_kept()
    assert pool.commands(machine) == ["on", "off"]

    release.upgrade(workload.daemon_set("agent", e2e_environment.upgrade_image, other.node_name))

    images = {pod["spec"]["nodeName"]: pod["spec"]["containers"][0]["image"] for pod in workload.pods("agent")}
    assert machine.node_name in images
    assert set(images.values()) == {e2e_environment.upgrade_image}
    assert [claim["spec"]["request"]["call"] for claim in pool.claims(machine)] == ["Rollout"]
    until_kept()
    installation.doctor()
    assert (pool.claims(machine), pool.commands(machine)) == ([], ["on", "off"] * 2)


@pytest.fixture
def ups(e2e_environment):
    """A NUT server on this computer, at the address at which the cluster reaches the power endpoint."""
    with Upsd(urlsplit(e2e_environment.power_url_in_cluster or e2e_environment.power_url).hostname) as server:
        yield server


@pytest.mark.exhaustive
def test_power_cut_sheds_the_pool_and_the_manual_claim_returns(ups, pool, installation, cluster, workload, machines):
    machine, other = machines
    installation.install(ups_server=ups.address)
    pool.define(machine)
    pool.define(other)
    timers = {"shedAfter": "2s", "drainTimeout": "2s", "resumeAfter": "2s", "resumeAboveCharge": 60}
    cluster.patch(POOL, {"spec": {"ups": {"nut": {"address": ups.address, "name": ups.name}, **timers}}})
    expiry = format_time(datetime.now(UTC).replace(microsecond=0) + timedelta(hours=2))
    pool.create_claim(machine, expiresAt=expiry)
    pool.until_ready(machine)
    workload.scale(1)
    workload.create_pdb()

    def until_state(state):
        cluster.until(
            f"the UPS state is {state}", lambda: cluster.get(POOL)["status"].get("ups", {}).get("state") == state
        )

    until_state("Mains")
    ups.set("OB", charge=50)
    pool.until_off(machine)

    ups.set("OL")
    until_state("Recovering")
    assert (pool.claims(machine), pool.commands(machine)) == ([], ["on", "off"])

    ups.set("OL", charge=70)
    request = pool.until_ready(machine)["status"]["requests"][0]
    assert (request["source"], request["until"]) == ("Manual", expiry)
    cluster.until("the workload runs again", workload.running)
    assert (pool.commands(machine), pool.commands(other)) == (["on", "off", "on"], [])
    installation.doctor()


@pytest.mark.exhaustive
def test_maintenance_wake_boots_a_machine_and_ends_by_itself(pool, installation, cluster, machines):
    machine = machines[0]
    pool.define(machine)

    cluster.patch(POOL, {"spec": {"maintenance": {"afterOff": "2s", "duration": "10s"}}})

    (claim,) = cluster.until("the machine is claimed", lambda: pool.claims(machine))
    assert claim["spec"]["request"]["call"] == "Maintenance"
    cluster.patch(POOL, {"spec": {"maintenance": {"afterOff": "14d"}}})  # Otherwise the next wake would follow at once.
    pool.until_off(machine)
    assert pool.slot(machine)["status"]["lastClaim"]["reachedReady"]
    assert pool.commands(machine) == ["on", "off"]
    installation.doctor()
