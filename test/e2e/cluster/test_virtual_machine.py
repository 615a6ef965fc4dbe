"""Scenarios that need a real kernel. `make e2e-vm` runs them, and the tutorial, on a QEMU guest.

Each starts with a running guest that the operator cannot access, and adds it to a pool with `init`.
The activity check counts `guest.run` as a command over SSH, so do not poll with it while a power-off is due.
"""

import contextlib
import itertools
import re
import shlex
import subprocess
import sys
import time
from datetime import datetime

import pytest
from environments.guest import GuestBmc, boot_id, qemu_state, run_setup_script, wake_with_pod
from environments.machines import GROUP, set_power_manually
from environments.pool import GROUPS, JOBS, RECLAIMS, SECRETS
from environments.workload import NAMESPACE

from kube_sandbox.apimachinery.objects import condition_is, uid

pytestmark = pytest.mark.timeout(0)

POWER_OFF = ("--power=wakeOnLan+ssh",)
SUSPEND = (*POWER_OFF, "--set=ssh.command=systemctl suspend")
AGENT_NAMESPACE = "homelab-autoscaler-agent"
SHUTDOWN_HOOK = "/usr/lib/systemd/system-shutdown/e2e"
KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"
RESET_GUEST = f"""
rm -rf /home/autoscaler/.ssh /etc/sudoers.d/homelab-autoscaler /run/wake-on /var/lib/e2e-volume {SHUTDOWN_HOOK}
rm -rf /home/homelab-check/.ssh /etc/sudoers.d/homelab-check /var/lib/systemd/linger/alice /etc/homelab-autoscaler
rm -f /etc/systemd/system/*.wants/kubelet-after-sleep* /etc/systemd/system/*.wants/wake-on-lan*
rm -f /etc/systemd/system/*.wants/e2e-disk-check*
systemctl stop 'e2e-rsync*'
pkill -KILL --full '^(/usr/bin/sleep|sleep|/var/tmp/e2e-game) 1d' || true
if [ -e {KUBELET_CONFIG}.original ]; then
  mv {KUBELET_CONFIG}.original {KUBELET_CONFIG}
  systemctl restart kubelet
fi
"""
ADD_DESKTOP_USER = """
id alice 2>/dev/null || useradd --create-home alice
printf '%s required pam_%s.so\\n' auth permit account permit session systemd >/etc/pam.d/e2e
loginctl enable-linger alice
systemctl start user@$(id -u alice)
"""
START_TRANSFER = """
ssh-keygen -q -t ed25519 -N '' -f /run/e2e-key
cat /run/e2e-key.pub >>/root/.ssh/authorized_keys
truncate --size=1G /run/e2e-file
systemd-run --collect --unit=e2e-rsync rsync --bwlimit=1 -e 'ssh -i /run/e2e-key -o StrictHostKeyChecking=no' \
  /run/e2e-file 127.0.0.1:/var/tmp
"""
DROP_IN = "/etc/homelab-autoscaler/activity.d/film"
ADD_LATE_USE = f"""
echo 'mkdir /run/e2e-asked && echo idle || echo in use: a film has begun' | install -D /dev/stdin {DROP_IN}
"""
# This delays the next boot by more than a boot window, before the network is up.
ADD_DISK_CHECK = """
cat >/etc/systemd/system/e2e-disk-check.service <<EOF
[Unit]
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target network-pre.target
[Service]
Type=oneshot
ExecStart=sleep 840
ExecStart=touch /run/e2e-disk-checked
[Install]
WantedBy=sysinit.target
EOF
systemctl --quiet enable e2e-disk-check
"""
LOGIND = "busctl call org.freedesktop.login1"
LOGIN = "root used a terminal in the last hour"


@pytest.fixture
def guest(machines):
    return machines[0]


