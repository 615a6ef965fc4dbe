"""The steps of the release workflow, with a real registry, Helm, cosign, crane and gh. Run with `make test-publish`.

GitHub is simulated, and a script replaces the vulnerability scanner, whose database needs the internet.
"""

import json
import os
import runpy
import sys
from pathlib import Path

import pytest
import yaml
from github_releases import GitHubReleases
from repository_copy import ROOT, RepositoryCopy

from homelab_autoscaler import package_version

pytestmark = [pytest.mark.image, pytest.mark.timeout(3600)]

VERSION = package_version()
IMAGE = "homelab-autoscaler"
CHARTS = ["charts/homelab-autoscaler", "charts/homelab-pools"]
PLATFORM = os.environ.get("PLATFORM") or {"x86_64": "linux/amd64", "aarch64": "linux/arm64"}[os.uname().machine]
SCANNER = """case $1 in dir:*) ls "${1#dir:}" ;; *) echo image ;; esac >>build/scanned
! tail -1 build/scanned | grep -qx "$FINDING_IN"
"""
SMALL_DOCKERFILE = """ARG BASE=python:3.14-slim
FROM ${BASE} AS platform-check
FROM scratch
COPY sbom.json /venv/sbom.cdx.json
"""
"""Saves time in the tests that do not depend on the content of the image."""


class Workflow:
    def __init__(self, copy, registry, github, folder):
        self.copy, self.registry, self.github, self.folder = copy, registry, github, folder

    def make(self, step, tag, *variables, check=True):
        # Otherwise make would install the copy into the environment of the tests.
        unchanged = [f"--assume-old={name}" for name in (*Path(sys.prefix).glob(".installed-*"), "grype")]
        settings = [f"VENV={sys.prefix}", f"REGISTRY={self.registry}", "INSECURE=1", f"PLATFORM={PLATFORM}"]
        settings += [f"SIGN={self.folder}/cosign.key", f"SCAN=sh {self.folder}/scan", f"TAG={tag}"]
        return self.copy.run("make", *unchanged, f"release-{step}", *settings, *variables, check=check)

    def failure(self, step, tag, *variables):
        result = self.make(step, tag, *variables, check=False)
        assert result.returncode != 0
        return result.stderr

    def run(self, tag):
        """Run all steps as the workflow does, which skips the draft if the first step has no outputs."""
        outputs = self.folder / "outputs"
        outputs.write_text("")
        self.make("stage", tag, f"GITHUB_OUTPUT={outputs}")
        if "commit=" in outputs.read_text():
            self.make("draft", tag)
        self.make("finish", tag)

    def tagged(self, tag):
        """Return the digest of each repository that has the tag."""
        results = {
            name: self.copy.run("crane", "digest", f"{self.registry}/{name}:{tag}", check=False)
            for name in (IMAGE, *CHARTS)
        }
        return {name: result.stdout.strip() for name, result in results.items() if result.returncode == 0}

    def assert_signed(self, tag):
        flags = [f"--key={self.folder}/cosign.pub", "--insecure-ignore-tlog"]
        for name in (IMAGE, *CHARTS):
            self.copy.run("cosign", "verify", *flags, "--allow-http-registry", f"{self.registry}/{name}:{tag}")
        checksums = "build/release/SHA256SUMS"
        self.copy.run("cosign", "verify-blob", *flags, f"--bundle={checksums}.sigstore.json", checksums)

    def chart_image(self, version):
        chart = f"oci://{self.registry}/{CHARTS[0]}"
        text = self.copy.run("helm", "template", chart, f"--version={version}", "--plain-http").stdout
        objects = filter(None, yaml.load_all(text[text.index("---") :], yaml.CSafeLoader))
        (deployment,) = (body for body in objects if body["kind"] == "Deployment")
        return deployment["spec"]["template"]["spec"]["containers"][0]["image"]


@pytest.fixture
def workflow(tmp_path, tmp_path_factory):
    copy, github = RepositoryCopy(tmp_path / "copy"), GitHubReleases()
    local_registry = runpy.run_path(str(ROOT / "hack/kind/registry.py"))["local_registry"]
    with local_registry("127.0.0.1", tmp_path) as host, github.serve(tmp_path_factory.mktemp("gh")) as variables:
        copy.environment |= variables | {"COSIGN_PASSWORD": "", "UV_PUBLISH_URL": f"http://{host}/no-index"}
        copy.run("cosign", "generate-key-pair", f"--output-key-prefix={tmp_path}/cosign")
        (copy.root / "Dockerfile").write_text(SMALL_DOCKERFILE)
        (copy.root / ".dockerignore").write_text("*\n!sbom.json\n")
        (copy.root / "sbom.json").write_text("{}")
        (tmp_path / "scan").write_text(SCANNER)
        yield Workflow(copy, f"{host}/lab", github, tmp_path)


