"""Test of the notifications that an installed manager sends about machines and certificates."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from http_helpers import notification_receiver

from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate

pytestmark = [pytest.mark.timeout(300), pytest.mark.exhaustive]


def expiring_certificate_flags(folder):
    now, lifetime = datetime.now(UTC), timedelta(days=3)
    pair = issue_server_certificate(create_ca("ours", now, lifetime), ["localhost"], now, lifetime)
    (folder / "tls.crt").write_bytes(pair.certificate)
    (folder / "tls.key").write_bytes(pair.key)
    return [
        f"--webhook-cert-dir={folder}",
    ]


def subject_of(notification):
    """Return the slot's name, or NAME from a certificate message of the form "... of NAME expires ..."."""
    return notification["slot"] or notification["message"].split(" of ")[1].split(" expires ")[0]


def test_manager_sends_each_notification_once_without_leaking_url(installed, pool, tmp_path):
    stuck = installed.add_machine(pool, "stuck", on=True, slot={"shutdown": "fails"})
    dead = installed.add_machine(pool, "dead", slot={"startup": "fails", "shutdown": "fails"})
    reclaimed = installed.add_machine(pool, "desk")
    expected = {("NeedsHuman", stuck), ("Exhausted", dead), ("MachineReclaimed", reclaimed)}
    expected |= {("CertificateExpiring", "the validating webhook")}
    received = []

    def all_received():
        while not receiver.empty():
            notification = json.loads(receiver.next().body)
            received.append((notification["reason"], subject_of(notification)))
        return expected <= set(received)

    with notification_receiver() as receiver:
        (tmp_path / "url").write_text(receiver.url)
        flags = [f"--notify-url-file={tmp_path}/url", "--max-attempts=1", "--log-level=debug"]
        with installed.manager(*flags, *expiring_certificate_flags(tmp_path)):
            pool.reclaim(reclaimed)
            pool.create_claim(dead)
            pool.until("all notifications arrive", all_received, 200)
    assert len(received) == len(set(received))
    assert "notification sent" in installed.log()
    assert "s3cret" not in installed.log() + installed.kubectl("get", "events", "-A", "-o", "json").stdout
