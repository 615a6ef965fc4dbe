"""Invalid input produces a clear message and leaves nothing half done."""

import socket

import pytest

from homelab_simulation.demo import pool
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]


def slot(name, **spec):
    made = pool.slot(1, "http://127.0.0.1:1")
    made["metadata"]["name"] = name
    made["spec"] = {**made["spec"], "kubernetesNodeName": name, **spec}
    return made


def script(text):
    return {"image": "local/script", "command": ["sh", "-c", text]}


@pytest.fixture
def create_slot(lab, wait_until):
    """A function that creates slots, which are deleted after the test."""
    made = []

    def create(entry):
        lab.apply(entry)
        made.append(entry["metadata"]["name"])

    yield create
    for name in made:
        lab.kubectl("delete", "slot", name, "--wait=false")
    wait_until(lambda: not [item for item in lab.get("slots") if item["metadata"]["name"] in made])


@pytest.mark.parametrize("mounts_secret", [False, True])
def test_failed_script_shows_its_log_only_if_it_mounts_no_secret(lab, create_slot, wait_until, mounts_secret):
    name = f"log-{str(mounts_secret).lower()}"
    body = slot(name)
    del body["spec"]["power"]
    body["spec"]["startupPodSpec"] = script("seq 1000; echo the plug is out >&2; exit 1")
    body["spec"]["shutdownPodSpec"] = script("exit 0")
    if mounts_secret:
        volume = {"name": "login", "mountPath": "/login", "secretName": pool.credentials()["metadata"]["name"]}
        body["spec"]["startupPodSpec"]["volumes"] = [volume]
    create_slot(body)
    lab.until_phase(name, "off")

    result = lab.cli("on", name, "--wait", check=False)
    error = result.stderr
    assert result.returncode == 1
    assert f"{name} is not ready: its boot failed (StartupJobFailed)" in error

    assert ("the plug is out" in error, "kubectl logs job/" in error) == (not mounts_secret, mounts_secret), error
    lab.until_phase(name, "off")
    wait_until(lambda: not any(claim["metadata"].get("finalizers") for claim in lab.get("nodeclaims")))


def test_sandbox_listens_only_on_localhost(bare_sandbox):
    port = bare_sandbox.place["server"].rpartition(":")[2]
    # A server that listens on all addresses would accept this connection.
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.2", int(port)), timeout=10).close()


def test_commands_exit_when_api_server_is_unreachable(tmp_path, bare_sandbox):
    port = free_port()
    dead = tmp_path / "dead"
    text = (tmp_path / "kubeconfig").read_text()
    dead.write_text(text.replace(bare_sandbox.place["server"], f"http://127.0.0.1:{port}"))

    for command in (["manager", "--grpc-address=", "--health-address=", "--metrics-address="], ["status"]):
        done = bare_sandbox.cli(*command, f"--kubeconfig={dead}", check=False)

        assert done.returncode == 1
        assert f"cannot reach the API server http://127.0.0.1:{port} (from {dead})" in done.stderr
        assert "Traceback" not in done.stderr


def test_missing_or_invalid_kubeconfig_is_usage_error(tmp_path, bare_sandbox):
    (tmp_path / "odd").write_text("just a sentence")

    missing = bare_sandbox.cli("doctor", f"--kubeconfig={tmp_path / 'missing'}", check=False)
    odd = bare_sandbox.cli("status", f"--kubeconfig={tmp_path / 'odd'}", check=False)

    assert (missing.returncode, odd.returncode) == (2, 2)
    assert "kubeconfig not found" in missing.stderr
    assert "cannot be used" in odd.stderr