@pytest.fixture
def pool(empty_pool, installation, cluster, guest):
    """Replaces the fixture of conftest.py: the guest is on, and `init` has yet to create the Group."""
    installation.install(host_access=True)
    set_power_manually(guest, on=True)
    guest.run(RESET_GUEST)
    cluster.kubectl("uncordon", guest.name)
    yield empty_pool
    empty_pool.remove()
    cluster.delete(SECRETS)


@pytest.fixture
def init(pool, installation, guest, tmp_path):
    """A function that runs `init` with further flags, and pastes the commands that it prints into the guest."""

    def run(*flags):
        common = (f"--pool={GROUP}", "--autoscaling=wake-on-demand", f"--file={tmp_path / 'pool.yaml'}", "--apply")
        output = installation.command("init", guest.name, *common, *flags)
        if "--power=ipmi" not in flags:
            run_setup_script(guest, output)
        pool.until_ready(guest)

    return run


@pytest.fixture
def bmc(e2e_environment, tmp_path):
    with GuestBmc(tmp_path, e2e_environment.power_url) as running:
        yield running


def ipmi_flags(bmc):
    password = bmc.folder / "password"
    password.write_text(bmc.secrets["password"])
    settings = (f"--set=ipmi.address={bmc.address}", f"--set=ipmi.username={bmc.secrets['username']}")
    return ("--power=ipmi", *settings, f"--secret-file=ipmi.password={password}")


def wait_until_off(pool, guest):
    """Wait until the operator reports the guest as off, and return QEMU's state."""
    guest.cluster.until("the slot is off and unclaimed", lambda: not pool.claims(guest) and pool.phase(guest) == "off")
    return qemu_state()


def unclaim(pool, guest):
    """Release the guest, and return QEMU's state when the operator reports it as off."""
    pool.delete_claim(guest)
    return wait_until_off(pool, guest)


def wait_for_value(cluster, read, expected):
    """Wait until `read` returns `expected`. A failure shows the values that it has returned."""
    seen = []

    def matches():
        seen.append(read())
        return seen[-1] == expected

    with contextlib.suppress(AssertionError):
        cluster.until(expected, matches)
    assert seen[-1] == expected, [value for value, _ in itertools.groupby(seen)]


def wait_until_in_use(pool, guest, reason):
    def message():
        status = pool.slot(guest)["status"]
        if not guest.is_on():
            pytest.fail(f"powered off although {reason}: {status}")
        conditions = {(c["type"], c["status"]): c.get("message") for c in status["conditions"]}
        return conditions.get(("Waiting", "True"), conditions)

    wait_for_value(guest.cluster, message, f"in use: {reason}")


def wait_for_answer(guest, answer, flags=""):
    wait_for_value(guest.cluster, lambda: guest.run(f"homelab-activity-check {flags} || true").strip(), answer)


@contextlib.contextmanager
def logged_in(guest):
    """Keep a shell open in an SSH terminal."""
    command = [*shlex.split(guest.exec_command), "-tt", guest.name]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as client:
        try:
            wait_for_answer(guest, f"in use: {LOGIN}")
            yield
        finally:
            client.terminate()


def start_inhibitor(guest, name, flags="--what=shutdown"):
    guest.run(f"systemd-run --collect --unit=e2e-{name} systemd-inhibit {flags} --who={name} --why=copying sleep 1d")
    guest.cluster.until(f"the inhibitor {name} is active", lambda: name in guest.run("systemd-inhibit --list"))


def start_graphical_session(guest, session_class):
    """Register a session of alice with logind, as a display manager does, and return its ID."""
    unit = f"e2e-{session_class}"
    session = f"-p User=alice -p PAMName=e2e -E XDG_SESSION_TYPE=wayland -E XDG_SESSION_CLASS={session_class}"
    guest.run(f"systemd-run --collect --unit={unit} {session} sleep 1d")
    pid = guest.run(f"systemctl show --value -p MainPID {unit}").strip()
    wait_for_value(guest.cluster, lambda: guest.run(f"cat /proc/{pid}/comm"), "sleep\n")
    cgroup = guest.run(f"cat /proc/{pid}/cgroup")
    assert "session-" in cgroup, guest.run("journalctl --lines=50")
    return re.search(r"session-(\w+)", cgroup)[1]


