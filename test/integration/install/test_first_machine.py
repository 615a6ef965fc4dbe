"""docs/first-machine.md, typed into a shell block by block."""

import re
import shutil

import pytest
from doc_snippets import code_blocks
from installed.cluster import ROOT

PAGE = "first-machine.md"
pytestmark = [pytest.mark.timeout(500), pytest.mark.slow]


def test_whoever_follows_the_page_sees_their_machine_stay_on_go_off_and_come_back(installed, tmp_path):
    def typed(block):
        return installed.shell(block.replace("15m", "2m"), tmp_path, program="bash", HOME=str(tmp_path))

    build, install, declare, ask, off, on = code_blocks(PAGE, "sh")
    shutil.copytree(ROOT / "config", tmp_path / "config")
    (image,) = set(re.findall(r"registry\.example\S+", build))
    bmc = installed.machine_without_slot("rack-1")
    installed.pool().until("it serves", lambda: installed.pool().is_node_ready("rack-1"))
    with installed.manager():
        assert f"image: {image}\n" in typed(install.replace("apply", "apply --dry-run=server -o yaml"))
        typed(re.sub(r"https://10.0.0.21\n +certificateSha256: \w+", bmc, declare))
        assert [typed(ask)] == code_blocks(PAGE, "text")
        assert (installed.power("rack-1"), installed.commands("rack-1")) == ("up", [])
        typed(off)
        assert installed.power("rack-1") == "off"
        typed(on)
        assert (installed.power("rack-1"), installed.commands("rack-1")) == ("up", ["off", "on"])
