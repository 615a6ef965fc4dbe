"""Generate the Helm chart in charts/homelab-autoscaler from config/.

The files directly in templates/ and cluster-autoscaler-tags.yaml are maintained manually.

Usage: generate_chart.py [--check]

With --check, write nothing and fail if a committed file is out of date.
"""

import json
import sys
import tomllib
from pathlib import Path

import yaml
from chart.sources import ROOT, read_config
from chart.substitutions import substitute_values
from chart.template import render_document
from chart.value_files import values_readme, values_schema, values_yaml
from chart.values import VALUES

from homelab_api import names
from homelab_api.revision import SCHEMA_REVISION

CHART = ROOT / "charts" / "homelab-autoscaler"
GENERATED = CHART / "templates" / "generated"
GENERATED_NOTE = "Generated from config/ by hack/generate_chart.py. Do not edit."


def rendered() -> dict[Path, str]:
    """Return the content of each generated file, by path."""
    manifests = read_config()
    defaults = substitute_values(manifests)
    values = [value.with_default(defaults) for value in VALUES]
    files = {
        CHART / "Chart.yaml": f"# {GENERATED_NOTE}\n{_chart_yaml()}",
        CHART / "README.md": f"<!-- {GENERATED_NOTE} -->\n{values_readme(values)}",
        CHART / "values.yaml": f"# {GENERATED_NOTE}\n{values_yaml(values)}",
        CHART / "values.schema.json": json.dumps(values_schema(values), indent=2) + "\n",
    }
    for manifest in manifests:
        path = GENERATED / f"{manifest.part}.yaml"
        files.setdefault(path, "{{- /* " + GENERATED_NOTE + " */}}\n")
        files[path] += render_document(manifest.body, manifest.actions)
    return files


def _chart_yaml() -> str:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    urls = project["urls"]
    chart = {
        "apiVersion": "v2",
        "type": "application",
        **{key: project[key] for key in ("name", "description", "keywords", "version")},
        "appVersion": project["version"],
        **({"home": urls["Documentation"]} if "Documentation" in urls else {}),
        **({"sources": [urls["Source"]]} if "Source" in urls else {}),
        "kubeVersion": ">=1.30.0-0",
        "annotations": {names.ANNOTATION_SCHEMA: str(SCHEMA_REVISION)},
    }
    return yaml.safe_dump(chart, sort_keys=False, width=120)


def main() -> int:
    """Write the chart, or compare it with --check. Return the exit code."""
    expected = rendered()
    committed = {path: path.read_text(encoding="utf-8") for path in (*expected, *GENERATED.glob("*")) if path.is_file()}
    stale = sorted(path for path in expected | committed if expected.get(path) != committed.get(path))
    stale_names = ", ".join(path.name for path in stale)
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"Out of date: {stale_names}. Run hack/{Path(__file__).name} and commit.", file=sys.stderr)
        return bool(stale)
    GENERATED.mkdir(exist_ok=True)
    for path in stale:
        if path in expected:
            path.write_text(expected[path], encoding="utf-8")
        else:
            path.unlink()
    print(stale_names or "nothing to do")
    return 0


if __name__ == "__main__":
    sys.exit(main())
