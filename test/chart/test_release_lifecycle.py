"""Install, upgrade, rollback and uninstall of the Helm release, on any control plane."""

import contextlib
import json
import re
import shutil
import subprocess
import sys

import pytest
import yaml
from doc_snippets import code_blocks, documented_commands
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from installed.helm import CHART, HelmCluster
from installed.old_crds import previous_release_crds

from homelab_api import names
from homelab_api.core import ConfigMap, Pod, Secret
from homelab_api.core.apps import Deployment
from homelab_api.revision import SCHEMA_REVISION
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.install.roles import AUTOSCALER, MANAGER, POOLS_NAMESPACE, WATCHER

pytestmark = [pytest.mark.chart, pytest.mark.timeout(500)]

WAIT = {"wait": "hookOnly", "timeout": 200}
STARTUP_TAINT = "example.com/cold"


@pytest.fixture
def world(tmp_path):
    with HelmCluster(tmp_path) as found:
        yield found


def object_uids(world):
    kinds = "crd,namespaces,deployments,services,roles,clusterroles,validatingwebhookconfigurations,slots"
    return set(world.kubectl("get", kinds, "-A", "-o", "jsonpath={.items[*].metadata.uid}").stdout.split())


def container(world):
    return world.client.get(Deployment, MANAGER, OPERATOR_NAMESPACE).spec.template.spec.containers[0]


def unknown_taints(world):
    conditions = world.client.get(Group, "pool", POOLS_NAMESPACE).status.conditions
    return "".join(
        entry.message for entry in conditions if (entry.type, entry.status) == ("StartupTaintUnknown", "True")
    )


def ca_bundle(world):
    return world.kubectl("get", "validatingwebhookconfiguration", MANAGER, "-o", "jsonpath={..caBundle}").stdout


@contextlib.contextmanager
def autoscaler(world, folder):
    """Run the simulated autoscaler with the ServiceAccount, config and certificate from the chart."""
    with world.autoscaler():
        secret = world.client.get(Secret, "homelab-autoscaler-grpc-client", OPERATOR_NAMESPACE)
    for key in secret.data:
        (folder / key).write_bytes(secret.decode_entry(key))
    text = world.client.get(ConfigMap, AUTOSCALER, OPERATOR_NAMESPACE).data["cloud-config.yaml"]
    text = text.replace(f"homelab-autoscaler-grpc.{OPERATOR_NAMESPACE}.svc:50051", f"127.0.0.1:{world.grpc_port}")
    (folder / "cloud").write_text(text.replace("/etc/homelab-autoscaler", str(folder)))
    kubeconfig = world.kubeconfig_of(f"system:serviceaccount:{OPERATOR_NAMESPACE}:{AUTOSCALER}")
    flags = [f"--kubeconfig={kubeconfig}", f"--cloud-config={folder / 'cloud'}", "--speed=5"]
    with subprocess.Popen([sys.executable, "-m", "homelab_simulation.autoscaler", *flags]) as process:
        try:
            yield
        finally:
            process.kill()


def older_chart(folder):
    chart = shutil.copytree(CHART, folder / "older")
    crds = "\n---\n".join(map(json.dumps, previous_release_crds()))
    (chart / "templates/generated/crd.yaml").write_text("{{ if .Values.crds.enabled }}\n" + crds + "\n{{ end }}")
    overrides = {"appVersion": "0.0.1", "annotations": {names.ANNOTATION_SCHEMA: str(SCHEMA_REVISION - 1)}}
    (chart / "Chart.yaml").write_text(
        json.dumps(yaml.load((chart / "Chart.yaml").read_text(), yaml.CSafeLoader) | overrides)
    )
    return chart


