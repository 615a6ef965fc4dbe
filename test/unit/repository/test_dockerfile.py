"""Tests for the Dockerfile, .dockerignore and the build script. See test/image for tests of the built image."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
DOCKERFILE = (ROOT / "Dockerfile").read_text(encoding="utf-8")
LAST_STAGE = DOCKERFILE.rpartition("\nFROM ")[2]
FAKE_ENGINE_SCRIPT = f"""#!{sys.executable}
import json, sys
files = [word.partition("src=")[2] for word in sys.argv if word.startswith("--secret=")]
print(json.dumps([sys.argv[1:], [open(file).read() for file in files]]))
"""


def is_in_build_context(path):
    """Return whether .dockerignore includes the path. The last pattern that matches it or a parent folder wins."""
    for line in reversed((ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()):
        pattern = re.escape(line.removeprefix("!")).replace(r"\*\*/", "(.+/)?").replace(r"\*", "[^/]*")
        if re.fullmatch(f"{pattern}(/.+)?", path):
            return line.startswith("!")
    return True


def test_build_context_includes_every_source_file():
    files = [path for folder in ("api/homelab_api", "homelab_autoscaler") for path in (ROOT / folder).rglob("[!.]*.*")]
    needed = [str(path.relative_to(ROOT)) for path in files if not {".pyc", ".pyi", ".typed"} & set(path.suffixes)]
    assert [name for name in needed if not is_in_build_context(name)] == []


def test_build_keeps_the_activity_check_and_deletes_other_files_without_a_dot(tmp_path):
    script = "homelab_autoscaler/install/homelab-activity-check"
    for name in (script, "api/id_rsa"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    subprocess.run(re.search(r"find api .*-delete", DOCKERFILE)[0], shell=True, cwd=tmp_path, check=True)
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == [tmp_path / script]
    assert is_in_build_context(script)


@pytest.mark.parametrize(
    "folder", ["", "api/", "requirements/", "homelab_autoscaler/", "homelab_autoscaler/web/static/"]
)
def test_build_context_excludes_secrets_and_stray_files(folder):
    strays = (".env", "secret.yaml", "tls.key", "zones.py.orig", ".#zones.py", ".venv/lib/six.py", "__pycache__/a.pyc")
    assert [name for name in strays if is_in_build_context(folder + name)] == []


def test_image_exposes_manager_ports_and_has_oci_labels():
    files = ("manager/deployment.yaml", "components/web-ui/kustomization.yaml")
    ports = re.findall(r"containerPort: (\d+)", "".join((ROOT / "config" / file).read_text() for file in files))
    assert sorted(re.search(r"EXPOSE (.*)", LAST_STAGE)[1].split()) == sorted(ports)
    assert {"title", "version", "revision", "licenses"} <= set(re.findall(r"opencontainers\.image\.(\w+)", LAST_STAGE))


def test_final_stage_copies_program_last_and_no_step_ignores_errors():
    assert LAST_STAGE.startswith("scratch")
    assert re.findall(r"^(?:RUN|COPY) \S+ (\S+)", LAST_STAGE, re.MULTILINE) == ["/", "/venv", "/program/venv"]
    assert not re.search(r"\|\||/dev/null", DOCKERFILE)


def build(tmp_path, *flags, **variables):
    variables = {"PATH": str(tmp_path), "PIP_CONFIG_FILE": os.devnull, **variables}
    command = [sys.executable, ROOT / "hack" / "image" / "build.py", "some:1", *flags]
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)


@pytest.mark.slow
def test_build_passes_platform_and_pip_secrets_to_first_working_engine(tmp_path):
    for name, text in {"docker": "#!/bin/sh\nexit 1", "buildah": FAKE_ENGINE_SCRIPT, "ca.crt": "authority"}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    index = "https://me:hunter2@mirror.invalid/simple"
    settings = {"PIP_INDEX_URL": index, "PIP_CERT": str(tmp_path / "ca.crt"), "PIP_FIND_LINKS": "/wheels"}
    arguments, secrets = json.loads(build(tmp_path, "--platform=linux/arm64", **settings).stdout)
    assert secrets == [f"[global]\ncert = /run/secrets/cert\nindex-url = {index}\n", "authority"]
    assert {"--platform=linux/arm64", "--tag=some:1", "--timestamp=0"} <= set(arguments)
    assert "mirror.invalid" not in str(arguments)


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("platform", "engine", "expected"),
    [
        (
            "linux/arm64",
            "echo 'exec /bin/sh: exec format error' >&2; exit 1",
            "qemu-aarch64 .*install qemu-user-static",
        ),
        ("linux/arm64", "echo machine=x86_64", "the base image is for x86_64. Set BASE"),
        ("linux/arm64", "echo manifest unknown; exit 1", "manifest unknown"),
        ("arm64", "", 'PLATFORM "arm64" is not supported. Use linux/amd64'),
        ("linux/amd64 linux/arm64", "", "is not supported"),
        ("linux/amd64,linux/arm64", "", "several platforms.*make publish"),
    ],
)
def test_platform_that_cannot_be_built_fails_with_the_cause(tmp_path, platform, engine, expected):
    (tmp_path / "buildah").write_text(f"#!/bin/sh\n{engine}")
    (tmp_path / "buildah").chmod(0o755)
    result = build(tmp_path, "--engine=buildah", f"--platform={platform}")
    assert result.returncode == 1
    assert re.search(expected, result.stderr)


def test_build_without_engine_prints_install_hint(tmp_path):
    result = build(tmp_path)
    (message,) = result.stderr.splitlines()
    assert (result.returncode, "install Podman or Buildah" in message) == (1, True)
