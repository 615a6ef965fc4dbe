"""The chart follows config/. What Helm makes of it is judged in test/chart."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]


def checked(root):
    command = [sys.executable, root / "hack" / "generate_chart.py", "--check"]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.requirement("CHANGE-8")
def test_the_committed_chart_is_what_config_says():
    done = checked(ROOT)
    assert done.returncode == 0, done.stderr


def test_a_folder_that_the_chart_lacks_is_named(tmp_path):
    for folder in ("hack", "config"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    shutil.copytree(ROOT / "config/components/notify", tmp_path / "config/components/new")
    done = checked(tmp_path)
    assert done.returncode == 1
    assert "the chart lacks components/new" in done.stderr
