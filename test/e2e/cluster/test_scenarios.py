"""End-to-end scenarios for an installation in any test environment, ordered to minimize waiting."""

import json
from datetime import UTC, datetime, timedelta

import asyncssh
import pytest
from environments.installers import AUTOSCALER
from environments.machines import GROUP, set_power_manually
from environments.pool import CLAIMS, GROUPS, JOB_PODS, JOBS, RECLAIMS, SLOTS
from installed.claims import claim_body

from homelab_api import names
from homelab_api.meta import format_time
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.slot.remembered_node import RememberedNode
from kube_sandbox.apimachinery.objects import condition_is, uid

# Each wait has its own timeout and error message, so the pytest timeout is disabled.
pytestmark = [pytest.mark.cluster, pytest.mark.timeout(0)]

IN_POOLS = f"--namespace={POOLS_NAMESPACE}"


def test_install_runs_operator_off_managed_machines_and_sends_no_power_command(
    request, empty_pool, installation, cluster, machines
):
    installation.uninstall()
    set_power_manually(*machines, on=True)

    installation.install()

    pod = cluster.until("a manager leads", installation.leader)
    installation.install(force=True)
    assert uid(cluster.until("it still leads", installation.leader)) == uid(pod)
    assert not cluster.items(JOBS)
    for machine in machines:
        assert pod["spec"]["nodeName"] != machine.node_name
        assert machine.is_on()
        assert empty_pool.commands(machine) == []
        # `doctor` reports a node that has the label of a pool but no slot.
        request.addfinalizer(machine.add_pool_label)
        cluster.kubectl("label", "node", machine.node_name, f"{names.LABEL_GROUP}-")
    installation.doctor()


def test_running_machines_are_adopted_and_stay_on_until_auto(empty_pool, installation, machines):
    pool = empty_pool
    installation.install()
    set_power_manually(*machines, on=True)

    pool.create_group(adoptRunningMachines=None)
    for machine in machines:
        pool.define(machine)

    for machine in machines:
        assert pool.until_ready(machine)["spec"]["request"]["call"] == "Adopt"
        assert pool.commands(machine) == []
        pool.delete_claim(machine)
    for machine in machines:
        pool.until_off(machine)
        assert pool.commands(machine) == ["off"]
    installation.doctor()


def test_cordoned_node_survives_adoption(pool, installation, cluster, workload, machines):
    machine, other = machines
    set_power_manually(machine, on=True)
    workload.scale(1)
    pods = workload.running()
    cluster.kubectl("cordon", machine.node_name)

    cluster.patch(f"{GROUPS}/{GROUP}", {"spec": {"adoptRunningMachines": True}})
    pool.define(machine)
    pool.define(other)

    def waiting_claims():
        """Return the claims that wait for the node. Without a deadline or a lock, no timer can end that wait."""
        is_locked = names.ANNOTATION_LOCK in pool.slot(machine)["metadata"].get("annotations", {})
        waiting = [claim for claim in pool.claims(machine) if condition_is(claim, "Waiting")]
        return not is_locked and [claim for claim in waiting if "deadlineAt" not in claim["spec"]]

    (claim,) = cluster.until("the claim waits without a deadline", waiting_claims)
    assert (claim["spec"]["request"]["call"], claim["status"].get("phase", "pending")) == ("Adopt", "pending")
    assert f"kubectl uncordon {machine.node_name}" in str(claim["status"]["conditions"])
    installation.kill_manager()
    assert [uid(entry) for entry in cluster.until("the claim still waits", waiting_claims)] == [uid(claim)]
    assert machine.node()["spec"]["unschedulable"]

    cluster.kubectl("uncordon", machine.node_name)

    assert uid(pool.until_ready(machine)) == uid(claim)
    assert (workload.running(), pool.commands(machine)) == (pods, [])
    installation.doctor()


