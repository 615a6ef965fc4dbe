"""Tests for the migration notes about v1alpha1 power scripts and namespaces."""

import pytest

from homelab_autoscaler.install.migrate import OLD_VERSION, migrate_object
from homelab_autoscaler.install.script_notes import script_notes


def notes(command, **fields):
    return "\n".join(script_notes({"image": "busybox", "command": ["sh", "-c", command], **fields}))


@pytest.mark.parametrize(
    ("command", "note_text"),
    [
        ("kubectl drain w1", '"kubectl" needs the API server, but the pod gets no token'),
        ("curl https://kubernetes.default/api", '"kubernetes.default" needs the API server'),
        ("ssh root@w1 poweroff", '"ssh" needs a home directory'),
        ("cat ~/.bmc", '"~/" needs a home directory'),
        ("apk add wol", '"apk" needs root'),
        ("ping -c1 w1", "raw socket"),
        ("wol aa:bb; sleep 400", "times out after 300s, but sleeps for at least 400s"),
        ("sleep 10m", "sleeps for at least 600s"),
        ("ipmitool -H bmc chassis power on", "`power.ipmi` can probably replace"),
        ("curl https://bmc/redfish/v1/Systems/1", "`power.redfish` can probably replace"),
        ("etherwake aa:bb:cc:dd:ee:ff", "`power.wakeOnLan` can probably replace"),
        ("ssh -i /k root@w1 poweroff", "`power.ssh` can probably replace"),
    ],
)
def test_notes_report_incompatible_commands_and_suggest_drivers(command, note_text):
    assert note_text in notes(command)


def test_notes_omit_warnings_that_do_not_apply():
    note_text = notes("power-on aa:bb", timeoutSeconds=600)
    assert "65532" in note_text
    for word in ("token", "home", "needs root", "times out", "`power."):
        assert word not in note_text


def test_notes_for_service_account_name_the_flag_that_allows_it():
    note_text = notes("kubectl drain w1", serviceAccount="drainer")
    assert '"kubectl" authenticates as "drainer"' in note_text
    old = {
        "apiVersion": OLD_VERSION,
        "kind": "Node",
        "metadata": {"name": "w1"},
        "spec": {"startupPodSpec": {"image": "i", "serviceAccount": "drainer"}},
    }
    assert "--allowed-service-account=drainer" in "\n".join(migrate_object(old).notes)


@pytest.mark.parametrize(
    ("before", "wanted", "after", "note_text"),
    [
        ("old", "", "old", 'metadata.namespace "old" was kept'),
        ("old", "new", "new", 'metadata.namespace is "new" instead of "old"'),
        (None, "", None, "no namespace is set"),
        (None, "new", "new", 'metadata.namespace is "new"'),
    ],
)
def test_notes_always_report_resulting_namespace(before, wanted, after, note_text):
    metadata = {"name": "g", **({"namespace": before} if before else {})}
    result = migrate_object({"apiVersion": OLD_VERSION, "kind": "Group", "metadata": metadata, "spec": {}}, wanted)
    assert result.body["metadata"].get("namespace") == after
    assert any(note.startswith(note_text) for note in result.notes)
