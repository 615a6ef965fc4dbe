"""Everyday use of kubectl and the CLI against a running operator."""

import pytest

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


@pytest.fixture
def claimed(lab, wait_until):
    """The name of a ready manual claim for rack-1. The machine is powered off after the test."""
    lab.cli("on", "rack-1", "--wait")
    (claim,) = lab.get("nodeclaims")
    yield claim["metadata"]["name"]
    lab.cli("auto", "rack-1", check=False)
    lab.until_phase("rack-1", "off")
    wait_until(lambda: not lab.get("nodeclaims"))


@pytest.mark.slow
def test_kubectl_status_and_explain_show_state_and_reason(lab, claimed, wait_until):
    def its_events_are_written():
        reasons = {event["reason"] for event in lab.get("events") if event["involvedObject"]["name"] == claimed}
        return {"ClaimCreated", "ClaimBooting", "ClaimReady"} <= reasons

    wait_until(its_events_are_written)
    slots = lab.kubectl("get", "nodes.infra.homecluster.dev").stdout
    assert " ".join(slots.splitlines()[0].split()) == "NAME STATUS PHASE GROUP CLAIM SINCE AGE REASON"
    row = next(line for line in slots.splitlines() if line.startswith("rack-1")).split()
    assert row[1:5] == ["On", "ready", "rack", claimed]
    assert " ".join(row[7:]).startswith("requested by a user")

    wide = lab.kubectl("get", "nodeclaims", "-o", "wide").stdout.splitlines()
    assert wide[0].split()[:7] == ["NAME", "SLOT", "PHASE", "ATTEMPT", "REASON", "DEADLINE", "DELETED"]
    assert wide[1].split()[:5] == [claimed, "rack-1", "ready", "1", "MachineReady"]

    described = lab.kubectl("describe", "nodeclaim", claimed).stdout
    assert "MachineCommitted" in described
    assert "ClaimReady" in described

    table = lab.cli("status").stdout
    assert "Pool rack: 1 of 3 machines on, 1 requested" in table
    assert "requested by a user" in " ".join(table.split())
    assert [line.split()[:3] for line in lab.cli("status", "--on").stdout.splitlines() if "rack-" in line] == [
        ["rack-1", "rack-1", "on"]
    ]

    text = " ".join(lab.cli("explain", "rack-1", "-v").stdout.split())
    assert text.startswith("rack-1 is On: requested by a user")
    assert f"{claimed} is ready, source Manual, attempt 1" in text
    assert "homelab-autoscaler auto rack-1" in text
    lab.assert_healthy()


@pytest.mark.exhaustive
def test_idle_operator_writes_nothing_for_five_minutes(lab, wait_until):
    """Five simulated minutes cover one periodic resync of a slot."""
    wait_until(lambda: set(lab.phases().values()) == {"off"} and not lab.get("nodeclaims"))
    before = len(lab.manager_writes())
    # This wait always times out. Sixteen seconds are 5 min 20 s of simulated time.
    lab.kubectl("wait", "--for=jsonpath={.status.phase}=never", "slot", "rack-1", "--timeout=16s", check=False)
    written = lab.manager_writes()[before:]

    assert [(write["resource"], write["name"], write["fields"]) for write in written] == []
    lab.assert_healthy()
