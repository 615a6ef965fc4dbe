"""Write the Helm chart from config/: charts/homelab-autoscaler.

Written by hand are the files that lie directly in templates/, and cluster-autoscaler-tags.yaml.

Usage: generate_chart.py [--check]    --check writes nothing and fails when a committed file differs from config/
"""

from __future__ import annotations

import json
import sys
import tomllib
from pathlib import Path

import yaml
from chart.places import place_values
from chart.sources import ROOT, read_config
from chart.template import document
from chart.value_files import values_page, values_schema, values_yaml
from chart.values import VALUES

from homelab_api import names
from homelab_api.revision import SCHEMA

CHART = ROOT / "charts" / "homelab-autoscaler"
GENERATED = CHART / "templates" / "generated"
NOTICE = "Generated from config/ by hack/generate_chart.py. Do not edit."


def rendered() -> dict[Path, str]:
    """File to text."""
    manifests = read_config()
    defaults = place_values(manifests)
    values = [value.with_default(defaults) for value in VALUES]
    files = {
        CHART / "Chart.yaml": f"# {NOTICE}\n{_description()}",
        CHART / "README.md": f"<!-- {NOTICE} -->\n{values_page(values)}",
        CHART / "values.yaml": f"# {NOTICE}\n{values_yaml(values)}",
        CHART / "values.schema.json": json.dumps(values_schema(values), indent=2) + "\n",
    }
    for manifest in manifests:
        path = GENERATED / f"{manifest.part}.yaml"
        files[path] = files.get(path, f"{{{{- /* {NOTICE} */}}}}\n") + document(manifest.body, manifest.within)
    return files


def _description() -> str:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    chart = {
        "apiVersion": "v2",
        "type": "application",
        **{key: project[key] for key in ("name", "description", "keywords", "version")},
        "appVersion": project["version"],
        "kubeVersion": ">=1.30.0-0",
        "annotations": {names.ANNOTATION_SCHEMA: str(SCHEMA)},
    }
    return yaml.safe_dump(chart, sort_keys=False, width=120)


def main() -> int:
    """Write, or check."""
    wanted = rendered()
    present = {path: path.read_text(encoding="utf-8") for path in (*wanted, *GENERATED.glob("*")) if path.is_file()}
    stale = sorted(path for path in wanted | present if wanted.get(path) != present.get(path))
    told = ", ".join(path.name for path in stale)
    if "--check" in sys.argv[1:]:
        if stale:
            print(f"not as config/ says: {told}. Run hack/{Path(__file__).name} and commit.", file=sys.stderr)
        return bool(stale)
    GENERATED.mkdir(exist_ok=True)
    for path in stale:
        if path in wanted:
            path.write_text(wanted[path], encoding="utf-8")
        else:
            path.unlink()
    print(told or "nothing to do")
    return 0


if __name__ == "__main__":
    sys.exit(main())