def test_a_release_powers_machines_rolls_back_and_blocks_unsafe_uninstall(helm, world, tmp_path):
    values = world.values() | {"clusterAutoscaler": {"enabled": True, "nodeSelector": {"runs": "nowhere"}}}
    pool = world.pool()
    with helm.Config(kubeconfig_path=world.kubeconfig, namespace=OPERATOR_NAMESPACE, qps=200) as releases:
        # Install. An upgrade that would delete the CRDs is rejected.
        release = releases.install(CHART, MANAGER, values | {"crds": {"keep": False}}, create_namespace=True, **WAIT)
        assert release["notes"].strip().endswith("homelab-autoscaler init")
        (label,) = documented_commands("security/hardening.md", "kubectl label")
        world.shell(f"{label}; kubectl wait crd --all --for=condition=Established --timeout=80s")
        without_crds = values | {"crds": {"enabled": False}}
        with pytest.raises(helm.HelmError, match="would delete the CRDs"):
            releases.upgrade(CHART, MANAGER, without_crds, **WAIT)

        # A pending pod powers a machine on, an upgrade keeps the CA bundle, and deleting the slot leaves it on.
        world.create_prerequisites()
        template = {"capacity": {"cpu": "4", "memory": "8Gi"}, "labels": {"work": "here"}}
        pool.create_group(template=template, nodeReadinessTaints=[{"key": STARTUP_TAINT, "effect": "NoSchedule"}])
        machine = world.add_machine(pool, announce_shutdown=True)
        with world.manager(*(flag for flag in container(world).args[1:] if "-address=" not in flag)):
            work = {"nodeSelector": {"work": "here"}, "containers": [{"name": "c", "image": "i", "command": ["true"]}]}
            body = {"metadata": {"name": "work"}, "spec": {**work, "restartPolicy": "Never"}}
            world.client.create_json(Pod, body, "default")
            with autoscaler(world, tmp_path):
                pool.until("a machine is on for it", lambda: "ready" in [claim.phase for claim in pool.claims()])
            pool.until("the pool names the flag", lambda: f"--startup-taint={STARTUP_TAINT}" in unknown_taints(world))
            pool.until("the webhook has its CA bundle", lambda: ca_bundle(world))
            bundle = ca_bundle(world)
            values["clusterAutoscaler"]["startupTaints"] = [STARTUP_TAINT]
            releases.upgrade(CHART, MANAGER, values, **WAIT)
            assert ca_bundle(world) == bundle
            pool.until("the taint warning is cleared", lambda: not unknown_taints(world))
            pool.delete_slot(machine)
            pool.until("the slot is deleted", lambda: pool.slot_or_none(machine) is None)
            pool.until(
                "the pool is empty", lambda: not world.client.get(Group, "pool", pool.namespace).metadata.finalizers
            )
            assert world.commands(machine) == ["on"]
        assert "forbidden" not in world.log().lower()

        # A downgrade must leave the CRDs alone, so that slots keep their newer fields.
        world.kubectl("apply", "-n", POOLS_NAMESPACE, "-k", str(ROOT / "config/samples"))
        power = pool.slot("rack-1").spec.power
        before = object_uids(world)
        older = older_chart(tmp_path)
        with pytest.raises(helm.HelmError, match=r"add --set crds\.enabled=false"):
            releases.upgrade(older, MANAGER, values, **WAIT)
        with pytest.raises(helm.HelmError, match=f"would stop managing the machine {POOLS_NAMESPACE}/rack-"):
            releases.upgrade(CHART, MANAGER, values | {"pools": {"namespace": "cellar"}}, **WAIT)
        releases.upgrade(older, MANAGER, without_crds, **WAIT)
        assert container(world).image.endswith(":0.0.1")
        world.kubectl("annotate", "-n", POOLS_NAMESPACE, "slot", "rack-1", "written=anew")
        assert pool.slot("rack-1").spec.power == power is not None

        # Uninstalling fails while slots exist, and succeeds after they are deleted.
        with pytest.raises(helm.HelmError, match="uninstall-check"):
            releases.uninstall(MANAGER, **WAIT)
        log_text = (tmp_path / "homelab-autoscaler.log").read_text()
        assert f"{POOLS_NAMESPACE}/rack-1" in log_text
        assert before <= object_uids(world)
        with pytest.raises(helm.HelmError, match="has no deployed releases"):
            releases.upgrade(CHART, MANAGER, values, **WAIT)
        revision = re.search(rf"helm rollback {MANAGER} (\d+) -n {OPERATOR_NAMESPACE}\n", log_text)[1]
        releases.rollback(MANAGER, version=int(revision), **WAIT)
        assert container(world).image.endswith(":0.0.1")
        releases.upgrade(CHART, MANAGER, values, **WAIT)
        assert not container(world).image.endswith(":0.0.1")

        world.kubectl("delete", "-n", POOLS_NAMESPACE, "slots", "--all")
        releases.uninstall(MANAGER, **WAIT)
        kinds = "deployments,jobs,services,serviceaccounts,roles,clusterroles,clusterrolebindings"
        pool.until("all is gone", lambda: "homelab" not in world.kubectl("get", kinds, "-A", "-o", "name").stdout)
        assert world.client.get(Secret, "bmc", POOLS_NAMESPACE)

        # A new install with all options finds the existing pool.
        options = (
            "agent",
            "allNamespaces",
            "clusterAPI",
            "dashboard",
            "highAvailability",
            "notifications",
            "webUI",
            "wakeOnConnection",
            "wakeOnLan",
        )
        values |= {name: {"enabled": True} for name in options}
        assert releases.install(CHART, MANAGER, values, **WAIT)["status"] == "deployed"
        assert world.client.get(Group, "pool", POOLS_NAMESPACE)


