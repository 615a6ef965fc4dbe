"""Build the container image with Docker, Podman or Buildah. Requires only Python and pip."""

import argparse
import ast
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ENGINES = ("docker", "podman", "buildah")
MACHINES = {"linux/amd64": "x86_64", "linux/arm64": "aarch64"}
"""The supported platforms, and their names in `uname -m` and QEMU."""
EPOCH = 0
"""The timestamp of every file in the image. Using the commit time would change all layers with each commit."""
SBOM = "venv/sbom.cdx.json"
PIP_FILES = ("cert", "client-cert")
PIP_ADDRESSES = ("index-url", "extra-index-url", "find-links")
PIP_VALUES = ("trusted-host", "proxy", "timeout", "default-timeout", "retries")


def working_engine() -> str:
    """Return the first engine that works. The Docker client is often installed without a running daemon."""
    for engine in ENGINES:
        if _output_or_empty(engine, "info"):
            return engine
    sys.exit("No container engine is working. Start Docker, or install Podman or Buildah, which need no daemon.")


def parse_platforms(value: str) -> list[str]:
    """Return the distinct platforms in a comma-separated list. Exit if one is not supported."""
    platforms = list(dict.fromkeys(value.split(","))) if value else []
    if not MACHINES.keys() >= set(platforms):
        sys.exit(f'PLATFORM "{value}" is not supported. Use {", ".join(MACHINES)} or {",".join(MACHINES)}.')
    return platforms


def check_platform(engine: str, platform: str, flags: list[str]) -> None:
    """Exit unless the engine can run the base image for `platform`.

    This computer's binfmt_misc cannot show that, because the engine may run in a virtual machine or on another host.
    """
    machine, image = MACHINES[platform], "localhost/homelab-autoscaler-platform-check"
    print(f"Checking that {engine} can build for {platform}", file=sys.stderr)
    stage = ["--target=platform-check", "--no-cache", "--force-rm", f"--tag={image}", f"--platform={platform}"]
    base_hint = f"Set BASE to an image that is available for {platform}."
    try:
        output = run(engine, "build", *stage, *flags, str(ROOT), capture=True, hint=base_hint)
    except SystemExit as failure:
        if "exec format error" not in str(failure).lower():
            raise
        sys.exit(
            f"Cannot build PLATFORM {platform}, because the emulator qemu-{machine} is not installed or not "
            "registered. On Debian and Ubuntu, run `sudo apt-get install qemu-user-static`. See docs/guides/image.md."
        )
    _output_or_empty(engine, "rmi", image)
    # Engines only warn about a base image of another platform, and would label the result incorrectly.
    if (found := re.search(r"machine=(\w+)", output)) and found[1] != machine:
        sys.exit(f"Cannot build PLATFORM {platform}, because the base image is for {found[1]}. {base_hint}")


def pip_secrets(folder: Path) -> dict[str, Path]:
    """Return this computer's pip configuration as build secrets, by ID. The pip.conf is written to `folder`.

    Local package directories are left out, because the build cannot access them.
    """
    pip_config = dict(
        line.split("=", 1) for line in _output_or_empty(sys.executable, "-m", "pip", "config", "list").splitlines()
    )
    settings = {
        name: ast.literal_eval(pip_config[f"{section}.{name}"])
        for section in ("global", "install", ":env:")  # Later sections take precedence, as in pip.
        for name in (*PIP_FILES, *PIP_ADDRESSES, *PIP_VALUES)
        if f"{section}.{name}" in pip_config
    }
    secrets = {"pip.conf": folder / "pip.conf"}
    lines = ["[global]"]
    for name, value in settings.items():
        values = value.split()
        if name in PIP_FILES and values:
            secrets[name] = Path(value).expanduser()
            values = [f"/run/secrets/{name}"]
        elif name in PIP_ADDRESSES:
            values = [item for item in values if item.startswith(("http://", "https://"))]
        if values:
            lines.append(f"{name} = {' '.join(values)}")
    secrets["pip.conf"].write_text("\n".join(lines) + "\n", encoding="utf-8")
    return secrets


def project_version() -> str:
    """Return the version in pyproject.toml."""
    return tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"]


