"""What can be said of the image without building it; test/image judges the built one."""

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
ENGINE = f"""#!{sys.executable}
import json, sys
files = [word.partition("src=")[2] for word in sys.argv if word.startswith("--secret=")]
print(json.dumps([sys.argv[1:], [open(file).read() for file in files]]))
"""


def reaches_the_builder(path):
    """The last line of .dockerignore that matches it, or a folder above it, decides."""
    for line in reversed((ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()):
        pattern = re.escape(line.removeprefix("!")).replace(r"\*\*/", "(.+/)?").replace(r"\*", "[^/]*")
        if re.fullmatch(f"{pattern}(/.+)?", path):
            return line.startswith("!")
    return True


def test_every_file_of_the_program_reaches_the_builder():
    files = [path for folder in ("api/homelab_api", "homelab_autoscaler") for path in (ROOT / folder).rglob("[!.]*.*")]
    needed = [str(path.relative_to(ROOT)) for path in files if not {".pyc", ".pyi", ".typed"} & set(path.suffixes)]
    assert [name for name in needed if not reaches_the_builder(name)] == []


@pytest.mark.parametrize(
    "folder", ["", "api/", "requirements/", "homelab_autoscaler/", "homelab_autoscaler/web/static/"]
)
def test_no_stray_file_does(folder):
    strays = (".env", "secret.yaml", "tls.key", "zones.py.orig", ".#zones.py", ".venv/lib/six.py", "__pycache__/a.pyc")
    assert [name for name in strays if reaches_the_builder(folder + name)] == []


def test_every_port_of_the_manager_is_exposed_and_the_image_is_labelled():
    files = ("manager/deployment.yaml", "components/page/kustomization.yaml")
    ports = re.findall(r"containerPort: (\d+)", "".join((ROOT / "config" / file).read_text() for file in files))
    assert sorted(re.search(r"EXPOSE (.*)", LAST_STAGE)[1].split()) == sorted(ports)
    assert {"title", "version", "revision", "licenses"} <= set(re.findall(r"opencontainers\.image\.(\w+)", LAST_STAGE))


def test_the_last_stage_only_copies_the_program_last_and_no_step_hides_a_failure():
    assert LAST_STAGE.startswith("scratch")
    assert re.findall(r"^(?:RUN|COPY) \S+ (\S+)", LAST_STAGE, re.MULTILINE) == ["/", "/venv", "/program/venv"]
    assert not re.search(r"\|\||/dev/null", DOCKERFILE)


def build(tmp_path, *flags, **variables):
    variables = {"PATH": str(tmp_path), "PIP_CONFIG_FILE": os.devnull, **variables}
    command = [sys.executable, ROOT / "hack" / "image" / "build.py", "some:1", *flags]
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)


def test_the_engine_that_works_gets_the_platform_and_the_settings_of_pip_as_secrets(tmp_path):
    for name, text in {"docker": "#!/bin/sh\nexit 1", "buildah": ENGINE, "ca.crt": "authority"}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    index = "https://me:hunter2@mirror.invalid/simple"
    settings = {"PIP_INDEX_URL": index, "PIP_CERT": str(tmp_path / "ca.crt"), "PIP_FIND_LINKS": "/wheels"}
    arguments, secrets = json.loads(build(tmp_path, "--platform=linux/arm64", **settings).stdout)
    assert secrets == [f"[global]\ncert = /run/secrets/cert\nindex-url = {index}\n", "authority"]
    assert {"--platform=linux/arm64", "--tag=some:1", "--timestamp=0"} <= set(arguments)
    assert "mirror.invalid" not in str(arguments)


def test_without_an_engine_one_line_says_what_to_install(tmp_path):
    done = build(tmp_path)
    (said,) = done.stderr.splitlines()
    assert (done.returncode, "install buildah" in said) == (1, True)
