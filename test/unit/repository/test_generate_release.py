"""hack/generate_release.py keeps the version and the addresses the same in all files."""

import re
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
import yaml
from repository_copy import ROOT, RepositoryCopy

SOURCE = "https://github.com/Owner/Repository"
SITE = "https://docs.example/autoscaler/"
REGISTRY = "ghcr.io/owner/repository"
INSTALL_PAGES = ["README.md", "docs/getting-started/install.md", "docs/getting-started/tutorial.md"]
INSTALL_PAGES += ["docs/use-cases/nas.md"]
NOT_FOR_USERS = [":!docs/contributing", ":!CHANGELOG.md", ":!hack", ":!requirements", ":!Makefile"]


def generate(*options):
    command = [sys.executable, ROOT / "hack/generate_release.py", "--check", *options]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_committed_files_are_up_to_date():
    result = generate()
    assert result.returncode == 0, result.stderr


def test_check_names_the_files_with_another_version():
    assert "charts/homelab-pools/Chart.yaml" in generate("--version=99.0.0").stderr


@pytest.mark.parametrize(
    ("option", "value"), [("--version", "1.2.3rc1"), ("--source", "owner/repository"), ("--docs", SITE.rstrip("/"))]
)
def test_invalid_setting_is_rejected_with_an_example(option, value):
    assert generate(option, value).stderr.startswith(f'{option} "{value}" is not valid. Write it as ')


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_one_command_switches_to_the_published_addresses_and_back(tmp_path):
    copy = RepositoryCopy(tmp_path / "copy")

    def files_with(pattern):
        return copy.run("git", "grep", "-lE", pattern, "--", *NOT_FOR_USERS, check=False).stdout.split()

    copy.generate("--version=98.0.0", "--source=", "--docs=")
    copy.commit()
    assert all("\nmake install REGISTRY=registry.example/me\n" in copy.read(page) for page in INSTALL_PAGES)
    assert files_with(r"ghcr\.io/[a-z].*/(charts|homelab-autoscaler)") == []

    copy.generate("--version=99.0.0", f"--source={SOURCE}", f"--docs={SITE}")
    copy.generate("--check")
    assert files_with(r"98\.0\.0|No image has been published|runbook_url: '?docs/") == []
    own_image = r"registry\.example/me/(charts|homelab)|helm .* charts/homelab"
    assert {Path(name).name for name in files_with(own_image)} <= {"install.md", "image.md", "kustomize.md"}
    assert not re.search(r"docs/\S+\.md", copy.read("docs/reference/cli.md"))
    help_text = copy.run(sys.executable, "-m", "homelab_autoscaler.cli", "init", "--help").stdout
    assert f"{SITE}guides/power/http-recipes.html" in help_text, "wrapping does not split a link"
    chart = yaml.safe_load(copy.read("charts/homelab-autoscaler/Chart.yaml"))
    assert (chart["home"], chart["sources"], chart["appVersion"]) == (SITE, [SOURCE], "99.0.0")

    copy.run(sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={tmp_path}")
    (wheel,) = tmp_path.glob("*.whl")
    metadata = zipfile.Path(wheel, "homelab_autoscaler-99.0.0.dist-info/METADATA").read_text("utf-8")
    assert f"Project-URL: Documentation, {SITE}\n" in metadata
    for page in map(copy.read, INSTALL_PAGES):
        assert f"helm install homelab-autoscaler oci://{REGISTRY}/charts/homelab-autoscaler --version 99.0.0" in page
        assert f"{SOURCE}/releases/download/v99.0.0/{wheel.name}'" in page

    copy.run(sys.executable, "-m", "mkdocs", "build", "--strict")
    links = copy.run("git", "grep", "-hoE", f"{SITE}[a-z/-]+\\.html").stdout.split()
    assert [link for link in links if not (copy.root / "build/site" / link.removeprefix(SITE)).is_file()] == []

    copy.generate("--version=98.0.0", "--source=", "--docs=")
    assert copy.run("git", "diff").stdout == ""
