"""docs/guides/following-apps.md on kind. One worker leaves the cluster, and stands for a NAS."""

import shlex
import subprocess

import pytest
from environments.following_app import FollowingApp
from environments.machines import GROUP, set_power_manually
from environments.pool import GROUPS
from environments.workload import NAMESPACE

pytestmark = [pytest.mark.cluster, pytest.mark.kubelet, pytest.mark.timeout(0)]

PORT = 8080
BECOME_NAS = rf"""
cd /etc/systemd/system
cat >e2e-nas.sh <<'END'
sed -n '/^\r$/q'
printf 'HTTP/1.0 200 OK\r\n\r\nidle'
END
printf '%s\n' '[Socket]' ListenStream={PORT} Accept=yes '[Install]' WantedBy=sockets.target >e2e-nas.socket
printf '%s\n' '[Service]' "ExecStart=-/bin/sh $PWD/e2e-nas.sh" StandardInput=socket >e2e-nas@.service
systemctl daemon-reload
systemctl --quiet enable --now e2e-nas.socket
systemctl --quiet disable --now kubelet
"""
"""The port answers the probe, and tells the activity check that the machine is idle."""
BECOME_NODE = "systemctl --quiet disable --now e2e-nas.socket && systemctl --quiet enable --now kubelet"
SLOW_TO_STOP = "import signal, time; signal.signal(15, lambda *_: time.sleep(20)); signal.pause()"


@pytest.fixture
def address(pool, cluster, machines):
    """The address of the first machine, which has no kubelet and no Node until the test ends."""
    nas = machines[0]
    set_power_manually(nas, on=True)
    address = nas.address()
    nas.run(BECOME_NAS)
    cluster.kubectl("delete", "node", nas.node_name)
    cluster.kubectl("create", "namespace", NAMESPACE)
    yield address
    cluster.delete(f"/api/v1/namespaces/{NAMESPACE}")
    cluster.until("the app is gone", lambda: not cluster.get(f"/api/v1/namespaces/{NAMESPACE}"))
    pool.remove()
    nas.power.switch(nas.name, "on")
    restore = [*shlex.split(nas.exec_command), nas.name, "sh", "-c", BECOME_NODE]
    cluster.until("the kubelet is enabled", lambda: subprocess.call(restore, stdin=subprocess.DEVNULL) == 0)
    set_power_manually(nas, on=True)


def test_following_app_stops_before_a_power_off_and_returns_after_the_next_boot(
    address, pool, installation, cluster, machines, e2e_environment
):
    nas = machines[0]
    installation.install(following_apps=True, allowed_probe=address)
    cluster.patch(f"{GROUPS}/{GROUP}", {"spec": {"wakeOnDemand": {"idleTimeout": "20s"}}})
    check = {"address": f"http://{address}:{PORT}", "request": {"path": "/"}}
    check |= {"inUseValues": ["busy"], "idleValues": ["idle"]}
    probe = {"tcpSocket": {"host": address, "port": PORT}}
    pool.define(nas, kubernetesNodeName=None, probe=probe, activityCheck={"http": check})
    installation.command("on", nas.name, "--wait")
    app = FollowingApp(cluster, nas.name, e2e_environment.image, "python", "-c", SLOW_TO_STOP)
    app.until_running()
    before = pool.commands(nas)

    installation.command("auto", nas.name)
    app.until_stopped(lambda: pool.commands(nas) == before)
    cluster.until("the NAS is off", lambda: pool.phase(nas) == "off" and not nas.is_on())
    assert f"kubectl scale deployment follower -n {NAMESPACE}" in installation.command("uninstall-check", code=1)
    assert app.scale() == (0, "1")

    installation.command("on", nas.name, "--wait")
    app.until_running()
    assert pool.commands(nas) == [*before, "off", "on"]
