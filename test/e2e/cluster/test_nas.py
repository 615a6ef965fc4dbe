"""docs/use-cases/nas.md on the QEMU guest of `make e2e-vm`, which leaves the cluster for this scenario.

Pods use the annotation instead of a volume, because mounting NFS would need support in the kernel of the host.
"""

import contextlib
import os
import re
import shlex
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml
from environments import nfs_app
from environments.cluster import KUBECTL
from environments.following_app import FollowingApp
from environments.guest import boot_id, qemu_state, run_setup_script, wait_for_syns_to_watcher
from environments.machines import set_power_manually
from environments.pool import JOBS, SECRETS
from environments.workload import NAMESPACE
from installed.cluster import ROOT

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.power.activity import SCRIPT_PATH
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.connection_record import ConnectionRecord
from homelab_autoscaler.slot.timetable_record import TimetableRecord

pytestmark = [pytest.mark.vm, pytest.mark.timeout(0)]

EXAMPLE = ROOT / "examples/nas"
RESTIC_IMAGE = "localhost/homelab-e2e-restic:e2e"  # From hack/kind/vm/images.sh.
LIBNFS_IMAGE = "localhost/homelab-e2e-libnfs:e2e"
SHUTDOWN_JOBS = f"{JOBS}?labelSelector={names.LABEL_JOB_TYPE}%3D{names.JOB_TYPE_SHUTDOWN}"
REPOSITORY = "/var/tmp/e2e-restic"
SHORTEN_WINDOW = f"sed -i -e s/^MIN_WINDOW=120/MIN_WINDOW=40/ -e '/^LIMITS=/s/max-cpu 50/max-cpu 150/' {SCRIPT_PATH}"
"""On an emulated CPU, a check takes seconds. In a third of the window, its own load counts three times as much."""
START_SERVERS = """
mkdir -p /srv/share /srv/cold /run/e2e-mount
truncate -s 20M /run/e2e-disk /srv/share/music; mkfs.ext4 -qE lazy_itable_init=0,lazy_journal_init=0 /run/e2e-disk
mount -o loop,noatime /run/e2e-disk /srv/cold; mkdir /srv/cold/films; touch /srv/cold/films/film; chmod 777 /srv/share
printf '%s *(rw,insecure,no_subtree_check)\\n' /srv/share /srv/cold >/etc/exports
printf '%s\\n' '[global]' 'map to guest = bad user' '[cold]' 'path = /srv/cold' 'guest ok = yes' >/etc/samba/smb.conf
echo 'server { root /srv/share; dav_methods PUT; client_max_body_size 0; limit_rate 16k; }' \\
  >/etc/nginx/sites-enabled/default
systemctl start nfs-server smbd nginx containerd
systemd-mount -q -t nfs4 -o soft -p After=nfs-server.service localhost:/srv/cold /run/e2e-mount
ls /run/e2e-mount/films
ctr -n k8s.io run -d $(ctr -n k8s.io images ls -q | grep /pause:) e2e-$$
"""
"""The guest is also the client of an idle NFS mount. /srv/cold stands for a disk that has spun down."""
ENABLE_SERVERS = """
mkdir -p /srv/share; echo 'a sunset' >/srv/share/photo
printf '%s\\n' '[global]' 'map to guest = bad user' '[share]' 'path = /srv/share' 'guest ok = yes' >/etc/samba/smb.conf
echo 'server { root /srv/share; }' >/etc/nginx/sites-enabled/default
systemctl --quiet enable --now smbd nginx; sync
"""
ENABLE_NFS = """
mkdir -p /srv/share; touch /srv/share/database /srv/share/lease; chmod -R 777 /srv/share
echo '/srv/share *(rw,insecure,no_subtree_check)' >/etc/exports
systemctl --quiet enable --now nfs-server; sync
"""
"""To open a file for writing, libnfs also demands write access to its directory."""
ADD_TASK = """
ln -sf /usr/share/zoneinfo/Asia/Kolkata /etc/localtime
printf '%s\\n' '#!/bin/sh' 'date +%s >/srv/started; sleep 360; touch /srv/finished; sync' >/srv/nightly
chmod +x /srv/nightly
echo "$(date -d @{due_at:.0f} '+%-M %-H') * * * /srv/nightly --password=hunter2" | crontab -
systemctl --quiet enable --now cron; sync
"""
"""The task causes no load, and outlasts the idle timeout. Its time zone differs from that of the operator."""
DOWNLOAD = "import sys, urllib.request as web; print(web.urlopen(sys.argv[1]).read().decode())"
NET_ADMIN_AND_NET_RAW = "0000000000003000"
BROADCAST = """
import socket, sys, time
sender = socket.socket(type=socket.SOCK_DGRAM)
sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
while True:
    sender.sendto(bytes(400), (sys.argv[1], 1900))
    time.sleep(0.05)
"""


