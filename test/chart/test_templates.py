"""Rendering of the Helm chart, without a cluster."""

import json
import os
import re

import pytest
import yaml
from doc_snippets import DOCS
from installed.cluster import OPERATOR_NAMESPACE, ROOT, kubectl
from installed.helm import CHART

from homelab_api.names import LABEL_MANAGER
from homelab_autoscaler.cli.commands.version import package_version
from homelab_autoscaler.install.autoscaler import AUTOSCALER
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE

pytestmark = pytest.mark.chart

CONFIG = ROOT / "config"
ROWS = re.findall(r"^\|.*\| (`.*`) \| `(.*)` \|$", (DOCS / "chart.md").read_text(), re.MULTILINE)
OPTIONS = {
    folder: [path if "=" in path else f"{path}=true" for path in re.findall("`(.*?)`", values)]
    for values, folder in ROWS
}
"""Maps each folder of config/ to the equivalent Helm values in docs/chart.md."""
EVERYTHING = [value for values in OPTIONS.values() for value in values]
PARTS = [
    entry[3:] for entry in yaml.load((CONFIG / "default/kustomization.yaml").read_text(), yaml.CSafeLoader)["resources"]
]


def objects(*texts):
    bodies = [body for text in texts for body in yaml.load_all(text, yaml.CSafeLoader) if body]
    found = {(body["kind"], body["metadata"].get("namespace"), body["metadata"]["name"]): body for body in bodies}
    assert len(found) == len(bodies)
    return found


@pytest.fixture(scope="module")
def render(helm):
    """A function that renders the chart with `--set` values. The large CRDs are off by default."""
    with helm.Chart.load(CHART) as chart:

        def rendered(*values, namespace=OPERATOR_NAMESPACE):
            settings = ",".join(["crds.enabled=false", "clusterAutoscaler.kubernetesMinor=35", *values])
            files = chart.render(helm.parse_set_string(settings), name="any", namespace=namespace)
            return [text for name, text in sorted(files.items()) if name.endswith(".yaml")]

        yield rendered


def without_helm_metadata(body):
    for part in ("labels", "annotations"):
        entries = body["metadata"].pop(part, None) or {}
        if kept := {key: value for key, value in entries.items() if not re.match(r"helm\.sh/|.*/managed-by$", key)}:
            body["metadata"][part] = kept
    return body


def test_every_kustomize_option_has_a_helm_value():
    folders = {path.parent.relative_to(CONFIG).as_posix() for path in CONFIG.rglob("kustomization.yaml")}
    assert folders - {"default", "samples", *PARTS} == set(OPTIONS)


@pytest.mark.parametrize("option", ["none", "all", *OPTIONS])
def test_chart_output_matches_kustomize_output(render, tmp_path, option):
    folders = {"none": [], "all": sorted(set(OPTIONS) - {"agent"})}.get(option, [option])
    with_crds = option not in OPTIONS
    config = os.path.relpath(CONFIG, tmp_path)
    agents = [name for name in folders if name.startswith("agent")]
    base = ["default"] if with_crds else [name for name in PARTS if name != "crd"]
    overlay = {
        "resources": [f"{config}/{name}" for name in (*base, *agents)],
        "components": [f"{config}/{name}" for name in folders if name not in agents],
        "images": [{"name": MANAGER, "newTag": package_version()}] if agents else [],
    }
    (tmp_path / "kustomization.yaml").write_text(json.dumps(overlay))
    wanted = objects(kubectl("kustomize", str(tmp_path)).stdout)
    del wanted["Namespace", None, OPERATOR_NAMESPACE]

    values = [value for folder in folders for value in OPTIONS[folder]]
    made = objects(*render(*values, f"crds.enabled={with_crds}", "uninstall.force=true"))
    assert made.keys() == wanted.keys()
    for key, body in made.items():
        assert without_helm_metadata(body) == wanted[key]


def test_helm_lint_passes(helm):
    for values in ({}, helm.parse_set_string(",".join([*EVERYTHING, "clusterAutoscaler.kubernetesMinor=33"]))):
        report = helm.lint(CHART, values, strict=True, kube_version="v1.30.0")
        assert [message for message in report["messages"] if message["severity"] > 1] == []
    assert not [path for path in CHART.rglob("*.*") if re.search(r"\.Capabilities|caBundle", path.read_text())]


def leaves(schema, defaults, path=""):
    for key in schema["properties"].keys() & defaults.keys():
        part = schema["properties"][key]
        if "required" in part:
            yield from leaves(part, defaults[key], f"{path}{key}.")
        else:
            yield f"{path}{key}", part, defaults[key]


def non_default_value(path, schema):
    """Return the `--set` suffix that gives `path` a non-default value."""
    special = {
        "digest": f"=sha256:{'0' * 64}",
        "interval": "=7s",
        "kubernetesMinor": "=33",
        "resources": ".limits.cpu=7",
    }
    by_type = {"string": "=other", "integer": "=7", "object": ".other=other"}
    if "enum" in schema:
        return f"={schema['enum'][-1]}"
    if schema["type"] == "array":
        return "={other}" if schema["items"]["type"] == "string" else "[0].name=other"
    return special.get(path.rpartition(".")[2]) or by_type[schema["type"]]


