"""Write the release files: single-file install manifests and, given the image tarball, its SBOM and checksums.

The checksums include any wheels that are in the output folder.
"""

import argparse
import hashlib
import re
import subprocess
import sys
from pathlib import Path

import yaml
from image.build import ROOT, SBOM, read_sbom

PINNED_IMAGE = re.compile(r"[a-z0-9][\w.:/-]*(:(?!latest$)\w[\w.-]*|@sha256:[0-9a-f]{64})")
"""An image name with a digest, or with a tag other than `latest`."""


def manifests(image: str) -> dict[str, bytes]:
    """Return the content of each manifest, by file name. The one without CRDs is for rollbacks, which keep them."""
    install = _build_objects("default", image)
    files = {
        "install.yaml": install,
        "install-without-crds.yaml": [body for body in install if body["kind"] != "CustomResourceDefinition"],
        "agent.yaml": _build_objects("agent", image),
    }
    return {name: yaml.dump_all(objects, Dumper=yaml.CSafeDumper, encoding="utf-8") for name, objects in files.items()}


def _build_objects(folder: str, image: str) -> list[dict]:
    text = subprocess.check_output([Path(sys.executable).with_name("kubectl"), "kustomize", ROOT / "config" / folder])
    objects = list(yaml.load_all(text, yaml.CSafeLoader))
    for body in objects:
        if body["kind"] in {"Deployment", "DaemonSet"}:
            for container in body["spec"]["template"]["spec"]["containers"]:
                if container["image"].partition(":")[0] == "homelab-autoscaler":
                    container["image"] = image
    return objects


def main() -> None:
    """Write the release files and print their paths."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image", help="NAME:TAG or NAME@sha256:DIGEST")
    parser.add_argument("folder", type=Path)
    parser.add_argument("--archive", type=Path, help="tar file of the image, which must be in that folder")
    options = parser.parse_args()
    if not PINNED_IMAGE.fullmatch(options.image):
        parser.error(f'IMAGE "{options.image}" has no fixed version. Use NAME:VERSION or NAME@sha256:DIGEST.')
    files = manifests(options.image)
    if options.archive:
        files[Path(SBOM).name] = read_sbom(options.archive)
        built = [options.archive, *sorted(options.folder.glob("*.whl"))]
        checksummed = files | {path.name: path.read_bytes() for path in built}
        lines = [f"{hashlib.sha256(content).hexdigest()}  {name}\n" for name, content in checksummed.items()]
        files["SHA256SUMS"] = "".join(lines).encode()
    options.folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (options.folder / name).write_bytes(content)
        print(options.folder / name)


if __name__ == "__main__":
    main()
