"""The life of an installation, on whichever ground. In this order the stories have least to wait for."""

from datetime import UTC, datetime, timedelta

import asyncssh
import pytest
from environments.installers import AUTOSCALER
from environments.machines import GROUP, set_power_manually
from environments.pool import CLAIMS, JOBS, RECLAIMS, SLOTS
from installed.claims import claim_body

from homelab_api import names
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from kube_sandbox.apimachinery.objects import condition_is, uid

# Every wait has the ground's patience as its limit, and says what it waited for.
pytestmark = [pytest.mark.cluster, pytest.mark.timeout(0)]

IN_POOLS = f"--namespace={POOLS_NAMESPACE}"


def test_an_install_leads_away_from_the_machines_and_switches_nothing(request, undeclared, product, cluster, machines):
    product.uninstall()
    set_power_manually(*machines, on=True)

    product.install()

    pod = cluster.until("a manager leads", product.leader)
    product.install(force=True)
    assert uid(cluster.until("it still leads", product.leader)) == uid(pod)
    assert not cluster.items(JOBS)
    for machine in machines:
        assert pod["spec"]["nodeName"] != machine.node_name
        assert machine.is_on()
        assert undeclared.commands(machine) == []
        # `doctor` reports a node that has the label of a pool but no slot.
        request.addfinalizer(machine.add_pool_label)
        cluster.kubectl("label", "node", machine.node_name, f"{names.LABEL_GROUP}-")
    product.doctor()


def test_running_machines_are_adopted_and_stay_on_until_they_are_given_back(undeclared, product, machines):
    pool = undeclared
    product.install()
    set_power_manually(*machines, on=True)

    pool.create_group(adoptRunningMachines=True)
    for machine in machines:
        pool.define(machine)

    for machine in machines:
        assert pool.until_ready(machine)["spec"]["call"] == "Adopt"
        assert pool.commands(machine) == []
        pool.delete_claim(machine)
    for machine in machines:
        pool.until_off(machine)
        assert pool.commands(machine) == ["off"]
    product.doctor()


def test_declared_machines_stay_off_and_a_second_slot_for_one_is_refused(pool, product, cluster, machines):
    for machine in machines:
        pool.define(machine)

    twin = pool.slot_body(machines[0])
    twin["metadata"]["name"] += "-twin"
    assert machines[0].node_name in cluster.until("admission refuses", lambda: pool.dry_run_error(SLOTS, twin))
    cluster.until("the slots say off", lambda: {pool.phase(machine) for machine in machines} == {"off"})
    for machine in machines:
        assert (machine.is_on(), pool.claims(machine), pool.commands(machine)) == (False, [], [])
    product.doctor()


def test_pods_scale_the_pool_up_from_nothing_and_down_again(request, pool, product, workload, machines):
    for machine in machines:
        pool.define(machine)
    request.addfinalizer(lambda: product.scale(AUTOSCALER, 0))
    product.scale(AUTOSCALER, 1)

    workload.scale(2)
    for machine in machines:
        assert pool.until_ready(machine)["spec"]["call"] == "IncreaseSize"

    workload.scale(0)
    for machine in machines:
        pool.until_off(machine)
        assert pool.commands(machine) == ["on", "off"]
    product.doctor()


def test_a_manual_claim_has_a_driver_switch_its_machine_and_no_other(pool, product, machines):
    machine, other = machines
    pool.define(machine, driver=True)
    pool.define(other, driver=True)

    product.command("claim", machine.name, IN_POOLS)
    assert pool.until_ready(machine)["spec"]["call"] == "Manual"
    assert machine.node()["metadata"]["labels"][names.LABEL_GROUP] == GROUP

    product.command("unclaim", machine.name, IN_POOLS)
    pool.until_off(machine)
    assert (pool.commands(machine), pool.commands(other)) == (["on", "off"], [])
    product.doctor()


def test_a_failing_boot_ends_its_claim_and_does_not_leave_the_machine_on(pool, cluster, machines):
    machine = machines[0]
    pool.define(machine, startupPodSpec=pool.script(machine, "on", code=1))

    pool.claim(machine)

    (claim,) = cluster.until("the claim fails", lambda: pool.claims(machine, "failed"))
    assert claim["status"]["reason"] == "StartupJobFailed"
    cluster.until("it is off again", lambda: not machine.is_on() and pool.phase(machine) == "off")
    assert pool.commands(machine) == ["on", "off"]


def test_a_wrong_image_is_named_at_once_and_the_machine_stays_off(pool, cluster, machines):
    machine = machines[0]
    image = "registry.invalid/mistyped:1"
    pool.define(machine, startupPodSpec=pool.script(machine, "on") | {"image": image})

    pool.claim(machine)

    cluster.until("the claim names the image", lambda: image in str(pool.claims(machine)[0].get("status")))
    assert not pool.claims(machine, "failed"), "it was said only when the Job's time was over"
    pool.delete_claim(machine)
    pool.until_off(machine)
    # A pod that is gone before the manager saw its end may have run after all: then one shutdown makes sure.
    assert pool.commands(machine) in ([], ["off"])