@pytest.fixture
def nas(machines):
    return machines[0]


def change_pod_route(cluster, verb, address):
    """Do what a network plugin does when a node leaves or joins. The watcher never answers for a route's gateway."""
    (server,) = (node["metadata"]["name"] for node in cluster.items("/api/v1/nodes"))
    subnet = f"10.244.{address.rpartition('.')[2]}.0/24"  # From hack/kind/offline/node/pod-network.
    subprocess.run(["podman", "exec", server, "ip", "route", verb, subnet, "via", address], check=True)


@pytest.fixture
def address(empty_pool, installation, cluster, nas):
    """The address of the guest, which has no kubelet and no Node until the test ends."""
    # An earlier scenario may have allowed the address.
    installation.install(host_access=True, following_apps=True, force=True)
    set_power_manually(nas, on=True)
    address = nas.address()
    assert f"address of the node {nas.name}" in installation.command("init", address, code=2)
    nas.run(f"systemctl --quiet disable --now kubelet; rm -rf {REPOSITORY} /srv/* /etc/homelab-autoscaler; sync")
    cluster.kubectl("delete", "node", nas.name)
    change_pod_route(cluster, "delete", address)
    cluster.kubectl("create", "namespace", NAMESPACE)
    yield address
    change_pod_route(cluster, "add", address)
    cluster.delete(f"/api/v1/namespaces/{NAMESPACE}")
    cluster.until("the backup is gone", lambda: not cluster.get(f"/api/v1/namespaces/{NAMESPACE}"))
    empty_pool.remove()
    cluster.delete(SECRETS)
    if nas.is_on():  # A failed test has left its servers and mounts, which would break the next scenario.
        nas.power.cut_power(nas.name)
        cluster.until("the guest is off", lambda: not nas.is_on())
    nas.power.switch(nas.name, "on")
    restore = (
        "rm -f /var/spool/cron/crontabs/root; ln -sf /usr/share/zoneinfo/Etc/UTC /etc/localtime; "
        "systemctl --quiet disable --now nfs-server smbd nginx cron && "
        "systemctl stop nfsdcld && "  # Without its server, it can log errors in a loop, which keeps the next NAS on.
        "systemctl enable --now kubelet && sync"
    )
    enable = [*shlex.split(nas.exec_command), "-nq", nas.name, restore]
    cluster.until("the kubelet is enabled", lambda: subprocess.call(enable) == 0)
    set_power_manually(nas, on=True)


