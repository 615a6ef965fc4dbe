"""Rendering of the Helm chart, without a cluster."""

import json
import os
import re
import subprocess

import pytest
import yaml
from control_plane_taints import assert_runs_only_on_servers_that_stay_on
from doc_snippets import DOCS, code_blocks
from installed.cluster import OPERATOR_NAMESPACE, ROOT, kubectl
from installed.helm import CHART

from homelab_api.names import LABEL_MANAGER, WATCHER_NAMESPACE
from homelab_autoscaler import package_version
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT, NO_SECRET, WEB_ACCOUNT, WEB_UI_SERVICE
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_objects
from homelab_autoscaler.install.roles import AUTOSCALER, MANAGER, POOLS_NAMESPACE, WATCHER, InstallNamespaces
from homelab_autoscaler.slot.tolerations import CONTROL_PLANE_TAINTS

pytestmark = pytest.mark.chart

CONFIG = ROOT / "config"
OPTIONS = {
    folder: [path if "=" in path else f"{path}=true" for path in re.findall("`(.*?)`", values)]
    for page in ("guides/kustomize.md", "integrations/index.md")
    for values, folder in re.findall(r"^\| (`.*`) \| `(.*)` \|$", (DOCS / page).read_text(), re.MULTILINE)
}
"""Maps each folder of config/ to the equivalent Helm values in the docs."""
ALL_OPTION_VALUES = [value for values in OPTIONS.values() for value in values]
HTTP_ROUTE = "webUI.enabled=true,webUI.httpRoute.enabled=true,webUI.httpRoute.host=machines.lan"
GATEWAY = "webUI.httpRoute.parentRefs[0].name=gateway"
AUTOSCALER_TAGS = yaml.safe_load((CHART / "cluster-autoscaler-tags.yaml").read_text())
BRIDGE_IN_ALL_NAMESPACES = "components/home-assistant-all-namespaces"
DEFAULT_FOLDERS = [
    entry.removeprefix("../")
    for entry in yaml.load((CONFIG / "default/kustomization.yaml").read_text(), yaml.CSafeLoader)["resources"]
]


def objects(*texts):
    """Parse YAML texts into a dict keyed by (kind, namespace, name)."""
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
        only_in_chart = r"helm\.sh/|argocd\.|.*/managed-by$"
        if kept := {key: value for key, value in entries.items() if not re.match(only_in_chart, key)}:
            body["metadata"][part] = kept
    return body


def test_every_kustomize_option_has_a_helm_value():
    folders = {path.parent.relative_to(CONFIG).as_posix() for path in CONFIG.rglob("kustomization.yaml")}
    assert folders - {"default", "samples", "workload-cluster", *DEFAULT_FOLDERS} == set(OPTIONS)


@pytest.mark.parametrize("option", ["none", "all", *OPTIONS])
def test_chart_output_matches_kustomize_output(render, tmp_path, option):
    folders = {"none": [], "all": sorted(set(OPTIONS) - {"agent"})}.get(option, [option])
    if option == "components/workload-clusters":
        folders.insert(0, "components/cluster-api")
    if option.startswith("components/web-ui-"):
        folders = sorted({"components/web-ui", "components/web-ui-plaintext", option})
    if option.startswith("components/home-assistant-"):
        folders.insert(0, "components/home-assistant")
    if BRIDGE_IN_ALL_NAMESPACES in folders:
        folders = sorted({*folders, "components/all-namespaces"} - {BRIDGE_IN_ALL_NAMESPACES})
        folders.append(BRIDGE_IN_ALL_NAMESPACES)
    with_crds = option not in OPTIONS
    config = os.path.relpath(CONFIG, tmp_path)
    agents = [name for name in folders if name.startswith("agent")]
    base = ["default"] if with_crds else [name for name in DEFAULT_FOLDERS if name != "crd"]
    overlay = {
        "resources": [f"{config}/{name}" for name in (*base, *agents)],
        "components": [f"{config}/{name}" for name in folders if name not in agents],
        "images": [{"name": MANAGER, "newTag": package_version()}] if agents else [],
    }
    (tmp_path / "kustomization.yaml").write_text(json.dumps(overlay))
    expected = objects(kubectl("kustomize", str(tmp_path)).stdout)
    del expected["Namespace", None, OPERATOR_NAMESPACE]

    values = [value for folder in folders for value in OPTIONS[folder]]
    manifests = objects(*render(*values, f"crds.enabled={with_crds}", "uninstall.force=true"))
    assert manifests.keys() == expected.keys()
    for key, body in manifests.items():
        assert without_helm_metadata(body) == expected[key]


