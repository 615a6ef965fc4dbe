"""Generate the CustomResourceDefinitions in config/crd/bases from the types in `homelab_api`.

Usage: generate_crds.py [--check]

With --check, write nothing and fail if a committed file is out of date.
"""

import sys
from pathlib import Path

import yaml

from homelab_api.crd import definitions

TARGET = Path(__file__).resolve().parent.parent / "config" / "crd" / "bases"
HEADER = "# Generated from the types in api/homelab_api by hack/generate_crds.py. Do not edit.\n---\n"


class _NoAliasDumper(yaml.SafeDumper):
    """A YAML dumper that repeats shared values instead of using anchors."""

    def ignore_aliases(self, data: object) -> bool:  # noqa: ARG002 - signature of the base class
        return True


def rendered() -> dict[str, str]:
    """Return the content of each generated file, by file name."""
    return {
        f"{crd['spec']['group']}_{crd['spec']['names']['plural']}.yaml": HEADER
        + yaml.dump(crd, Dumper=_NoAliasDumper, sort_keys=False, allow_unicode=True, width=110)
        for crd in definitions()
    }


def differing() -> list[str]:
    """Return the names of files that are missing, out of date or no longer generated."""
    expected = rendered()
    committed = {path.name: path.read_text(encoding="utf-8") for path in TARGET.glob("*.yaml")}
    return sorted(name for name in expected.keys() | committed.keys() if expected.get(name) != committed.get(name))


def main() -> int:
    """Write the CRDs, or compare them with --check. Return the exit code."""
    stale = differing()
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"Out of date: {', '.join(stale)}. Run {Path(__file__).name} and commit.", file=sys.stderr)
        return bool(stale)
    TARGET.mkdir(parents=True, exist_ok=True)
    expected = rendered()
    for name in stale:
        if name in expected:
            (TARGET / name).write_text(expected[name], encoding="utf-8")
        else:
            (TARGET / name).unlink()
        print(name)
    return 0


if __name__ == "__main__":
    sys.exit(main())
