"""A manager under its roles, whose machines and certificates go wrong, and a server that hears of it."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from http_helpers import notification_receiver

from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate

pytestmark = [pytest.mark.timeout(300), pytest.mark.slow]


def ending_soon(folder):
    now, life = datetime.now(UTC), timedelta(days=3)
    pair = issue_server_certificate(create_ca("ours", now, life), ["localhost"], now, life)
    (folder / "tls.crt").write_bytes(pair.certificate)
    (folder / "tls.key").write_bytes(pair.key)
    return [
        f"--grpc-certificate={folder}/tls.crt",
        f"--grpc-key={folder}/tls.key",
        f"--grpc-client-authority={folder}/tls.crt",
        f"--webhook-cert-dir={folder}",
    ]


def test_a_running_manager_tells_who_needs_a_person_and_keeps_the_url_to_itself(installed, pool, tmp_path):
    stuck = installed.machine(pool, "stuck", on=True, slot={"shutdown": "fails"})
    dead = installed.machine(pool, "dead", slot={"startup": "fails", "shutdown": "fails"})
    desk = installed.machine(pool, "desk")
    wanted = {("NeedsHuman", stuck), ("Exhausted", dead), ("PowerUnknown", dead), ("MachineReclaimed", desk)}
    wanted |= {("CertificateExpiring", "admission"), ("CertificateExpiring", "the autoscaler's port")}
    heard = []

    def all_is_told():
        while not box.empty():
            notice = json.loads(box.next().body)
            heard.append((notice["reason"], notice["slot"] or notice["message"].split(" of ")[1].split(" is ")[0]))
        return wanted <= set(heard)

    with notification_receiver() as box:
        (tmp_path / "url").write_text(box.url)
        flags = [f"--notify-url-file={tmp_path}/url", "--max-attempts=1", "--log-level=debug"]
        with installed.manager(*flags, *ending_soon(tmp_path)):
            pool.reclaim(desk)
            pool.claim(dead)
            pool.until("all is told", all_is_told, 200)
    assert len(heard) == len(set(heard))
    assert "notification sent" in installed.log()
    assert "s3cret" not in installed.log() + installed.kubectl("get", "events", "-A", "-o", "json").stdout
