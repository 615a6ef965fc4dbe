"""Three distributions from one tree: what each contains, and what the operator does where the others are missing."""

import os
import subprocess
import sys
import sysconfig
import tomllib
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
CONTENTS = {
    "homelab-autoscaler": (ROOT, {"homelab_autoscaler", "homelab_api"}),
    "kube-sandbox": (ROOT / "sandbox", {"kube_sandbox"}),
    "homelab-simulation": (ROOT / "simulation", {"homelab_simulation"}),
}


def project(folder):
    return tomllib.loads((folder / "pyproject.toml").read_text(encoding="utf-8"))["project"]


@pytest.fixture(scope="module")
def wheel_of(tmp_path_factory):
    def build(folder):
        directory = tmp_path_factory.mktemp("wheel")
        command = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", directory]
        subprocess.run(command, cwd=folder, capture_output=True, timeout=100, check=True)
        (wheel,) = directory.iterdir()
        return wheel

    return build


@pytest.fixture(scope="module")
def operator_alone(wheel_of, tmp_path_factory):
    """Runs `homelab-autoscaler …` where its wheel is installed, with third-party packages but nothing of this tree."""
    place = tmp_path_factory.mktemp("installed")
    zipfile.ZipFile(wheel_of(ROOT)).extractall(place)
    # Without `site` (-S) the links that an installation in place has left are not followed.
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(place), sysconfig.get_path("purelib")])}

    def run(*arguments):
        command = [sys.executable, "-S", "-m", "homelab_autoscaler.cli", *arguments]
        return subprocess.run(
            command, cwd=place, env=environment, capture_output=True, text=True, timeout=100, check=False
        )

    return run


@pytest.mark.parametrize("name", CONTENTS)
def test_a_wheel_contains_its_own_packages_alone(wheel_of, name):
    folder, packages = CONTENTS[name]
    files = zipfile.ZipFile(wheel_of(folder)).namelist()
    assert {file.partition("/")[0] for file in files if ".dist-info/" not in file} == packages
    assert {f"{package}/py.typed" for package in packages} <= set(files)


def test_the_three_are_released_together():
    projects = {name: project(folder) for name, (folder, _) in CONTENTS.items()}
    assert {name: found["name"] for name, found in projects.items()} == {name: name for name in CONTENTS}
    (version,) = {found["version"] for found in projects.values()}
    operator = projects["homelab-autoscaler"]
    assert operator["optional-dependencies"]["sandbox"] == [
        f"homelab-simulation=={version}",
        f"kube-sandbox=={version}",
    ]
    needed = projects["homelab-simulation"]["dependencies"]
    assert {f"homelab-autoscaler=={version}", f"kube-sandbox=={version}"} <= set(needed)
    for name in ("homelab-autoscaler", "kube-sandbox"):
        assert not [needed for needed in projects[name]["dependencies"] if needed.startswith(("homelab", "kube-"))]


@pytest.mark.parametrize("command", ["demo", "sandbox"])
def test_without_the_simulation_a_command_says_what_to_install(operator_alone, command):
    done = operator_alone(command)
    assert done.returncode == 1
    (said,) = done.stderr.splitlines()
    assert "needs homelab_simulation, which is not installed" in said
    assert "pip install 'homelab-autoscaler[sandbox]'" in said
    assert done.stdout == ""


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [(), ("demo",), ("sandbox",), ("manager",)], ids=" ".join)
def test_without_the_simulation_help_is_given_all_the_same(operator_alone, arguments):
    done = operator_alone(*arguments, "--help")
    assert done.returncode == 0, done.stderr
    assert "Usage:" in done.stdout