def create_cron_job(cluster, nas, address):
    """Create the example's CronJob with SFTP instead of NFS. It also reads the file back from the snapshot."""
    guest = Path(os.environ["GUEST"])
    files = {"id_ed25519": (guest / "key").read_text(), "known_hosts": (guest / "known_hosts").read_text()}
    for name, data in {"restic": {"password": "e2e"}, "ssh": files, "data": {"photo": "a sunset"}}.items():
        cluster.create(f"/api/v1/namespaces/{NAMESPACE}/secrets", {"metadata": {"name": name}, "stringData": data})
    body = yaml.safe_load((EXAMPLE / "backup.yaml").read_text())
    body["metadata"]["namespace"], body["spec"]["suspend"] = NAMESPACE, True
    pod = body["spec"]["jobTemplate"]["spec"]["template"]
    pod["metadata"] = {"annotations": {names.ANNOTATION_NEEDS_MACHINES: nas.name}}
    pod["spec"]["volumes"] = [
        {"name": volume, "secret": {"secretName": secret, "defaultMode": 0o400}}
        for volume, secret in {"data": "data", "backup": "ssh"}.items()
    ]
    (restic,) = pod["spec"]["containers"]
    restic["image"] = RESTIC_IMAGE
    restic["env"][0]["value"] = f"sftp:{address}:{REPOSITORY}"
    restic["volumeMounts"][0] |= {"mountPath": "/data/photo", "subPath": "photo"}
    restic["volumeMounts"][1]["mountPath"] = "/root/.ssh"
    restic["env"].append({"name": "TMPDIR", "value": "/root"})
    restic["command"][-1] += "restic dump latest /data/photo"
    wait = ["ssh", "-oConnectionAttempts=600", address, "true"]
    pod["spec"]["initContainers"] = [restic | {"name": "wait", "command": wait}]
    cluster.create(f"/apis/batch/v1/namespaces/{NAMESPACE}/cronjobs", body)


@contextlib.contextmanager
def running(*command):
    """Run a client on this computer for the whole block."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as client:
        try:
            yield
            assert client.poll() is None, f"{command[0]} was interrupted"
        finally:
            client.terminate()


def empty_file(path, size):
    with path.open("wb") as file:
        file.truncate(size)
    return path


@pytest.fixture
def add_nas(address, nas, installation, tmp_path):
    """Return a function that follows the page until the power test, with flags for `init` and `wakeOnDemand`."""

    def add(*flags, **wake_on_demand):
        group, file = next(yaml.safe_load_all((EXAMPLE / "pool.yaml").read_text())), tmp_path / "pool.yaml"
        group["spec"]["wakeOnDemand"] |= wake_on_demand
        file.write_text(yaml.safe_dump(group))
        flags += (f"--address={address}", "--pool=storage", f"--file={file}", "--power=wakeOnLan+ssh", "--apply")
        output = installation.command("init", nas.name, *flags, "--yes")
        assert f"probes.allowed={{other.invalid,{address}}}" in output
        run_setup_script(nas, output)

    return add


def report(text):
    """Print a measurement for the documentation. Pass `-s` to see it."""
    sys.stdout.write(f"{text}\n")


def last_check(pool, nas):
    return ActivityRecord.read(Node.from_json(pool.slot(nas)))


def wait_for_use(pool, nas, reason):
    """Wait until two checks in a row have reported only this reason."""
    checks = set()

    def is_repeated():
        check = last_check(pool, nas)
        checks.add(check.job_uid) if re.fullmatch(reason, check.message) else checks.clear()
        return len(checks) == 2

    nas.cluster.until(reason, is_repeated)
    assert qemu_state() == "running"
    report(last_check(pool, nas).message)


def wait_until_off(pool, nas):
    """Wait for the power-off, and print each answer of the check, so that a failure shows what kept the NAS on."""
    reported = {""}

    def is_off():
        check = last_check(pool, nas)
        if check.job_uid not in reported:
            reported.add(check.job_uid)
            report(f"{check.answered_at:%X} {check.answer}: {check.message}")
        return pool.phase(nas) == "off" and qemu_state() == "shutdown"

    nas.cluster.until("the NAS is off", is_off)


def test_nas_wakes_for_a_backup_and_stays_on_during_a_copy(
    add_nas, address, nas, empty_pool, installation, cluster, tmp_path
):
    pool = empty_pool
    add_nas(idleTimeout="1m")
    nas.run(SHORTEN_WINDOW)
    boot = boot_id(nas)
    installation.command("power", "test", nas.name, "--yes")
    assert boot_id(nas) != boot
    wait_until_off(pool, nas)

    create_cron_job(cluster, nas, address)
    cluster.kubectl("create", "job", "first", "--from=cronjob/nightly", f"--namespace={NAMESPACE}")
    cluster.until("the NAS is ready", lambda: pool.phase(nas) == "ready")
    film = empty_file(tmp_path / "film", 50_000_000)
    with running("scp", *shlex.split(nas.exec_command)[1:], "-l80", film, f"{nas.name}:/run"):
        job = f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs/first"
        cluster.until("the backup has succeeded", lambda: cluster.get(job)["status"].get("succeeded"))
        assert "a sunset" in cluster.kubectl("logs", "job/first", f"--namespace={NAMESPACE}").stdout
        wait_for_use(pool, nas, "root is running sftp.*")

    wait_until_off(pool, nas)
    assert (pool.commands(nas), nas.node()) == (["on", "on"], None)


def watcher_pod(cluster):
    """Return the watcher's pod, after checking its node and the capabilities of its process."""
    (pod,) = cluster.items(f"/api/v1/namespaces/{names.WATCHER_NAMESPACE}/pods")
    labels = cluster.get(f"/api/v1/nodes/{pod['spec']['nodeName']}")["metadata"]["labels"]
    assert "node-role.kubernetes.io/control-plane" in labels
    in_pod = ("exec", f"--namespace={names.WATCHER_NAMESPACE}", pod["metadata"]["name"], "--")
    status = cluster.kubectl(*in_pod, "cat", "/proc/1/status").stdout
    assert re.findall(r"Cap(?:Prm|Eff|Bnd):\s+(\w+)", status) == [NET_ADMIN_AND_NET_RAW] * 3
    return pod


