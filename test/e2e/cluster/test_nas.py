"""docs/use-cases/nas.md on the QEMU guest of `make e2e-vm`, which leaves the cluster for this scenario.

The backup uses SFTP and the annotation, because NFS would need support in the kernel of the host.
"""

import contextlib
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml
from environments.guest import boot_id, qemu_state, run_setup_script
from environments.machines import set_power_manually
from environments.pool import SECRETS
from environments.workload import NAMESPACE
from installed.cluster import ROOT

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot.activity_record import ActivityRecord

pytestmark = [pytest.mark.vm, pytest.mark.timeout(0)]

EXAMPLE = ROOT / "examples/nas"
RESTIC_IMAGE = "localhost/homelab-e2e-restic:e2e"  # From hack/kind/vm/restic.sh.
REPOSITORY = "/var/tmp/e2e-restic"


@pytest.fixture
def nas(machines):
    return machines[0]


@pytest.fixture
def address(empty_pool, installation, cluster, nas):
    """The address of the guest, which has no kubelet and no Node until the test ends."""
    installation.install(host_access=True)
    set_power_manually(nas, on=True)
    address = nas.address()
    assert f"address of the node {nas.name}" in installation.command("init", address, code=2)
    nas.run(f"systemctl --quiet disable --now kubelet; rm -rf {REPOSITORY} /etc/homelab-autoscaler; sync")
    cluster.kubectl("delete", "node", nas.name)
    cluster.kubectl("create", "namespace", NAMESPACE)
    yield address
    cluster.delete(f"/api/v1/namespaces/{NAMESPACE}")
    cluster.until("the backup is gone", lambda: not cluster.get(f"/api/v1/namespaces/{NAMESPACE}"))
    if nas.is_on() and empty_pool.slot(nas):
        empty_pool.change(nas, power={"shutdown": None})
    empty_pool.remove()
    cluster.delete(SECRETS)
    nas.power.switch(nas.name, "on")
    enable = [*shlex.split(nas.exec_command), "-nq", nas.name, "systemctl enable --now kubelet && sync"]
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
def copying(nas, file):
    """Copy a file to the guest so slowly that the copy lasts for the whole block."""
    file.write_bytes(bytes(50_000_000))
    command = ["scp", *shlex.split(nas.exec_command)[1:], "-l80", file, f"{nas.name}:/run"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as client:
        try:
            yield
            assert client.poll() is None, "the copy was interrupted"
        finally:
            client.terminate()


def test_nas_wakes_for_a_backup_and_stays_on_during_a_copy(address, nas, empty_pool, installation, cluster, tmp_path):
    pool, file = empty_pool, tmp_path / "pool.yaml"
    group = next(yaml.safe_load_all((EXAMPLE / "pool.yaml").read_text()))
    group["spec"]["wakeOnDemand"]["idleTimeout"] = "1m"
    file.write_text(yaml.safe_dump(group))

    def last_check():
        return ActivityRecord.read(Node.from_json(pool.slot(nas))).job_uid

    def wait_until_off():
        cluster.until("the NAS is off", lambda: pool.phase(nas) == "off" and qemu_state() == "shutdown")

    flags = (f"--address={address}", "--pool=storage", f"--file={file}", "--power=wakeOnLan+ssh", "--apply")
    (upgrade,) = re.findall(r"helm upgrade .*\n.*", installation.command("init", nas.name, *flags, code=1))
    assert f"probes.allowed={{other.invalid,{address}}}" in upgrade
    subprocess.run(["sh", "-c", upgrade], cwd=ROOT, check=True)
    run_setup_script(nas, installation.command("init", nas.name, *flags))
    boot = boot_id(nas)
    installation.command("power", "test", nas.name, "--yes")
    assert boot_id(nas) != boot
    wait_until_off()

    create_cron_job(cluster, nas, address)
    cluster.kubectl("create", "job", "first", "--from=cronjob/nightly", f"--namespace={NAMESPACE}")
    cluster.until("the NAS is ready", lambda: pool.phase(nas) == "ready")
    with copying(nas, tmp_path / "film"):
        job = f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs/first"
        cluster.until("the backup has succeeded", lambda: cluster.get(job)["status"].get("succeeded"))
        assert "a sunset" in cluster.kubectl("logs", "job/first", f"--namespace={NAMESPACE}").stdout
        cluster.until("the copy is found", lambda: "root is running sftp" in str(pool.slot(nas)["status"]))
        first = last_check()
        cluster.until("another check has found it", lambda: last_check() != first)
        assert qemu_state() == "running"

    wait_until_off()
    assert (pool.commands(nas), nas.node()) == (["on", "on"], None)