def label_arguments() -> dict[str, str]:
    """Return the build arguments for the image labels. Outside a Git checkout, only the version is set."""
    return {
        "VERSION": project_version(),
        "REVISION": _output_or_empty("git", "describe", "--always", "--abbrev=40", "--dirty", "--exclude=*"),
        "CREATED": _output_or_empty("git", "log", "-1", "--format=%cI"),
    }


def build(engine: str, image: str, platform: str, flags: list[str]) -> None:
    """Build the image into the engine's local store. An empty `platform` selects that of this computer."""
    if engine == "docker":
        engine_flags = ["--load", f"--build-arg=SOURCE_DATE_EPOCH={EPOCH}"]
    else:
        engine_flags = ["--layers", f"--timestamp={EPOCH}"]
        # Buildah 1.28 does not define these arguments in FROM.
        native = "linux/arm64" if os.uname().machine in {"aarch64", "arm64"} else "linux/amd64"
        engine_flags += [f"--build-arg=BUILDPLATFORM={native}", f"--build-arg=TARGETPLATFORM={platform or native}"]
    if platform:
        engine_flags.append(f"--platform={platform}")
    labels = [f"--build-arg={name}={value}" for name, value in label_arguments().items()]
    with tempfile.TemporaryDirectory() as folder:
        secrets = [f"--secret=id={name},src={path}" for name, path in pip_secrets(Path(folder)).items()]
        run(engine, "build", f"--tag={image}", *engine_flags, *labels, *secrets, *flags, str(ROOT))


def save(engine: str, image: str, archive: Path) -> None:
    """Export the image as a tarball that kind, k3s and containerd can load."""
    archive.parent.mkdir(parents=True, exist_ok=True)
    archive.unlink(missing_ok=True)
    if engine == "docker":
        run(engine, "save", f"--output={archive}", image)
    else:
        # Repeat the name in the destination. Podman and Buildah prefix short names with `localhost/`, and the kubelet
        # would not find that name.
        run(engine, "push", "--quiet", image, f"docker-archive:{archive}:{image}")


def read_sbom(archive: Path) -> bytes:
    """Return the SBOM from the last layer of an image that `save` exported."""
    with tarfile.open(archive) as image:
        (manifest,) = json.load(image.extractfile("manifest.json"))
        with tarfile.open(fileobj=image.extractfile(manifest["Layers"][-1])) as layer:
            return layer.extractfile(SBOM).read()


def _output_or_empty(*command: str) -> str:
    """Return the output of a command, or "" if it is not installed or fails."""
    if not shutil.which(command[0]):
        return ""
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    return "" if result.returncode else result.stdout.strip()


def run(*command: str, capture: bool = False, hint: str = "") -> str:
    """Run a command and return its output if `capture` is set. If it fails, exit with its output and `hint`."""
    if not shutil.which(command[0]):
        sys.exit(f"{command[0]} is not installed. Install it, or set ENGINE to one of {', '.join(ENGINES)}.")
    stdout, stderr = (subprocess.PIPE, subprocess.STDOUT) if capture else (None, None)
    result = subprocess.run(command, stdout=stdout, stderr=stderr, text=True, check=False)
    output = result.stdout or ""
    if result.returncode:
        sys.exit(f"{output}`{' '.join(command[:2])}` exited with code {result.returncode}. {hint}".rstrip())
    return output


def main() -> None:
    """Build the image, and export it if --archive is given."""
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other flags go to the engine.", allow_abbrev=False)
    parser.add_argument("image", help="NAME:TAG")
    parser.add_argument("--engine", choices=ENGINES)
    parser.add_argument("--platform", default="", help="for example linux/arm64; default: this computer's")
    parser.add_argument("--archive", type=Path, help="also export the image to this tar file")
    options, flags = parser.parse_known_args()
    platforms = parse_platforms(options.platform)
    if len(platforms) > 1:
        sys.exit(f'PLATFORM "{options.platform}" has several platforms. Choose one, or use `make publish`.')
    engine = options.engine or working_engine()
    if platforms:
        check_platform(engine, platforms[0], flags)
    build(engine, options.image, platforms[0] if platforms else "", flags)
    if options.archive:
        save(engine, options.image, options.archive)


if __name__ == "__main__":
    main()
