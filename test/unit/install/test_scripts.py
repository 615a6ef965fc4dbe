"""What a script that ran under v1alpha1 is told of, by what it says itself."""

import pytest

from homelab_autoscaler.install.migrate import OLD_VERSION, migrate_object, script_notes


def notes(command, **fields):
    return "\n".join(script_notes({"image": "busybox", "command": ["sh", "-c", command], **fields}))


@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("kubectl drain w1", '"kubectl" has to log in to the API server, and the pod gets no token'),
        ("curl https://kubernetes.default/api", '"kubernetes.default" has to log in'),
        ("ssh root@w1 poweroff", '"ssh" looks for a home directory'),
        ("cat ~/.bmc", '"~/" looks for a home directory'),
        ("apk add wol", '"apk" needs root'),
        ("ping -c1 w1", "raw socket"),
        ("wol aa:bb; sleep 400", "ended after 300 s, and it sleeps for 400 s at least"),
        ("sleep 10m", "sleeps for 600 s"),
        ("ipmitool -H bmc chassis power on", "`power.ipmi` of the slot"),
        ("curl https://bmc/redfish/v1/Systems/1", "`power.redfish` of the slot"),
        ("etherwake aa:bb:cc:dd:ee:ff", "`power.wakeOnLan` of the slot"),
        ("ssh -i /k root@w1 poweroff", "`power.ssh` of the slot"),
    ],
)
def test_a_script_is_told_what_breaks_it(command, said):
    assert said in notes(command)


def test_a_script_is_not_told_what_does_not_concern_it():
    said = notes("power-on aa:bb", timeoutSeconds=600)
    assert "65532" in said
    for word in ("token", "home", "root or", "ended after", "`power."):
        assert word not in said


def test_an_account_is_told_what_mounts_its_token():
    said = notes("kubectl drain w1", serviceAccount="drainer")
    assert '"kubectl" logs in as "drainer"' in said
    old = {
        "apiVersion": OLD_VERSION,
        "kind": "Node",
        "metadata": {"name": "w1"},
        "spec": {"startupPodSpec": {"image": "i", "serviceAccount": "drainer"}},
    }
    assert "--allowed-service-account=drainer" in "\n".join(migrate_object(old).notes)


@pytest.mark.parametrize(
    ("before", "wanted", "after", "said"),
    [
        ("old", "", "old", 'metadata.namespace "old" is kept: a manager has to serve it'),
        ("old", "new", "new", 'metadata.namespace is "new": it was "old"'),
        (None, "", None, "no namespace is set"),
        (None, "new", "new", 'metadata.namespace is "new"'),
    ],
)
def test_the_namespace_is_never_carried_over_without_a_word(before, wanted, after, said):
    metadata = {"name": "g", **({"namespace": before} if before else {})}
    result = migrate_object({"apiVersion": OLD_VERSION, "kind": "Group", "metadata": metadata, "spec": {}}, wanted)
    assert result.body["metadata"].get("namespace") == after
    assert any(note.startswith(said) for note in result.notes)