def test_helm_lint_passes(helm):
    """Lint reports nothing above INFO (severity 1), and no template sets `caBundle`."""
    for values in ({}, helm.parse_set_string(",".join([*ALL_OPTION_VALUES, "clusterAutoscaler.kubernetesMinor=33"]))):
        report = helm.lint(CHART, values, strict=True, kube_version="v1.30.0")
        assert [message for message in report["messages"] if message["severity"] > 1] == []
    assert not [path for path in CHART.rglob("*.*") if "caBundle:" in path.read_text()]


def leaves(schema, defaults, path=""):
    """Yield the dotted path, schema and default of each Helm value."""
    for key in schema["properties"].keys() & defaults.keys():
        part = schema["properties"][key]
        if "required" in part:
            yield from leaves(part, defaults[key], f"{path}{key}.")
        else:
            yield f"{path}{key}", part, defaults[key]


def non_default_value(path, schema):
    """Return the `--set` suffix that gives `path` a non-default value."""
    special = {
        "broker": "=mqtts://other",
        "freezeDuration": "=7m",
        "digest": f"=sha256:{'0' * 64}",
        "interval": "=7s",
        "kubernetesMinor": "=33",
        "resources": ".limits.cpu=7",
        "servers": ".other.url=http://other",
    }
    by_type = {"string": "=other", "integer": "=7", "object": ".other=other"}
    if "enum" in schema:
        return f"={schema['enum'][-1]}"
    if path == "ups.servers":
        return "[0].address=other:3493"
    if schema["type"] == "array":
        return "={other}" if schema["items"]["type"] == "string" else "[0].name=other"
    return special.get(path.rpartition(".")[2]) or by_type[schema["type"]]


def test_every_value_changes_the_output_and_renders_valid_yaml(render):
    schema = json.loads((CHART / "values.schema.json").read_text())
    base = [*ALL_OPTION_VALUES, "highAvailability.enabled=false", "crds.enabled=true"]
    before = render(*base)
    for path, part, default in leaves(schema, yaml.load((CHART / "values.yaml").read_text(), yaml.CSafeLoader)):
        if f"{path}=true" in ALL_OPTION_VALUES or path in {"crds.enabled", "webUI.httpRoute.caConfigMap"}:
            continue
        change = f"={not default}" if isinstance(default, bool) else non_default_value(path, part)
        changed = [new for old, new in zip(before, render(*base, path + change), strict=True) if new != old]
        assert changed, path
        assert all(isinstance(body, dict) for text in changed for body in yaml.load_all(text, yaml.CSafeLoader)), path


