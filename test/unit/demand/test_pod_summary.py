import tracemalloc

import orjson
import pytest
from fit_builders import HOSTNAME, machine, pod, pod_spec

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim
from homelab_autoscaler.demand.pod_fit.fit import why_uncertain, why_unfit
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.demand.pod_fit.volumes import Storage
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model


def received(spec, **metadata):
    """Return a pod as the informer stores it."""
    body = orjson.dumps({"metadata": {"name": "app", "namespace": "apps", **metadata}, "spec": spec})
    return to_model(PodSummary, trim_pod(parse_document(PodSummary, body)))


class TestOddPods:
    def test_huge_unused_fields_change_nothing(self):
        spec = pod_spec(nodeSelector={"disk": "ssd"})
        plain = received(spec)
        spec["containers"][0]["env"] = [{"name": f"V{number}", "value": "x" * 1000} for number in range(500)]
        used = {names.ANNOTATION_SAFE_TO_EVICT: "false", names.ANNOTATION_WAKE_SLOT: "a"}
        huge = received(spec, annotations={**{f"a{number}": "x" * 10 for number in range(5000)}, **used})
        assert (huge.needs, huge.metadata.annotations) == (plain.needs, used)

    @pytest.mark.parametrize(
        ("spec", "labels"),
        [
            ({"containers": pod_spec()["containers"] * 1000}, {}),
            (pod_spec(nodeSelector={f"key-{number}": "" for number in range(3000)}), {}),
            (pod_spec(volumes=[{"name": f"v{number}", "emptyDir": {}} for number in range(3000)]), {}),
            (pod_spec(), {f"key-{number}": "" for number in range(3000)}),
            (pod_spec(cpu="1e999"), {}),
            (pod_spec(tolerations="all"), {}),
        ],
        ids=["containers", "selector", "volumes", "labels", "quantity", "type"],
    )
    def test_pod_that_is_read_in_part_fits_nowhere_and_makes_its_node_uncertain(self, spec, labels):
        odd = received({**spec, "nodeName": "a"}, labels=labels)
        assert why_unfit(odd.needs, machine("huge", 10**6, "1Ei").room).message.startswith("the operator cannot read")
        node = {"metadata": {"name": "a"}, "status": {"allocatable": {"cpu": "9", "memory": "9Gi", "pods": "9"}}}
        room = current_rooms([CoreNode.from_json(node)], [odd])["a"]
        assert why_uncertain(pod().needs, room) == "runs a pod that the operator cannot read"


def test_pod_that_is_being_shrunk_still_has_its_old_size():
    status = {"containerStatuses": [{"name": "app", "allocatedResources": {"cpu": "3"}}]}
    assert dict(pod(status=status).needs.requests)["cpu"] == 3000


