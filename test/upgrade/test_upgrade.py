"""`helm upgrade` from each earlier format, with every kind of stored state present."""

from itertools import groupby, pairwise

import pytest
from installed.cluster import WEBHOOK
from upgrades.cluster import UpgradeCluster
from upgrades.lab import Lab
from upgrades.releases import COMMITS
from upgrades.run import States

pytestmark = [pytest.mark.upgrade, pytest.mark.timeout(2400)]

# The changelog of 0.5.0 has this table.
RENAMED_STATUSES = {
    **dict.fromkeys(("Pending", "Booting"), "Starting"),
    **dict.fromkeys(("Ready", "Cordoned", "KeptOn"), "On"),
    **dict.fromkeys(("ScalingDown", "Draining", "PoweringOff"), "Stopping"),
    **dict.fromkeys(("NotReady", "Unmanaged", "Unknown"), "Problem"),
}


@pytest.fixture(params=COMMITS, ids="format-{}".format)
def cluster(request, tmp_path):
    with UpgradeCluster(tmp_path, request.param) as installed:
        yield installed


def installation(cluster):
    """Return the generation of each object that an upgrade changes, and Helm's own records."""
    objects = cluster.objects("crd,deployments,validatingadmissionpolicies,validatingwebhookconfigurations,secrets")
    return {obj["metadata"]["uid"]: obj["metadata"].get("generation") for obj in objects}


def secrets(cluster):
    """Return the entries of all Secrets, except the webhook's certificate, which the operator may renew at any time."""
    found = cluster.objects("secrets")
    entries = {(obj["metadata"]["name"], key): value for obj in found for key, value in obj.get("data", {}).items()}
    renewed = {(WEBHOOK, "tls.crt"), (WEBHOOK, "tls.key")}
    return {entry: value for entry, value in entries.items() if entry not in renewed and "helm" not in entry[0]}


def nodes(cluster):
    """Return the UID of each Kubernetes Node, and whether it is cordoned."""
    found = cluster.objects("nodes")
    return {obj["metadata"]["name"]: (obj["metadata"]["uid"], obj["spec"].get("unschedulable")) for obj in found}


def status_history(report):
    """Return each status and its start, in today's names."""
    runs = groupby(report["timeline"], lambda span: RENAMED_STATUSES.get(span["status"], span["status"]))
    return [(status, next(spans)["start"]) for status, spans in runs]


def energy(report):
    return report["energy"]["energyKWhTotal"] or 0, report["energy"]["last7Days"]["onHours"] or 0


def test_upgrade_keeps_all_stored_state_and_causes_no_power_command(cluster, subtests):
    lab = Lab(cluster)
    states = States(lab)
    states.create()

    with subtests.test("an upgrade with a removed value is refused and changes nothing"):
        installed = installation(cluster)
        refused = cluster.try_upgrade("--set=dryRun=true")
        assert refused.returncode != 0
        assert "dryRun" in refused.stderr
        assert installation(cluster) == installed

    lab.before, secrets_before, nodes_before = lab.status(), secrets(cluster), nodes(cluster)
    cluster.upgrade()
    states.wait_for_wrong_commands()
    lab.after = lab.status()

    with subtests.test("no machine gets a command"):
        assert lab.new_commands() == {}
    with subtests.test("Secrets are unchanged"):
        assert [entry for entry, _ in secrets_before.items() - secrets(cluster).items()] == []
    with subtests.test("Nodes are neither deleted nor cordoned nor uncordoned"):
        assert {name: node for name, node in nodes(cluster).items() if name in nodes_before} == nodes_before
    with subtests.test("all records are readable"):
        messages = (*cluster.log().splitlines(), *map(str, lab.after.values()))
        assert [message for message in messages if "unreadable" in message.lower()] == []
    with subtests.test("the status history is complete"):
        earlier = {name: status_history(report) for name, report in lab.before.items()}
        assert {name: status_history(lab.after[name])[: len(entries)] for name, entries in earlier.items()} == earlier
    with subtests.test("the energy history is complete"):
        for name, report in lab.before.items():
            (kwh, hours), (kwh_before, hours_before) = energy(lab.after[name]), energy(report)
            assert kwh >= kwh_before, name
            assert hours >= hours_before, name
    with subtests.test("each machine's history begins with its earlier energy and boots"):
        histories = {obj["metadata"]["name"]: obj["spec"] for obj in cluster.objects("nodehistories")}
        for name, report in lab.before.items():
            seconds = sum(month["onSeconds"] for month in histories[name]["months"])
            assert seconds >= energy(report)[1] * 3600 - 1, name
            statuses = [status for status, _ in earlier[name]]
            power_offs = sum(pair == ("Stopping", "Off") for pair in pairwise(statuses))
            assert len(histories[name]["boots"]) >= max(power_offs, "On" in statuses), name

    for name, error in states.check().items():
        with subtests.test(name):
            raise error

    with subtests.test("machines get only the commands that were held back or requested since"):
        states.wait_for_wrong_commands()
        assert lab.new_commands() == lab.expected