def wait_until_watched(pool, nas, address):
    """Wait until the NAS is off, and two of the operator's probes have reached the watcher without waking it."""
    wait_until_off(pool, nas)
    commands, request = pool.commands(nas), connection_record(pool, nas).request
    wait_for_syns_to_watcher(nas, address, port=80, connections=2)
    assert (pool.commands(nas), connection_record(pool, nas).request) == (commands, request)
    assert (pool.phase(nas), qemu_state()) == ("off", "shutdown")


def connection_record(pool, nas):
    return ConnectionRecord.read(Node.from_json(pool.slot(nas)))


def assert_wakes(pool, nas, installation, command, client):
    """Run a command that reads the photo once while the NAS is off, and again after the boot."""
    started_at = time.monotonic()

    def attempt():
        result = subprocess.run(command, input="", capture_output=True, text=True, timeout=300, check=False)
        return result.stdout + result.stderr, time.monotonic() - started_at

    with ThreadPoolExecutor() as threads:
        first = threads.submit(attempt)
        nas.cluster.until("the connection has started the NAS", lambda: qemu_state() == "running")
        report(f"{client}: powered on after {time.monotonic() - started_at:.1f} s")
        assert client in installation.command("explain", nas.name)
        nas.cluster.until("the NAS is ready", lambda: pool.phase(nas) == "ready")
        report(f"ready after {time.monotonic() - started_at:.1f} s")
        # Whether the first attempt succeeds depends on the client's timeout and on the speed of the boot.
        report("the first attempt printed {!r} after {:.1f} s".format(*first.result()))
    nas.run("systemctl is-system-running --wait || true")
    assert "a sunset" in attempt()[0]


