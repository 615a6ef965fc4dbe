"""Tests for the contents of the three wheels, and for the operator installed without the other two."""

import os
import subprocess
import sys
import sysconfig
import tomllib
import zipfile
from functools import cache
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
CONTENTS = {
    "homelab-autoscaler": (ROOT, {"homelab_autoscaler", "homelab_api"}),
    "kube-sandbox": (ROOT / "sandbox", {"kube_sandbox"}),
    "homelab-simulation": (ROOT / "simulation", {"homelab_simulation"}),
}


def read_project(folder):
    return tomllib.loads((folder / "pyproject.toml").read_text(encoding="utf-8"))["project"]


@pytest.fixture(scope="module")
def build_wheel(tmp_path_factory):
    @cache
    def build(folder):
        directory = tmp_path_factory.mktemp("wheel")
        command = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", directory]
        subprocess.run(command, cwd=folder, capture_output=True, timeout=100, check=True)
        (wheel,) = directory.iterdir()
        return wheel

    return build


@pytest.fixture(scope="module")
def run_operator_wheel(build_wheel, tmp_path_factory):
    """Return a function that runs the CLI with only the operator wheel and third-party packages importable."""
    install_dir = tmp_path_factory.mktemp("installed")
    zipfile.ZipFile(build_wheel(ROOT)).extractall(install_dir)
    # The -S option skips `site`, so the .pth files of editable installs are ignored.
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(install_dir), sysconfig.get_path("purelib")])}

    def run(*arguments):
        command = [sys.executable, "-S", "-m", "homelab_autoscaler.cli", *arguments]
        return subprocess.run(
            command, cwd=install_dir, env=environment, capture_output=True, text=True, timeout=100, check=False
        )

    return run


@pytest.mark.slow
@pytest.mark.parametrize("name", CONTENTS)
def test_wheel_contains_only_its_own_packages(build_wheel, name):
    folder, packages = CONTENTS[name]
    files = zipfile.ZipFile(build_wheel(folder)).namelist()
    assert {file.partition("/")[0] for file in files if ".dist-info/" not in file} == packages
    assert {f"{package}/py.typed" for package in packages} <= set(files)


def test_distributions_share_one_version_and_pin_each_other():
    projects = {name: read_project(folder) for name, (folder, _) in CONTENTS.items()}
    assert {name: metadata["name"] for name, metadata in projects.items()} == {name: name for name in CONTENTS}
    (version,) = {metadata["version"] for metadata in projects.values()}
    operator = projects["homelab-autoscaler"]
    assert operator["optional-dependencies"]["sandbox"] == [
        f"homelab-simulation=={version}",
        f"kube-sandbox=={version}",
    ]
    needed = projects["homelab-simulation"]["dependencies"]
    assert {f"homelab-autoscaler=={version}", f"kube-sandbox=={version}"} <= set(needed)
    for name in ("homelab-autoscaler", "kube-sandbox"):
        assert not [needed for needed in projects[name]["dependencies"] if needed.startswith(("homelab", "kube-"))]


@pytest.mark.slow
@pytest.mark.parametrize("command", ["demo", "sandbox"])
def test_command_without_simulation_package_prints_install_hint(run_operator_wheel, command):
    result = run_operator_wheel(command)
    assert result.returncode == 1
    (message,) = result.stderr.splitlines()
    assert "needs the Python package homelab_simulation" in message
    assert "pip install 'homelab-autoscaler[sandbox]'" in message
    assert result.stdout == ""


@pytest.mark.exhaustive
@pytest.mark.parametrize("arguments", [(), ("demo",), ("sandbox",), ("manager",)], ids=" ".join)
def test_help_works_without_simulation_package(run_operator_wheel, arguments):
    result = run_operator_wheel(*arguments, "--help")
    assert result.returncode == 0, result.stderr
    assert "Usage:" in result.stdout