@pytest.mark.exhaustive
def test_a_release_enables_upgrades_and_removes_the_watcher(helm, world):
    def watcher_objects():
        kinds = (
            "namespaces,deployments,roles,rolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings"
        )
        return [line for line in world.kubectl("get", kinds, "-A").stdout.splitlines() if WATCHER in line]

    def watcher():
        return world.client.get(Deployment, WATCHER, names.WATCHER_NAMESPACE).spec.template.spec.containers[0]

    disabled = world.values() | {"uninstall": {"force": True}}
    enabled = disabled | {"wakeOnConnection": {"enabled": True, "nodeSelector": {"runs": "nowhere"}}}
    with helm.Config(kubeconfig_path=world.kubeconfig, namespace=OPERATOR_NAMESPACE, qps=200) as releases:
        releases.install(CHART, MANAGER, disabled, create_namespace=True, **WAIT)
        assert watcher_objects() == []
        assert "wakeOnConnection.nodeSelector" in releases.upgrade(CHART, MANAGER, enabled, **WAIT)["notes"]
        assert "--wake-on-connection" in container(world).args

        world.kubectl("create", "configmap", "targets", f"--namespace={names.WATCHER_NAMESPACE}", "--from-literal=a=b")
        releases.upgrade(CHART, MANAGER, enabled | {"probes": {"allowed": ["192.0.2.51"]}}, **WAIT)
        assert watcher().args == ["watcher", "--allowed=192.0.2.51"]
        assert world.client.get(ConfigMap, "targets", names.WATCHER_NAMESPACE).data == {"a": "b"}

        releases.upgrade(CHART, MANAGER, disabled, **WAIT)
        assert "--wake-on-connection" not in container(world).args
        world.pool().until("disabling removes the watcher", lambda: not watcher_objects())

        releases.upgrade(CHART, MANAGER, enabled, **WAIT)
        assert watcher().args == ["watcher"]
        releases.uninstall(MANAGER, **WAIT)
        world.pool().until("uninstalling removes the watcher", lambda: not watcher_objects())


