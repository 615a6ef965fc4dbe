"""Tests of the wheel, which contains neither the sandbox nor the simulation."""

import os
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    directory = tmp_path_factory.mktemp("wheel")
    command = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", directory]
    subprocess.run(command, cwd=ROOT, capture_output=True, timeout=100, check=True)
    (built,) = directory.iterdir()
    return built


@pytest.fixture(scope="module")
def run_operator_wheel(wheel, tmp_path_factory):
    """Return a function that runs the CLI with only the operator wheel and third-party packages importable."""
    install_dir = tmp_path_factory.mktemp("installed")
    zipfile.ZipFile(wheel).extractall(install_dir)
    # The -S option skips `site`, so the .pth files of editable installs are ignored.
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(install_dir), sysconfig.get_path("purelib")])}

    def run(*arguments):
        command = [sys.executable, "-S", "-m", "homelab_autoscaler.cli", *arguments]
        return subprocess.run(
            command, cwd=install_dir, env=environment, capture_output=True, text=True, timeout=100, check=False
        )

    return run


@pytest.mark.slow
def test_wheel_contains_only_its_own_packages(wheel):
    packages = {"homelab_autoscaler", "homelab_api"}
    files = zipfile.ZipFile(wheel).namelist()
    assert {file.partition("/")[0] for file in files if ".dist-info/" not in file} == packages
    assert {f"{package}/py.typed" for package in packages} <= set(files)


@pytest.mark.slow
def test_demo_without_simulation_package_prints_install_hint(run_operator_wheel):
    result = run_operator_wheel("demo")
    assert result.returncode == 1
    (message,) = result.stderr.splitlines()
    assert "needs the Python package homelab_simulation" in message
    assert "make demo" in message
    assert result.stdout == ""


@pytest.mark.slow
def test_help_does_not_offer_the_demo_without_simulation_package(run_operator_wheel):
    help_text = run_operator_wheel("--help").stdout
    assert "  init " in help_text
    assert "demo" not in help_text


@pytest.mark.exhaustive
@pytest.mark.parametrize("arguments", [("demo",), ("manager",)], ids=" ".join)
def test_help_works_without_simulation_package(run_operator_wheel, arguments):
    result = run_operator_wheel(*arguments, "--help")
    assert result.returncode == 0, result.stderr
    assert "Usage:" in result.stdout