def test_every_value_changes_the_output_and_renders_valid_yaml(render):
    schema = json.loads((CHART / "values.schema.json").read_text())
    base = [*EVERYTHING, "highAvailability.enabled=false", "crds.enabled=true"]
    before = render(*base)
    for path, part, default in leaves(schema, yaml.load((CHART / "values.yaml").read_text(), yaml.CSafeLoader)):
        if f"{path}=true" in EVERYTHING or path == "crds.enabled":
            continue
        change = f"={not default}" if isinstance(default, bool) else non_default_value(path, part)
        changed = [new for old, new in zip(before, render(*base, path + change), strict=True) if new != old]
        assert changed, path
        assert all(isinstance(body, dict) for text in changed for body in yaml.load_all(text, yaml.CSafeLoader)), path


def test_name_and_namespace_overrides_apply_to_all_objects(render):
    names = ["nameOverride=power", "fullnameOverride=switch", "serviceAccount.name=robot", "pools.namespace=cellar"]
    rendered = render(*EVERYTHING, *names, "allNamespaces.prepare={attic}", "commonLabels.team=a", namespace="ops")
    text, made = "".join(rendered), objects(*rendered)
    assert OPERATOR_NAMESPACE not in text
    assert POOLS_NAMESPACE not in text
    assert set(re.findall(r"system:serviceaccount:ops:([\w-]+)", text)) == {"robot"}
    pod = made["Deployment", "ops", "switch"]["spec"]["template"]
    assert pod["spec"]["serviceAccountName"] == "robot"
    assert LABEL_MANAGER in pod["metadata"]["labels"]
    (apart,) = pod["spec"]["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert apart["podAffinityTerm"]["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    for (kind, namespace, _), body in made.items():
        assert body["metadata"]["labels"]["team"] == "a"
        if kind.endswith("RoleBinding"):
            assert (body["roleRef"]["kind"], namespace, body["roleRef"]["name"]) in made
            assert all((entry["kind"], entry["namespace"], entry["name"]) in made for entry in body["subjects"])
        if kind == "Service":
            assert body["spec"]["selector"].items() & pod["metadata"]["labels"].items()
    assert (
        made["ValidatingAdmissionPolicyBinding", None, f"{MANAGER}-wake-image"]["spec"]["paramRef"]["name"] == "switch"
    )
    assert ("ValidatingWebhookConfiguration", None, MANAGER) in made
    # No admission policy protects an extra namespace, so it stays restricted even with Wake-on-LAN.
    assert made["Namespace", None, "attic"]["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "restricted"
    assert ("ServiceAccount", "attic", f"{MANAGER}-job") in made


def test_admission_policies_for_privileged_namespace_survive_uninstall(render):
    guards = [body for key, body in objects(*render("wakeOnLan.enabled=true")).items() if "AdmissionPolicy" in key[0]]
    assert {body["metadata"].get("annotations", {}).get("helm.sh/resource-policy") for body in guards} == {"keep"}


def test_duplicate_label_is_rendered_once(render):
    own = [f"{kind}.additionalLabels.release=own" for kind in ("serviceMonitor", "prometheusRule")]
    documents = "".join(render(*EVERYTHING, *own, "commonLabels.release=common", "affinity=null")).split("\n---")
    assert ["release: common" in text for text in documents if "release: own" in text] == [False, False]


@pytest.mark.parametrize(
    ("minor", "tag", "later"),
    [
        ("31", "v1.31.0", set()),
        ("1.32", "v1.32.1", {"volumeattachments"}),
        ("34", "v1.34.1", {"volumeattachments"}),
        ("36", "v1.36.0", {"volumeattachments", "resourceslices"}),
    ],
)
def test_autoscaler_image_and_rbac_match_kubernetes_version(render, minor, tag, later):
    made = objects(*render("clusterAutoscaler.enabled=true", f"clusterAutoscaler.kubernetesMinor={minor}"))
    assert made["Deployment", OPERATOR_NAMESPACE, AUTOSCALER]["spec"]["template"]["spec"]["containers"][0][
        "image"
    ].endswith(f":{tag}")
    granted = {name for rule in made["ClusterRole", None, AUTOSCALER]["rules"] for name in rule["resources"]}
    assert granted & {"volumeattachments", "resourceslices"} == later


@pytest.mark.parametrize(
    ("values", "says"),
    [
        ("replicas=2", "'replicas' not allowed"),
        ("agent.enable=true", "'enable' not allowed"),
        ("replicaCount=two", "replicaCount"),
        ("networkPolicy.jobsReach=null", "jobsReach"),
        (r"podLabels.app\.kubernetes\.io/name=mine", "podLabels"),
        ("clusterAutoscaler.enabled=true,clusterAutoscaler.kubernetesMinor=", "give that of your cluster"),
        ("clusterAutoscaler.kubernetesMinor=28", "kubernetesMinor"),
        (f"pools.namespace={OPERATOR_NAMESPACE}", "choose another"),
        ("pools.namespace=kube-system", "choose another"),
        ("agent.enabled=true,pools.namespace=homelab-autoscaler-agent", "the agent's alone"),
        ("clusterAutoscaler.enabled=true,nameOverride=cluster-autoscaler", "choose another"),
        (f"clusterAutoscaler.enabled=true,fullnameOverride={AUTOSCALER}", "choose another"),
        ("image.tag=1234567", "want string"),
        ("allNamespaces.prepare={attic}", "set allNamespaces.enabled"),
    ],
)
def test_invalid_values_are_rejected_with_specific_error(helm, render, values, says):
    with pytest.raises(helm.HelmError, match=says):
        render(values)
