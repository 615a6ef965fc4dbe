"""The manifests in examples/ollama."""

from pathlib import Path

import yaml
from virtual.cluster import run_sync
from virtual.pending_pods import CAPACITY

from homelab_api.core import Pod
from kube_sandbox.client import MERGE_PATCH

EXAMPLE = Path(__file__).parents[3] / "examples/ollama"
OBJECTS = {body["kind"]: body for path in EXAMPLE.glob("*.yaml") for body in yaml.safe_load_all(path.read_text())}
DEPLOYMENTS = "/apis/apps/v1/namespaces/ollama/deployments"


def install(api):
    """Create the application, with its claim bound to a network volume."""
    claim = OBJECTS["PersistentVolumeClaim"]
    size = claim["spec"]["resources"]["requests"]
    volume = {"capacity": size, "accessModes": ["ReadWriteOnce"], "nfs": {"server": "nas", "path": "/"}}
    bodies = {
        "/api/v1/namespaces": OBJECTS["Namespace"],
        "/api/v1/persistentvolumes": {"metadata": {"name": "nas"}, "spec": volume},
        "/api/v1/namespaces/ollama/persistentvolumeclaims": claim | {"spec": claim["spec"] | {"volumeName": "nas"}},
        DEPLOYMENTS: OBJECTS["Deployment"],
    }
    for path, body in bodies.items():
        run_sync(api.create(path, body, fieldValidation="Strict"))


def test_example_wakes_only_the_gpu_machine_until_it_is_scaled_to_zero(cluster):
    api, with_gpu = cluster.plane.server.local(), CAPACITY | {"nvidia.com/gpu": "1"}
    cluster.apply_group(**OBJECTS["Group"]["spec"])
    cluster.add_machine("cheap", slot={"nodeCapacity": CAPACITY, "pricing": {"hourlyRate": "1"}})
    cluster.add_machine("gpu", slot={"nodeCapacity": with_gpu, "pricing": {"hourlyRate": "2"}}, boot_seconds=5)
    cluster.change_node_spec("gpu", capacity=with_gpu | {"pods": "110"})

    install(api)
    cluster.until(
        "running", lambda: [pod.status.phase for pod in cluster.client.list(Pod, "ollama").items] == ["Running"]
    )
    run_sync(api.patch(f"{DEPLOYMENTS}/ollama", {"spec": {"replicas": 0}}, MERGE_PATCH))
    cluster.until("off", lambda: cluster.power("gpu") == "off", within=180, step=10)

    assert (cluster.commands("gpu"), cluster.commands("cheap")) == (["on", "off"], [])