def test_a_drain_waits_until_the_budget_can_spare_the_pod(pool, product, cluster, workload, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    pool.claim(machine)
    pool.until_ready(machine)
    workload.scale(1)
    workload.create_pdb()
    (pod,) = cluster.until("the pod runs", workload.running)

    pool.delete_claim(machine)

    cluster.until("the drain is blocked", lambda: condition_is(pool.slot(machine), "DrainBlocked"))
    pool.claim(other)
    pool.until_ready(other)
    assert pod in str(pool.slot(machine)["status"]["conditions"])
    assert machine.node()["spec"]["unschedulable"]
    assert (workload.running(), pool.commands(machine)) == ({pod: machine.node_name}, ["on"])

    workload.set_replicas(2)

    pool.until_off(machine)
    assert list(workload.running().values()) == [other.node_name]
    assert pool.commands(machine) == ["on", "off"]
    product.doctor()


def test_a_manager_killed_in_a_boot_and_in_a_shutdown_repeats_no_command(pool, product, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)

    pool.claim(machine)
    cluster.until("the machine is told to start", lambda: pool.commands(machine))
    product.kill_manager()
    pool.until_ready(machine)

    pool.delete_claim(machine)
    cluster.until("the machine is told to stop", lambda: "off" in pool.commands(machine))
    product.kill_manager()
    pool.until_off(machine)
    assert pool.commands(machine) == ["on", "off"]
    product.doctor()


def test_a_power_cut_is_seen_and_a_machine_that_comes_back_serves_on(pool, product, cluster, power, machines):
    other, machine = machines
    pool.define(machine)
    pool.define(other)
    pool.claim(machine)
    before = uid(pool.until_ready(machine)), uid(machine.node())

    power.cut(machine.name)

    cluster.until("the claim says so", lambda: condition_is(pool.claims(machine)[0], "MachineObservedOff"))
    cluster.until("the slot is not ready", lambda: pool.phase(machine) == "booting")
    set_power_manually(machine, on=True)
    assert (uid(pool.until_ready(machine)), uid(machine.node())) == before
    assert pool.commands(machine) == ["on"]
    product.doctor()


def test_what_passes_while_admission_is_down_is_put_right_afterwards(request, pool, product, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    request.addfinalizer(product.start_manager)
    product.scale(MANAGER, 0)

    pool.claim(machine, "first")
    pool.claim(machine, "second")
    product.start_manager()

    owner = pool.until_ready(machine)
    assert [claim["status"]["reason"] for claim in pool.claims(machine, "failed")] == ["Superseded"]
    assert pool.commands(machine) == ["on"]
    third = claim_body("third", machine.name, group=GROUP)
    assert owner["metadata"]["name"] in cluster.until(
        "admission refuses again", lambda: pool.dry_run_error(CLAIMS, third)
    )
    product.doctor()


def test_upgrade_and_rollback_change_the_build_and_power_nothing_on_or_off(pool, product, ground, machines):
    assert ground.upgrade_image, "set E2E_UPGRADE_IMAGE to a build with another version, or use -k 'not upgrade'"
    running, stopped = machines
    pool.define(running)
    pool.define(stopped)
    pool.claim(running)
    before = uid(pool.until_ready(running)), uid(running.node())
    original = product.running_version()

    def assert_unchanged(exit_code):
        for machine in machines:  # A changed script that is never run shows that this build has reconciled the slot.
            pool.change(machine, startupPodSpec=pool.script(machine, "on", exit_code))
        assert (uid(pool.until_ready(running)), uid(running.node())) == before
        assert (pool.phase(stopped), stopped.is_on()) == ("off", False)
        product.doctor()
        assert (pool.commands(running), pool.commands(stopped)) == (["on"], [])

    product.install(image=ground.upgrade_image)
    assert product.running_version() != original
    assert_unchanged(exit_code=1)

    product.roll_back()
    assert product.running_version() == original
    assert_unchanged(exit_code=0)


def window(opens_in_hours):
    """Return a schedule with one daily window of two hours."""
    opens = datetime.now(UTC) + timedelta(hours=opens_in_hours)
    return {"windows": [{"from": f"{opens:%H:%M}", "to": f"{opens + timedelta(hours=2):%H:%M}"}]}


def test_schedule_powers_a_machine_on_in_its_window_and_off_when_time_is_up(pool, product, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    schedule = pool.create_schedule(machine, schedule=window(opens_in_hours=6))
    cluster.until(
        "the schedule is inactive", lambda: cluster.get(schedule).get("status", {}).get("phase") == "Inactive"
    )
    assert (pool.claims(machine), pool.commands(machine)) == ([], [])

    cluster.patch(schedule, {"spec": {"schedule": window(opens_in_hours=-1)}})
    pool.until_ready(machine)

    # Windows end on full minutes. An override ends on a second, so the wait for the operator's timer is shorter.
    end = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=3)
    override = {"annotations": {"5spot.finos.org/override": f"{end:%Y-%m-%dT%H:%M:%SZ}/on"}}
    cluster.patch(schedule, {"metadata": override, "spec": {"schedule": window(opens_in_hours=6)}})
    pool.until_off(machine)
    assert pool.commands(machine) == ["on", "off"]
    assert pool.ledger()[-1].time >= end
    product.doctor()


@pytest.mark.kubelet
def test_wake_on_lan_powers_a_machine_on_and_ssh_powers_it_off(pool, product, power, machines):
    machine, other = machines
    host_key, client_key = (asyncssh.generate_private_key("ssh-ed25519") for _ in range(2))
    pool.create_secret("ssh", {"ssh-privatekey": client_key.export_private_key().decode()})
    ssh = {"host": machine.node_name, "port": 2222, "secretName": "ssh"}
    ssh["hostKey"] = host_key.export_public_key().decode().strip()
    pool.define(machine, power={"startup": {"wakeOnLan": power.wake_on_lan(machine.name)}, "shutdown": {"ssh": ssh}})
    pool.define(other)

    pool.claim(machine)
    pool.until_ready(machine)

    machine.run(f"""
        umask 077
        mkdir -p /run/sshd
        echo '{host_key.export_private_key().decode()}' >/run/host_key
        echo '{client_key.export_public_key().decode()}' >/run/authorized_keys
        systemd-run /usr/sbin/sshd -D -p 2222 -h /run/host_key -o AuthorizedKeysFile=/run/authorized_keys
    """)
    # A container can get another address at every start.
    pool.change(machine, power={"shutdown": {"ssh": {"host": machine.address()}}})
    pool.delete_claim(machine)
    pool.until_off(machine)
    # The power endpoint took no part in the shutdown.
    assert (pool.commands(machine), pool.commands(other)) == (["on"], [])
    assert pool.ledger()[-1].sender.startswith("magic packet")
    product.doctor()


@pytest.mark.kubelet
def test_agent_daemonset_reclaims_a_machine_when_its_owner_starts_a_program(pool, product, cluster, workload, machines):
    machine = machines[0]
    pool.define(machine)
    schedule = pool.create_schedule(machine, schedule=window(opens_in_hours=-1), killIfCommands=["comm:e2e-game"])
    pool.until_ready(machine)
    workload.scale(1)
    agents = "/apis/apps/v1/namespaces/homelab-autoscaler-agent/daemonsets/reclaim-agent"
    cluster.until("the agent is ready", lambda: cluster.get(agents)["status"]["numberReady"] == 1)
    assert not cluster.items(RECLAIMS)

    machine.run("cp /bin/sleep /var/tmp/e2e-game; systemd-run --unit=e2e-game /var/tmp/e2e-game infinity")

    cluster.until("the machine is reclaimed", lambda: cluster.items(RECLAIMS))
    cluster.until("the workload has stopped", lambda: not workload.running())
    cluster.until("the schedule is disabled", lambda: cluster.get(schedule)["spec"]["schedule"].get("enabled") is False)
    assert machine.node()["spec"]["unschedulable"]
    assert (machine.is_on(), pool.commands(machine)) == (True, ["on"])

    machine.run("systemctl stop e2e-game")  # This fails unless the program is still running.
    product.command("return", machine.name, IN_POOLS)

    pool.until_ready(machine)
    cluster.until("the workload runs again", workload.running)
    assert pool.commands(machine) == ["on"]
    product.doctor()
    # A returned machine stays on for ten minutes, which the cleanup would have to wait for.
    cluster.patch(f"{SLOTS}/{machine.name}", {"metadata": {"annotations": {names.ANNOTATION_RETURN_UNTIL: None}}})


def test_an_uninstall_leaves_no_machine_on_and_nothing_behind(pool, product, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    pool.claim(machine)
    pool.until_ready(machine)
    assert machine.name in product.command("uninstall-check", code=1)
    product.doctor()
    manifests = product.manifests()

    pool.remove()
    product.command("uninstall-check")
    product.uninstall()

    assert (machine.is_on(), machine.node(), pool.commands(machine)) == (False, None, ["on", "off"])
    assert cluster.kubectl("get", "--ignore-not-found", "-oname", "-f", "-", stdin=manifests).stdout == ""