@pytest.mark.exhaustive
def test_workstation_stays_on_when_its_owner_powers_it_on_directly_after_a_shutdown(
    pool, installation, cluster, machines
):
    machine = machines[0]
    pool.define(machine, driver=True, killIfCommands=["comm:e2e-game"])
    pool.create_claim(machine)
    pool.until_ready(machine)
    installation.command("off", machine.name, IN_POOLS)  # Without an activity check, nothing else powers it off.
    shutdown_jobs = f"{JOBS}?labelSelector={names.LABEL_JOB_TYPE}={names.JOB_TYPE_SHUTDOWN}"
    cluster.until(
        "the Job has succeeded", lambda: any(condition_is(job, "Complete") for job in cluster.items(shutdown_jobs))
    )
    cluster.until("the machine is off", lambda: not machine.is_on())

    machine.power.switch(machine.name, "on")

    cluster.until("the machine is reclaimed", lambda: pool.phase(machine) == "reclaimed")
    assert [reclaim["spec"]["source"] for reclaim in cluster.items(RECLAIMS)] == ["PowerButton"]
    assert machine.node()["spec"]["unschedulable"]
    assert (machine.is_on(), pool.commands(machine)) == (True, ["on", "off"])
    set_power_manually(machine, on=False)
    cluster.until("the heartbeat has stopped", lambda: not condition_is(machine.node(), "Ready"))
    installation.command("return", machine.name, IN_POOLS)  # The reclaim would wait for a reboot.
    cluster.until("the reclaim has ended", lambda: not cluster.items(RECLAIMS))


@pytest.mark.kubelet
def test_machine_keeps_its_power_while_its_kubelet_is_missing(pool, installation, cluster, machines):
    machine = machines[0]
    pool.define(machine, driver=True)
    pool.create_claim(machine)
    pool.until_ready(machine)
    machine.run("systemctl stop kubelet")
    cluster.until("the heartbeat is missing", lambda: condition_is(pool.claims(machine)[0], "MachineObservedOff"))

    pool.delete_claim(machine)

    cluster.until("the claim is gone", lambda: not pool.claims(machine))
    assert (machine.is_on(), pool.commands(machine)) == (True, ["on"])
    machine.run("systemctl start kubelet")  # This is still the same boot.
    cluster.until("the machine is off", lambda: not machine.is_on())
    pool.until_off(machine)
    assert pool.commands(machine) == ["on", "off"]
    installation.doctor()


def test_new_slots_stay_off_and_duplicate_slot_is_rejected(pool, installation, cluster, machines):
    for machine in machines:
        pool.define(machine)

    twin = pool.slot_body(machines[0])
    twin["metadata"]["name"] += "-twin"
    assert machines[0].node_name in cluster.until(
        "the webhook denies the request", lambda: pool.dry_run_error(SLOTS, twin)
    )
    cluster.until("the slots are off", lambda: {pool.phase(machine) for machine in machines} == {"off"})
    for machine in machines:
        assert (machine.is_on(), pool.claims(machine), pool.commands(machine)) == (False, [], [])
    installation.doctor()


def test_pods_scale_pool_up_from_zero_and_back_down(request, pool, installation, workload, machines):
    for machine in machines:
        pool.define(machine)
    request.addfinalizer(lambda: installation.scale(AUTOSCALER, 0))
    installation.scale(AUTOSCALER, 1)

    workload.scale(2)
    for machine in machines:
        assert pool.until_ready(machine)["spec"]["request"]["call"] == "IncreaseSize"

    workload.scale(0)
    for machine in machines:
        pool.until_off(machine)
        assert pool.commands(machine) == ["on", "off"]
    installation.doctor()


def test_manual_claim_powers_on_only_its_machine_through_a_driver(pool, installation, machines):
    machine, other = machines
    pool.define(machine, driver=True)
    pool.define(other, driver=True)

    installation.command("on", machine.name, IN_POOLS)
    assert pool.until_ready(machine)["spec"]["request"]["call"] == "Manual"
    assert machine.node()["metadata"]["labels"][names.LABEL_GROUP] == GROUP
    transcript = installation.command("power", "status", machine.name, "--debug", IN_POOLS)
    assert 'PowerState: "On"' in transcript

    installation.command("auto", machine.name, IN_POOLS)
    pool.until_off(machine)
    assert (pool.commands(machine), pool.commands(other)) == (["on", "off"], [])
    installation.doctor()


