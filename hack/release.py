"""Write the files of a release: the install as one file and, given the image's tarball, its SBOM and checksums."""

from __future__ import annotations

import argparse
import hashlib
import json
import re
import subprocess
import sys
import tarfile
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parent.parent
SBOM = "venv/sbom.cdx.json"
PINNED = re.compile(r"[a-z0-9][\w.:/-]*(:(?!latest$)\w[\w.-]*|@sha256:[0-9a-f]{64})")


def manifests(image: str) -> dict[str, bytes]:
    """File name to content. The one without kinds is for the way back, on which the newer kinds have to stay."""
    install = _objects("default", image)
    files = {
        "install.yaml": install,
        "install-without-crds.yaml": [body for body in install if body["kind"] != "CustomResourceDefinition"],
        "agent.yaml": _objects("agent", image),
    }
    return {name: yaml.dump_all(objects, Dumper=yaml.CSafeDumper, encoding="utf-8") for name, objects in files.items()}


def bill_of_materials(archive: Path) -> bytes:
    """The one that the image holds, in its last layer."""
    with tarfile.open(archive) as image:
        (manifest,) = json.load(image.extractfile("manifest.json"))
        with tarfile.open(fileobj=image.extractfile(manifest["Layers"][-1])) as layer:
            return layer.extractfile(SBOM).read()


def _objects(folder: str, image: str) -> list[dict]:
    text = subprocess.check_output([Path(sys.executable).with_name("kubectl"), "kustomize", ROOT / "config" / folder])
    objects = list(yaml.load_all(text, yaml.CSafeLoader))
    for body in objects:
        if body["kind"] in {"Deployment", "DaemonSet"}:
            for container in body["spec"]["template"]["spec"]["containers"]:
                if container["image"].partition(":")[0] == "homelab-autoscaler":
                    container["image"] = image
    return objects


def main() -> None:
    """Write them, and print their paths."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image", help="NAME:TAG or NAME@sha256:…")
    parser.add_argument("folder", type=Path)
    parser.add_argument("--archive", type=Path, help="the image's tarball, in that folder")
    asked = parser.parse_args()
    if not PINNED.fullmatch(asked.image):
        parser.error(f'IMAGE "{asked.image}" names no version: write NAME:VERSION or NAME@sha256:…')
    files = manifests(asked.image)
    if asked.archive:
        files[Path(SBOM).name] = bill_of_materials(asked.archive)
        summed = {**files, asked.archive.name: asked.archive.read_bytes()}
        lines = [f"{hashlib.sha256(content).hexdigest()}  {name}\n" for name, content in summed.items()]
        files["SHA256SUMS"] = "".join(lines).encode()
    asked.folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (asked.folder / name).write_bytes(content)
        print(asked.folder / name)


if __name__ == "__main__":
    main()