def test_name_and_namespace_overrides_apply_to_all_objects(render):
    names = ["nameOverride=power", "fullnameOverride=switch", "serviceAccount.name=robot", "pools.namespace=cellar"]
    rendered = render(
        *ALL_OPTION_VALUES, *names, "allNamespaces.namespaces={attic}", "commonLabels.team=a", namespace="ops"
    )
    text, manifests = "".join(rendered), objects(*rendered)
    assert OPERATOR_NAMESPACE not in text
    assert POOLS_NAMESPACE not in text
    assert set(re.findall(r"system:serviceaccount:ops:([\w-]+)", text)) == {
        "robot",
        AUTOSCALER,
        HOME_ASSISTANT_ACCOUNT,
        WEB_ACCOUNT,
    }
    pod = manifests["Deployment", "ops", "switch"]["spec"]["template"]
    assert pod["spec"]["serviceAccountName"] == "robot"
    assert LABEL_MANAGER in pod["metadata"]["labels"]
    (anti_affinity,) = pod["spec"]["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert anti_affinity["podAffinityTerm"]["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    for (kind, namespace, _), body in manifests.items():
        assert body["metadata"]["labels"]["team"] == "a"
        if kind.endswith("RoleBinding"):
            assert (body["roleRef"]["kind"], namespace, body["roleRef"]["name"]) in manifests
            accounts = [entry for entry in body["subjects"] if entry["name"] != "system:authenticated"]
            assert all((entry["kind"], entry["namespace"], entry["name"]) in manifests for entry in accounts)
        if kind == "Service":
            assert body["spec"]["selector"].items() & pod["metadata"]["labels"].items()
    assert (
        manifests["ValidatingAdmissionPolicyBinding", None, f"{MANAGER}-wake-image"]["spec"]["paramRef"]["name"]
        == "switch"
    )
    assert ("ValidatingWebhookConfiguration", None, MANAGER) in manifests
    # Wake-on-LAN is enabled only in pools.namespace, so an extra namespace stays restricted.
    assert (
        manifests["Namespace", None, "attic"]["metadata"]["labels"]["pod-security.kubernetes.io/enforce"]
        == "restricted"
    )
    assert ("ServiceAccount", "attic", f"{MANAGER}-job") in manifests
    assert ("RoleBinding", "attic", f"{MANAGER}-pools") in manifests


def test_permissions_and_policies_follow_the_values(render):
    flags = "--allowed-service-account=power-*,--allowed-secret,*-ipmi,--allowed-secret=*-ssh"
    values = ["certManager.enabled=true", "clusterAPI.enabled=true", "clusterAPI.namespaces={lab}"]
    values += ["nodes.allowControlPlane=true", "nodes.allowed={worker-*}"]
    manifests = objects(*render(*values, f"extraArgs={{{flags}}}"))

    def expressions(policy, field="variables"):
        entries = manifests["ValidatingAdmissionPolicy", None, f"{MANAGER}-operator-{policy}"]["spec"][field]
        return {entry["name"]: entry["expression"] for entry in entries}

    assert expressions("jobs")["allowedServiceAccounts"] == '["power-*"]'
    assert expressions("jobs")["allowedSecrets"] == '["*-ipmi","*-ssh"]'
    assert expressions("nodes")["allowControlPlane"] == "true"
    assert expressions("nodes")["allowedNodes"] == '["worker-*"]'
    assert expressions("cluster-api")["allowedNamespaces"] == '["lab"]'
    assert "validatingwebhookconfigurations" not in str(manifests["ClusterRole", None, MANAGER])


@pytest.mark.parametrize(
    ("values", "flags"),
    [
        ([], []),
        (["webUI.enabled=true"], ["--web-address=:8443"]),
        (["serviceMonitor.enabled=true"], ["--metrics-address=:8080"]),
    ],
)
def test_web_ui_and_metrics_are_served_only_if_enabled(render, values, flags):
    deployment = objects(*render(*values))["Deployment", OPERATOR_NAMESPACE, MANAGER]
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    assert [flag for flag in container["args"] if flag.startswith(("--web-address", "--metrics-address"))] == flags


def test_kubeconfig_secrets_can_be_read_only_as_the_values_allow(render):
    role, enabled = ("ClusterRole", None, f"{MANAGER}-kubeconfigs"), "clusterAPI.enabled=true"
    assert role not in objects(*render(enabled))
    values = ["clusterAPI.workloadClusters.enabled=true", "clusterAPI.workloadClusters.secretNames={home}"]
    manifests = objects(*render(enabled, *values))
    rule = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"], "resourceNames": ["home"]}
    assert manifests[role]["rules"] == [rule]
    assert ("ValidatingAdmissionPolicyBinding", None, f"{MANAGER}-kubeconfigs") in manifests
    assert objects(*render(enabled, values[0]))[role]["rules"] == [rule | {"resourceNames": [NO_SECRET]}]


def test_admission_policies_for_privileged_namespace_survive_uninstall(render):
    manifests = objects(*render("wakeOnLan.enabled=true"))
    keys = [(body["kind"], None, body["metadata"]["name"]) for body in wake_on_lan_objects(InstallNamespaces())]
    policies = [manifests[key] for key in keys]
    assert {body["metadata"].get("annotations", {}).get("helm.sh/resource-policy") for body in policies} == {"keep"}


def pod_specs(texts):
    workloads = [body for body in objects(*texts).values() if body["kind"] in {"Deployment", "DaemonSet", "Job"}]
    return {body["metadata"]["name"]: body["spec"]["template"]["spec"] for body in workloads}


def test_all_pods_but_the_watcher_are_unprivileged_and_only_the_agent_uses_the_host(render):
    pods = pod_specs(render(*(value for value in ALL_OPTION_VALUES if "olderKernels" not in value)))
    del pods[WATCHER]
    assert {MANAGER, AUTOSCALER, "reclaim-agent"} < pods.keys()
    for name, pod in pods.items():
        for container in pod["containers"] + pod.get("initContainers", []):
            context = pod["securityContext"] | container["securityContext"]
            assert (context["runAsNonRoot"], context["readOnlyRootFilesystem"]) == (True, True), name
            assert (context["allowPrivilegeEscalation"], context["capabilities"]) == (False, {"drop": ["ALL"]}), name
            assert context["seccompProfile"] == {"type": "RuntimeDefault"}, name
        assert bool(re.search(r'"host(Network|PID|IPC|Path|Port)"', json.dumps(pod))) == (name == "reclaim-agent")


def test_watcher_has_only_the_host_network_and_two_capabilities(render):
    pod = pod_specs(render(*ALL_OPTION_VALUES))[WATCHER]
    (container,) = pod["containers"]
    assert pod["securityContext"] | container["securityContext"] == {
        "runAsUser": 0,
        "runAsGroup": 0,
        "seccompProfile": {"type": "RuntimeDefault"},
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"], "add": ["NET_ADMIN", "NET_RAW"]},
    }
    assert re.findall(r'"(host[A-Z]\w*|volumes|ports)"', json.dumps(pod)) == ["hostNetwork"]


def test_all_pods_but_the_agent_run_on_tainted_servers_and_on_no_machine_of_a_pool(render):
    pods = pod_specs(render(*ALL_OPTION_VALUES))
    del pods["reclaim-agent"]
    assert {MANAGER, AUTOSCALER, WATCHER, HOME_ASSISTANT_ACCOUNT, f"{MANAGER}-uninstall-check"} <= pods.keys()
    for pod in pods.values():
        assert_runs_only_on_servers_that_stay_on(pod)
        # The operator assumes these tolerations when it decides whether its own node can be reclaimed.
        assert pod["tolerations"] == [{"key": key, "operator": "Exists"} for key in CONTROL_PLANE_TAINTS]


def test_watcher_is_installed_only_if_enabled(render):
    manifests = objects(*render(*(value for value in ALL_OPTION_VALUES if "wakeOnConnection" not in value)))
    assert [key for key in manifests if WATCHER in str(key)] == []
    assert "--wake-on-connection" not in str(manifests)


def test_watcher_follows_the_values_but_stays_off_machines_that_sleep(render):
    default = pod_specs(render())[MANAGER]
    values = ("enabled=true", "nodeSelector.lan=wired", "tolerations[0].operator=Exists")
    others = ("affinity=null", "imagePullSecrets[0].name=login", "image.tag=other", "probes.allowed={10.0.0.5,nas.lan}")
    pods = pod_specs(render(*(f"wakeOnConnection.{value}" for value in values), *others))
    pod, (container,) = pods[WATCHER], pods[WATCHER]["containers"]
    assert pod["affinity"] == {"nodeAffinity": default["affinity"]["nodeAffinity"]}
    assert (pod["nodeSelector"], pod["imagePullSecrets"]) == ({"lan": "wired"}, [{"name": "login"}])
    assert container["image"] == pods[MANAGER]["containers"][0]["image"]
    assert container["args"] == ["watcher", "--allowed=10.0.0.5", "--allowed=nas.lan"]


def test_no_namespace_allows_privileged_pods_by_default(render):
    namespaces = [body for body in objects(*render()).values() if body["kind"] == "Namespace"]
    assert {body["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] for body in namespaces} == {"restricted"}


def test_hardening_guide_lists_every_container_port(render):
    containers = [entry for pod in pod_specs(render(*ALL_OPTION_VALUES)).values() for entry in pod["containers"]]
    ports = {str(port["containerPort"]) for container in containers for port in container.get("ports", [])}
    documented = re.findall(
        r"^\| (\d+) \|(?!.*on localhost)", (DOCS / "security/hardening.md").read_text(), re.MULTILINE
    )
    assert set(documented) == ports


def test_duplicate_label_is_rendered_once(render):
    """An object's own label replaces the common label with the same key, in both objects that have one."""
    own = [f"{kind}.additionalLabels.release=own" for kind in ("serviceMonitor", "prometheusRule")]
    documents = "".join(render(*ALL_OPTION_VALUES, *own, "commonLabels.release=common", "affinity=null")).split("\n---")
    assert ["release: common" in text for text in documents if "release: own" in text] == [False, False]


@pytest.mark.parametrize(
    ("minor", "tag", "version_specific_resources"),
    [
        ("31", AUTOSCALER_TAGS["31"], set()),
        ("1.32", AUTOSCALER_TAGS["32"], {"volumeattachments"}),
        ("34", AUTOSCALER_TAGS["34"], {"volumeattachments"}),
        ("36", AUTOSCALER_TAGS["36"], {"volumeattachments", "resourceslices"}),
        ("99", AUTOSCALER_TAGS[max(AUTOSCALER_TAGS)], {"volumeattachments", "resourceslices"}),
    ],
)
def test_autoscaler_image_and_rbac_match_kubernetes_version(render, minor, tag, version_specific_resources):
    manifests = objects(*render("clusterAutoscaler.enabled=true", f"clusterAutoscaler.kubernetesMinor={minor}"))
    pod = manifests["Deployment", OPERATOR_NAMESPACE, AUTOSCALER]["spec"]["template"]["spec"]
    assert pod["containers"][0]["image"].endswith(f":{tag}")
    granted = {name for rule in manifests["ClusterRole", None, AUTOSCALER]["rules"] for name in rule["resources"]}
    assert granted & {"volumeattachments", "resourceslices"} == version_specific_resources


def test_every_kubernetes_version_up_to_the_newest_has_an_autoscaler_tag_of_that_version():
    assert list(AUTOSCALER_TAGS) == [str(minor) for minor in range(29, int(max(AUTOSCALER_TAGS)) + 1)]
    assert all(re.fullmatch(rf"v1\.{minor}\.\d+", tag) for minor, tag in AUTOSCALER_TAGS.items())


@pytest.mark.parametrize(
    ("version", "minor"), [("v1.34.3+k3s1", "34"), ("v1.33.5-eks-113cf36", "33"), ("v1.99.0", max(AUTOSCALER_TAGS))]
)
def test_autoscaler_version_defaults_to_cluster_version(version, minor):
    tag = AUTOSCALER_TAGS[minor]
    flags = ["--set=clusterAutoscaler.enabled=true,crds.enabled=false", f"--kube-version={version}"]
    assert f"/cluster-autoscaler:{tag}" in subprocess.check_output(["helm", "template", CHART, *flags], text=True)


@pytest.mark.parametrize(
    ("values", "expected_error"),
    [
        ("replicas=2", "'replicas' not allowed"),
        ("agent.enable=true", "'enable' not allowed"),
        ("replicaCount=two", "replicaCount"),
        ("networkPolicy.grpcIngress=null", "grpcIngress"),
        (r"podLabels.app\.kubernetes\.io/name=mine", "podLabels"),
        ("clusterAutoscaler.kubernetesMinor=28", "kubernetesMinor"),
        (f"pools.namespace={OPERATOR_NAMESPACE}", "pools.namespace cannot be .* the operator's Secrets"),
        ("pools.namespace=kube-system", "pools.namespace cannot be .* the cluster's Secrets"),
        ("allNamespaces.enabled=true,allNamespaces.namespaces={kube-system}", "allNamespaces.namespaces cannot be"),
        ("agent.enabled=true,pools.namespace=homelab-autoscaler-agent", "pools.namespace cannot be .* the agent"),
        (f"wakeOnConnection.enabled=true,pools.namespace={WATCHER_NAMESPACE}", "cannot be .* the watcher"),
        ("wakeOnConnection.affinity.nodeAffinity.a=b", "'affinity' not allowed"),
        ("clusterAutoscaler.enabled=true,nameOverride=cluster-autoscaler", "nameOverride cannot be"),
        (f"clusterAutoscaler.enabled=true,fullnameOverride={AUTOSCALER}", "fullnameOverride cannot be"),
        ("ups.servers[0].address=http://ups.lan", "ups/servers/0/address"),
        ("probes.allowed={nas.lan:22}", "probes/allowed/0"),
        ("webUI.forwardAuth.enabled=true", "Set webUI.enabled=true"),
        ("webUI.plaintext=true", "Set webUI.enabled=true"),
        ("webUI.enabled=true,webUI.ingress.enabled=true", "webUI.ingress.host is empty"),
        ("webUI.ingress.host=https://machines.lan", "ingress/host"),
        ("webUI.forwardAuth.namePrefix=web", "namePrefix"),
        (HTTP_ROUTE, "parentRefs is empty"),
        (f"{HTTP_ROUTE},{GATEWAY}", "or set webUI.plaintext=true"),
        (f"{HTTP_ROUTE},{GATEWAY},webUI.plaintext=true,webUI.httpRoute.caConfigMap=ca", "Remove one of the two"),
        ("homeAssistant.broker=mqtt://user:password@mqtt.lan", "homeAssistant/broker"),
        ("image.tag=1234567", "want string"),
        ("dryRun=true", "dryRun"),
        ("allNamespaces.namespaces={attic}", "Set allNamespaces.enabled"),
    ],
)
def test_invalid_values_are_rejected_with_specific_error(helm, render, values, expected_error):
    with pytest.raises(helm.HelmError, match=expected_error):
        render(values)


def test_hardened_values_select_the_bundled_autoscaler(helm):
    values = yaml.safe_load(code_blocks("security/hardening.md", "yaml")[0])
    values["clusterAutoscaler"] |= {"enabled": True, "kubernetesMinor": 35}
    with helm.Chart.load(CHART) as chart:
        files = chart.render(values | {"crds": {"enabled": False}}, name="any", namespace=OPERATOR_NAMESPACE)
    found = objects(*(text for name, text in files.items() if name.endswith(".yaml")))
    pod = found["Deployment", OPERATOR_NAMESPACE, AUTOSCALER]["spec"]["template"]
    rules = found["NetworkPolicy", OPERATOR_NAMESPACE, MANAGER]["spec"]["ingress"]
    ((source,),) = [rule["from"] for rule in rules if rule["ports"][0]["port"] == "grpc"]
    assert source["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    assert "namespaceSelector" not in source
    assert pod["spec"]["nodeSelector"] == values["nodeSelector"]


def test_allowed_probes_become_flags(render):
    entries = ["nas.lan", "192.168.1.5", "192.168.2.0/24", "fd00::/64", "::1"]
    rendered = objects(*render(f"probes.allowed={{{','.join(entries)}}}"))
    (container,) = rendered["Deployment", OPERATOR_NAMESPACE, MANAGER]["spec"]["template"]["spec"]["containers"]
    assert [flag.split("=")[1] for flag in container["args"] if flag.startswith("--allowed-probe=")] == entries


def test_ups_servers_become_flags_and_their_secrets_are_mounted(render):
    servers = ("[0].address=a", "[1].address=b:1", "[1].secretName=nut", "[2].address=c:2", "[2].secretName=nut")
    rendered = objects(*render(*(f"ups.servers{value}" for value in servers)))
    pod = rendered["Deployment", OPERATOR_NAMESPACE, MANAGER]["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    secrets = {entry["name"]: entry["secret"]["secretName"] for entry in pod["volumes"] if "secret" in entry}
    mounts = {entry["mountPath"]: secrets.get(entry["name"]) for entry in container["volumeMounts"]}
    flags = [flag.split("=")[1:] for flag in container["args"] if flag.startswith("--ups-server=")]
    assert flags == [["a"], ["b:1", "/etc/ups-servers/1/nut"], ["c:2", "/etc/ups-servers/2/nut"]]
    assert [mounts[directory] for _, directory in flags[1:]] == ["nut", "nut"]


def test_prometheus_servers_become_flags_and_their_secrets_are_mounted(render):
    servers = ("a.url=http://a:9090", "b.url=https://b/prometheus", "b.secretName=login")
    rendered = objects(*render(*(f"prometheusSchedules.servers.{value}" for value in servers)))
    pod = rendered["Deployment", OPERATOR_NAMESPACE, MANAGER]["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert [flag for flag in container["args"] if flag.startswith("--prometheus")] == [
        "--prometheus-server=a=http://a:9090",
        "--prometheus-server=b=https://b/prometheus",
    ]
    (mount,) = (entry for entry in container["volumeMounts"] if "prometheus" in entry["name"])
    assert mount["mountPath"] == "/etc/prometheus-servers/b"
    assert [entry["secret"]["secretName"] for entry in pod["volumes"] if entry["name"] == mount["name"]] == ["login"]


def test_reverse_proxies_are_told_to_use_tls_and_which_ca_to_trust():
    values = [HTTP_ROUTE, GATEWAY, "webUI.httpRoute.caConfigMap=ca,webUI.ingress.enabled=true,webUI.ingress.host=a.lan"]
    flags = [f"--set=crds.enabled=false,{','.join(values)}", "--api-versions=traefik.io/v1alpha1", "--namespace=ops"]
    rendered = objects(subprocess.check_output(["helm", "template", CHART, "--kube-version=1.30.0", *flags], text=True))
    found = {kind: body for (kind, _, name), body in rendered.items() if name == WEB_UI_SERVICE}
    assert found["Ingress"]["metadata"]["annotations"] == {"nginx.ingress.kubernetes.io/backend-protocol": "HTTPS"}
    assert list(found["Service"]["metadata"]["annotations"].values()) == [f"ops-{WEB_UI_SERVICE}@kubernetescrd"]
    assert found["HTTPRoute"]["spec"]["rules"][0]["backendRefs"] == [{"name": WEB_UI_SERVICE, "port": 443}]
    validation = found["BackendTLSPolicy"]["spec"]["validation"]
    assert validation["hostname"] == found["ServersTransport"]["spec"]["serverName"] == f"{WEB_UI_SERVICE}.ops.svc"
    assert validation["caCertificateRefs"][0]["name"] == "ca"


@pytest.mark.parametrize("all_namespaces", [False, True])
@pytest.mark.parametrize(
    ("settings", "controls", "writable"),
    [
        ([], ["mode", "wake", "wake-for"], {"nodes"}),
        (["modeOff=true", "freeze=true"], ["mode", "wake", "wake-for", "freeze", "--mode-off"], {"nodes", "groups"}),
        (["mode=false", "modeOff=true", "reclaim=true"], ["reclaim"], {"nodereclaims", "scheduledmachines"}),
        (["mode=false"], [], set()),
    ],
)
def test_home_assistant_may_write_only_for_its_enabled_controls(render, all_namespaces, settings, controls, writable):
    values = [f"homeAssistant.controls.{setting}" for setting in settings]
    manifests = objects(*render("homeAssistant.broker=mqtt://a", f"allNamespaces.enabled={all_namespaces}", *values))
    (container,) = manifests["Deployment", OPERATOR_NAMESPACE, HOME_ASSISTANT_ACCOUNT]["spec"]["template"]["spec"][
        "containers"
    ]
    flags = [flag for flag in container["args"] if flag.startswith(("--control", "--mode-off"))]
    assert [flag.removeprefix("--control=") for flag in flags] == controls
    rules = [
        (namespace, rule)
        for (_, namespace, _), body in manifests.items()
        if any(subject["name"] == HOME_ASSISTANT_ACCOUNT for subject in body.get("subjects", ()))
        for rule in manifests[body["roleRef"]["kind"], namespace, body["roleRef"]["name"]]["rules"]
        if set(rule["verbs"]) - {"get", "list", "watch"}
    ]
    assert any("keep-off" in rule["verbs"] for _, rule in rules) == ("--mode-off" in controls)
    written = {(namespace, resource) for namespace, rule in rules for resource in rule["resources"]}
    assert written == {(None if all_namespaces else POOLS_NAMESPACE, resource) for resource in writable}
