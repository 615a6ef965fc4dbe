"""The operator keeps the expiry times that Jobs report, and warns before a device renews a pinned certificate."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.doctor.devices import check_device_certificates
from homelab_autoscaler.notifications.certificate_expiry import CertificateExpiryMonitor
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.device_certificates import DeviceCertificates, certificate_changes
from homelab_autoscaler.slot.probe_record import ProbeRecord

pytestmark = pytest.mark.faults

PIN, NOW = "ab" * 32, datetime(2026, 1, 1, tzinfo=UTC)
PROXMOX = {"address": "https://pve", "vmid": 101, "secretName": "pve", "certificateSha256": PIN}
CHECK = {"address": "https://nas", "caSecretName": "nas-ca", "request": {"path": "/"}}


def test_times_from_startups_shutdowns_and_probes_are_stored(cluster):
    cluster.add_machine(slot={"startupPodSpec": None, "shutdownPodSpec": None, "power": {"proxmox": PROXMOX}})
    times = {action: NOW + timedelta(days=days) for days, action in enumerate(("on", "query", "off"), start=900)}
    for action, until in times.items():
        result = PowerResult(power_state="off" if action == "off" else "on", trusted_until={PIN: until})
        cluster.set_power_script(action, "m", commands_sent=int(action != "query"), result=result)

    def stored():
        return [entry.until for entry in DeviceCertificates.read(cluster.slot()).trusted]

    claim = cluster.claim_and_wait_until_ready()
    assert stored() == [times["on"]]
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": {names.ANNOTATION_PROBE: "1"}}}))
    cluster.until("answered", lambda: ProbeRecord.read(cluster.slot()).result, within=60)
    assert stored() == [times["query"]]
    cluster.delete_claim(claim)
    cluster.until("off", lambda: stored() == [times["off"]] and not cluster.slot().status.claim, within=300)


def slot_with(times, **changes):
    check = {"http": CHECK | {"idleValues": ["0"], "inUseValues": ["1"]}}
    body = {"metadata": {"name": "m"}, "spec": {"power": {"proxmox": PROXMOX}, "activityCheck": check}}
    body["metadata"]["annotations"] = certificate_changes(Node.from_json(body), PowerResult(trusted_until=times))
    body["spec"]["power"] = {"proxmox": PROXMOX | changes}
    return Node.from_json(body)


def warnings(slot):
    """Return the messages of the events. `doctor` must have as many findings."""
    events, stops = [], iter([False, True])
    recorder = SimpleNamespace(event=lambda _slot, _type, _reason, text, **_: events.append(text))
    clock = SimpleNamespace(now=lambda: NOW, sleep=lambda *_: next(stops))
    CertificateExpiryMonitor(None, SimpleNamespace(list=lambda: [slot]), recorder, clock, 1).run(None)
    state = SimpleNamespace(slots=[slot], at=NOW, name_of=lambda slot: slot.name)
    assert len(list(check_device_certificates(state))) == len(events)
    return events


@pytest.mark.parametrize(("days_left", "count"), [(81, 0), (67 + 13, 1), (30 + 14, 1), (1, 1), (-1, 0)])
def test_warning_precedes_the_renewal_and_ends_with_the_expiry(days_left, count):
    assert len(warnings(slot_with({PIN: NOW + timedelta(days=days_left)}))) == count


def test_warnings_name_the_device_and_the_fix():
    pin, ca = warnings(slot_with(dict.fromkeys((PIN, "nas-ca"), NOW + timedelta(days=9))))
    assert "https://pve expires on 2026-01-10" in pin
    assert "Replace certificateSha256 with caSecretName" in pin
    assert ca == 'm: The CA of https://nas expires on 2026-01-10. Put the new CA into ca.crt of Secret "nas-ca".'


def test_replaced_pin_ends_the_warning_and_is_dropped():
    slot = slot_with({PIN: NOW + timedelta(days=9)}, certificateSha256="cd" * 32)
    assert (warnings(slot), certificate_changes(slot, PowerResult())) == ([], {DeviceCertificates.annotation: None})


def test_certificate_without_an_end_is_stored():
    assert DeviceCertificates.read(slot_with({PIN: datetime(9999, 12, 31, tzinfo=UTC)})).trusted
