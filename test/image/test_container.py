"""Properties of the built image: layers, labels and user."""

import errno
import json
import os
import re
import subprocess
import sys

import pytest
from installed.cluster import ROOT
from packaging.utils import canonicalize_name

pytestmark = [pytest.mark.image, pytest.mark.timeout(590)]

LIST_DISTRIBUTIONS = """
import importlib.metadata, json, os

print(json.dumps([
    (found.name, found.version, [os.path.normpath(file.locate())[1:] for file in found.files])
    for found in importlib.metadata.distributions()
]))
"""
VENV_FILES = r"venv/(pyvenv\.cfg|\.gitignore|lib64|sbom\.cdx\.json|bin/python[\d.]*)"
TRY_TO_WRITE_FILE = """
try:
    open("/var/tmp/file", "w")
except OSError as error:
    print(error.errno)
"""


def sources(layer):
    """Return the layer's file names, with bytecode mapped to its source file."""
    return {re.sub(r"__pycache__/(.*)\.cpython-\d+\.pyc", r"\1.py", name) for name in layer}


@pytest.fixture(scope="module")
def distributions(container):
    return json.loads(container.python(LIST_DISTRIBUTIONS))


def test_library_and_program_layers_are_within_size_limits(archive, capsys):
    sizes = archive.megabytes()
    with capsys.disabled():
        for name, (plain, compressed) in zip(("system", "libraries", "program"), sizes, strict=True):
            sys.stdout.write(f"\n{name}: {plain:.1f} MB, {compressed:.1f} MB compressed ")
    plain, compressed = zip(*sizes[1:], strict=True)  # The size of the system layer depends on BASE.
    assert sum(plain) <= 130
    assert sum(compressed) <= 42
    assert compressed[-1] <= 6


def test_layers_contain_no_installer_pip_config_or_whiteout(archive):
    unwanted = r"/(pip[\d.]*|setuptools|pkg_resources|ensurepip)(/|-\d|$)|\.whl$|pip\.conf|^run/secrets|(^|/)\.wh\."
    assert [name for layer in archive.layers for name in layer if re.search(unwanted, name)] == []


def test_every_file_comes_from_locked_dependency_or_git(archive, distributions):
    _, libraries, program = map(sources, archive.layers)
    listed = {file for _, _, files in distributions for file in files}
    assert [name for name in (libraries | program) - listed if not re.fullmatch(VENV_FILES, name)] == []
    locked = set(re.findall(r"^(\S+)==(\S+)", (ROOT / "requirements" / "runtime.lock").read_text(), re.MULTILINE))
    others = [name for name, version, _ in distributions if (canonicalize_name(name), version) not in locked]
    assert others == ["homelab-autoscaler"]
    tracked = subprocess.check_output(["git", "ls-files", "api/homelab_api", "homelab_autoscaler"], cwd=ROOT, text=True)
    packaged = {path for name in program for path in re.findall(r"site-packages/(\w+/.*)", name)}
    assert packaged == {name.removeprefix("api/") for name in tracked.split() if not name.endswith((".pyi", ".typed"))}


def test_release_sbom_matches_installed_packages(archive, distributions, tmp_path):
    (tmp_path / archive.path.name).symlink_to(archive.path.resolve())
    release = [sys.executable, ROOT / "hack" / "release.py", "some:1", tmp_path, f"--archive={archive.path}"]
    subprocess.run(release, check=True)
    subprocess.run(["sha256sum", "--check", "SHA256SUMS"], cwd=tmp_path, check=True)
    sbom = json.loads((tmp_path / "sbom.cdx.json").read_text())
    named = [(part["name"], part["version"]) for part in (sbom["metadata"]["component"], *sbom["components"])]
    assert sorted(named) == sorted((name, version) for name, version, _ in distributions)


def test_image_has_oci_labels_and_exposes_webhook_port(archive, container):
    labels = {key.removeprefix("org.opencontainers.image."): value for key, value in archive.config["Labels"].items()}
    assert all(labels[key] for key in ("title", "description", "licenses", "created", "base.name"))
    assert re.fullmatch(r"[0-9a-f]{40}(-dirty)?", labels["revision"])
    assert container.run(*archive.config["Entrypoint"], "version").stdout.split()[1] == labels["version"]
    assert "9443/tcp" in archive.config["ExposedPorts"]


def test_python_and_every_binary_have_the_requested_architecture(archive, container):
    assert archive.platform == (os.environ.get("PLATFORM") or archive.platform)
    machine, elf_machine = {"linux/amd64": ("x86_64", 62), "linux/arm64": ("aarch64", 183)}[archive.platform]
    script = "import grpc, orjson, platform, pydantic_core; print(platform.machine())"
    assert container.python(script).strip() == machine
    binaries = dict(archive.elf_machines())
    assert any("pydantic_core" in name for name in binaries)
    assert [name for name, found in binaries.items() if found != elf_machine] == []


def test_default_command_is_manager(container):
    done = container.run()
    assert done.returncode == 2
    assert "kubeconfig" in done.stderr


def test_runs_as_non_root_without_capabilities_on_read_only_filesystem(archive, container):
    status = dict(re.findall(r"(\w+):\s+(\w+)", container.python("print(open('/proc/self/status').read())")))
    assert status["Uid"] == status["Gid"] == "65532"
    assert int(status["CapEff"], 16) == 0
    assert int(container.python(TRY_TO_WRITE_FILE)) == errno.EROFS
    files = [entry for layer in archive.layers[1:] for entry in layer.values() if entry.isfile()]
    # Every file belongs to root and is not writable by group or others.
    assert [entry.name for entry in files if entry.uid or entry.mode & 0o022] == []


def test_startup_uses_only_precompiled_bytecode(container):
    done = container.run("python", "-v", "-c", "import homelab_autoscaler.cli.manager.run, kubernetes")
    loaded = re.findall(r"# code object from '?([^'\s]+)", done.stderr)
    assert len(loaded) > 500
    assert [name for name in loaded if not name.endswith(".pyc")] == []


def test_image_includes_ca_certificates(container):
    assert int(container.python("import ssl; print(ssl.create_default_context().cert_store_stats()['x509_ca'])")) > 50