def test_labels_taints_and_annotations_survive_a_power_cycle(request, pool, installation, cluster, machines):
    machine = machines[0]
    labels = {"gpu": "yes", "node-role.kubernetes.io/e2e": ""}  # A kubelet cannot set the second label.
    taint = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}

    def change_node(verb, *arguments, check=True):
        cluster.kubectl(verb, "node", machine.node_name, *arguments, check=check)

    # If the scenario fails while the Node exists, the taint must not affect the next one.
    request.addfinalizer(lambda: change_node("taint", "dedicated-", check=False))
    pool.define(machine)
    pool.create_claim(machine)
    pool.until_ready(machine)
    old_uid = uid(machine.node())
    change_node("label", "removed=soon", *(f"{key}={value}" for key, value in labels.items()))
    change_node("taint", "dedicated=gpu:NoSchedule")
    change_node("annotate", "example.com/rack=top")
    cluster.until("the label is remembered", lambda: "soon" in str(pool.slot(machine)["metadata"].get("annotations")))
    change_node("label", "removed-")

    pool.delete_claim(machine)
    pool.until_off(machine)
    forgery = ("annotate", IN_POOLS, "--overwrite", f"nodes.{names.GROUP}/{machine.name}")
    assert "only the operator" in cluster.kubectl(*forgery, f"{RememberedNode.annotation}=", check=False).stderr
    pool.create_claim(machine, "again")
    pool.until_ready(machine)

    node = machine.node()
    assert uid(node) != old_uid
    assert labels.items() <= node["metadata"]["labels"].items()
    assert "removed" not in node["metadata"]["labels"]
    assert node["metadata"]["annotations"]["example.com/rack"] == "top"
    assert taint in node["spec"]["taints"]
    assert pool.commands(machine) == ["on", "off", "on"]
    installation.doctor()


def test_failed_startup_fails_claim_and_powers_machine_off(pool, cluster, machines):
    machine = machines[0]
    pool.define(machine, startupPodSpec=pool.script(machine, "on", code=1))

    pool.create_claim(machine, call="IncreaseSize")  # A user's request would outlast the claim.

    (claim,) = cluster.until("the claim fails", lambda: pool.claims(machine, "failed"))
    assert claim["status"]["reason"] == "StartupJobFailed"
    cluster.until("it is off again", lambda: not machine.is_on() and pool.phase(machine) == "off")
    assert pool.commands(machine) == ["on", "off"]


def test_invalid_image_is_reported_early_and_machine_stays_off(pool, cluster, machines):
    machine = machines[0]
    image = "registry.invalid/mistyped:1"
    pool.define(machine, startupPodSpec=pool.script(machine, "on") | {"image": image})

    pool.create_claim(machine)

    cluster.until("the claim names the image", lambda: image in str(pool.claims(machine)[0].get("status")))
    assert not pool.claims(machine, "failed"), "reported only after the Job timed out"
    pool.delete_claim(machine)
    # The claim may stay for a boot window: if its pod disappears before the operator sees it end, it may have run.
    cluster.until("the Job and its pod are gone", lambda: not cluster.items(JOBS) and not cluster.items(JOB_PODS))
    assert not machine.is_on()
    assert pool.commands(machine) == []