@pytest.mark.exhaustive
def test_documented_migration_from_kustomize_keeps_existing_objects(world, tmp_path):
    """Uses the `helm` binary, because the SDK has no option to take ownership."""
    world.kubectl("apply", "-k", str(ROOT / "config/default"))
    world.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=80s")
    world.kubectl("apply", "-n", POOLS_NAMESPACE, "-k", str(ROOT / "config/samples"))
    before = object_uids(world)
    shutil.copytree(CHART.parent, tmp_path / "charts")
    (tmp_path / "values.yaml").write_text("image: {tag: taken}")
    world.shell(*documented_commands("guides/kustomize.md", "helm install"), tmp_path)
    assert container(world).image.endswith(":taken")

    upgrade = documented_commands("getting-started/install.md", "helm upgrade")[-1].replace("CHART", str(CHART))
    world.shell(f"{upgrade} --set uninstall.force=true", tmp_path)
    assert container(world).image.endswith(":taken")
    assert "--wake-on-lan" in container(world).args
    assert before <= object_uids(world)
    world.shell(*documented_commands("guides/uninstall.md", "helm uninstall"))
    assert not world.client.list(Deployment, OPERATOR_NAMESPACE).items
    assert world.pool().slot("rack-1").spec.power

    world.shell("\n".join(documented_commands("guides/uninstall.md", "kubectl delete")), program="bash")
    assert not world.kubectl("get", "crd", "-o", "name").stdout


def slot_denial(world, node="worker-1", **spec):
    """Return why the API server rejects a slot with this spec, or "" if it accepts the slot."""
    body = {
        "apiVersion": "infra.homecluster.dev/v2alpha1",
        "kind": "Node",
        "metadata": {"name": node, "namespace": POOLS_NAMESPACE, "labels": {names.LABEL_GROUP: "pool"}},
        "spec": {"kubernetesNodeName": node, **spec},
    }
    result = world.kubectl("create", "--dry-run=server", "-f", "-", stdin=json.dumps(body), check=False)
    return result.stderr if result.returncode else ""


def ipmi(secret):
    return {"ipmi": {"address": "192.0.2.10", "secretName": secret}}


def test_a_release_with_hardened_values_and_another_name_restricts_slots_and_passes_doctor(helm, world):
    hardened = yaml.safe_load(code_blocks("security/hardening.md", "yaml")[0])
    values = hardened | world.values() | {"fullnameOverride": "switch", "serviceAccount": {"name": MANAGER}}
    with helm.Config(kubeconfig_path=world.kubeconfig, namespace=OPERATOR_NAMESPACE, qps=200) as releases:
        releases.install(CHART, MANAGER, values, create_namespace=True, **WAIT)
    world.shell("kubectl wait crd --all --for=condition=Established --timeout=80s")
    world.create_prerequisites()
    world.route_webhook_to_manager()

    def statuses():
        output = world.shell(f"{sys.executable} -m homelab_autoscaler.cli doctor -o json || true")
        return {finding["check"]: finding["status"] for finding in json.loads(output)}

    before = statuses()
    assert (before["Operator"], before["Webhook"]) == ("FAIL", "FAIL")
    arguments = world.client.get(Deployment, "switch", OPERATOR_NAMESPACE).spec.template.spec.containers[0].args
    with world.manager(*(flag for flag in arguments[1:] if "-address=" not in flag)):
        world.pool().until("the webhook is active", lambda: statuses()["Webhook"] == "PASS")
        after = statuses()
        script = {"image": "other.example/power", "command": ["true"]}
        assert slot_denial(world, power=ipmi("rack-1-ipmi")) == ""
        assert "nodes.allowed" in slot_denial(world, "server", power=ipmi("rack-1-ipmi"))
        assert "--allowed-secret" in slot_denial(world, power=ipmi("database"))
        assert "--allowed-image" in slot_denial(world, startupPodSpec=script, shutdownPodSpec=script)
    assert "failed calling webhook" in slot_denial(world, power=ipmi("rack-1-ipmi"))
    networks = world.kubectl("get", "networkpolicy", "-A", "-o", "jsonpath={..cidr}").stdout
    assert set(networks.split()) == {"192.0.2.0/24", "198.51.100.10/32"}
    assert "FAIL" not in after.values()
    assert (after["Operator"], after["Pools"], after["PowerControl"]) == ("PASS", "WARN", "SKIP")