def test_trial_run_signs_everything_and_publishes_no_version(workflow):
    workflow.run("")

    workflow.assert_signed("trial")
    assert workflow.tagged(VERSION) == {}
    assert workflow.github.releases == {}
    scanned = workflow.copy.read("build/scanned").split()
    assert scanned == ["runtime-requirements.txt", *["image"] * len(PLATFORM.split(","))]


def test_release_candidate_has_its_version_in_every_artifact(workflow):
    version = f"{VERSION}-rc.1"
    workflow.copy.run("git", "restore", "Dockerfile", ".dockerignore")
    workflow.run(f"v{version}")

    workflow.assert_signed(version)
    assert workflow.tagged(VERSION) == {}
    image = f"{workflow.registry}/{IMAGE}:{version}"
    assert workflow.chart_image(version) == f"{image}@{workflow.tagged(version)[IMAGE]}"
    (release,) = workflow.github.releases.values()
    assert (release["tag_name"], release["draft"], release["prerelease"]) == (f"v{version}", False, True)
    assert workflow.github.file(release, f"homelab_autoscaler-{VERSION}rc1-py3-none-any.whl")
    assert f"image: {image}\n".encode() in workflow.github.file(release, "install.yaml")
    config = json.loads(workflow.copy.run("crane", "config", image).stdout)
    assert config["config"]["Labels"]["org.opencontainers.image.version"] == version


def test_failed_runs_can_be_repeated_and_never_change_a_published_version(workflow):
    tag, github = f"v{VERSION}", workflow.github
    workflow.make("stage", tag)
    github.failing = "name=digests.txt"
    workflow.failure("draft", tag)
    github.failing = ""
    assert "incomplete" in workflow.failure("finish", tag)
    workflow.make("draft", tag)
    assert "`uv publish` exited" in workflow.failure("finish", tag, "PUBLISH_WHEELS=true")
    assert workflow.tagged(VERSION) == {}

    # Nothing has the version yet, so the tag may move to another commit.
    abandoned = workflow.tagged("staging")
    (workflow.copy.root / "sbom.json").write_text('{"version": 2}')
    workflow.copy.commit()
    workflow.make("stage", tag)
    workflow.make("draft", tag)
    staged = workflow.tagged("staging")
    assert staged[IMAGE] != abandoned[IMAGE]
    github.failing = "^PATCH"
    workflow.failure("finish", tag)
    assert list(workflow.tagged(VERSION)) == CHARTS
    assert "already published" in workflow.failure("draft", tag)
    workflow.assert_signed("staging")

    github.failing = ""
    for _ in range(2):
        workflow.run(tag)
        assert workflow.tagged(VERSION) == workflow.tagged("staging") == staged
    assert workflow.chart_image(VERSION).endswith(f":{VERSION}@{staged[IMAGE]}")
    (release,) = github.releases.values()
    assert (release["draft"], release["prerelease"]) == (False, False)

    workflow.copy.run("crane", "tag", f"{workflow.registry}/{IMAGE}@{abandoned[IMAGE]}", VERSION)
    assert "has other content" in workflow.failure("finish", tag)
    workflow.copy.commit()
    assert "Release a new version for this one" in workflow.failure("finish", tag)


@pytest.mark.parametrize("place", ["runtime-requirements.txt", "image"])
def test_finding_in_a_shipped_package_stops_the_release_before_any_push(workflow, place):
    workflow.failure("stage", f"v{VERSION}", f"FINDING_IN={place}")
    assert workflow.copy.read("build/scanned").split()[-1] == place
    assert workflow.tagged("staging") == {}


@pytest.mark.parametrize("tag", ["v0.0.1", f"v{VERSION}-rc.01", VERSION])
def test_tag_that_does_not_match_the_version_is_rejected(workflow, tag):
    assert f"Use v{VERSION} or v{VERSION}-rc.1" in workflow.failure("stage", tag)


def test_unreachable_registry_is_not_taken_for_an_unpublished_version(workflow):
    assert "`crane digest` exited" in workflow.failure("stage", f"v{VERSION}", "REGISTRY=127.0.0.1:1/lab")
