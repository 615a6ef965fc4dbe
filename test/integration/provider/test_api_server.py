"""Tests the provider with the real client, informers and an API server."""

import subprocess
import sys
import threading
from contextlib import contextmanager
from pathlib import Path

import grpc
import pytest
import yaml
from provider_cluster import ProviderCluster

from homelab_api.core import CoreNode


@pytest.fixture
def cluster(control_plane, installed_crds, namespace):
    with control_plane.namespace() as other:
        created = ProviderCluster(control_plane.kubeconfig, namespace, other)
        yield created
        created.admin.close()


@pytest.mark.exhaustive
def test_created_claim_passes_the_schema_and_has_deadline_and_ttl(cluster):
    cluster.group(slots=1)
    with cluster.provider() as provider:
        provider.increase(1)
    (claim,) = cluster.claims()
    assert (claim.spec.deadline_at - claim.spec.requested_at).total_seconds() == 900
    assert claim.spec.ttl_seconds_after_finished == 3600


@pytest.mark.exhaustive
def test_concurrent_providers_never_claim_a_slot_twice(cluster):
    cluster.group(slots=6)
    with cluster.provider() as one, cluster.provider() as other:
        outcomes = []

        def increase(provider):
            try:
                provider.increase(2)
                outcomes.append(2)
            except grpc.RpcError:
                outcomes.append(0)

        threads = [threading.Thread(target=increase, args=(provider,)) for provider in (one, other, one)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(30)
    slots = [claim.slot_name for claim in cluster.claims()]
    assert len(slots) == len(set(slots)) == sum(outcomes)


@pytest.mark.exhaustive
def test_simulated_autoscaler_requests_a_machine_for_a_pending_pod(cluster, admin, tmp_path):
    cluster.group(slots=2, template={"capacity": {"cpu": "4", "memory": "8Gi"}})
    before = [node.name for node in cluster.admin.list(CoreNode).items]
    pods = f"/api/v1/namespaces/{cluster.pool}/pods"
    pod = {
        "metadata": {"name": "waiting"},
        "spec": {"containers": [{"name": "c", "image": "x", "resources": {"requests": {"cpu": "2"}}}]},
    }
    admin.create(pods, pod)
    waiting = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    admin.patch(f"{pods}/waiting/status", {"status": {"conditions": [waiting]}})
    with cluster.provider() as provider:
        files = {"cert": "tls.crt", "key": "tls.key", "cacert": "ca.crt"}
        for entry in files.values():
            (tmp_path / entry).write_bytes(provider.secret.decode_entry(entry))
        config = {"address": f"127.0.0.1:{provider.server.port}"}
        config |= {field: str(tmp_path / entry) for field, entry in files.items()}
        (tmp_path / "cloud-config").write_text(yaml.safe_dump(config))
        command = [sys.executable, "-m", "homelab_simulation.autoscaler"]
        command += ["--kubeconfig", str(cluster.kubeconfig), "--cloud-config", str(tmp_path / "cloud-config")]
        with run_process([*command, "--speed", "60"], tmp_path / "log") as autoscaler:
            wait_until(lambda: provider.target() == 1, autoscaler)
            autoscaler.terminate()
            assert autoscaler.wait(60) == 0
    (claim,) = cluster.claims()
    assert claim.spec.request.call == "IncreaseSize"
    assert [node.name for node in cluster.admin.list(CoreNode).items] == before


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("text", "expected_error"),
    [("address: nowhere", "needs an address of the form host:port"), (None, "cannot read cloud-config")],
)
def test_simulated_autoscaler_exits_on_an_invalid_cloud_config(tmp_path, text, expected_error):
    path = tmp_path / "cloud-config"
    if text is not None:
        path.write_text(text)
    command = [sys.executable, "-m", "homelab_simulation.autoscaler", "--cloud-config", str(path)]
    with run_process(command, tmp_path / "log") as autoscaler:
        assert autoscaler.wait(100) == 1
    assert expected_error in (tmp_path / "log").read_text()


@contextmanager
def run_process(command, log: Path):
    with log.open("w") as output:
        running = subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT)
        try:
            yield running
        finally:
            running.kill()
            running.wait(20)


def wait_until(condition, running, timeout=90.0):
    """Poll until the condition holds. Fail if the process exits or the timeout passes."""
    pause = threading.Event()
    for _ in range(int(timeout / 0.1)):
        if condition():
            return
        assert running.poll() is None, "the process has exited"
        pause.wait(0.1)
    raise AssertionError("timed out waiting for the condition")