@pytest.mark.parametrize(
    ("source", "safe", "expected"),
    [
        ({"emptyDir": {}}, "", "data"),
        ({"hostPath": {"path": "/srv"}}, "other", "data"),
        ({"emptyDir": {}}, "other, data", ""),
        ({"hostPath": {"path": "/srv/control", "type": "Socket"}}, "", ""),
        ({"hostPath": {"path": "/srv/app.sock", "type": "Directory"}}, "", "data"),
        ({"hostPath": {"path": "/run/zigbee", "type": "CharDevice"}}, "", "data"),
        ({"hostPath": {"path": "/run/sdb", "type": "BlockDevice"}}, "", "data"),
        ({"emptyDir": {"medium": "Memory"}}, "", ""),
        ({"emptyDir": {"medium": "HugePages-2Mi"}}, "", ""),
    ],
)
def test_local_data_is_detected(source, safe, expected):
    annotations = {f"{names.ANNOTATION_SAFE_TO_EVICT}-local-volumes": safe}
    containers = [{"name": "app", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]
    summary = received(pod_spec(containers=containers, volumes=[{"name": "data", **source}]), annotations=annotations)
    assert (summary.state.host_path or summary.state.empty_dir) == expected


WITHOUT_DATA = """
    /etc/localtime /etc/timezone /usr/share/zoneinfo/Etc/GMT+1 /etc/ssl/certs /etc/machine-id /lib/modules/
    /usr/lib/modules/6.1.0 /var/run/docker.sock /run/k3s/containerd/containerd.sock /run/k3s/containerd /run/dbus
    /var/run/dbus/system_bus_socket /var/run/cilium /run/spire/agent-sockets /run/xtables.lock
    /var/snap/microk8s/common/run/containerd.sock /var/lib/kubelet/pods /var/lib/kubelet//plugins/./csi-nfsplugin/
    /var/lib/kubelet/device-plugins /var/lib/kubelet/pod-resources /var/lib/k0s/kubelet/plugins_registry
    /var/lib/rancher/k3s/agent/kubelet/plugins/a.b /var/snap/microk8s/common/var/lib/kubelet/plugins
    /data/k8s/plugins/driver.longhorn.io /var/lib/rook/exporter /var/lib/rook/storage/log
"""
WITH_DATA_OR_DEVICES = """
    / /etc /var /var/lib /var/log /tmp /run /var/run/. /proc /dev /dev/dri /dev/x.sock /sys/class/gpio /run/udev
    /run/media /var/run/media/me/disk /run/media/sockets /run/mount /run/user /run/desktop/mnt/host /run/nvidia
    /run/.. /usr/share/zoneinfo/../../../srv /var/lib/kubelet/plugins/.. /runner/x /lib/modules-backup /srv/run/x
    /srv/a.sock/data /srv/sockets /srv/minecraft/plugins/a.b /srv/my-kubelet/pods /var/lib/kubelet
    /var/lib/kubelet/plugins-data /var/lib/kubelet/plugins/kubernetes.io /var/lib/kubelet/plugins/a.b/volumes
    /var/lib/kubelet/plugins/kubernetes.io/csi/a.b/1/globalmount /var/lib/kubelet/pods/1
    /var/lib/kubelet/pods/1/volumes/a/kubelet/pods /var/lib/longhorn /var/lib/rook /var/lib/rook/mon-a/data
"""


@pytest.mark.parametrize("path", (WITHOUT_DATA + WITH_DATA_OR_DEVICES).split())
def test_first_host_path_that_may_hold_data_or_devices_is_reported(path):
    volumes = [{"name": "first", "hostPath": {"path": path}}, {"name": "second", "hostPath": {"path": "/srv"}}]
    expected = "second" if path in WITHOUT_DATA.split() else "first"
    assert received(pod_spec(volumes=volumes)).state.host_path == expected


@pytest.mark.parametrize(
    ("phase", "volume", "may_fit", "certainly_fits"),
    [
        ("Bound", {}, "ab", "ab"),
        ("Bound", {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": ["b"]}]}, "b", "b"),
        ("Bound", {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["b"]}]}, "b", "b"),
        ("Bound", {"hostPath": {"path": "/srv"}}, "ab", ""),
        ("Pending", {}, "ab", ""),
        ("Pending", {"claimRef": {"namespace": "other", "name": "data"}}, "", ""),
        ("Lost", {}, "", ""),
    ],
)
def test_volume_restricts_the_nodes(phase, volume, may_fit, certainly_fits):
    if volume.keys() & {"matchExpressions", "matchFields"}:
        volume = {"nodeAffinity": {"required": {"nodeSelectorTerms": [volume]}}}
    claim = {
        "metadata": {"name": "data", "namespace": "apps"},
        "spec": {"volumeName": "pv"},
        "status": {"phase": phase},
    }
    storage = Storage(
        [PersistentVolumeClaim.from_json(claim)],
        [PersistentVolume.from_json({"metadata": {"name": "pv"}, "spec": volume})],
    )
    needs = storage.needs_of(pod(volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
    assert "".join(name for name in "ab" if not why_unfit(needs, machine(name).room)) == may_fit
    assert "".join(name for name in "ab" if not why_uncertain(needs, machine(name).room)) == certainly_fits


@pytest.mark.exhaustive
def test_summary_of_a_distinct_pod_stays_within_its_share_of_the_memory_bar():
    def running(number):
        name = f"app-{number}"
        tolerations = [{"key": key, "operator": "Exists"} for key in (names.TAINT_NOT_READY, names.TAINT_UNREACHABLE)]
        return received(
            pod_spec(memory=f"{number}Mi", nodeName="a", nodeSelector={"team": name}, tolerations=tolerations),
            uid=f"{number:036}",
            creationTimestamp="2026-01-01T00:00:00Z",
            labels={f"app.kubernetes.io/{key}": name for key in ("name", "instance", "version", "part-of", "hash")},
            annotations={"note": name * 500},
            ownerReferences=[
                {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": name, "controller": True}
            ],
        )

    running(0)
    tracemalloc.start()
    try:
        pods = [running(number) for number in range(300)]
        used, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert used / len(pods) * 5000 < 30 * 2**20  # The informer's keys and indexes need the rest.
