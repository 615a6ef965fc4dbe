"""Tests that the Helm chart is up to date with config/. See test/chart for tests of the rendered chart."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]


def run_chart_check(root):
    command = [sys.executable, root / "hack" / "generate_chart.py", "--check"]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.slow
def test_committed_chart_is_up_to_date():
    result = run_chart_check(ROOT)
    assert result.returncode == 0, result.stderr


@pytest.mark.exhaustive
def test_check_reports_component_missing_from_chart(tmp_path):
    for folder in ("hack", "config"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    shutil.copytree(ROOT / "config/components/notifications", tmp_path / "config/components/new")
    result = run_chart_check(tmp_path)
    assert result.returncode == 1
    assert "No Helm value enables components/new" in result.stderr
