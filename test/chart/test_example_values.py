"""The Helm values and chart versions in examples/."""

import subprocess

import pytest
import yaml
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from installed.helm import CHART

pytestmark = pytest.mark.chart

EXAMPLES = ROOT / "examples"
_, FLUX_SOURCE, FLUX_RELEASE = yaml.safe_load_all((EXAMPLES / "flux/operator/release.yaml").read_text())
ARGO_SOURCE = next(yaml.safe_load_all((EXAMPLES / "argocd/applications.yaml").read_text()))["spec"]["source"]
VALUES = {
    "flux": FLUX_RELEASE["spec"]["values"],
    "argocd": ARGO_SOURCE["helm"]["valuesObject"],
    **{path.parent.name: yaml.safe_load(path.read_text()) for path in sorted(EXAMPLES.glob("*/values.yaml"))},
}


@pytest.mark.parametrize("example", VALUES)
def test_chart_accepts_the_values(example):
    command = ["helm", "template", CHART, f"--namespace={OPERATOR_NAMESPACE}", "--set=crds.enabled=false", "--values=-"]
    subprocess.run(command, input=yaml.safe_dump(VALUES[example]), stdout=subprocess.DEVNULL, text=True, check=True)


def test_flux_and_argo_cd_install_the_current_chart_version():
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["version"]
    assert FLUX_SOURCE["spec"]["ref"]["tag"] == ARGO_SOURCE["targetRevision"] == version