def test_drain_waits_until_pdb_allows_eviction(pool, installation, cluster, workload, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    pool.create_claim(machine)
    pool.until_ready(machine)
    workload.scale(1)
    workload.create_pdb()
    (pod,) = cluster.until("the pod runs", workload.running)

    pool.delete_claim(machine)

    cluster.until("the drain is blocked", lambda: condition_is(pool.slot(machine), "DrainBlocked"))
    pool.create_claim(other)
    pool.until_ready(other)
    assert pod in str(pool.slot(machine)["status"]["conditions"])
    assert machine.node()["spec"]["unschedulable"]
    assert (workload.running(), pool.commands(machine)) == ({pod: machine.node_name}, ["on"])

    workload.set_replicas(2)

    pool.until_off(machine)
    assert list(workload.running().values()) == [other.node_name]
    assert pool.commands(machine) == ["on", "off"]
    installation.doctor()


@pytest.mark.kubelet
def test_local_volume_and_its_data_survive_power_cycle(pool, installation, cluster, workload, machines):
    machine = machines[0]
    pool.define(machine, driver=True)  # A container keeps its boot ID, so only its device shows the power cycle.
    pool.create_claim(machine)
    pool.until_ready(machine)
    # /var is on disk in a kind node, and /tmp is not.
    directory = "/var/lib/homelab-e2e-volume"
    machine.run(f"rm -rf {directory}; install -d -m 777 {directory}")
    volume = workload.mount_local_volume(machine.node_name, directory)
    workload.scale(1)
    (first_pod,) = workload.running()
    cluster.until("the pod has written", lambda: first_pod in machine.run(f"cat {directory}/* || true"))
    identities = uid(machine.node()), uid(cluster.get(volume))

    pool.delete_claim(machine)
    cluster.until("the node is kept", lambda: not pool.claims(machine) and condition_is(machine.node(), "Suspended"))
    assert not machine.is_on()
    assert condition_is(pool.slot(machine), "NodeKept")
    installation.doctor()
    pool.create_claim(machine, "again")
    pool.until_ready(machine)

    (second_pod,) = cluster.until("the pod runs again", workload.running)
    cluster.until(
        "both pods have written", lambda: machine.run(f"cat {directory}/*").split() == [first_pod, second_pod]
    )
    assert (uid(machine.node()), uid(cluster.get(volume))) == identities
    assert pool.commands(machine) == ["on", "off", "on"]
    installation.doctor()

    # Without the volume, the next power-off deletes the Node again.
    workload.remove()
    pool.delete_claim(machine)
    pool.until_off(machine)


def test_operator_crash_during_startup_and_shutdown_repeats_no_command(pool, installation, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)

    claimed_at = format_time(datetime.now(UTC).replace(microsecond=0))
    pool.create_claim(machine)
    cluster.until("the machine receives the power-on command", lambda: pool.commands(machine))
    installation.kill_manager()
    pool.until_ready(machine)

    pool.delete_claim(machine)
    cluster.until("the machine receives the power-off command", lambda: "off" in pool.commands(machine))
    installation.kill_manager()
    pool.until_off(machine)
    assert pool.commands(machine) == ["on", "off"]
    installation.doctor()

    def endings():
        [history] = json.loads(installation.command("history", machine.name, IN_POOLS, "--output=json"))["machines"]
        return [boot["ending"] for boot in history["boots"] if boot["start"] >= claimed_at]

    cluster.until("the history has the boot once, with its end", lambda: endings() == ["NotRequested"])


def test_power_loss_is_detected_and_claim_recovers_when_machine_returns(pool, installation, cluster, power, machines):
    other, machine = machines
    pool.define(machine)
    pool.define(other)
    pool.create_claim(machine)
    before = uid(pool.until_ready(machine)), uid(machine.node())

    power.cut_power(machine.name)

    cluster.until(
        "the claim reports the machine as off", lambda: condition_is(pool.claims(machine)[0], "MachineObservedOff")
    )
    cluster.until("the slot is not ready", lambda: pool.phase(machine) == "booting")
    set_power_manually(machine, on=True)
    assert (uid(pool.until_ready(machine)), uid(machine.node())) == before
    assert pool.commands(machine) == ["on"]
    installation.doctor()


def test_duplicate_claims_created_while_webhook_is_down_are_resolved(request, pool, installation, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    request.addfinalizer(installation.start_manager)
    installation.scale(MANAGER, 0)

    pool.create_claim(machine, "first")
    pool.create_claim(machine, "second")
    installation.start_manager()

    pool.until_ready(machine)
    assert [claim["status"]["reason"] for claim in pool.claims(machine, "failed")] == ["Superseded"]
    assert pool.commands(machine) == ["on"]
    third = claim_body("third", machine.name, group=GROUP)
    assert "already has an active NodeClaim" in cluster.until(
        "the webhook denies the request again", lambda: pool.dry_run_error(CLAIMS, third)
    )
    installation.doctor()


def test_upgrade_and_rollback_change_the_build_and_power_nothing_on_or_off(
    pool, installation, e2e_environment, machines
):
    assert e2e_environment.upgrade_image, (
        "set E2E_UPGRADE_IMAGE to a build with another version, or use -k 'not upgrade'"
    )
    running, stopped = machines
    pool.define(running)
    pool.define(stopped)
    pool.create_claim(running)
    before = uid(pool.until_ready(running)), uid(running.node())
    original = installation.running_version()

    def assert_unchanged(exit_code):
        for machine in machines:  # A changed script that is never run shows that this build has reconciled the slot.
            pool.change(machine, startupPodSpec=pool.script(machine, "on", exit_code))
        assert (uid(pool.until_ready(running)), uid(running.node())) == before
        assert (pool.phase(stopped), stopped.is_on()) == ("off", False)
        installation.doctor()
        assert (pool.commands(running), pool.commands(stopped)) == (["on"], [])

    installation.install(image=e2e_environment.upgrade_image)
    assert installation.running_version() != original
    assert_unchanged(exit_code=1)

    installation.roll_back()
    assert installation.running_version() == original
    assert_unchanged(exit_code=0)


def window(opens_in_hours):
    """Return a schedule with one daily window of two hours."""
    opens = datetime.now(UTC) + timedelta(hours=opens_in_hours)
    return {"windows": [{"from": f"{opens:%H:%M}", "to": f"{opens + timedelta(hours=2):%H:%M}"}]}


def test_schedule_powers_a_machine_on_in_its_window_and_off_when_time_is_up(pool, installation, cluster, machines):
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
    installation.doctor()


@pytest.mark.kubelet
def test_wake_on_lan_powers_a_machine_on_and_ssh_powers_it_off(pool, installation, power, machines):
    machine, other = machines
    host_key, client_key = (asyncssh.generate_private_key("ssh-ed25519") for _ in range(2))
    pool.create_secret("ssh", {"ssh-privatekey": client_key.export_private_key().decode()})
    ssh = {"host": machine.node_name, "port": 2222, "secretName": "ssh"}
    ssh["hostKey"] = host_key.export_public_key().decode().strip()
    pool.define(machine, power={"startup": {"wakeOnLan": power.wake_on_lan(machine.name)}, "shutdown": {"ssh": ssh}})
    pool.define(other)

    pool.create_claim(machine)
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
    installation.doctor()


@pytest.mark.kubelet
def test_agent_daemonset_reclaims_a_machine_when_its_owner_starts_a_program(
    pool, installation, cluster, workload, machines
):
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
    installation.command("return", machine.name, IN_POOLS)

    pool.until_ready(machine)
    cluster.until("the workload runs again", workload.running)
    assert pool.commands(machine) == ["on"]
    installation.doctor()
    # A returned machine stays on for ten minutes, which the cleanup would have to wait for.
    cluster.patch(f"{SLOTS}/{machine.name}", {"metadata": {"annotations": {names.ANNOTATION_RETURN_UNTIL: None}}})


def test_machine_recovers_from_a_time_in_the_future(pool, cluster, machines):
    machine, _ = machines
    pool.define(machine)
    pool.create_claim(machine)
    pool.until_ready(machine)
    future = format_time(datetime.now(UTC) + timedelta(365))
    last_claim = {"name": "old", "phase": "completed", "finishedAt": future}
    cluster.patch(f"{SLOTS}/{machine.name}/status", {"status": {"lastClaim": last_claim}})

    cluster.until("the time is corrected", lambda: pool.slot(machine)["status"]["lastClaim"]["finishedAt"] < future)

    assert pool.commands(machine) == ["on"]
    pool.delete_claim(machine)
    pool.until_off(machine)


def test_uninstall_leaves_the_machine_on_and_no_objects(pool, installation, cluster, machines):
    machine, other = machines
    pool.define(machine)
    pool.define(other)
    pool.create_claim(machine)
    pool.until_ready(machine)
    assert machine.name in installation.command("uninstall-check", code=1)
    installation.doctor()
    manifests = installation.manifests()

    pool.remove()
    installation.command("uninstall-check")
    installation.uninstall()

    assert (machine.is_on(), machine.node()["spec"].get("unschedulable"), pool.commands(machine)) == (
        True,
        None,
        ["on"],
    )
    assert cluster.kubectl("get", "--ignore-not-found", "-oname", "-f", "-", stdin=manifests).stdout == ""