def failed_jobs(cluster):
    return [job["metadata"]["name"] for job in cluster.items(JOBS) if job["status"].get("failed")]


@pytest.mark.vm
@pytest.mark.parametrize("sleep", ["restart", "keepNode"])
def test_pending_pod_resumes_a_suspended_machine(sleep, init, pool, installation, cluster, guest, workload):
    init(*SUSPEND)
    if sleep == "keepNode":  # The mode for a machine that does not restart its kubelet.
        pool.change(guest, power={"sleep": sleep})
        guest.run("systemctl --quiet disable kubelet-after-sleep")
    boot, kubelet, node = boot_id(guest), guest.run("pidof kubelet"), uid(guest.node())

    assert unclaim(pool, guest) == "suspended"
    asleep_at = time.time()
    wake_with_pod(guest, workload)
    pool.until_ready(guest)

    assert boot_id(guest) == guest.node()["status"]["nodeInfo"]["bootID"] == boot
    assert (guest.run("pidof kubelet") == kubelet) == (sleep == "keepNode")
    assert uid(guest.node()) == node
    # The guest has no NTP. It reads the time from its hardware clock, in whole seconds, at each boot and resume.
    assert time.time() - 5 < float(guest.run("date +%s.%N")) < time.time() + 5
    lease = cluster.get(f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{guest.name}")
    assert datetime.fromisoformat(lease["spec"]["renewTime"]).timestamp() > asleep_at
    (pod,) = workload.pods()
    assert pod["status"]["containerStatuses"][0]["restartCount"] == 0
    assert (pool.commands(guest), failed_jobs(cluster)) == (["on"], [])
    installation.doctor()


@pytest.mark.vm
def test_ipmi_forces_power_off_only_when_the_shutdown_hangs(bmc, init, pool, installation, cluster, guest):
    init(*ipmi_flags(bmc), "--set=ipmi.hardAfterSeconds=120")
    boot = boot_id(guest)

    assert unclaim(pool, guest) == "shutdown"
    pool.create_claim(guest)
    pool.until_ready(guest)
    assert boot_id(guest) != boot
    assert bmc.verbs() == ["stop", "start"]

    guest.run("systemd-run --collect --unit=e2e-hang -p KillSignal=CONT -p TimeoutStopSec=infinity sleep 1d")
    pool.delete_claim(guest)
    cluster.until("the kubelet has stopped", lambda: not guest.is_ready())
    assert qemu_state() == "running"
    assert wait_until_off(pool, guest) == "unpowered"
    assert (bmc.verbs(), failed_jobs(cluster)) == (["stop", "start", "stop", "kill"], [])
    installation.doctor()


@pytest.mark.vm
def test_boot_that_outlasts_its_window_keeps_its_power(bmc, init, pool, installation, cluster, guest, workload):
    init(*ipmi_flags(bmc), "--set=ipmi.hardAfterSeconds=120")
    guest.run(ADD_DISK_CHECK)
    assert unclaim(pool, guest) == "shutdown"

    workload.set_replicas(1)
    cluster.until("the boot has failed", lambda: pool.slot(guest)["status"]["displayStatus"] == "Problem")
    cluster.until("the silence is reported", lambda: condition_is(pool.slot(guest), "PowerUnknown"))
    assert f"off {guest.name} --force" in " ".join(installation.command("explain", guest.name).split())
    cluster.until("the pod runs", workload.running)

    guest.run("test -e /run/e2e-disk-checked")
    assert bmc.verbs() == ["stop", "start"]
    cluster.until("the problem has ended", lambda: pool.slot(guest)["status"]["displayStatus"] == "On")


@pytest.mark.vm
def test_machine_stays_off_after_graceful_node_shutdown(
    init, pool, installation, e2e_environment, cluster, guest, workload
):
    guest.run(f"sed -i.original 's/^shutdownGracePeriod:.*/shutdownGracePeriod: 30s/' {KUBELET_CONFIG}")
    guest.run("systemctl restart kubelet")
    cluster.until("the kubelet delays shutdowns", lambda: "kubelet" in guest.run("systemd-inhibit --list"))
    init(*POWER_OFF)
    cluster.patch(f"{GROUPS}/{GROUP}", {"spec": {"nodeObjects": "Keep"}})
    daemon_set = workload.daemon_set("daemon", e2e_environment.image, installation.leader()["spec"]["nodeName"])
    cluster.create(f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets", daemon_set)
    cluster.until("the DaemonSet's pod runs", lambda: workload.running("daemon"))
    node = uid(guest.node())

    pool.delete_claim(guest)
    cluster.until("the kubelet announces the shutdown", lambda: "node is shutting down" in str(guest.node()["status"]))
    assert wait_until_off(pool, guest) == "shutdown"
    time.sleep(60)  # The pod that the DaemonSet has created for the kept Node must not wake the machine.

    assert (qemu_state(), pool.claims(guest), pool.commands(guest)) == ("shutdown", [], [])
    assert "Pending" in [pod["status"]["phase"] for pod in workload.pods("daemon")]
    assert condition_is(guest.node(), "Suspended")
    installation.doctor()
    wake_with_pod(guest, workload)
    cluster.until("the DaemonSet's pod runs again", lambda: workload.running("daemon"))
    assert (uid(guest.node()), failed_jobs(cluster)) == (node, [])


@pytest.mark.vm
def test_inhibitor_blocks_the_shutdown_until_it_ends(init, pool, installation, cluster, guest, workload):
    init(*POWER_OFF)
    cluster.patch(f"{GROUPS}/{GROUP}", {"spec": {"wakeOnDemand": {"idleTimeout": "1m"}}})
    assert unclaim(pool, guest) == "shutdown"  # The claim from init is never released as idle.
    wake_with_pod(guest, workload)
    pool.until_ready(guest)
    boot = boot_id(guest)
    pool.change(guest, activityCheck=None)  # The check would find the inhibitor before the power-off command does.
    start_inhibitor(guest, "backup")

    events = f"/api/v1/events?fieldSelector=involvedObject.uid%3D{uid(pool.slot(guest))}"
    workload.set_replicas(0)
    cluster.until(
        "an event names the inhibitor, or the shutdown succeeds",
        lambda: "backup: copying" in str(cluster.items(events)) or not guest.is_on(),
    )
    assert qemu_state() == "running"
    cluster.until("explain names the inhibitor", lambda: "inhibitor" in installation.command("explain", guest.name))

    workload.scale(1)  # The pod takes the cordoned node back.
    assert list(workload.running().values()) == [guest.node_name]
    assert (boot_id(guest), pool.commands(guest)) == (boot, ["on"])

    workload.scale(0)
    guest.run("systemctl stop e2e-backup")  # This fails unless the backup is still running.
    assert wait_until_off(pool, guest) == "shutdown"
    installation.doctor()


@pytest.mark.vm
def test_activity_check_reads_sessions_and_inhibitors_from_logind(init, guest):
    init(*POWER_OFF)
    guest.run(ADD_DESKTOP_USER)
    start_graphical_session(guest, "greeter")
    start_inhibitor(guest, "delayer", "--what=shutdown:sleep --mode=delay")
    start_inhibitor(guest, "buttons", "--what=handle-power-key:handle-lid-switch")
    wait_for_answer(guest, "idle")

    session = start_graphical_session(guest, "user")
    wait_for_answer(guest, "in use: alice has a graphical session", "--sleep")
    path = guest.run(f"{LOGIND} /org/freedesktop/login1 org.freedesktop.login1.Manager GetSession s {session}")
    guest.run(f"{LOGIND} {path.split()[1]} org.freedesktop.login1.Session SetLockedHint b true")
    start_inhibitor(guest, "player", "--what=sleep")
    wait_for_answer(guest, "in use: alice has a graphical session; player inhibits sleep")
    wait_for_answer(guest, "in use: player inhibits sleep", "--sleep")

    guest.run("systemctl stop 'e2e-*'")
    job = guest.run("env -i nohup sleep 1d >/dev/null 2>&1 & echo $!")  # Only its cgroup shows the login.
    wait_for_answer(guest, "in use: root is running sleep")
    guest.run(f"kill {job}")
    wait_for_answer(guest, "idle")


@pytest.mark.vm
def test_activity_check_keeps_the_machine_on_until_use_ends_or_is_overridden(
    init, pool, installation, cluster, guest, workload
):
    init(*POWER_OFF)
    cluster.patch(f"{GROUPS}/{GROUP}", {"spec": {"wakeOnDemand": {"idleTimeout": "1m"}}})
    with logged_in(guest):  # Force comes first, because the claim from init is never released as idle.
        start_inhibitor(guest, "backup")
        wait_for_answer(guest, f"in use: backup inhibits shutdown; {LOGIN}")
        installation.command("off", guest.name, "--force")
        assert wait_until_off(pool, guest) == "shutdown"

    installation.command("auto", guest.name)
    wake_with_pod(guest, workload)
    pool.until_ready(guest)
    boot = boot_id(guest)
    wait_for_answer(guest, "idle")
    with logged_in(guest):
        workload.scale(0)
        wait_until_in_use(pool, guest, LOGIN)
        assert f"in use: {LOGIN}" in installation.command("status")
        assert LOGIN in " ".join(installation.command("explain", guest.name).split())
        guest.run("tmux new-session -d sleep 1d")  # Each use starts before the previous one ends.
    wait_until_in_use(pool, guest, "root is running sleep")

    assert not guest.node()["spec"].get("unschedulable")
    workload.scale(1)
    assert list(workload.running().values()) == [guest.node_name]
    workload.scale(0)

    guest.run(START_TRANSFER)
    wait_for_answer(guest, "in use: root is running rsync; root is running sleep")
    guest.run("tmux kill-server")
    wait_until_in_use(pool, guest, "root is running rsync")

    assert (boot_id(guest), pool.commands(guest)) == (boot, ["on"])
    guest.run("systemctl stop e2e-rsync")  # This fails unless the transfer is still running.
    assert wait_until_off(pool, guest) == "shutdown"
    installation.doctor()


@pytest.mark.vm
def test_activity_check_runs_again_before_a_shutdown_script(init, pool, installation, cluster, guest):
    init(*POWER_OFF)
    script = pool.script(guest, "off") | {"timeoutSeconds": 300}
    pool.change(guest, shutdownPodSpec=script, power={"shutdown": None})
    guest.run(ADD_LATE_USE)
    installation.command("auto", guest.name)
    wait_until_in_use(pool, guest, "a film has begun")
    cluster.until("the node is uncordoned", lambda: not guest.node()["spec"].get("unschedulable"))
    assert (len(failed_jobs(cluster)), pool.commands(guest)) == (1, [])

    guest.run(f"rm {DROP_IN}")
    assert wait_until_off(pool, guest) == "shutdown"
    assert pool.commands(guest) == ["off"]


@pytest.mark.vm
def test_machine_that_its_user_suspends_gets_no_power_off_and_rejoins(init, pool, installation, cluster, guest):
    init(*POWER_OFF)
    pool.change(guest, startupPodSpec=pool.script(guest, "on") | {"timeoutSeconds": 300}, power={"startup": None})
    start_inhibitor(guest, "backup")
    boot, node = boot_id(guest), uid(guest.node())
    installation.command("auto", guest.name)
    wait_until_in_use(pool, guest, "backup inhibits shutdown")

    guest.run("systemd-run --on-active=2 --timer-property=AccuracySec=1 systemctl suspend")
    cluster.until("the slot is off", lambda: pool.phase(guest) == "off")
    assert qemu_state() == "suspended"
    pool.create_claim(guest)
    pool.until_ready(guest)
    assert (boot_id(guest), uid(guest.node()), pool.commands(guest)) == (boot, node, ["on"])


@pytest.mark.vm
def test_file_on_local_volume_survives_power_loss(init, pool, installation, cluster, guest, workload):
    init(*POWER_OFF)
    guest.run("install -d -m 777 /var/lib/e2e-volume; sync")
    volume = workload.mount_local_volume(guest.name, "/var/lib/e2e-volume")
    workload.scale(1)
    (first_pod,) = workload.running()

    def written():
        return guest.run("cat /var/lib/e2e-volume/pods 2>/dev/null || true").split()

    cluster.until("the pod has written", written)
    guest.run("sync /var/lib/e2e-volume/pods")
    boot, identities = boot_id(guest), (uid(guest.node()), uid(cluster.get(volume)))

    guest.power.cut_power(guest.name)
    cluster.until("the Node is not ready", lambda: not guest.is_ready())
    cluster.until("the operator wakes the machine", lambda: pool.commands(guest))
    pool.until_ready(guest)

    (second_pod,) = cluster.until("a pod runs again", workload.running)
    cluster.until("the file has the old and the new line", lambda: written() == [first_pod, second_pod])
    assert boot_id(guest) != boot
    assert (uid(guest.node()), uid(cluster.get(volume))) == identities
    installation.doctor()


@pytest.mark.vm
def test_agent_sees_a_program_start_through_process_events(init, pool, cluster, guest, workload):
    init(*POWER_OFF)
    pool.change(guest, killIfCommands=["comm:e2e-game"])
    workload.scale(1)

    def agent_log():
        return "".join(cluster.logs(AGENT_NAMESPACE).values())

    cluster.until("the agent has subscribed", lambda: "watching kernel process events" in agent_log())
    assert not cluster.items(RECLAIMS)

    guest.run("cp /bin/sleep /var/tmp/e2e-game; systemd-run --collect --unit=e2e-game /var/tmp/e2e-game 1d")

    (reclaim,) = cluster.until("the machine is reclaimed", lambda: cluster.items(RECLAIMS))
    cluster.until("the workload has stopped", lambda: not workload.running())
    assert "e2e-game" in str(reclaim["spec"])
    assert "poll" not in agent_log()
    guest.run("systemctl stop e2e-game")  # This fails unless the machine and the program are still running.


@pytest.mark.power_cycles
@pytest.mark.parametrize("mode", ["boot", "resume", "slow_shutdown"])
def test_repeated_power_cycles_succeed(mode, init, pool, cluster, guest, workload, pytestconfig, capsys):
    init(*(SUSPEND if mode == "resume" else POWER_OFF))
    if mode == "slow_shutdown":  # systemd runs this without a network, so the guest seems off and misses a packet.
        guest.run(f"printf '#!/bin/sh\\nsleep 85\\n' | install -D /dev/stdin {SHUTDOWN_HOOK}")
    end = time.monotonic() + 60 * pytestconfig.getoption("minutes")
    for cycle in itertools.count(1):
        boot = boot_id(guest)
        assert unclaim(pool, guest) == {"boot": "shutdown", "resume": "suspended", "slow_shutdown": "running"}[mode]
        seconds = wake_with_pod(guest, workload)
        pool.until_ready(guest)
        with capsys.disabled():
            sys.stderr.write(f"\ncycle {cycle}, seconds until: {seconds}\n")

        assert (boot_id(guest) == boot) == (mode == "resume")
        assert (pool.commands(guest), failed_jobs(cluster)) == (["on"] * cycle, [])
        if cycle >= 3 and time.monotonic() >= end:
            break
        workload.set_replicas(0)
        cluster.until("the pod is gone", lambda: not workload.pods())
