"""Build the image with Docker, Podman or Buildah, whichever works here. Needs nothing but Python and its pip."""

from __future__ import annotations

import argparse
import ast
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ENGINES = ("docker", "podman", "buildah")
EPOCH = 0
"""The time of every file. That of the commit would make all layers new with each commit."""
PIP_FILES = ("cert", "client-cert")
PIP_ADDRESSES = ("index-url", "extra-index-url", "find-links")
PIP_VALUES = ("trusted-host", "proxy", "timeout", "default-timeout", "retries")


def working_engine() -> str:
    """The first that answers: Docker's client is often there without its daemon."""
    for engine in ENGINES:
        if _said(engine, "info"):
            return engine
    sys.exit(f"none of {', '.join(ENGINES)} works here: start Docker, or install buildah, which needs no daemon")


def pip_secrets(folder: Path) -> dict[str, Path]:
    """How pip reaches packages from this computer, as the Dockerfile's secrets; one is written into `folder`.

    Folders of this computer are left out: the build does not see them.
    """
    listed = dict(line.split("=", 1) for line in _said(sys.executable, "-m", "pip", "config", "list").splitlines())
    settings = {
        name: ast.literal_eval(listed[f"{section}.{name}"])
        for section in ("global", "install", ":env:")  # the later one wins, as in pip
        for name in (*PIP_FILES, *PIP_ADDRESSES, *PIP_VALUES)
        if f"{section}.{name}" in listed
    }
    secrets, lines = {"pip.conf": folder / "pip.conf"}, ["[global]"]
    for name, value in settings.items():
        words = value.split()
        if name in PIP_FILES and words:
            secrets[name], words = Path(value).expanduser(), [f"/run/secrets/{name}"]
        elif name in PIP_ADDRESSES:
            words = [word for word in words if word.startswith(("http://", "https://"))]
        if words:
            lines.append(f"{name} = {' '.join(words)}")
    secrets["pip.conf"].write_text("\n".join(lines) + "\n", encoding="utf-8")
    return secrets


def origin() -> dict[str, str]:
    """What the labels say of this tree; outside Git, the version alone."""
    return {
        "VERSION": tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"],
        "REVISION": _said("git", "describe", "--always", "--abbrev=40", "--dirty", "--exclude=*"),
        "CREATED": _said("git", "log", "-1", "--format=%cI"),
    }


def build(engine: str, image: str, flags: list[str]) -> None:
    """Leaves the image in the engine's store."""
    if engine == "docker":
        own = ["--load", f"--build-arg=SOURCE_DATE_EPOCH={EPOCH}"]
    else:
        own = ["--layers", f"--timestamp={EPOCH}"]
    labels = [f"--build-arg={name}={value}" for name, value in origin().items()]
    with tempfile.TemporaryDirectory() as folder:
        secrets = [f"--secret=id={name},src={path}" for name, path in pip_secrets(Path(folder)).items()]
        _run(engine, "build", f"--tag={image}", *own, *labels, *secrets, *flags, str(ROOT))


def save(engine: str, image: str, archive: Path) -> None:
    """Writes the tarball that kind, k3s and containerd load."""
    archive.parent.mkdir(parents=True, exist_ok=True)
    archive.unlink(missing_ok=True)
    if engine == "docker":
        _run(engine, "save", f"--output={archive}", image)
    else:  # Named once more: in their store a short name has `localhost/` before it, which no kubelet would look for.
        _run(engine, "push", "--quiet", image, f"docker-archive:{archive}:{image}")


def _said(*command: str) -> str:
    """Its output; "" if it is not there or fails."""
    if not shutil.which(command[0]):
        return ""
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    return "" if done.returncode else done.stdout.strip()


def _run(*command: str) -> None:
    if not shutil.which(command[0]):
        sys.exit(f"{command[0]} is not installed: install it, or name another ENGINE")
    if code := subprocess.call(command):
        sys.exit(code)


def main() -> None:
    """Build, and save if asked to."""
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other flags go to the engine.", allow_abbrev=False)
    parser.add_argument("image", help="NAME:TAG")
    parser.add_argument("--engine", choices=ENGINES)
    parser.add_argument("--platform", help="as linux/arm64; this computer's by default")
    parser.add_argument("--archive", type=Path, help="also write the image into this tarball")
    asked, flags = parser.parse_known_args()
    if asked.platform:
        if "," in asked.platform:
            parser.error(f"PLATFORM {asked.platform} names several: build each and join them, see docs/image.md")
        flags.append(f"--platform={asked.platform}")
    engine = asked.engine or working_engine()
    build(engine, asked.image, flags)
    if asked.archive:
        save(engine, asked.image, asked.archive)


if __name__ == "__main__":
    main()
