"""Tests for converting v1alpha1 objects to v2alpha1.

The result must not power any machine on or off, and the notes must report the settings that were dropped.
"""

import pytest

from homelab_autoscaler.install.migrate import OLD_VERSION, migrate_object

POD = {"image": "curlimages/curl:8.17.0", "command": ["/bin/sh"], "args": ["-c", "curl http://bmc/start"]}


def old_node(metadata=None, **spec):
    metadata = {"name": "pc-1", "labels": {"group": "rack"}} if metadata is None else metadata
    spec = {"kubernetesNodeName": "pc-1", "startupPodSpec": POD, "shutdownPodSpec": POD} | spec
    return {"apiVersion": OLD_VERSION, "kind": "Node", "metadata": metadata, "spec": spec}


def old_group(**spec):
    return {"apiVersion": OLD_VERSION, "kind": "Group", "metadata": {"name": "rack"}, "spec": spec}


def notes_text(result):
    return "\n".join(result.notes)


@pytest.mark.parametrize("value", ["on", True, "true"])
def test_power_state_on_is_dropped_with_hint_to_create_claim(value):
    result = migrate_object(old_node(powerState=value))
    assert "powerState" not in result.body["spec"]
    assert "homelab-autoscaler on pc-1" in notes_text(result)


@pytest.mark.parametrize("value", ["off", False])
def test_power_state_off_is_dropped_with_note(value):
    result = migrate_object(old_node(powerState=value))
    assert "powerState" not in result.body["spec"]
    assert "A machine is off unless a NodeClaim exists" in notes_text(result)


def test_slot_keeps_pod_specs_and_pricing_and_gets_new_group_label():
    result = migrate_object(old_node(pricing={"hourlyRate": "1.5", "podRate": "0.0"}))
    assert result.body == {
        "apiVersion": "infra.homecluster.dev/v2alpha1",
        "kind": "Node",
        "metadata": {"name": "pc-1", "labels": {"infra.homecluster.dev/group": "rack"}},
        "spec": {
            "kubernetesNodeName": "pc-1",
            "startupPodSpec": POD,
            "shutdownPodSpec": POD,
            "pricing": {"hourlyRate": "1.5", "podRate": "0.0"},
        },
    }


def test_existing_new_group_label_wins_over_old_one():
    labels = {"group": "old", "infra.homecluster.dev/group": "new", "room": "cellar"}
    result = migrate_object(old_node({"name": "pc-1", "labels": labels}))
    assert result.body["metadata"]["labels"] == {"infra.homecluster.dev/group": "new", "room": "cellar"}
    assert 'label "group: old" was removed' in notes_text(result)


def test_slot_without_group_label_gets_note():
    assert "the slot is in no pool" in notes_text(migrate_object(old_node({"name": "pc-1"})))


def test_status_finalizers_and_server_metadata_are_dropped():
    body = old_node(
        {
            "name": "pc-1",
            "namespace": "lab",
            "uid": "u",
            "resourceVersion": "7",
            "generation": 2,
            "creationTimestamp": "2025-01-01T00:00:00Z",
            "finalizers": ["old/one"],
            "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}", "owner": "me"},
            "labels": {"group": "rack"},
        }
    ) | {"status": {"progress": "ready", "powerState": "on"}}
    result = migrate_object(body)
    assert result.body["metadata"] == {
        "name": "pc-1",
        "namespace": "lab",
        "annotations": {"owner": "me"},
        "labels": {"infra.homecluster.dev/group": "rack"},
    }
    assert "status" not in result.body
    assert "metadata.finalizers was removed" in notes_text(result)
    assert "status was removed" in notes_text(result)


def test_removed_fields_are_reported_and_empty_values_dropped_silently():
    pod = POD | {
        "restartPolicy": "Never",
        "serviceAccount": "power",
        "volumes": [{"name": "bmc", "mountPath": "/bmc", "secretName": "bmc", "configMapName": "", "subPath": "x"}],
    }
    result = migrate_object(old_node(startupPodSpec=pod, rack=3))
    kept = result.body["spec"]["startupPodSpec"]
    assert kept == POD | {
        "serviceAccount": "power",
        "volumes": [{"name": "bmc", "mountPath": "/bmc", "secretName": "bmc"}],
    }
    text = notes_text(result)
    for part in ("spec.rack ", "spec.startupPodSpec.restartPolicy ", "spec.startupPodSpec.volumes[0].subPath "):
        assert f"{part}was removed" in text
    assert 'spec.startupPodSpec.serviceAccount "power" was kept' in text
    assert "configMapName" not in text


def test_group_keeps_scaling_options_and_adopts_running_machines():
    result = migrate_object(
        old_group(
            name="rack",
            maxSize=4,
            nodeSelector={"disk": "ssd"},
            scaleDownUtilizationThreshold="0.5",
            scaleDownGpuUtilizationThreshold="",
            scaleDownUnneededTime="10m",
            maxNodeProvisionTime=None,
            zeroOrMaxNodeScaling=False,
        )
    )
    assert result.body["spec"] == {
        "maxSize": 4,
        "scaleDownUtilizationThreshold": "0.5",
        "scaleDownUnneededTime": "10m",
        "zeroOrMaxNodeScaling": False,
    }
    text = notes_text(result)
    assert "spec.nodeSelector was removed" in text
    assert "scaling options were kept" in text
    assert "spec.name" not in text


def test_group_spec_name_that_differs_from_object_name_gets_note():
    assert 'spec.name "garage" was removed. Use the pool name "rack"' in notes_text(
        migrate_object(old_group(name="garage"))
    )


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ({"apiVersion": "v1", "kind": "Node"}, "v1 Node is not part of a pool"),
        ({"apiVersion": OLD_VERSION, "kind": "Rack"}, "Rack is not part of a pool"),
        (old_node({}), "metadata.name is missing"),
        (old_node({"name": 7}), "metadata.name is missing"),
        (old_node() | {"spec": ["x"]}, "spec is not a mapping"),
        (old_node(startupPodSpec="curl"), "startupPodSpec is not a mapping"),
        (old_node(startupPodSpec=POD | {"volumes": ["x"]}), r"volumes\[0\] is not a mapping"),
    ],
)
def test_invalid_object_is_rejected_with_reason(body, message):
    with pytest.raises(ValueError, match=message):
        migrate_object(body)
