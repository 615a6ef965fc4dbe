"""What only the built image shows: its layers, its labels, who runs in it."""

import errno
import json
import re
import subprocess
import sys

import pytest
from installed.cluster import ROOT
from packaging.utils import canonicalize_name

pytestmark = [pytest.mark.image, pytest.mark.timeout(590)]

LISTED = """
import importlib.metadata, json, os

print(json.dumps([
    (found.name, found.version, [os.path.normpath(file.locate())[1:] for file in found.files])
    for found in importlib.metadata.distributions()
]))
"""
OF_THE_ENVIRONMENT = r"venv/(pyvenv\.cfg|\.gitignore|lib64|sbom\.cdx\.json|bin/python[\d.]*)"
WRITE = """
try:
    open("/var/tmp/file", "w")
except OSError as error:
    print(error.errno)
"""


def sources(layer):
    """Bytecode counts as its source."""
    return {re.sub(r"__pycache__/(.*)\.cpython-\d+\.pyc", r"\1.py", name) for name in layer}


@pytest.fixture(scope="module")
def distributions(container):
    return json.loads(container.python(LISTED))


def test_it_is_small_and_the_program_is_a_small_layer_of_its_own(archive, capsys):
    sizes = archive.megabytes()
    with capsys.disabled():
        for name, (plain, compressed) in zip(("system", "libraries", "program"), sizes, strict=True):
            sys.stdout.write(f"\n{name}: {plain:.1f} MB, {compressed:.1f} MB compressed ")
    plain, compressed = zip(*sizes, strict=True)
    assert sum(plain) <= 240
    assert sum(compressed) <= 75
    assert compressed[-1] <= 3


def test_no_layer_holds_an_installer_its_settings_or_a_deletion(archive):
    unwanted = r"/(pip[\d.]*|setuptools|pkg_resources|ensurepip)(/|-\d|$)|\.whl$|pip\.conf|^run/secrets|(^|/)\.wh\."
    assert [name for layer in archive.layers for name in layer if re.search(unwanted, name)] == []


def test_every_file_is_of_a_locked_library_or_known_to_git(archive, distributions):
    _, libraries, program = map(sources, archive.layers)
    listed = {file for _, _, files in distributions for file in files}
    assert [name for name in (libraries | program) - listed if not re.fullmatch(OF_THE_ENVIRONMENT, name)] == []
    locked = set(re.findall(r"^(\S+)==(\S+)", (ROOT / "requirements" / "runtime.lock").read_text(), re.MULTILINE))
    others = [name for name, version, _ in distributions if (canonicalize_name(name), version) not in locked]
    assert others == ["homelab-autoscaler"]
    tracked = subprocess.check_output(["git", "ls-files", "api/homelab_api", "homelab_autoscaler"], cwd=ROOT, text=True)
    ours = {found[1] for name in program if (found := re.search(r"site-packages/(\w+/.*)", name))}
    assert ours == {name.removeprefix("api/") for name in tracked.split() if not name.endswith((".pyi", ".typed"))}


def test_the_bill_of_materials_of_a_release_names_what_is_installed(archive, distributions, tmp_path):
    (tmp_path / archive.path.name).symlink_to(archive.path.resolve())
    release = [sys.executable, ROOT / "hack" / "release.py", "some:1", tmp_path, f"--archive={archive.path}"]
    subprocess.run(release, check=True)
    subprocess.run(["sha256sum", "--check", "SHA256SUMS"], cwd=tmp_path, check=True)
    bill = json.loads((tmp_path / "sbom.cdx.json").read_text())
    named = [(part["name"], part["version"]) for part in (bill["metadata"]["component"], *bill["components"])]
    assert sorted(named) == sorted((name, version) for name, version, _ in distributions)


def test_it_says_what_it_is_and_where_it_listens(archive, container):
    labels = {key.removeprefix("org.opencontainers.image."): value for key, value in archive.config["Labels"].items()}
    assert all(labels[key] for key in ("title", "description", "licenses", "created", "base.name"))
    assert re.fullmatch(r"[0-9a-f]{40}(-dirty)?", labels["revision"])
    assert container.run(*archive.config["Entrypoint"], "version").stdout.split()[1] == labels["version"]
    assert "9443/tcp" in archive.config["ExposedPorts"]


def test_without_arguments_it_is_the_manager(container):
    done = container.run()
    assert (done.returncode, "kubeconfig" in done.stderr) == (2, True)


def test_it_runs_without_root_or_a_capability_on_a_root_that_cannot_be_written(archive, container):
    status = dict(re.findall(r"(\w+):\s+(\w+)", container.python("print(open('/proc/self/status').read())")))
    assert (status["Uid"], status["Gid"], int(status["CapEff"], 16)) == ("65532", "65532", 0)
    assert int(container.python(WRITE)) == errno.EROFS
    files = [entry for layer in archive.layers[1:] for entry in layer.values() if entry.isfile()]
    assert [entry.name for entry in files if entry.uid or entry.mode & 0o022] == []


def test_a_start_compiles_nothing(container):
    done = container.run("python", "-v", "-c", "import homelab_autoscaler.cli.manager.run, kubernetes")
    loaded = re.findall(r"# code object from '?([^'\s]+)", done.stderr)
    assert len(loaded) > 500
    assert [name for name in loaded if not name.endswith(".pyc")] == []


def test_it_trusts_the_usual_authorities(container):
    assert int(container.python("import ssl; print(ssl.create_default_context().cert_store_stats()['x509_ca'])")) > 50
