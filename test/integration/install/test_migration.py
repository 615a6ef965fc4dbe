"""Test of the v1alpha1 migration in docs/guides/kustomize.md. It deletes CRDs, so it has its own control plane."""

import yaml
from runtime_helpers import eventually
from typer.testing import CliRunner

from homelab_api.crd import definitions
from homelab_autoscaler.cli.commands.manifests import app
from homelab_autoscaler.install.migrate import OLD_VERSION
from kube_sandbox.testing.backends import control_plane_from_env as running_control_plane

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
API_GROUP_PATH = "/apis/infra.homecluster.dev"
POD = {"image": "curlimages/curl:8.17.0", "args": ["http://bmc.example/on"]}


def old_crd(kind, plural):
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1alpha1", "served": True, "storage": True, "schema": {"openAPIV3Schema": anything}}
    names = {"kind": kind, "plural": plural}
    return {
        "metadata": {"name": f"{plural}.infra.homecluster.dev"},
        "spec": {"group": "infra.homecluster.dev", "scope": "Namespaced", "names": names, "versions": [version]},
    }


def wait_until_served(api, version, plural):
    path = f"{API_GROUP_PATH}/{version}/namespaces/default/{plural}"
    eventually(lambda: api.request("GET", path).status == 200, 30, what=f"{path} is served")
    return path


def test_migrated_pool_is_accepted_by_new_crds(tmp_path):
    with running_control_plane() as plane:
        api = plane.api()
        for kind, plural in (("Group", "groups"), ("Node", "nodes")):
            api.create(CRDS, old_crd(kind, plural))
        slot = {"kubernetesNodeName": "pc-1", "powerState": "on", "startupPodSpec": POD, "shutdownPodSpec": POD}
        old = {
            "groups": {"metadata": {"name": "rack"}, "spec": {"name": "rack", "maxSize": 2, "nodeSelector": {}}},
            "nodes": {"metadata": {"name": "pc-1", "labels": {"group": "rack"}}, "spec": slot},
        }
        exported = []
        for plural, body in old.items():
            kind = {"apiVersion": OLD_VERSION, "kind": plural[:-1].capitalize()}
            exported.append(api.create(wait_until_served(api, "v1alpha1", plural), kind | body))
        (tmp_path / "old.yaml").write_text(yaml.safe_dump({"apiVersion": "v1", "kind": "List", "items": exported}))

        for plural in old:
            api.request("DELETE", f"{CRDS}/{plural}.infra.homecluster.dev")
            eventually(lambda p=plural: api.request("GET", f"{CRDS}/{p}.infra.homecluster.dev").status == 404, 30)
        for body in definitions():
            api.create(CRDS, body)
        new = list(yaml.safe_load_all(CliRunner().invoke(app, ["migrate", str(tmp_path / "old.yaml")]).stdout))
        assert [body["kind"] for body in new] == ["Group", "Node"]
        for body in new:
            plural = f"{body['kind'].lower()}s"
            api.create(wait_until_served(api, "v2alpha1", plural), body, fieldValidation="Strict")

        flags = CliRunner().invoke(app, ["startup-taints", f"--kubeconfig={plane.kubeconfig}"])
        assert flags.stdout == "--startup-taint=node.cilium.io/agent-not-ready\n", flags.output
