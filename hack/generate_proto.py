"""Generate api/homelab_api/externalgrpc/ from proto/. With --check, exit with 1 if it is out of date.

The output depends on the version of grpcio-tools, which the lock file pins.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ROOT / "proto"
PACKAGE = "homelab_api/externalgrpc"
OUTPUT = ROOT / "api" / PACKAGE
PROTOC_TIMEOUT = 60
PACKAGE_DOC = '"""Generated from proto/ by hack/generate_proto.py. Do not edit the generated files."""\n'


def generate(target: Path) -> dict[str, str]:
    """Run protoc in `target`, and return the content of each file of the package, by file name.

    The sources are staged under the package's own path, so that the generated imports are absolute.

    Raises:
        SystemExit: protoc failed. It has already printed its error.
    """
    staged = target / "sources" / PACKAGE
    staged.mkdir(parents=True)
    names = []
    for source in sorted(SOURCES.glob("*.proto")):
        (staged / source.name).write_text(source.read_text())
        names.append(f"{PACKAGE}/{source.name}")
    out = target / "out"
    out.mkdir()
    # Run as a module, grpc_tools adds the well-known types to the include path.
    protoc = [sys.executable, "-m", "grpc_tools.protoc", f"-I{target / 'sources'}"]
    code = subprocess.call([*protoc, f"--python_out={out}", f"--pyi_out={out}", *names], timeout=PROTOC_TIMEOUT)
    services = [name for name in names if "service " in (target / "sources" / name).read_text()]
    code = code or subprocess.call([*protoc, f"--grpc_python_out={out}", *services], timeout=PROTOC_TIMEOUT)
    if code:
        raise SystemExit(code)
    files = {path.name: path.read_text() for path in sorted((out / PACKAGE).iterdir())}
    return {"__init__.py": PACKAGE_DOC, **files}


def stale_files(files: dict[str, str]) -> list[str]:
    """Return the names of committed files that are missing, out of date or no longer generated."""
    committed = {path.name: path.read_text() for path in OUTPUT.iterdir() if path.is_file()} if OUTPUT.is_dir() else {}
    return sorted(name for name in {*files, *committed} if files.get(name) != committed.get(name))


def main() -> int:
    """Write the package, or compare it with --check. Return the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; fail if the committed files are stale")
    check = parser.parse_args().check
    with tempfile.TemporaryDirectory() as scratch:
        files = generate(Path(scratch))
    differing = stale_files(files)
    if check:
        for name in differing:
            print(f"{OUTPUT.relative_to(ROOT) / name} does not match proto/: run python hack/generate_proto.py")
        return 1 if differing else 0
    OUTPUT.mkdir(parents=True, exist_ok=True)
    for name in differing:
        if name in files:
            (OUTPUT / name).write_text(files[name])
        else:
            (OUTPUT / name).unlink()
    return 0


if __name__ == "__main__":
    sys.exit(main())
