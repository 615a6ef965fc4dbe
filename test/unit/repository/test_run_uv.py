"""The Makefile's installer follows pip's configuration, tested with a real uv and an HTTPS mirror with a private CA."""

import functools
import http.server
import os
import ssl
import subprocess
import sys
import threading
import zipfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from uv import find_uv_bin

from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate

SCRIPT = Path(__file__).parents[3] / "hack" / "run_uv.py"


@pytest.fixture
def mirror(tmp_path):
    """Serve one package, write the CA certificate to ca.pem, and return the URL of the index."""
    project = tmp_path / "index" / "mirrored"
    project.mkdir(parents=True)
    with zipfile.ZipFile(project / "mirrored-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("mirrored.py", "")
        wheel.writestr("mirrored-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: mirrored\nVersion: 1\n")
        wheel.writestr("mirrored-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("mirrored-1.dist-info/RECORD", "")
    validity = (datetime.now(UTC), timedelta(days=1))
    ca = create_ca("mirror", *validity)
    (tmp_path / "ca.pem").write_bytes(ca.certificate)
    pair = issue_server_certificate(ca, ["127.0.0.1"], *validity)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (tmp_path / "server.pem").write_bytes(pair.certificate + pair.key)
    context.load_cert_chain(tmp_path / "server.pem")
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=project.parent)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"https://127.0.0.1:{server.server_port}/"
        server.shutdown()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("pip_conf", "variables"),
    [
        ("index-url = {url}\ncert = {ca}", {}),
        ("index-url = {url}\ntrusted-host =\n  other.invalid\n  127.0.0.1", {}),
        ("index-url = {url}missing/", {"PIP_INDEX_URL": "{url}", "PIP_CERT": "{ca}"}),
        ("index-url = {url}missing/\ncert = {ca}", {"UV_DEFAULT_INDEX": "{url}"}),
    ],
    ids=["pip.conf", "trusted-host", "pip-variable-overrides-file", "uv-variable-overrides-pip"],
)
def test_uv_installs_from_the_configured_mirror(pip_conf, variables, mirror, tmp_path):
    values = {"url": mirror, "ca": tmp_path / "ca.pem"}
    (tmp_path / "pip.conf").write_text(f"[global]\n{pip_conf.format(**values)}\n")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "uv").symlink_to(find_uv_bin())
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "PIP_CONFIG_FILE": str(tmp_path / "pip.conf"),
        **{name: value.format(**values) for name, value in variables.items()},
    }
    install = ["pip", "install", "--no-config", f"--python={sys.executable}", f"--target={tmp_path / 'lib'}"]

    subprocess.run([sys.executable, SCRIPT, tmp_path, *install, "mirrored"], env=environment, check=True, timeout=60)

    assert (tmp_path / "lib" / "mirrored.py").exists()


@pytest.mark.exhaustive
def test_package_without_a_build_for_this_python_gets_the_command_for_the_preferred_one(tmp_path):
    for folder in ("bin", "hack"):
        (tmp_path / folder).mkdir()
    (tmp_path / "bin" / "uv").symlink_to(find_uv_bin())
    (tmp_path / ".python-version").write_text("3.0\n")
    (tmp_path / "native-1.tar.gz").touch()
    install = ["pip", "install", "--no-config", "--no-index", f"--find-links={tmp_path}", "--only-binary=:all:"]
    install += [f"--python={sys.executable}", f"--target={tmp_path / 'lib'}", "native==1"]
    command = [sys.executable, SCRIPT.copy_into(tmp_path / "hack"), tmp_path, *install]
    environment = os.environ | {"PYTHON_FIX": "make demo PYTHON=other"}

    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=60)

    assert result.returncode == 1
    assert result.stderr.startswith("native==1 has no build for Python 3.")
    assert result.stderr.endswith(" on this system. Run: make demo PYTHON=other\n")
