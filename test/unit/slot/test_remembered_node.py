"""Which keys the remembered node holds, and its size limit."""

from dataclasses import replace

import pytest

from homelab_api import names
from homelab_api.core import Taint
from homelab_autoscaler.slot.remembered_node import MAX_RECORD_BYTES, RememberedNode


def record(labels=(), taints=(), annotations=()):
    return RememberedNode(
        labels=dict.fromkeys(labels, "x"),
        taints=[Taint(key=key, effect="NoSchedule") for key in taints],
        annotations=dict.fromkeys(annotations, "x"),
    )


def test_keys_that_other_components_manage_are_left_out():
    managed = record(
        labels=["kubernetes.io/hostname", "beta.kubernetes.io/arch", names.LABEL_GROUP, names.LABEL_RECLAIM_AGENT],
        taints=[
            names.TAINT_UNREACHABLE,
            names.TAINT_TO_BE_DELETED,
            names.TAINT_DRAINING,
            "node.cilium.io/agent-not-ready",
        ],
        annotations=[
            names.ANNOTATION_RECLAIM_REQUESTED,
            "csi.volume.kubernetes.io/nodeid",
            "flannel.alpha.coreos.com/backend-data",
            "projectcalico.org/IPv4Address",
            "k3s.io/node-args",
            "etcd.k3s.cattle.io/node-name",
        ],
    )
    assert managed.sanitized().metadata_keys == []


def test_keys_that_users_set_are_kept():
    own = record(
        labels=["notk3s.io/x", "topology.kubernetes.io/zone"],
        taints=["nvidia.com/gpu"],
        annotations=["node.longhorn.io/default-disks-config", names.ANNOTATION_SCALE_DOWN_DISABLED],
    )
    assert own.sanitized().metadata_keys == own.metadata_keys


@pytest.mark.parametrize("kind", ["labels", "taints", "annotations"])
def test_record_of_huge_node_fits_and_counts_what_it_dropped(kind):
    keys = [f"{'d' * 250}/{'n' * 55}{number}" for number in range(200)]
    huge = record(**{"taints": ["dedicated"], kind: ["dedicated", *keys]})
    bounded = replace(huge, changing_annotations=list(huge.annotations)).bounded()
    assert len(bounded.serialize().encode()) <= MAX_RECORD_BYTES
    assert bounded.taints[0].key == "dedicated"
    assert len(bounded.metadata_keys) + bounded.dropped_key_count == len(huge.metadata_keys)


def test_hundreds_of_running_labels_fit_and_do_not_displace_the_important_ones():
    labels = {f"cpu-feature.node.kubevirt.io/{'x' * 50}{number}": "true" for number in range(1000)}
    labels |= {"kubevirt.io/schedulable": "true", "node-restriction.kubernetes.io/trusted": "true"}
    missing = {f"label {key}": 0 for key in labels} | {"resource nvidia.com/gpu": 1}
    kept = RememberedNode(running_labels=labels, missing=missing).sanitized().bounded()
    assert len(kept.serialize()) <= MAX_RECORD_BYTES
    assert [key for key in kept.running_labels if "cpu" not in key] == ["kubevirt.io/schedulable"]
    assert kept.missing["resource nvidia.com/gpu"] == 1
