"""`init`, the operator's Jobs and `doctor` with a plug that redirects HTTP to HTTPS."""

import os
from datetime import UTC, datetime, timedelta

import pytest
from devices.http import Shelly
from installed.init_lab import NO_CHECK

from homelab_autoscaler.runtime.certs.pki import create_ca, issue_server_certificate

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(400)]


@pytest.mark.parametrize(("field", "warning"), [("certificateSha256", "The pinned"), ("caSecretName", "The CA")])
def test_access_test_passes_and_doctor_warns_about_the_expiry(lab, field, warning):
    name, now, month = lab.machine("m"), datetime.now(UTC), timedelta(days=30)
    ca, roots = create_ca("test", now, month), lab.folder / "roots.pem"
    roots.write_bytes(ca.certificate if field == "caSecretName" else b"")
    with lab.device(Shelly) as plug:
        plug.present(issue_server_certificate(ca, ["127.0.0.1"], now, month))
        flags = [f"--set=plug.{text}" for text in ("kind=shelly", f"address={plug.address}", "cutRunning=true")]
        flags += ["--power=plug", "--secret-file=plug.password=-", NO_CHECK, "--apply"]
        options = {"stdin": plug.secrets["password"], "env": os.environ | {"SSL_CERT_FILE": str(roots)}}
        for _ in range(2):
            assert f"PASS  {name}" in lab.init(name, *flags, **options).stdout
    assert f"{field}:" in lab.file.read_text()
    (finding,) = (entry for entry in lab.doctor() if (entry["check"], entry["subject"]) == ("Certificates", name))
    assert finding["message"].startswith(warning)