def test_connection_from_the_lan_or_from_a_pod_wakes_nas(
    add_nas, address, nas, empty_pool, installation, cluster, e2e_environment
):
    pool = empty_pool
    nas.run(ENABLE_SERVERS)
    add_nas("--wake-ports=22,80,445", idleTimeout="1m")  # The operator probes port 80.
    nas.run(SHORTEN_WINDOW)
    installation.command("power", "test", nas.name, "--yes")
    watcher, pods = watcher_pod(cluster), f"/api/v1/namespaces/{NAMESPACE}/pods"
    container = {"name": "client", "image": e2e_environment.image, "command": ["sh"], "stdin": True}
    spec = {"nodeName": watcher["spec"]["nodeName"], "containers": [container], "terminationGracePeriodSeconds": 0}
    cluster.create(pods, {"metadata": {"name": "client"}, "spec": spec})
    cluster.until("the pod runs", lambda: cluster.get(f"{pods}/client")["status"]["phase"] == "Running")

    wait_until_watched(pool, nas, address)
    assert f"a connection to port 22 or 80 or 445 of {address} wakes" in installation.command("doctor")
    this_computer = urlsplit(e2e_environment.power_url).hostname
    smbclient = ["smbclient", "-N", f"//{address}/share", "-c", "get photo -"]
    assert_wakes(pool, nas, installation, smbclient, f"{this_computer}, port 445")

    wait_until_watched(pool, nas, address)
    in_pod = [KUBECTL, "exec", f"--namespace={NAMESPACE}", "client", "--", "python", "-c", DOWNLOAD]
    assert_wakes(
        pool, nas, installation, [*in_pod, f"http://{address}/photo"], f"{watcher['status']['hostIP']}, port 80"
    )

    wait_until_off(pool, nas)
    assert pool.commands(nas) == ["on"] * 3
    assert watcher_pod(cluster)["status"]["containerStatuses"][0]["restartCount"] == 0


def test_stream_and_upload_keep_nas_on_until_they_end(add_nas, address, nas, empty_pool, installation, tmp_path):
    add_nas(idleTimeout="1m")
    nas.run(SHORTEN_WINDOW + START_SERVERS)
    with running("curl", "-s", f"{address}/music"):
        installation.command("auto", nas.name)
        wait_for_use(empty_pool, nas, r"the network sends [\d.]+ kB/s \(activity.conf: max-sent 10\)")
        assert "max-sent 10" in installation.command("explain", nas.name)
    with running("curl", "-s", "--limit-rate", "200k", "-T", empty_file(tmp_path / "film", 10**9), f"{address}/film"):
        wait_for_use(empty_pool, nas, r"the network receives [\d.]+ kB/s \(activity.conf: max-received 50\)")
    wait_until_off(empty_pool, nas)


def test_idle_server_powers_off_after_a_gigabyte_over_nfs(
    add_nas, address, nas, empty_pool, installation, cluster, tmp_path
):
    """The idle timeout and the windows of the counters have their default values."""
    add_nas()
    nas.run(START_SERVERS)
    pods, needs = f"/api/v1/namespaces/{NAMESPACE}/pods", {names.ANNOTATION_NEEDS_MACHINES: nas.name}
    container = {"name": "wait", "image": RESTIC_IMAGE, "command": ["sh"], "stdin": True}
    cluster.create(pods, {"metadata": {"name": "backup", "annotations": needs}, "spec": {"containers": [container]}})
    cluster.until("the pod runs", lambda: cluster.get(f"{pods}/backup")["status"]["phase"] == "Running")
    installation.command("auto", nas.name)

    with (
        running("smbclient", "-N", f"//{address}/cold", "-c", "notify films"),
        running(sys.executable, "-c", BROADCAST, address.rpartition(".")[0] + ".255"),
    ):
        cluster.until("the SMB client is connected", lambda: "films" in nas.run("smbstatus --locks"))
        assert "a file is open over NFS" in nas.run(f"exec 5</run/e2e-mount/films/film; {SCRIPT_PATH} --counters")
        read_disk = "cat /sys/block/$(findmnt -no SOURCE /srv/cold | cut -d / -f 3)/stat"
        check = f"sync; echo 3 >/proc/sys/vm/drop_caches; {read_disk}; {SCRIPT_PATH} --counters; {read_disk}"
        before, _, after = nas.run(check).splitlines()
        assert before == after

        backup = empty_file(tmp_path / "backup", 2**30)
        subprocess.run(["nfs-cp", backup, f"nfs://{address}/srv/share/backup"], check=True, timeout=600)
        cluster.kubectl("delete", "pod", "backup", "--now", f"--namespace={NAMESPACE}")
        ended_at = time.monotonic()
        report(nas.run(f"sed 's/sleep 5/sleep 240/' {SCRIPT_PATH} | sh -s -- --measure"))
        answers = set()
        cluster.until(
            "a shutdown",
            lambda: answers.add(last_check(empty_pool, nas).answer) or cluster.items(SHUTDOWN_JOBS),
        )
        assert answers <= {None, Activity.IDLE}
    wait_until_off(empty_pool, nas)
    report(f"off after {(time.monotonic() - ended_at) / 60:.1f} minutes")


