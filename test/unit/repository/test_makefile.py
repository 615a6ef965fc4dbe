"""The Makefile and the GitHub workflows agree with the rest of the repository."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[3]
WORKFLOWS = ROOT / ".github" / "workflows"


def run(*command):
    # Flags and variables of an enclosing make would change the result.
    variables = {name: value for name, value in os.environ.items() if name not in {"MAKEFLAGS", "ARGS"}}
    return subprocess.check_output(command, cwd=ROOT, env=variables, text=True, timeout=60)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("arguments", "locks"),
    [(["demo"], {"demo"}), (["demo", "ARGS=--reclaim --keep"], {"demo", "runtime", "kubectl"}), (["docs"], {"docs"})],
    ids=["demo", "demo-keep", "docs"],
)
def test_target_installs_only_its_own_lock_files(arguments, locks, tmp_path):
    commands = run("make", "--dry-run", f"VENV={tmp_path}", *arguments)
    assert set(re.findall(r"--require-hashes .*-r requirements/(\w+)\.lock", commands)) == locks


@pytest.mark.slow
def test_environment_is_replaced_only_if_another_python_is_requested(tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "pyvenv.cfg").touch()
    (tmp_path / "bin" / "python").symlink_to(sys.executable)
    demo = ("make", "--dry-run", "demo", f"VENV={tmp_path}")
    assert "-m venv" not in run(*demo) + run(*demo, f"PYTHON={sys.executable}")
    (tmp_path / "bin" / "python").unlink()
    (tmp_path / "bin" / "python").touch(0o755)
    for stamp in ("installer", "demo", "project"):
        (tmp_path / f".installed-{stamp}").touch()
    commands = run(*demo, f"PYTHON={sys.executable}", "ARGS=--reclaim")
    assert f"--clear {tmp_path}" in commands
    assert re.search("PYTHON_FIX='[^']*make demo [^']*ARGS=--reclaim[^']* PYTHON=.* --only-binary.*demo.lock", commands)


def test_workflows_and_hooks_call_only_existing_targets():
    text = "".join(path.read_text("utf-8") for path in (*WORKFLOWS.iterdir(), ROOT / ".pre-commit-config.yaml"))
    commands = re.findall(r"(?:run|entry): make ([a-z0-9 -]+)", text)
    targets = {word for command in commands for word in command.split() if not word.startswith("-")}
    assert targets
    assert targets <= set(re.findall(r"^\.PHONY: (\S+)", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE))


def test_help_lists_at_most_15_targets():
    assert 0 < len(run("make", "--no-print-directory", "help").splitlines()) <= 15


def test_release_workflow_publishes_only_after_all_earlier_steps_have_passed():
    jobs = yaml.safe_load((WORKFLOWS / "release.yml").read_text("utf-8"))["jobs"]
    assert [jobs[name]["needs"] for name in ("stage", "finish", "docs")] == ["test", "stage", ["test", "finish"]]
    assert "if" not in jobs["stage"] | jobs["finish"]
    assert jobs["stage"]["steps"][-1]["run"].startswith("make release-draft ")
    assert not [step for job in jobs.values() for step in (job, *job["steps"]) if step.get("continue-on-error")]


def test_release_job_that_runs_the_tests_can_only_read():
    jobs = yaml.safe_load((WORKFLOWS / "release.yml").read_text("utf-8"))["jobs"].values()
    assert [job["permissions"] for job in jobs if "make test" in str(job["steps"])] == [{"contents": "read"}]


def test_every_action_is_pinned_to_a_commit():
    actions = re.findall(r"uses: (\S+)", "".join(path.read_text("utf-8") for path in WORKFLOWS.iterdir()))
    assert actions
    assert [action for action in actions if not re.search(r"@[0-9a-f]{40}$", action)] == []
