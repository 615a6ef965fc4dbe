"""docs/first-machine.md, typed into a shell block by block."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from installed.world import ROOT
from pages import blocks

PAGE = "first-machine.md"
pytestmark = pytest.mark.timeout(500)


def test_whoever_follows_the_page_sees_their_machine_stay_on_go_off_and_come_back(installed, tmp_path):
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    environment = {**os.environ, "KUBECONFIG": installed.kubeconfig, "HOME": str(tmp_path), "PATH": path}

    def typed(block):
        command = ["bash", "-ec", block.replace("15m", "2m")]
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{block}{done.stdout}{done.stderr}"
        return done.stdout

    build, install, declare, ask, off, on = blocks(PAGE, "sh")
    shutil.copytree(ROOT / "config", tmp_path / "config", ignore=shutil.ignore_patterns(".*"))  # Others' overlays.
    (image,) = set(re.findall(r"registry\.example\S+", build))
    bmc = installed.undeclared_machine("rack-1")
    installed.pool().until("it serves", lambda: installed.pool().is_node_ready("rack-1"))
    with installed.manager():
        assert f"image: {image}\n" in typed(install.replace("apply", "apply --dry-run=server -o yaml"))
        typed(re.sub(r"https://10.0.0.21\n +certificateSha256: \w+", bmc, declare))
        assert [typed(ask)] == blocks(PAGE, "text")
        assert (installed.power("rack-1"), installed.commands("rack-1")) == ("up", [])
        typed(off)
        assert installed.power("rack-1") == "off"
        typed(on)
        assert (installed.power("rack-1"), installed.commands("rack-1")) == ("up", ["off", "on"])
