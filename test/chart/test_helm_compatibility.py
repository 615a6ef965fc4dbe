"""Helm works against the test control plane with an unrelated minimal chart."""

import pytest

pytestmark = pytest.mark.chart

CHART = {
    "Chart.yaml": "{apiVersion: v2, name: small, version: 0.1.0}",
    "values.yaml": "{text: first}",
    "templates/all.yaml": """
{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }}}, data: {text: {{ .Values.text }}}}
---
{apiVersion: v1, kind: Service, metadata: {name: {{ .Release.Name }}}, spec: {ports: [{port: 80}]}}
""",
}


def test_helm_installs_upgrades_rolls_back_and_uninstalls(helm, control_plane, namespace, tmp_path):
    for name, text in CHART.items():
        file = tmp_path / name
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)

    def texts():
        found = control_plane.client.list(f"/api/v1/namespaces/{namespace}/configmaps")["items"]
        return [item["data"]["text"] for item in found if item["metadata"]["name"] == "demo"]

    with helm.Config(kubeconfig_path=control_plane.kubeconfig, namespace=namespace) as releases:
        assert releases.install(tmp_path, "demo")["status"] == "deployed"
        releases.upgrade(tmp_path, "demo", {"text": "second"})
        assert texts() == ["second"]
        releases.rollback("demo", version=1)
        assert texts() == ["first"]
        assert [release["status"] for release in releases.history("demo")] == ["superseded", "superseded", "deployed"]
        releases.uninstall("demo")
        assert (releases.list(), texts()) == ([], [])