def test_following_app_closes_its_file_over_nfs_before_the_power_off(
    add_nas, address, nas, empty_pool, installation, cluster
):
    def until_open():
        app.until_running()
        logs = ("logs", "deployment/follower", f"--namespace={NAMESPACE}")
        cluster.until("the app has opened its file", lambda: "is open" in cluster.kubectl(*logs, check=False).stdout)

    add_nas(idleTimeout="1m")
    nas.run(SHORTEN_WINDOW + ENABLE_NFS)
    installation.command("on", nas.name, "--wait")
    source, url = Path(nfs_app.__file__).read_text(), f"nfs://{address}/srv/share?version=4"
    app = FollowingApp(cluster, nas.name, LIBNFS_IMAGE, "python3", "-c", source, url)
    until_open()
    assert "a file is open over NFS" in nas.run(f"{SCRIPT_PATH} --no-counters")
    boot = boot_id(nas)

    installation.command("auto", nas.name)
    app.until_stopped(lambda: qemu_state() == "running" and not cluster.items(SHUTDOWN_JOBS))
    wait_until_off(empty_pool, nas)
    assert app.scale() == (0, "1")

    installation.command("on", nas.name, "--wait")
    until_open()
    assert boot_id(nas) != boot
    assert nas.run("cat /srv/share/database").encode() == nfs_app.LAST_WRITE, "the app must be stopped only once"


def test_cron_task_wakes_nas_and_runs_to_its_end(add_nas, nas, empty_pool, installation, cluster):
    def assert_state_until(state, end):
        while datetime.now(UTC) < end:
            assert qemu_state() == state
            time.sleep(5)

    pool, boot_window = empty_pool, timedelta(seconds=Settings().boot_window())
    add_nas(idleTimeout="1m")
    nas.run(SHORTEN_WINDOW)
    installation.command("on", nas.name, "--wait")
    # The power-off must begin more than five minutes before the wake.
    due_at = (datetime.now(UTC) + boot_window + timedelta(minutes=12)).replace(second=0, microsecond=0)
    nas.run(ADD_TASK.format(due_at=due_at.timestamp()))
    boot = boot_id(nas)

    installation.command("auto", nas.name)
    wait_until_off(pool, nas)
    assert "Next: nightly at" in installation.command("explain", nas.name)
    assert "hunter2" not in str(pool.slot(nas))
    assert_state_until("shutdown", due_at - boot_window - timedelta(minutes=1))

    cluster.until("the NAS is ready", lambda: pool.phase(nas) == "ready")
    report(f"ready {(due_at - datetime.now(UTC)).total_seconds():.0f} s before the task")
    assert boot_id(nas) != boot
    assert "a scheduled task (nightly)" in installation.command("explain", nas.name)
    assert_state_until("running", due_at)
    cluster.until("the task is use", lambda: "the task nightly is running" in last_check(pool, nas).message)
    assert_state_until("running", due_at + timedelta(seconds=360))
    wait_until_off(pool, nas)

    installation.command("on", nas.name, "--wait")
    started_at = int(nas.run("test -e /srv/finished; cat /srv/started"))
    assert 0 <= started_at - due_at.timestamp() < 60
    assert not TimetableRecord.read(Node.from_json(pool.slot(nas))).missed
