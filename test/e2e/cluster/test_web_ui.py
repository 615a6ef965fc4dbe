"""The end-to-end scenario for actions in the installed web UI."""

import base64
import re
import subprocess
from contextlib import contextmanager

import pytest
import requests
from installed.cluster import OPERATOR_NAMESPACE, kubectl_path

from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE

# Each wait has its own timeout and error message, so the pytest timeout is disabled.
pytestmark = [pytest.mark.cluster, pytest.mark.kubelet, pytest.mark.timeout(0)]


@contextmanager
def forwarded_url(environment, cluster, log):
    """Forward a local port to the web UI's Service, and yield its URL."""
    command = [kubectl_path(), f"--kubeconfig={environment.kubeconfig}", f"--namespace={OPERATOR_NAMESPACE}"]
    with (
        log.open("w") as output,
        subprocess.Popen([*command, "port-forward", f"service/{WEB_UI_SERVICE}", ":443"], stdout=output) as process,
    ):
        try:
            port = cluster.until("the port is forwarded", lambda: re.findall(r"127\.0\.0\.1:(\d+)", log.read_text()))[0]
            yield f"https://127.0.0.1:{port}"
        finally:
            process.terminate()


def token_with_role(cluster, role):
    name = f"web-{role}"
    namespace = f"--namespace={POOLS_NAMESPACE}"
    cluster.kubectl(namespace, "create", "serviceaccount", name)
    binding = (f"--clusterrole={MANAGER}-{role}", f"--serviceaccount={POOLS_NAMESPACE}:{name}")
    cluster.kubectl(namespace, "create", "rolebinding", name, *binding)
    return cluster.kubectl(namespace, "create", "token", name).stdout.strip()


def test_installed_web_ui_acts_only_for_a_user_with_a_role(
    pool, installation, e2e_environment, cluster, machines, tmp_path
):
    machine, _ = machines
    installation.install(web_ui=True)
    pool.define(machine)
    viewer, operator = (token_with_role(cluster, role) for role in ("viewer", "operator"))
    ca_file = tmp_path / "ca.crt"
    secret = cluster.get(f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/secrets/{WEB_UI_SERVICE}")
    ca_file.write_bytes(base64.b64decode(secret["data"]["ca.crt"]))

    with forwarded_url(e2e_environment, cluster, tmp_path / "port-forward.log") as url:

        def act(token, action):
            path = f"{url}/api/v1/machines/{POOLS_NAMESPACE}/{machine.name}/{action}"
            headers = {"Authorization": f"Bearer {token}"}
            return requests.post(path, json={}, headers=headers, verify=str(ca_file), timeout=60)

        # The response is 404 until the operator's cache has the slot.
        cluster.until("the viewer is rejected", lambda: act(viewer, "on").status_code == 403)
        assert pool.commands(machine) == []
        response = act(operator, "on")
        assert response.ok, response.text
        requester = pool.until_ready(machine)["spec"]["requestedBy"]
        assert requester == f"system:serviceaccount:{POOLS_NAMESPACE}:web-operator"
        installation.doctor()
        assert act(viewer, "auto").status_code == 403
        response = act(operator, "auto")
        assert response.ok, response.text
    pool.until_off(machine)
    assert pool.commands(machine) == ["on", "off"]
